/**
 * Under the RabbitMQ profile, maps RabbitMQ's variables and rabbitmq.conf onto settings. The gateway's own settings take precedence.
 * A key that restricts access is applied, or stops the start.
 */

import type { Machine } from "../folders.ts";
import type { Gathered, Given } from "../gather.ts";
import { storesQueueType } from "../profile-settings.ts";
import { integer } from "../setting-types.ts";
import type { SettingName } from "../settings.ts";
import { bad, parseAs, profileHas } from "../values.ts";
import { ADVANCED_FILE, applyAdvanced } from "./advanced.ts";
import { applyBackends, takeInactive } from "./backends.ts";
import { type Conf, FILE_VARIABLES, readConfFiles, readValue, take, takeAll } from "./conf.ts";
import { applyListeners, IMAGE_DEFAULTS } from "./listeners.ts";
import { applyLogins } from "./logins.ts";
import { checkRestrictions, restrictAnonymous, unenforced } from "./restrictions.ts";

/** Variables, and the keys of rabbitmq.conf that they override. */
const VARIABLES: Readonly<Record<string, string>> = {
  RABBITMQ_DEFAULT_USER: "default_user",
  RABBITMQ_DEFAULT_PASS: "default_pass",
  RABBITMQ_DEFAULT_USER_FILE: "default_user",
  RABBITMQ_DEFAULT_PASS_FILE: "default_pass",
  RABBITMQ_DEFAULT_VHOST: "default_vhost",
  RABBITMQ_NODE_PORT: "listeners.tcp.default",
};
const ERLANG_ARGUMENTS = "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS";
/** Variables that stand for no single key. */
const SOURCES: readonly string[] = [...FILE_VARIABLES, ADVANCED_FILE, ERLANG_ARGUMENTS];
const SUPPORTED: readonly string[] = [...Object.keys(VARIABLES), ...SOURCES];
const LOAD_DEFINITIONS = /-rabbit(?:mq_management)?\s+load_definitions\s+['"\\]*([^'"\\\s]+)['"\\]*/;
/** advanced.ts looks for the same terms in Erlang's configuration files. */
const RESTRICTING_TERMS =
  /\b(auth_backends|auth_mechanisms|default_user|default_pass|default_permissions|default_user_tags|tcp_listeners|ssl_listeners)\b/;

/** They are always served. */
const OLD_ADDRESSES = "deprecated_features.permit.amqp_address_v1";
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

/** Keys without an effect, and the remedy for each. The image's health checks find the ops port only in its variable. */
const REPLACED: Readonly<Record<string, string>> = {
  "prometheus.tcp.port": "set AMQP_OPS_PORT",
  "disk_free_limit.": "the reserve is not adjustable; set AMQP_STREAM_MAX_BYTES to limit the storage",
};

