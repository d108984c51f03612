/**
 * Names and configuration forms from earlier releases, translated to the current ones.
 *
 * Deprecated keys are not enumerable. A copy such as `{ ...config }` has one only if the caller set it, so a deprecated
 * key can take precedence.
 */

import { type NamedFile, toFile } from "@amqp/admin/util";
import type { AuthConfig } from "./config/auth/auth-config.ts";
import type { Config } from "./config/config.ts";
import type { TlsConfig } from "./config/listeners/tls-config.ts";
import type { Setting } from "./config/settings/setting.ts";
import { SETTINGS as CURRENT_SETTINGS, type SettingName } from "./config/settings/settings.ts";
import type { BusConfig } from "./config/storage/bus-config.ts";
import type { NatsConfig } from "./config/storage/nats-config.ts";

/**
 * A configuration with `bus` in place of `nats`, and files as plain paths.
 * @deprecated Use {@link Config}.
 */
export interface LegacyConfig
  extends Pick<
    Config,
    | "host"
    | "port"
    | "stream"
    | "bucket"
    | "streamReplicas"
    | "streamMaxBytes"
    | "workers"
    | "limits"
    | "unconfirmed"
    | "logLevel"
    | "warnings"
  > {
  readonly bus: BusConfig;
  readonly busTimeout: number;
  readonly auth: AuthConfig | { readonly kind: "nats"; readonly accountsFile: string };
  readonly tls:
    | TlsConfig
    | (Pick<TlsConfig, "port" | "verify"> & {
        readonly cert: string;
        readonly key: string;
        readonly ca: string | undefined;
      })
    | undefined;
}

/** A configuration from `parseConfig`, on which the deprecated keys can be read. */
export type ParsedConfig = Config & Required<Pick<Config, "bus" | "busTimeout">>;

/** Every setting by its name. The deprecated `busTimeout` can be looked up, but is not enumerated. */
export const SETTINGS: Readonly<Record<SettingName | "busTimeout", Setting>> = Object.defineProperty(
  { ...CURRENT_SETTINGS, busTimeout: { ...CURRENT_SETTINGS.natsTimeout, ...CURRENT_SETTINGS.natsTimeout.deprecated } },
  "busTimeout",
  { enumerable: false },
);

/** Adds the deprecated keys as accessors of the current ones. */
export function withDeprecatedKeys(config: Config): ParsedConfig {
  const { limits } = config;
  Object.defineProperty(limits, "laneOctets", {
    get: () => limits.waitingOctets,
    set: (waitingOctets: number) => Object.assign(limits, { waitingOctets }),
  });
  return Object.defineProperties(config, {
    bus: { get: () => toBus(config.nats), set: (bus: BusConfig) => Object.assign(config, { nats: toNats(bus) }) },
    busTimeout: { get: () => config.natsTimeout, set: (natsTimeout: number) => Object.assign(config, { natsTimeout }) },
  }) as ParsedConfig;
}

/** Features that a legacy configuration cannot name stay off. */
export function upgradeConfig(given: Config | LegacyConfig): Config {
  const defaults = {
    trustedProxies: [],
    ops: undefined,
    management: undefined,
    serviceBus: undefined,
    webSocket: undefined,
    streamKeep: undefined,
    names: "strict",
    product: "RabbitMQ",
  } as const;
  // Spreading first drops the accessors of a parsed configuration.
  const { bus, busTimeout, auth, tls, ...rest } = { ...defaults, ...given };
  const current = given as Config;
  return {
    ...rest,
    nats: bus === undefined ? current.nats : toNats(bus),
    natsTimeout: busTimeout ?? current.natsTimeout,
    auth: auth.kind === "nats" ? { ...auth, accountsFile: named(auth.accountsFile, "natsAccounts") } : auth,
    tls: tls && {
      ...tls,
      cert: named(tls.cert, "tlsCert"),
      key: named(tls.key, "tlsKey"),
      ca: tls.ca === undefined ? undefined : named(tls.ca, "tlsCa"),
    },
  };
}

function named(file: string | NamedFile, setting: SettingName): NamedFile {
  return typeof file === "string" ? toFile({ text: file, from: CURRENT_SETTINGS[setting].env }) : file;
}

function toNats(bus: BusConfig): NatsConfig {
  if (bus.kind === "embedded") return bus;
  const { login } = bus;
  const identity = bus.tls?.identity;
  const tls = bus.tls && {
    first: bus.tls.first,
    ca: bus.tls.ca === undefined ? undefined : named(bus.tls.ca, "natsCa"),
    identity: identity && { cert: named(identity.cert, "natsCert"), key: named(identity.key, "natsKey") },
  };
  if (login.kind === "creds") return { ...bus, tls, login: { ...login, file: named(login.file, "natsCreds") } };
  return { ...bus, tls, login: login.kind === "nkey" ? { from: CURRENT_SETTINGS.natsNkey.env, ...login } : login };
}

function toBus(nats: NatsConfig): BusConfig {
  if (nats.kind === "embedded") return nats;
  const { login, tls } = nats;
  const identity = tls?.identity && { cert: tls.identity.cert.path, key: tls.identity.key.path };
  return {
    ...nats,
    login: login.kind === "creds" ? { ...login, file: login.file.path } : login,
    tls: tls && { first: tls.first, ca: tls.ca?.path, identity },
  };
}
