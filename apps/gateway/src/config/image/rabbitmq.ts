/** Finds the variables and the mounted files that were meant for RabbitMQ's image. */
import { existsSync, readdirSync } from "node:fs";
import { delimiter, dirname, join, matchesGlob, resolve } from "node:path";
import type { Machine } from "@amqp/embedded-nats/util";
import { isFile, parseFile } from "../rabbitmq/conf.ts";
import { IMAGE_DEFAULTS } from "../rabbitmq/listeners.ts";
import { findPeerSetting } from "../rabbitmq/peers.ts";
import { type AccessKeys, findAccessKeys } from "../rabbitmq/restrictions.ts";
import { ADVANCED_FILE, PLUGINS_FILE, readSources, SHELL_FILE } from "../rabbitmq/sources.ts";
import { BadSetting, type Given } from "../sources/gather.ts";

type Env = Machine["env"];

/** Only a server reads these. Clients and Kubernetes set others, such as RABBITMQ_URL and RABBITMQ_PORT. */
const SERVER_VARIABLE =
  /^RABBITMQ_(DEFAULT_\w+|CONFIG_FILES?|NODENAME|NODE_PORT|ERLANG_COOKIE|SERVER_ADDITIONAL_ERL_ARGS)$/;
const FILES: readonly string[] = [
  "rabbitmq.conf",
  "conf.d",
  "enabled_plugins",
  "rabbitmq.config",
  "advanced.config",
  "rabbitmq-env.conf",
];

/**
 * RabbitMQ's image opens `guest` in this file. Ours has the line as a comment, because it yields to all other settings.
 */
const DEFAULTS_FILE = "conf.d/10-defaults.conf";
const OPENS_GUEST = "# The image's default: loopback_users.guest = false";

const folderOf = (env: Env): string => env.ETC_RABBITMQ || "/etc/rabbitmq";
const findVariable = (env: Env, names: RegExp): string | undefined =>
  Object.keys(env).find((name) => names.test(name) && env[name]);

/** Finds the variables and mounted keys that count even if RabbitMQ's settings are not applied. @throws BadSetting */
export function findRabbitMqRules(env: Env): AccessKeys & { readonly peerSetting: Given | undefined } {
  const conf = readSources(withRabbitMqFiles(env, []), [], { isPreview: true });
  return { ...findAccessKeys(conf), peerSetting: findPeerSetting(conf) };
}

/** A variable or a file that only RabbitMQ's image would be given. */
export function findRabbitMqSign(env: Env): string | undefined {
  const files = FILES.map((name) => join(folderOf(env), name));
  return findVariable(env, SERVER_VARIABLE) ?? files.find(isMounted);
}

function isMounted(path: string): boolean {
  if (!existsSync(path)) return false;
  const file = join(dirname(path), DEFAULTS_FILE);
  if (dirname(file) !== path || !isFile(file) || readdirSync(path).length > 1) return true;
  const lines = linesOf(file);
  return !lines.includes(OPENS_GUEST) || lines.some((line) => /^\s*[^#\s]/.test(line));
}

function linesOf(path: string): readonly string[] {
  return parseFile({ text: path, from: path }, (text) => text.split(/\r?\n/));
}

/**
 * As in RabbitMQ's image, a mount or a variable that hides the defaults file keeps `guest` local. `env` names the
 * mounted files.
 */
export function findImageDefaults(env: Env): ReadonlyMap<string, Given> {
  const file = resolve(folderOf(env), DEFAULTS_FILE);
  const paths = (env.RABBITMQ_CONFIG_FILES ?? "").split(delimiter).flatMap((path) => (path ? resolve(path) : []));
  const isRead = isFile(file) && paths.some((path) => path === dirname(file) || matchesGlob(file, path));
  if (isRead && linesOf(file).includes(OPENS_GUEST)) return IMAGE_DEFAULTS;
  return new Map([...IMAGE_DEFAULTS].filter(([key]) => key !== "loopback_users.guest"));
}

export function ignoredRabbitMqFiles(env: Env): readonly string[] {
  const folder = folderOf(env);
  const isUsed = FILES.some((name) => isMounted(join(folder, name)));
  return isUsed ? [`${folder} is ignored without AMQP_PROFILE=rabbitmq`] : [];
}

/** Names the mounted files in RabbitMQ's variables. @throws BadSetting */
export function withRabbitMqFiles(env: Env, warnings: string[]): Env {
  const at = (name: string): string => join(folderOf(env), name);
  const mounted = (name: string): string | undefined => [at(name)].find(isFile);
  const mainFiles = ["rabbitmq.conf", "rabbitmq.config"].map(at).filter(isFile);
  const named = env.RABBITMQ_CONFIG_FILE;
  // Docker mounts a missing file as a folder, and the start would fall back to guest:guest.
  if (!named && existsSync(at("rabbitmq.conf")) && !mounted("rabbitmq.conf"))
    throw new BadSetting(`${at("rabbitmq.conf")} is a folder: mount an existing file there`);
  const classic = mounted("rabbitmq.config");
  if (named && classic && ![named, `${named}.config`, env[ADVANCED_FILE]].includes(classic))
    warnings.push(`${classic} is not read, because RABBITMQ_CONFIG_FILE names another file`);
  return {
    ...env,
    RABBITMQ_CONFIG_FILE: named || mainFiles.join(delimiter),
    RABBITMQ_CONFIG_FILES: env.RABBITMQ_CONFIG_FILES || [at("conf.d")].find((path) => existsSync(path)),
    [ADVANCED_FILE]: env[ADVANCED_FILE] || mounted("advanced.config"),
    [PLUGINS_FILE]: env[PLUGINS_FILE] || mounted("enabled_plugins"),
    [SHELL_FILE]: env[SHELL_FILE] || mounted("rabbitmq-env.conf"),
  };
}