/** @throws BadSetting */
export function withRabbitMqSettings(
  own: Gathered,
  env: Machine["env"],
  hasImageDefaults: boolean = false,
): { given: Gathered; warnings: string[] } {
  if (!profileHas(own, "rabbitmq-configuration")) {
    const ignored = SUPPORTED.filter((name) => env[name]);
    return { given: own, warnings: ignored.map((name) => `${name} is ignored without AMQP_PROFILE=rabbitmq`) };
  }
  const warnings: string[] = [];
  const conf = collect(env, warnings, hasImageDefaults);
  const given = { ...own };
  for (const key of DEFINITIONS_KEYS) {
    const file = take(conf, key);
    if (file !== undefined) given.definitions ??= file;
  }
  if (conf.get("definitions.import_backend")?.text.endsWith("local_filesystem"))
    conf.delete("definitions.import_backend");
  for (const [key, [name, convert]] of Object.entries(LIMITS)) {
    const value = take(conf, key);
    if (value !== undefined && key === "max_message_size" && toNumber(value) > 2 ** 24)
      warnings.push(
        `${value.from} cannot raise the limit above max_payload of NATS, which is 16 MiB on the embedded server`,
      );
    if (value !== undefined && given[name]?.isDefault) given[name] = { ...value, text: `${convert(toNumber(value))}` };
  }
  if (conf.get(OLD_ADDRESSES)?.text === "true") conf.delete(OLD_ADDRESSES);
  applyListeners(given, conf, warnings);
  const perObject = take(conf, "prometheus.return_per_object_metrics");
  if (perObject !== undefined && given.perObjectMetrics?.isDefault) given.perObjectMetrics = perObject;
  const vhost = take(conf, "default_vhost");
  if (vhost !== undefined && vhost.text !== "/" && own.vhosts?.text !== "*")
    given.vhosts = { ...vhost, text: own.vhosts ? `${own.vhosts.text},${vhost.text}` : vhost.text };
  applyBackends(given, conf);
  const loadsDefinitions = given.definitions !== own.definitions;
  applyLogins(given, conf, { loadsDefinitions, defaultVhost: vhost?.text ?? "/", warnings });
  const queueType = storesQueueType(given) ? take(conf, "default_queue_type") : undefined;
  if (queueType !== undefined) given.defaultQueueType ??= queueType;
  checkRestrictions(given, conf);
  restrictAnonymous(given, conf);
  // These keys had to stay for the check above.
  if (given.oauth !== undefined) takeAll(conf, "auth_backends.");
  warnings.push(...takeInactive(given, conf));
  for (const [prefix, remedy] of Object.entries(REPLACED))
    for (const [, { from }] of takeAll(conf, prefix)) warnings.push(`${from} has no effect: ${remedy}`);
  for (const { from } of conf.values()) warnings.push(`${from} is not supported and has no effect`);
  return { given, warnings };
}

function toNumber(value: Given): number {
  const most = Number.MAX_SAFE_INTEGER;
  return value.text === "infinity" ? most : parseAs(integer(0, most), value);
}

function collect(env: Machine["env"], warnings: string[], hasImageDefaults: boolean): Conf {
  const conf: Conf = new Map(hasImageDefaults ? IMAGE_DEFAULTS : []);
  for (const [key, { isFinal, ...value }] of readConfFiles(env))
    conf.set(key, isFinal ? value : interpolate(value, env));
  const advanced = env[ADVANCED_FILE];
  if (advanced) applyAdvanced(conf, { text: advanced, from: ADVANCED_FILE }, warnings);
  for (const [from, text] of Object.entries(env)) {
    // Kubernetes sets RABBITMQ_PORT and RABBITMQ_SERVICE_HOST for a service of that name.
    if (!text || !/^RABBITMQ_(?!PORT|SERVICE_)/.test(from) || SOURCES.includes(from)) continue;
    const key = VARIABLES[from];
    conf.set(key ?? from, key !== undefined && from.endsWith("_FILE") ? readValue({ text, from }) : { text, from });
  }
  const erlang = env[ERLANG_ARGUMENTS] ?? "";
  const [, text] = LOAD_DEFINITIONS.exec(erlang) ?? [];
  if (text !== undefined) conf.set("load_definitions", { text, from: ERLANG_ARGUMENTS });
  const others = erlang.replace(LOAD_DEFINITIONS, "").trim();
  const [term] = RESTRICTING_TERMS.exec(others) ?? [];
  if (term !== undefined)
    throw unenforced({ text: others, from: `${term} in ${ERLANG_ARGUMENTS}` }, "move it to rabbitmq.conf");
  if (others !== "") warnings.push(`${ERLANG_ARGUMENTS} has no effect except for load_definitions`);
  return conf;
}

function interpolate(value: Given, env: Machine["env"]): Given {
  const text = value.text.replace(/\$\((\w+)\)/g, (_, name: string) => {
    const found = env[name];
    if (found === undefined) throw bad(value, `uses the variable ${name}`, { instead: "set it" });
    return found;
  });
  return { ...value, text };
}
