/**
 * Validates the gathered settings into one `Config`, or throws a one-line error that names the bad setting. Performs no
 * lookups and opens no file except RabbitMQ's configuration.
 */

import { join, resolve } from "node:path";
import type { AuthOptions as BrokerAuth, Keep, Limits, Profile, ServiceBusTokens } from "@amqp/broker";
import { type NameRule, parseNetwork, TOKEN_ALGORITHMS } from "@amqp/broker/internal";
import { readAuthMode, readUsers, userWarnings } from "../admin/users/settings.ts";
import type { BusConfig } from "./bus-config.ts";
import { dataFolder, type Machine } from "./folders.ts";
import { BadSetting, type Gathered, type Given, unknownVariables } from "./gather.ts";
import { type ManagementConfig, readManagement } from "./management.ts";
import { type NamedFile, toFile } from "./named-file.ts";
import { withRabbitMqSettings } from "./rabbitmq.ts";
import { SETTINGS, type SettingName } from "./settings.ts";
import { EXTERNAL_SYNC_WARNING, readSync, type SyncMode } from "./sync.ts";
import { readTenantStreamsConfig, type TenantStreamsConfig } from "./tenant-streams.ts";
import type { DevelopmentTls, TlsConfig } from "./tls-config.ts";
import { amount, bad, bytes, integer, isLoopback, quoted, required, seconds, toggle, word } from "./values.ts";

export type { DevelopmentTls, ManagementConfig, TlsConfig };

/** The gateway's NATS credentials. `seed` is a seed or the path of its file, and `from` names the setting. */
export type Login =
  | { readonly kind: "none" }
  | { readonly kind: "creds"; readonly file: NamedFile }
  | { readonly kind: "user"; readonly user: string; readonly password: string }
  | { readonly kind: "token"; readonly token: string }
  | { readonly kind: "nkey"; readonly seed: string; readonly from: string };

/** NATS: a nats-server of the gateway's own, or servers that run elsewhere (`servers` hold no credentials). */
export type NatsConfig =
  | { readonly kind: "embedded"; readonly port: number; readonly dataDir: string }
  | {
      readonly kind: "servers";
      readonly servers: readonly string[];
      /** Undefined: TLS if the servers require it, verified with the system's CAs. */
      readonly tls: NatsTls | undefined;
      readonly login: Login;
      readonly domain: string | undefined;
    };

/** Demands TLS of NATS. The files are PEM. */
export interface NatsTls {
  /** The CAs for the server's certificate; undefined: the system's. */
  readonly ca: NamedFile | undefined;
  /** The gateway's own certificate and its key. */
  readonly identity: { readonly cert: NamedFile; readonly key: NamedFile } | undefined;
  /** The TLS handshake precedes the server's INFO. */
  readonly first: boolean;
}

/** The listener of health checks and metrics. */
export interface OpsConfig {
  readonly host: string;
  readonly port: number;
  /** The port was set, and is not merely the default. */
  readonly isNamed: boolean;
}

/** Who may connect. In mode `nats` the accounts file has not been read yet. */
export type AuthConfig = BrokerAuth | { readonly kind: "nats"; readonly accountsFile: NamedFile };

/** The Service Bus settings, and the files with its entities and keys. */
export interface ServiceBusConfig {
  /** Undefined: the stored entities are served. */
  readonly entitiesFile: NamedFile | undefined;
  /** The message size limit of the chosen tier, in bytes. */
  readonly messageSize?: number;
  /** Undefined: the emulator's key, as far as `emulatorKey` allows. */
  readonly keysFile: NamedFile | undefined;
  /** Who may use the emulator's key. If absent, this machine while nobody has to log in. */
  readonly emulatorKey?: "remote" | "always";
  /** The exchanges that topics may read. If absent, all without logins, and none with them. */
  readonly exchanges?: readonly string[] | "*";
  /** Of Microsoft Entra or another issuer; undefined: no tokens but those that a key signs. */
  readonly tokens: Omit<ServiceBusTokens, "identities"> | undefined;
  /** A port beside those of AMQP; undefined: the emulator's, where it is free. */
  readonly adminPort: number | "none" | undefined;
}

/** AMQP over WebSocket. */
export interface WebSocketConfig {
  /** Pages that may connect; `*`: any. */
  readonly origins: readonly string[];
}

