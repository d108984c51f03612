/**
 * Under the RabbitMQ profile, maps RabbitMQ's variables and rabbitmq.conf onto settings. The gateway's own settings
 * take precedence. A key that restricts access is applied, or stops the start.
 */

import type { InitialLimits } from "@amqp/broker";
import type { Machine } from "@amqp/embedded-nats/util";
import { storesQueueType } from "../broker/profile-settings.ts";
import { integer } from "../settings/setting-types.ts";
import { SETTINGS, type SettingName } from "../settings/settings.ts";
import type { Gathered, Given } from "../sources/gather.ts";
import { bad, parseAs, profileHas, quoted, read } from "../sources/values.ts";
import { applyBackends, takeInactive } from "./backends.ts";
import { type Conf, take, takeAll } from "./conf.ts";
import { takeDefaultLimits } from "./default-limits.ts";
import { applyListeners } from "./listeners.ts";
import { applyLogins, type Logins } from "./logins.ts";
import { findPeerSetting } from "./peers.ts";
import { checkRestrictions, isInternal, restrictAnonymous, TRUST_STORE_PLUGIN } from "./restrictions.ts";
import { type IgnoredSetting, takeRisky } from "./risky-keys.ts";
import { readSources, SUPPORTED_VARIABLES } from "./sources.ts";

/** These addresses are always served, but only `/queue/NAME` creates its queue. */
const OLD_ADDRESSES = "deprecated_features.permit.amqp_address_v1";
/**
 * Tools such as Aspire pin the node's name so that RabbitMQ finds its data again. The gateway finds its data under any
 * name.
 */
const NODE_NAME_VARIABLES = ["RABBITMQ_NODENAME", "RABBITMQ_USE_LONGNAME"];
const DEFINITIONS_KEYS = ["load_definitions", "definitions.local.path", "management.load_definitions"];

/** Keys with a number, their settings, and the conversion into the setting's unit and range. */
const LIMITS: Readonly<Record<string, readonly [SettingName, (value: number) => number]>> = {
  heartbeat: ["heartbeat", (seconds) => Math.min(seconds, 65_535)],
  consumer_timeout: ["consumerTimeout", (ms) => (ms > 1e9 ? 0 : Math.ceil(ms / 1000))],
  handshake_timeout: ["handshakeTimeout", (ms) => Math.min(Math.ceil(ms / 1000), 3600)],
  max_message_size: ["maxMessageSize", (bytes) => bytes],
  frame_max: ["frameMax", (bytes) => Math.min(bytes || Number.POSITIVE_INFINITY, 2 ** 24)],
  channel_max: ["maxChannels", (count) => Math.min(count || Number.POSITIVE_INFINITY, 65_535)],
  connection_max: ["maxConnections", (count) => Math.min(count, 10_000_000)],
};

/**
 * Keys without an effect, and the remedy for each. The image's health checks find the ops port only in its variable.
 */
const REPLACED: Readonly<Record<string, string>> = {
  "prometheus.tcp.port": "set AMQP_OPS_PORT",
  "prometheus.tcp.listener": "set AMQP_OPS_PORT",
  "disk_free_limit.": "the reserve is not adjustable; set AMQP_STREAM_MAX_BYTES to limit the storage",
};

/** The gateway's settings, and the results of RabbitMQ's that none of them expresses. */
export interface ResolvedSettings extends Logins {
  readonly given: Gathered;
  readonly warnings: string[];
  /** The first setting that names or discovers another node. */
  readonly peerSetting?: Given | undefined;
  readonly ignoredSettings?: readonly IgnoredSetting[];
  readonly defaultLimits?: readonly InitialLimits[];
}

