/** Under the RabbitMQ profile, maps RabbitMQ's variables and rabbitmq.conf onto settings. The gateway's own settings take precedence. */
import { readFileSync } from "node:fs";
import { delimiter } from "node:path";
import { decodeText, jsonContent } from "./encoding.ts";
import type { Machine } from "./folders.ts";
import { BadSetting, type Gathered, type Given } from "./gather.ts";
import { isObject, toFile, unreadable } from "./named-file.ts";
import { readRabbitMqConf } from "./rabbitmq-conf.ts";
import type { SettingName } from "./settings.ts";
import { bad, required, toggle } from "./values.ts";

type Conf = Map<string, Given>;

/** Variables, and the keys of rabbitmq.conf that they override. */
const VARIABLES: Readonly<Record<string, string>> = {
  RABBITMQ_DEFAULT_USER: "default_user",
  RABBITMQ_DEFAULT_PASS: "default_pass",
  RABBITMQ_DEFAULT_VHOST: "default_vhost",
  RABBITMQ_NODE_PORT: "listeners.tcp.default",
};
const FILE_VARIABLES = ["RABBITMQ_CONFIG_FILE", "RABBITMQ_CONFIG_FILES"];
const ERLANG_ARGUMENTS = "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS";
const SUPPORTED: readonly string[] = [...Object.keys(VARIABLES), ...FILE_VARIABLES, ERLANG_ARGUMENTS];
const LOAD_DEFINITIONS = /-rabbit(?:mq_management)?\s+load_definitions\s+['"\\]*([^'"\\\s]+)['"\\]*/;

const SETTING_OF_KEY: Readonly<Record<string, SettingName>> = {
  load_definitions: "definitions",
  "definitions.local.path": "definitions",
  "management.load_definitions": "definitions",
  "listeners.tcp.default": "port",
  "management.listener.port": "managementPort",
  "management.tcp.port": "managementPort",
  "management.listener.ip": "managementHost",
  "management.tcp.ip": "managementHost",
};

/** @throws BadSetting */
export function withRabbitMqSettings(own: Gathered, env: Machine["env"]): { given: Gathered; warnings: string[] } {
  if (own.profile?.text !== "rabbitmq") {
    const ignored = SUPPORTED.filter((name) => env[name]);
    return { given: own, warnings: ignored.map((name) => `${name} is ignored without AMQP_PROFILE=rabbitmq`) };
  }
  const warnings: string[] = [];
  const conf = collect(env, warnings);
  const given = { ...own };
  for (const [key, name] of Object.entries(SETTING_OF_KEY)) {
    const value = take(conf, key);
    if (value !== undefined && (given[name] === undefined || given[name].isDefault)) given[name] = value;
  }
  const [, host, port] = (given.port !== own.port && /^\[?(.+?)\]?:(\d+)$/.exec(given.port?.text ?? "")) || [];
  if (given.port !== undefined && host !== undefined && port !== undefined) {
    if (given.host?.isDefault) given.host = { ...given.port, text: host };
    else if (given.host?.text !== host) warnings.push(`the address of ${given.port.from} is ignored: AMQP_HOST is set`);
    given.port = { ...given.port, text: port };
  }
  const vhost = take(conf, "default_vhost");
  if (vhost !== undefined && vhost.text !== "/" && own.vhosts?.text !== "*")
    given.vhosts = { ...vhost, text: own.vhosts ? `${own.vhosts.text},${vhost.text}` : vhost.text };
  Object.assign(given, readLogins(given, conf, given.definitions !== own.definitions, warnings));
  if (conf.get("definitions.import_backend")?.text === "local_filesystem") conf.delete("definitions.import_backend");
  for (const { from } of conf.values()) warnings.push(`${from} is not supported and has no effect`);
  return { given, warnings };
}

function collect(env: Machine["env"], warnings: string[]): Conf {
  const conf: Conf = new Map();
  for (const from of FILE_VARIABLES) {
    const paths = (env[from] ?? "").split(delimiter).filter((path) => path !== "");
    for (const [key, value] of paths.flatMap((text) => readRabbitMqConf({ text, from })))
      conf.set(key, interpolate(value, env));
  }
  for (const [from, text] of Object.entries(env)) {
    // Kubernetes sets RABBITMQ_PORT and RABBITMQ_SERVICE_HOST for a service of that name.
    if (text && /^RABBITMQ_(?!PORT|SERVICE_)/.test(from) && ![...FILE_VARIABLES, ERLANG_ARGUMENTS].includes(from))
      conf.set(VARIABLES[from] ?? from, { text, from });
  }
  const erlang = env[ERLANG_ARGUMENTS] ?? "";
  const [, text] = LOAD_DEFINITIONS.exec(erlang) ?? [];
  if (text !== undefined) conf.set("load_definitions", { text, from: ERLANG_ARGUMENTS });
  if (erlang.replace(LOAD_DEFINITIONS, "").trim() !== "")
    warnings.push(`${ERLANG_ARGUMENTS} has no effect except for load_definitions`);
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

function take(conf: Conf, key: string): Given | undefined {
  const value = conf.get(key);
  conf.delete(key);
  return value;
}

/** The settings for the default user and for the users of the definitions. */
function readLogins(given: Gathered, conf: Conf, loadsDefinitions: boolean, warnings: string[]): Gathered {
  const [user, password] = [take(conf, "default_user"), take(conf, "default_pass")];
  const explicit = user ?? password;
  const loopback = [take(conf, "loopback_users.guest"), take(conf, "loopback_users")].flatMap((each) => each ?? []);
  const restriction = loopback.find(({ text }) => text !== "false" && text !== "none");
  if (restriction !== undefined)
    warnings.push(`${restriction.from} is not enforced: users may log in from any address`);
  const auth = required(given, "auth");
  const ownLogin = given.user?.text.includes(":")
    ? given.user
    : auth.isDefault || auth.text === "users"
      ? undefined
      : auth;
  if (ownLogin !== undefined) {
    if (explicit !== undefined) warnings.push(`${explicit.from} is ignored because ${ownLogin.from} is set`);
    return {};
  }
  const hasOtherAccess =
    !auth.isDefault ||
    given.users ||
    given.natsUrl ||
    given.serviceBusKeys ||
    toggle(required(given, "allowAnonymous"));
  const remoteGuest = hasOtherAccess || restriction ? undefined : loopback[0];
  const source = explicit ?? remoteGuest ?? (loadsDefinitions ? given.definitions : undefined);
  if (source === undefined) return {};
  const [name, secret] = [user?.text ?? "guest", password?.text ?? "guest"];
  const defined = given.definitions === undefined ? [] : usersIn(given.definitions);
  if (explicit === undefined ? defined.length > 0 : defined.includes(name)) {
    if (explicit !== undefined)
      warnings.push(`${explicit.from} is ignored because the definitions have the user ${name}`);
    return { auth: { ...source, text: "users" } };
  }
  if (source === given.definitions) return {};
  if (name.includes(":")) throw bad(source, "contains a colon", { instead: "use another username" });
  if (secret === "guest")
    warnings.push(`the administrator ${name} has the default password: set RABBITMQ_DEFAULT_PASS`);
  return { user: { ...source, text: `${name}:${secret}` } };
}

function usersIn(definitions: Given): readonly unknown[] {
  try {
    const file = jsonContent(decodeText(readFileSync(definitions.text), jsonContent));
    return isObject(file) && Array.isArray(file.users) ? file.users.filter(isObject).map(({ name }) => name) : [];
  } catch (error) {
    throw new BadSetting(unreadable(toFile(definitions), error));
  }
}