/** The log levels, most severe first. */
export const LOG_LEVELS = ["fatal", "error", "warn", "info", "debug", "trace", "silent"] as const;
/** The least severe lines that are logged. */
export type LogLevel = (typeof LOG_LEVELS)[number];

/** The gateway's configuration. Port 0 selects a free port; sizes are in bytes. */
export interface Config {
  /** `localhost`: both loopback addresses. */
  readonly host: string;
  /** The port for AMQP without TLS; undefined if disabled. */
  readonly port: number | undefined;
  /** AMQP over TLS; undefined if disabled. At least one of `port` and `tls` is set. */
  readonly tls: TlsConfig | undefined;
  /** Load balancers that name their clients by the PROXY protocol: addresses and networks. */
  readonly trustedProxies: readonly string[];
  /** The listener for health checks and metrics; undefined if disabled. */
  readonly ops: OpsConfig | undefined;
  /** The management API's listener; undefined if disabled. */
  readonly management: ManagementConfig | undefined;
  readonly nats: NatsConfig;
  /** @deprecated Use `nats`. */
  readonly bus?: BusConfig;
  /** Who may connect. */
  readonly auth: AuthConfig;
  /** The operator has asked for the mode `none`. Otherwise stored users keep logins on. */
  readonly ignoresStoredUsers?: boolean;
  /** Undefined: no clients of Azure Service Bus are served. */
  readonly serviceBus: ServiceBusConfig | undefined;
  /** Undefined: not served. */
  readonly webSocket: WebSocketConfig | undefined;
  readonly stream: string;
  readonly bucket: string;
  /** RabbitMQ definitions to import before the ports open. */
  readonly definitions?: NamedFile | undefined;
  /** Which names and routing keys clients may use. */
  readonly names: NameRule;
  /** `hip` if absent. */
  readonly profile?: Profile;
  /** The product name announced to clients. */
  readonly product: string;
  /** Copies of stream and bucket; undefined: 1 of new ones, and existing ones keep what they have. */
  readonly streamReplicas: number | undefined;
  /** The size in bytes at which the stream refuses messages; undefined: the gateway sets no limit. */
  readonly streamMaxBytes: number | undefined;
  /** How much history the stream keeps after queues have consumed it; undefined: none. */
  readonly streamKeep: Keep | undefined;
  /** Absent: new virtual hosts and Service Bus namespaces share the streams. */
  readonly tenantStreams?: TenantStreamsConfig | undefined;
  /** When the store is synced to disk. By default `confirm` on the embedded server, and `interval` otherwise. */
  readonly sync?: SyncMode;
  /** Milliseconds that NATS may be unavailable before clients are disconnected. */
  readonly natsTimeout: number;
  /** @deprecated Use `natsTimeout`. */
  readonly busTimeout?: number;
  /** Processes that share the port. */
  readonly workers: number;
  /** Resource limits for clients. */
  readonly limits: Partial<Limits>;
  /** Bytes of unconfirmed publishes above which the gateway stops reading from publishers. */
  readonly unconfirmed: number;
  readonly logLevel: LogLevel;
  /** Lines to log as warnings before anything is served. */
  readonly warnings: readonly string[];
}

/** A configuration whose NATS servers run, embedded or not. */
export interface ConfigOnNats extends Config {
  /** `storeDir`: the data folder, if the server is the embedded one. `issuerSeed` signs the permissions of its users. */
  readonly nats: NatsConfig & {
    readonly kind: "servers";
    readonly storeDir?: string;
    /** The mode in force on the embedded server. */
    readonly sync?: SyncMode;
    readonly issuerSeed?: string | undefined;
  };
}