/** `imageDefaults`: the keys that apply because the gateway replaces RabbitMQ's image. @throws BadSetting */
export function withRabbitMqSettings(
  own: Gathered,
  env: Machine["env"],
  imageDefaults?: ReadonlyMap<string, Given>,
): ResolvedSettings {
  if (!profileHas(own, "rabbitmq-configuration")) {
    const ignored = SUPPORTED_VARIABLES.filter((name) => env[name]);
    return { given: own, warnings: ignored.map((name) => `${name} is ignored without AMQP_PROFILE=rabbitmq`) };
  }
  const warnings: string[] = [];
  const conf = readSources(env, warnings, { defaults: imageDefaults });
  const given = { ...own };
  applyDefinitions(given, conf);
  applyLimits(given, conf, warnings);
  if (conf.get(OLD_ADDRESSES)?.text === "true") {
    conf.delete(OLD_ADDRESSES);
    if (!read(given, "autoCreate"))
      warnings.push(`${OLD_ADDRESSES} creates no queue for an address that is just a name: set AMQP_AUTO_CREATE=1`);
  }
  const peerSetting = findPeerSetting(conf);
  for (const name of NODE_NAME_VARIABLES) conf.delete(name);
  applyListeners(given, conf, warnings);
  const perObject = take(conf, "prometheus.return_per_object_metrics");
  if (perObject !== undefined && given.perObjectMetrics?.isDefault) given.perObjectMetrics = perObject;
  const vhost = take(conf, "default_vhost");
  if (vhost !== undefined && vhost.text !== "/" && own.vhosts?.text !== "*")
    given.vhosts = { ...vhost, text: own.vhosts ? `${own.vhosts.text},${vhost.text}` : vhost.text };
  applyBackends(given, conf);
  const loadsDefinitions = given.definitions !== own.definitions;
  const isImage = imageDefaults !== undefined;
  const logins = applyLogins(given, conf, { loadsDefinitions, isImage, defaultVhost: vhost?.text ?? "/", warnings });
  const queueType = storesQueueType(given) ? take(conf, "default_queue_type") : undefined;
  if (queueType !== undefined) given.defaultQueueType ??= queueType;
  // A virtual host that appears when a client names it has no moment at which it could get its limits.
  const defaultLimits = storesQueueType(given) && given.vhosts?.text !== "*" ? takeDefaultLimits(conf) : [];
  checkRestrictions(given, conf, logins);
  restrictAnonymous(given, conf);
  takeBackends(given, conf);
  if (take(conf, TRUST_STORE_PLUGIN) && (given.tlsTrustStore ?? given.tlsTrustProvider) === undefined)
    warnings.push(`the plugin ${TRUST_STORE_PLUGIN} has no effect without trust_store.directory or trust_store.url`);
  warnings.push(...takeInactive(given, conf));
  for (const [prefix, remedy] of Object.entries(REPLACED))
    for (const [, { from }] of takeAll(conf, prefix)) warnings.push(`${from} has no effect: ${remedy}`);
  const ignoredSettings = takeRisky(given, conf);
  for (const { from, risk, remedy } of ignoredSettings) warnings.push(`${from} has no effect: ${risk}; ${remedy}`);
  // `checkPeers` reports this one.
  const fatal = given.natsUrl === undefined && !read(given, "singleNode") ? peerSetting : undefined;
  for (const from of new Set(conf.values().map((value) => value.from)))
    if (from !== fatal?.from) warnings.push(`${from} is not supported and has no effect`);
  return { given, warnings, ...logins, peerSetting, ignoredSettings, defaultLimits };
}

/** Takes the keys of the backends that are in effect, which had to stay for the check of restrictions. */
function takeBackends({ oauth, auth }: Gathered, conf: Conf): void {
  const hasStoredUsers = ["none", "users"].includes(auth?.text ?? "");
  for (const [key, { text }] of conf)
    if (key.startsWith("auth_backends.") && (oauth !== undefined || (hasStoredUsers && isInternal(text))))
      conf.delete(key);
}

/** @throws BadSetting */
function applyLimits(given: Gathered, conf: Conf, warnings: string[]): void {
  for (const [key, [name, convert]] of Object.entries(LIMITS)) {
    const value = take(conf, key);
    if (value !== undefined && key === "max_message_size" && toNumber(value) > 2 ** 24)
      warnings.push(
        `${value.from} cannot raise the limit above max_payload of NATS, which is 16 MiB on the embedded server`,
      );
    if (value !== undefined && given[name]?.isDefault) given[name] = toLimit(name, value, convert(toNumber(value)));
  }
}

/** The setting's own error would suggest units, which rabbitmq.conf does not accept. @throws BadSetting */
function toLimit(name: SettingName, value: Given, limit: number): Given {
  const { minimum = limit, maximum = limit }: { minimum?: number; maximum?: number } =
    SETTINGS[name].type?.schema ?? {};
  if (limit >= minimum && limit <= maximum) return { ...value, text: `${limit}` };
  const instead = limit < minimum ? `use ${minimum} or more` : `use ${maximum} or less`;
  throw bad(value, `cannot be ${quoted(value)}`, { instead });
}

function toNumber(value: Given): number {
  const most = Number.MAX_SAFE_INTEGER;
  return value.text === "infinity" ? most : parseAs(integer(0, most), value);
}

/** Imports one path. A key with a second path stays in `conf`, and is judged as a restriction. */
function applyDefinitions(given: Gathered, conf: Conf): void {
  const hasOwn = given.definitions !== undefined;
  for (const key of DEFINITIONS_KEYS) {
    const file = conf.get(key);
    if (file !== undefined) given.definitions ??= file;
    if (hasOwn || file?.text === given.definitions?.text) conf.delete(key);
  }
  if (conf.get("definitions.import_backend")?.text.endsWith("local_filesystem"))
    conf.delete("definitions.import_backend");
}
