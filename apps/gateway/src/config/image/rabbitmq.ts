/** Finds the variables and the mounted files that were meant for RabbitMQ's image. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { isBuiltInPlugin } from "../../rabbitmq-plugins.ts";
import type { Machine } from "../folders.ts";
import { BadSetting } from "../gather.ts";
import { unreadable } from "../named-file.ts";
import { ADVANCED_FILE, RESTRICTING_FILE_TERMS } from "../rabbitmq/advanced.ts";
import { readConfFiles } from "../rabbitmq/conf.ts";

type Env = Machine["env"];

const LOGIN_VARIABLE = /^RABBITMQ_DEFAULT_(USER|PASS)(_FILE)?$/;
/** Both match `key=value`. */
const LOGIN_KEY = /^(default_(user|pass|permission)|(management\.)?load_definitions|definitions\.(local|https))/;
const RESTRICTING_KEY =
  /^(auth_(backend|mechanism)|loopback_users\..*=true|listeners\.(tcp=none|.*=(?!0\.0\.0\.0:|:::).+:)|.*\.verify=verify_peer|management\.(disable_basic_auth=true|\w+\.ip=(?!0\.0\.0\.0|::$)))/;
const ERLANG_ARGUMENTS = "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS";
/** Only a server reads these. Clients and Kubernetes set others, such as RABBITMQ_URL and RABBITMQ_PORT. */
const SERVER_VARIABLE =
  /^RABBITMQ_(DEFAULT_\w+|CONFIG_FILES?|NODENAME|NODE_PORT|ERLANG_COOKIE|SERVER_ADDITIONAL_ERL_ARGS)$/;
/** Erlang terms and shell variables, of which the gateway reads only parts of advanced.config. */
const UNREAD_FILES = ["rabbitmq.config", "advanced.config", "rabbitmq-env.conf"];

const folderOf = (env: Env): string => env.ETC_RABBITMQ || "/etc/rabbitmq";
const findVariable = (env: Env, names: RegExp): string | undefined =>
  Object.keys(env).find((name) => names.test(name) && env[name]);

/** The first variable or mounted key that defines a login, and the first that restricts access in another way. @throws BadSetting */
export function findRabbitMqRules(env: Env): Readonly<Record<"login" | "restriction", string | undefined>> {
  const entries = readConfFiles(withRabbitMqFiles(env, []));
  const find = (pattern: RegExp): string | undefined =>
    entries.find(([key, { text }]) => pattern.test(`${key}=${text}`))?.[1].from;
  const erlang = env[ERLANG_ARGUMENTS] ?? "";
  return {
    login:
      findVariable(env, LOGIN_VARIABLE) ??
      find(LOGIN_KEY) ??
      (erlang.includes("load_definitions") ? ERLANG_ARGUMENTS : undefined),
    restriction: find(RESTRICTING_KEY) ?? (RESTRICTING_FILE_TERMS.test(erlang) ? ERLANG_ARGUMENTS : undefined),
  };
}

/** A variable or a file that only RabbitMQ's image would be given. */
export function findRabbitMqSign(env: Env): string | undefined {
  const files = ["rabbitmq.conf", "conf.d", "enabled_plugins", ...UNREAD_FILES].map((name) =>
    join(folderOf(env), name),
  );
  return findVariable(env, SERVER_VARIABLE) ?? files.find((path) => existsSync(path));
}

export function ignoredRabbitMqFiles(env: Env): readonly string[] {
  return existsSync(folderOf(env)) ? [`${folderOf(env)} is ignored without AMQP_PROFILE=rabbitmq`] : [];
}

/** Names the mounted files in RabbitMQ's variables. @throws BadSetting if a file that is not read restricts access */
export function withRabbitMqFiles(env: Env, warnings: string[]): Env {
  const at = (name: string): string => join(folderOf(env), name);
  const advanced = env[ADVANCED_FILE] || [at("advanced.config")].find(isFile);
  for (const path of UNREAD_FILES.map(at).filter(isFile)) {
    if (path === advanced) continue;
    if (RESTRICTING_FILE_TERMS.test(withoutComments(path)))
      throw new BadSetting(`${path} restricts access, and is not read: move those settings to rabbitmq.conf`);
    warnings.push(`${path} is not supported and has no effect`);
  }
  const plugins = isFile(at("enabled_plugins")) ? withoutComments(at("enabled_plugins")).match(/\w+/g) : undefined;
  for (const plugin of plugins?.filter((name) => !isBuiltInPlugin(name)) ?? [])
    warnings.push(`the plugin ${plugin} in ${at("enabled_plugins")} is not available`);
  // Docker mounts a missing file as a folder, and the start would fall back to guest:guest.
  if (!env.RABBITMQ_CONFIG_FILE && existsSync(at("rabbitmq.conf")) && !isFile(at("rabbitmq.conf")))
    throw new BadSetting(`${at("rabbitmq.conf")} is a folder: mount an existing file there`);
  const mounted = (name: string): string | undefined => (existsSync(at(name)) ? at(name) : undefined);
  const named = {
    ...env,
    RABBITMQ_CONFIG_FILE: env.RABBITMQ_CONFIG_FILE || mounted("rabbitmq.conf"),
    RABBITMQ_CONFIG_FILES: env.RABBITMQ_CONFIG_FILES || mounted("conf.d"),
    [ADVANCED_FILE]: advanced,
  };
  if (
    plugins?.includes("rabbitmq_trust_store") &&
    !env.AMQP_TLS_TRUST_STORE &&
    !env.AMQP_TLS_TRUST_PROVIDER &&
    !readConfFiles(named).some(([key]) => /^trust_store\.(directory|url)$/.test(key))
  )
    warnings.push("the plugin rabbitmq_trust_store has no effect without trust_store.directory or trust_store.url");
  return named;
}

function isFile(path: string): boolean {
  return existsSync(path) && statSync(path).isFile();
}

/** @throws BadSetting */
function withoutComments(path: string): string {
  try {
    return readFileSync(path, "utf8").replace(/[%#].*/g, "");
  } catch (error) {
    throw new BadSetting(unreadable({ path, from: "RabbitMQ's configuration" }, error));
  }
}