/** @throws BadSetting */
export function readConfig(gathered: Gathered, machine: Machine): Config {
  const { given, warnings: rabbitMqWarnings } = withRabbitMqSettings(gathered, machine.env);
  const nats = readNatsConfig(given, machine);
  const auth = readAuth(given);
  const { streamReplicas: replicas } = given;
  const { streamReplicas, streamMaxBytes } = readStreamSize(given);
  if (replicas && nats.kind === "embedded" && streamReplicas !== 1) {
    throw bad(replicas, "needs one NATS server for each replica", { instead: "set NATS_URL to a cluster, or keep 1" });
  }
  const tenantStreams = readTenantStreamsConfig(given);
  const tls = readTls(given, machine);
  const port = readPlainPort(given, tls);
  const management = readManagement(given, tls);
  const { host, warnings } = readHost(given, auth, port, management);
  const sync = readSync(given.sync, nats.kind);
  const syncWarnings = sync === "always" && nats.kind === "servers" ? [EXTERNAL_SYNC_WARNING] : [];
  return {
    host,
    port,
    tls,
    trustedProxies: readProxies(given),
    ops: readOps(given),
    management,
    nats,
    auth,
    ...(given.auth?.text === "none" && given.auth.isDefault !== true && { ignoresStoredUsers: true }),
    serviceBus: readServiceBusFiles(given, auth),
    webSocket: readWebSocket(given),
    stream: word(required(given, "stream")),
    bucket: word(required(given, "bucket")),
    ...(given.definitions && { definitions: toFile(given.definitions) }),
    ...readProfile(required(given, "profile"), required(given, "names")),
    product: word(required(given, "product")),
    streamReplicas,
    streamMaxBytes,
    streamKeep: given.streamKeep && amount(given.streamKeep),
    ...(tenantStreams && { tenantStreams }),
    sync,
    natsTimeout: seconds(required(given, "natsTimeout"), 1, 86_400) * 1000,
    workers: integer(required(given, "workers"), 1, 64),
    limits: readLimits(given),
    unconfirmed: bytes(required(given, "maxUnconfirmed"), 1, Number.MAX_SAFE_INTEGER),
    logLevel: readLogLevel(given),
    warnings: [...unknownVariables(machine.env), ...rabbitMqWarnings, ...warnings, ...syncWarnings],
  };
}

/** @throws BadSetting */
export function readStreamSize(given: Gathered): Pick<Config, "streamReplicas" | "streamMaxBytes"> {
  const { streamReplicas: replicas, streamMaxBytes: maxBytes } = given;
  return {
    streamReplicas: replicas && integer(replicas, 1, 5),
    streamMaxBytes: maxBytes && bytes(maxBytes, 1, Number.MAX_SAFE_INTEGER),
  };
}

/** The listen address and its warnings. @throws BadSetting */
function readHost(
  given: Gathered,
  auth: AuthConfig,
  plainPort: number | undefined,
  management: ManagementConfig | undefined,
): Pick<Config, "host" | "warnings"> {
  const address = required(given, "host");
  const warnings = [...userWarnings(given), ...exposed(given, address, auth)];
  const what = auth.kind === "jwt" || auth.kind === "keys" ? "tokens" : "passwords and tokens";
  if (!isLoopback(address.text) && auth.kind !== "none" && plainPort !== undefined) {
    warnings.push(
      `${address.text} is served without TLS (AMQP_AUTH=${auth.kind}): the ${what} of clients can be read on the network; ` +
        "set AMQP_TLS_CERT and AMQP_TLS_KEY, and CLOUD_AMQP_PORT=none",
    );
  }
  if (management !== undefined && !isLoopback(management.host)) {
    warnings.push(...exposed(given, required(given, "managementHost"), auth));
    if (auth.kind !== "none" && management.isTlsOnly !== true && management.url?.startsWith("https:") !== true)
      warnings.push(
        `the management API is served on ${management.host} without TLS: the ${what} of its users can be read on the network; ` +
          "set AMQP_MANAGEMENT_TLS_PORT and AMQP_MANAGEMENT_PORT=none, or put a TLS proxy in front of it (AMQP_MANAGEMENT_URL)",
      );
  }
  if (management?.url !== undefined) {
    const text = new URL(management.url).hostname.replace(/^\[|\]$/g, "");
    warnings.push(...exposed(given, { ...required(given, "managementUrl"), text }, auth));
  }
  return { host: address.text, warnings: [...new Set(warnings)] };
}

/** HIP Security: not exposed while nobody is authenticated; loopback is no exposure. @throws BadSetting */
function exposed(given: Gathered, address: Given, auth: AuthConfig): readonly string[] {
  const host = address.text;
  const isAllowed = toggle(required(given, "allowAnonymous"));
  if (isLoopback(host) || auth.kind !== "none") return [];
  if (!isAllowed) {
    throw bad(address, `would serve ${host} to anybody, without authentication`, {
      instead:
        "keep a loopback address, set AMQP_USER or AMQP_AUTH, or set AMQP_ALLOW_ANONYMOUS=1 if only trusted clients can reach it",
    });
  }
  return [
    `${host} is served without authentication (AMQP_ALLOW_ANONYMOUS): every client that reaches it may do everything`,
  ];
}

/** @throws BadSetting */
export function readLogLevel(given: Gathered): LogLevel {
  const level = required(given, "logLevel");
  const known = LOG_LEVELS.find((name) => name === level.text);
  if (known === undefined) throw bad(level, `cannot be ${quoted(level)}`, { instead: `use ${LOG_LEVELS.join(", ")}` });
  return known;
}

function readProfile(profile: Given, names: Given): Pick<Config, "profile" | "names"> {
  if (profile.text === "hip") return { names: readNames(names) };
  if (profile.text !== "rabbitmq")
    throw bad(profile, `cannot be ${quoted(profile)}`, { instead: "use hip or rabbitmq" });
  if (readNames(names) === "strict" && names.isDefault !== true)
    throw bad(names, "cannot be strict under the RabbitMQ profile", { instead: "unset it" });
  return { profile: "rabbitmq", names: "escaped" };
}

function readNames(given: Given): NameRule {
  if (given.text === "strict" || given.text === "escaped") return given.text;
  throw bad(given, `cannot be ${quoted(given)}`, { instead: "use strict or escaped" });
}

export function readNatsConfig(given: Gathered, machine: Machine): NatsConfig {
  if (given.natsUrl === undefined) {
    const needing = [
      ...(["natsCreds", "natsUser", "natsPassword", "natsToken", "natsNkey", "natsJsDomain"] as const),
      ...(["natsCa", "natsCert", "natsKey", "natsTlsFirst"] as const),
    ];
    for (const name of needing) {
      const alone = given[name];
      if (alone === undefined) continue;
      throw bad(alone, "is for a NATS server that runs elsewhere", { instead: "set NATS_URL too, or unset it" });
    }
    const dataDir = given.dataDir === undefined ? dataFolder(machine) : resolve(given.dataDir.text);
    return { kind: "embedded", port: integer(required(given, "natsPort"), 0, 65_535), dataDir };
  }
  const { servers, secure, logins } = readServers(given.natsUrl);
  const login = readLogin(given, logins);
  return {
    kind: "servers",
    servers,
    tls: readNatsTls(given, secure),
    login,
    domain: given.natsJsDomain && word(given.natsJsDomain),
  };
}

/** `NATS_URL`: servers separated by commas or blanks, each `[nats://|tls://][user[:password]@]host[:port]`. */
function readServers(given: Given): { servers: string[]; secure: boolean; logins: Login[] } {
  const servers: string[] = [];
  const logins: Login[] = [];
  let secure = false;
  for (const piece of given.text.split(/[\s,]+/).filter((text) => text !== "")) {
    // The text itself is not shown: it may hold a password.
    const url = URL.parse(piece.includes("://") ? piece : `nats://${piece}`);
    if (url === null || url.hostname === "" || !["nats:", "tls:"].includes(url.protocol)) {
      throw bad(given, "is not a server address", {
        instead: "write nats://host:4222, or several separated by commas",
      });
    }
    if (url.protocol === "tls:") secure = true;
    servers.push(`${url.protocol}//${url.hostname}:${url.port || "4222"}`);
    const [user, password] = [decodeURIComponent(url.username), decodeURIComponent(url.password)];
    if (user !== "") logins.push(password === "" ? { kind: "token", token: user } : { kind: "user", user, password });
  }
  if (servers.length === 0) throw bad(given, "names no server", { instead: "write nats://host:4222" });
  return { servers, secure, logins };
}

/** Only one login may be set: two would hide which one NATS sees. */
function readLogin(given: Gathered, fromUrl: readonly Login[]): Login {
  const { natsCreds: creds, natsUser: user, natsPassword: password, natsToken: token, natsNkey: nkey } = given;
  const ways: (readonly [string, Login])[] = [];
  if (creds) ways.push([creds.from, { kind: "creds", file: toFile(creds) }]);
  if (user) ways.push([user.from, { kind: "user", user: user.text, password: password?.text ?? "" }]);
  else if (password) throw bad(password, "is set without a user", { instead: "set NATS_USER too" });
  if (token) ways.push([token.from, { kind: "token", token: token.text }]);
  if (nkey) ways.push([nkey.from, { kind: "nkey", seed: nkey.text, from: nkey.from }]);
  const [first, second] = ways;
  if (second) throw new BadSetting(`${first?.[0]} and ${second[0]} are two ways to log in to NATS: set one`);
  return first?.[1] ?? fromUrl[0] ?? { kind: "none" };
}

/** @param secure an address says `tls://`. @throws BadSetting */
function readNatsTls(given: Gathered, secure: boolean): NatsTls | undefined {
  const { natsCa: ca, natsCert: cert, natsKey: key } = given;
  const first = given.natsTlsFirst !== undefined && toggle(given.natsTlsFirst);
  const alone = cert === undefined ? key : key === undefined ? cert : undefined;
  if (alone !== undefined) {
    throw bad(alone, "is set without its counterpart", { instead: "set NATS_CERT and NATS_KEY, or neither" });
  }
  if (!secure && !first && ca === undefined && cert === undefined) return undefined;
  const identity = cert && key && { cert: toFile(cert), key: toFile(key) };
  return { ca: ca && toFile(ca), identity, first };
}

/** IANA's port of amqps. */
const AMQPS_PORT = 5671;

/** Undefined where no certificate is named. @throws BadSetting */
function readTls(given: Gathered, machine: Machine): TlsConfig | undefined {
  const development = readDevelopmentTls(given, machine);
  const { tlsCert: cert = development?.given, tlsKey: key = development?.given, tlsCa: ca, tlsPort: port } = given;
  const verify = required(given, "tlsVerify");
  if (verify.text !== "none" && verify.text !== "require") {
    throw bad(verify, `cannot be ${quoted(verify)}`, { instead: "use none or require" });
  }
  const requires = verify.text === "require";
  if (cert === undefined || key === undefined) {
    const alone = cert ?? key ?? ca ?? port ?? (requires ? verify : undefined);
    if (alone === undefined) return undefined;
    throw bad(alone, "is for TLS, which needs a certificate and its key", {
      instead: "set AMQP_TLS_CERT and AMQP_TLS_KEY",
    });
  }
  if (requires && ca === undefined) {
    throw bad(verify, "has no CA to verify client certificates", { instead: "set AMQP_TLS_CA" });
  }
  if (!requires && ca !== undefined) {
    throw bad(ca, "has no effect unless client certificates are required", { instead: "set AMQP_TLS_VERIFY=require" });
  }
  return {
    port: port === undefined ? AMQPS_PORT : integer(port, 0, 65_535),
    cert: toFile(cert),
    key: toFile(key),
    ca: ca && toFile(ca),
    verify: requires,
    ...(development && { development: development.tls }),
  };
}

/** @throws BadSetting */
function readDevelopmentTls(
  { tlsDevelopment: setting, tlsCert, tlsKey, dataDir }: Gathered,
  machine: Machine,
): { readonly tls: DevelopmentTls; readonly given: Given } | undefined {
  if (setting === undefined || setting.text === "0") return undefined;
  const other = tlsCert ?? tlsKey;
  if (other !== undefined) {
    throw bad(setting, `creates a certificate, but ${other.from} is also set`, { instead: "set one of the two" });
  }
  const names = setting.text === "1" ? [] : list(setting);
  if (!names.every((name) => /^[A-Za-z0-9*:][A-Za-z0-9.:-]*$/.test(name))) {
    throw bad(setting, `cannot be ${quoted(setting)}`, {
      instead: "use names of this machine, separated by commas, or 1",
    });
  }
  const folder = join(dataDir === undefined ? dataFolder(machine) : resolve(dataDir.text), "tls");
  const server = join(folder, "server.pem");
  return { tls: { ca: join(folder, "ca.pem"), server, names }, given: { text: server, from: setting.from } };
}

/** The port without TLS; `none` where there is to be none. @throws BadSetting */
function readPlainPort(given: Gathered, tls: TlsConfig | undefined): number | undefined {
  const name: SettingName = "port";
  const port = required(given, name);
  if (port.text === "none") {
    if (tls !== undefined) return undefined;
    throw bad(port, "is none and TLS is off, so no port would open", {
      instead: "set AMQP_TLS_CERT and AMQP_TLS_KEY",
    });
  }
  const number = integer(port, 0, 65_535);
  if (tls !== undefined && number !== 0 && number === tls.port) {
    throw bad(port, "is also the TLS port", { instead: "set CLOUD_AMQP_PORT or AMQP_TLS_PORT to another" });
  }
  return number;
}

/** @throws BadSetting */
function readProxies({ trustedProxies: given }: Gathered): readonly string[] {
  if (given === undefined) return [];
  const proxies = given.text.split(",").map((each) => each.trim());
  const wrong = proxies.find((each) => parseNetwork(each) === undefined);
  if (wrong === undefined) return proxies;
  const instead = "use addresses, or networks such as 10.0.0.0/8, separated by commas";
  throw bad(given, `names ${quoted({ ...given, text: wrong })}`, { instead });
}

/** Where RabbitMQ serves its metrics. */
const OPS_PORT = 15_692;

/** @throws BadSetting */
function readOps({ opsPort: port, ...given }: Gathered): OpsConfig | undefined {
  if (port?.text === "none") return undefined;
  const host = required(given, "opsHost").text;
  return { host, port: port === undefined ? OPS_PORT : integer(port, 0, 65_535), isNamed: port !== undefined };
}

/** Settings without a default, and the auth mode that each one implies. */
const AUTH_MODE_OF_SETTING: readonly (readonly [SettingName, AuthConfig["kind"]])[] = [
  ["vhosts", "none"],
  ["jwtJwks", "jwt"],
  ["jwtIssuer", "jwt"],
  ["jwtAudience", "jwt"],
  ["natsAccounts", "nats"],
];
/** Logins of the gateway to NATS, which the file of accounts holds. */
const NATS_LOGIN_SETTINGS = ["natsCreds", "natsUser", "natsPassword", "natsToken", "natsNkey"] as const;

/** @throws BadSetting */
function readAuth(given: Gathered): AuthConfig {
  const mode = readAuthMode(given);
  // These modes have the virtual hosts and Service Bus settings of `none`.
  const family = mode.text === "users" || mode.text === "keys" ? "none" : mode.text;
  for (const [name, kind] of AUTH_MODE_OF_SETTING) {
    const alone = given[name];
    const isForServiceBus = kind === "jwt" && family === "none" && hasServiceBus(given);
    if (alone === undefined || family === kind || isForServiceBus) continue;
    throw bad(alone, `is for AMQP_AUTH=${kind}`, { instead: "set that too, or unset this" });
  }
  const hosts = given.vhosts && readVirtualHosts(given.vhosts, given.profile?.text === "rabbitmq");
  if (mode.text === "none" || mode.text === "keys") return { ...hosts, kind: mode.text };
  if (mode.text === "users") return { ...hosts, kind: "users", users: readUsers(given) };
  if (mode.text === "nats") return readNats(given);
  if (mode.text !== "jwt")
    throw bad(mode, `cannot be ${quoted(mode)}`, { instead: "use none, users, keys, jwt or nats" });
  return { kind: "jwt", orgClaim: needed(given, "jwtOrgClaim").text, ...readTokens(given, "AMQP_AUTH=jwt") };
}

/** The rules for accepting tokens. @throws BadSetting */
function readTokens(given: Gathered, by: string): Omit<ServiceBusTokens, "identities"> {
  return {
    keys: keySet(needed(given, "jwtJwks", by)),
    issuer: needed(given, "jwtIssuer", by).text,
    audience: list(needed(given, "jwtAudience", by)),
    algorithms: algorithms(needed(given, "jwtAlgorithms", by)),
  };
}

function readVirtualHosts(given: Given, allowsAnyName: boolean): AuthConfig & { readonly kind: "none" } {
  const vhosts = list(given);
  if (vhosts.length === 1 && vhosts[0] === "*") return { kind: "none", vhosts: "*" };
  if (allowsAnyName && !vhosts.includes("*")) return { kind: "none", vhosts: vhosts.filter((name) => name !== "/") };
  if (vhosts.every((name) => /^[A-Za-z0-9_-]{1,63}$/.test(name))) return { kind: "none", vhosts };
  throw bad(given, `cannot be ${quoted(given)}`, {
    instead: "use names of 1 to 63 of A-Z a-z 0-9 _ -, separated by commas, or * alone",
  });
}

/** The settings of `AMQP_AUTH=nats`. @throws BadSetting */
export function readNats(given: Gathered): AuthConfig & { readonly kind: "nats" } {
  if (given.natsUrl === undefined) {
    const about = "the embedded nats-server takes its users from AMQP_USER";
    throw bad({ text: "", from: "NATS_URL" }, "is missing", { instead: `AMQP_AUTH=nats needs it, because ${about}` });
  }
  for (const name of NATS_LOGIN_SETTINGS) {
    const other = given[name];
    if (other === undefined) continue;
    throw bad(other, "is one login, and AMQP_AUTH=nats has one for each account", {
      instead: "write it into the file that AMQP_NATS_ACCOUNTS names, and unset this",
    });
  }
  return { kind: "nats", accountsFile: toFile(needed(given, "natsAccounts", "AMQP_AUTH=nats")) };
}

function needed(given: Gathered, name: SettingName, by = "AMQP_AUTH=jwt"): Given {
  const found = given[name];
  if (found !== undefined && found.text.trim() !== "") return found;
  const setting = SETTINGS[name];
  throw bad({ text: "", from: setting.env }, "is missing", { instead: `${by} needs it: ${setting.about}` });
}

const STANDARD_TIER_MESSAGE_BYTES = 262_144;

/** @throws BadSetting */
export function hasServiceBus({ serviceBus, serviceBusConfig }: Gathered): boolean {
  return serviceBus === undefined ? serviceBusConfig !== undefined : toggle(serviceBus);
}

/** @throws BadSetting */
function readServiceBusFiles(given: Gathered, auth: AuthConfig): ServiceBusConfig | undefined {
  const {
    serviceBusConfig: entities,
    serviceBusKeys: keys,
    serviceBusAdminPort: adminPort,
    serviceBusTier: tier,
    serviceBusExchanges: exchanges,
  } = given;
  if (!hasServiceBus(given)) {
    const alone = entities ?? keys ?? adminPort ?? tier ?? exchanges;
    if (alone === undefined) return undefined;
    throw bad(alone, "is for Service Bus, which is off", {
      instead:
        given.serviceBus === undefined
          ? "set AMQP_SERVICEBUS_CONFIG too, or AMQP_SERVICEBUS=1"
          : "set AMQP_SERVICEBUS=1",
    });
  }
  if (auth.kind === "jwt" || auth.kind === "nats") {
    throw bad(
      entities ?? required(given, "serviceBus"),
      `cannot be combined with AMQP_AUTH=${auth.kind}, because Service Bus clients use their own keys`,
      {
        instead: "start another gateway for them, with AMQP_AUTH=none",
      },
    );
  }
  if (tier !== undefined && tier.text.toLowerCase() !== "standard") {
    throw bad(tier, `cannot be ${quoted(tier)}`, { instead: "use standard, or unset it for the limit of NATS" });
  }
  const hasTokens = [given.jwtJwks, given.jwtIssuer, given.jwtAudience].some((setting) => setting !== undefined);
  return {
    entitiesFile: entities && toFile(entities),
    ...(tier && { messageSize: STANDARD_TIER_MESSAGE_BYTES }),
    keysFile: keys && toFile(keys),
    ...readEmulatorKey(required(given, "serviceBusEmulatorKey"), keys),
    ...(exchanges && { exchanges: exchanges.text === "*" ? "*" : list(exchanges) }),
    tokens: hasTokens ? readTokens(given, "accepting tokens for Service Bus") : undefined,
    adminPort: adminPort && (adminPort.text === "none" ? "none" : integer(adminPort, 0, 65_535)),
  };
}

function readEmulatorKey(given: Given, keys: Given | undefined): Pick<ServiceBusConfig, "emulatorKey"> {
  if (given.text === "local") return {};
  if (given.text !== "remote" && given.text !== "always")
    throw bad(given, `cannot be ${quoted(given)}`, { instead: "use local, remote or always" });
  if (given.text === "always" && keys !== undefined)
    throw bad(given, `cannot be always with ${keys.from}`, { instead: "unset it, and add the key to that file" });
  return { emulatorKey: given.text };
}

/** @throws BadSetting */
function readWebSocket(given: Gathered): WebSocketConfig | undefined {
  const { webSocketOrigins } = given;
  const isOn = toggle(required(given, "webSocket")) || hasServiceBus(given);
  if (webSocketOrigins === undefined) return isOn ? { origins: [] } : undefined;
  if (!isOn) throw bad(webSocketOrigins, "is for WebSockets, which are off", { instead: "set AMQP_WEBSOCKET=1 too" });
  const origins = list(webSocketOrigins);
  // As browsers send it: without a path, and without the port that belongs to the scheme.
  const isOrigin = (text: string): boolean => ["*", "null"].includes(text) || URL.parse(text)?.origin === text;
  if (origins.length > 0 && origins.every(isOrigin)) return { origins };
  throw bad(webSocketOrigins, `cannot be ${quoted(webSocketOrigins)}`, {
    instead: "use origins such as https://shop.example, separated by commas, or *",
  });
}

/** Validates the key set's location: keys that can be altered in transit cannot be trusted. */
function keySet(given: Given): string {
  if (!/^[a-z][a-z0-9+.-]*:\/\//i.test(given.text)) return resolve(given.text);
  const url = URL.parse(given.text);
  const instead = "use an https URL (http only on loopback), or a file";
  // The text itself is not shown: it may hold a password.
  if (url === null) throw bad(given, "is not a valid URL", { instead });
  if (url.username !== "" || url.password !== "") throw bad(given, "must not contain a login", { instead });
  if (url.protocol === "https:" || (url.protocol === "http:" && isLoopback(url.hostname))) return given.text;
  throw bad(given, "is not a secure URL", { instead });
}

function list(given: Given): string[] {
  return given.text
    .split(",")
    .map((text) => text.trim())
    .filter((text) => text !== "");
}

function algorithms(given: Given): string[] {
  const known: readonly string[] = TOKEN_ALGORITHMS;
  const chosen = list(given);
  if (chosen.length > 0 && chosen.every((name) => known.includes(name))) return chosen;
  throw bad(given, `cannot be ${quoted(given)}`, {
    instead: `use ${known.join(", ")} (a shared secret lets anybody in)`,
  });
}

/** @throws BadSetting */
export function readLimits(given: Gathered): Partial<Limits> {
  const count = (name: SettingName): number => integer(required(given, name), 1, 10_000_000);
  const octets = (name: SettingName): number => bytes(required(given, name), 1, Number.MAX_SAFE_INTEGER);
  // RabbitMQ's clients send a start-ok of several hundred octets.
  const handshakeOctets = bytes(required(given, "handshakeOctets"), 4096, 16 * 1024 * 1024);
  return {
    connections: count("maxConnections"),
    connectionsPerAddress: count("maxConnectionsPerAddress"),
    connectionsPerUser: count("maxConnectionsPerUser"),
    handshakes: count("maxHandshakes"),
    channelMax: integer(required(given, "maxChannels"), 1, 65_535),
    consumers: count("maxConsumers"),
    queues: count("maxQueues"),
    bindings: count("maxBindings"),
    namespaceQueues: count("maxNamespaceQueues"),
    namespaceBindings: count("maxNamespaceBindings"),
    messageSize: octets("maxMessageSize"),
    ackTimeout: seconds(required(given, "consumerTimeout"), 0, 1_000_000) * 1000,
    transactionTimeout: seconds(required(given, "transactionTimeout"), 0, 1_000_000) * 1000,
    unsent: octets("maxUnsent"),
    waitingOctets: octets("maxWaiting"),
    // AMQP 4.2.3: no peer may be offered less than frame-min-size.
    frameMax: bytes(required(given, "frameMax"), 4096, 16 * 1024 * 1024),
    heartbeat: seconds(required(given, "heartbeat"), 0, 65_535),
    handshakeOctets,
    handshakeFrameMax: handshakeOctets,
    loginDelay: seconds(required(given, "loginDelay"), 0, 3600) * 1000,
    handshake: seconds(required(given, "handshakeTimeout"), 1, 3600) * 1000,
  };
}
