/**
 * Reads RabbitMQ's settings in every syntax as keys of rabbitmq.conf. As in RabbitMQ, a later source overrides an
 * earlier one: rabbitmq.conf, advanced.config, rabbitmq.config, variables, Erlang's arguments.
 */
import { existsSync } from "node:fs";
import { delimiter } from "node:path";
import { isBuiltInPlugin } from "@amqp/admin/rabbitmq-plugins";
import type { Machine } from "@amqp/embedded-nats/util";
import { BadSetting, type Given } from "../sources/gather.ts";
import { bad } from "../sources/values.ts";
import { type Conf, isFile, parseFile, readRabbitMqConf, readValue } from "./conf.ts";
import { parseArguments } from "./erlang-arguments.ts";
import { parseTerm } from "./erlang-terms.ts";
import { PEER_KEYS } from "./peers.ts";
import { findAccessKeys, TRUST_STORE_PLUGIN } from "./restrictions.ts";
import { isRisky } from "./risky-keys.ts";
import { applyTerms } from "./terms.ts";

type Env = Machine["env"];

/** Variables, and the keys of rabbitmq.conf that they override. */
const VARIABLES: Readonly<Record<string, string>> = {
  RABBITMQ_DEFAULT_USER: "default_user",
  RABBITMQ_DEFAULT_PASS: "default_pass",
  RABBITMQ_DEFAULT_USER_FILE: "default_user",
  RABBITMQ_DEFAULT_PASS_FILE: "default_pass",
  RABBITMQ_DEFAULT_VHOST: "default_vhost",
  RABBITMQ_NODE_PORT: "listeners.tcp.default",
};

/** The newer names of keys. */
const ALIASES: ReadonlyMap<string, string> = new Map([
  ["max_connections", "connection_max"],
  ["max_channels_per_connection", "channel_max"],
  // RabbitMQ's release notes give this name, although its schema has only the one above.
  ["max_channels", "channel_max"],
]);

export const ADVANCED_FILE: string = "RABBITMQ_ADVANCED_CONFIG_FILE";
export const PLUGINS_FILE: string = "RABBITMQ_ENABLED_PLUGINS_FILE";
export const SHELL_FILE: string = "RABBITMQ_CONF_ENV_FILE";
const PLUGINS = "RABBITMQ_ENABLED_PLUGINS";
const MAIN_FILES: readonly string[] = ["RABBITMQ_CONFIG_FILE", "RABBITMQ_CONFIG_FILES"];
const ERLANG_ARGUMENTS: readonly string[] = [
  "RABBITMQ_SERVER_ERL_ARGS",
  "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS",
  "RABBITMQ_SERVER_START_ARGS",
];
/** Variables that stand for no single key. */
const SOURCES: readonly string[] = [
  ...MAIN_FILES,
  ADVANCED_FILE,
  PLUGINS_FILE,
  PLUGINS,
  SHELL_FILE,
  ...ERLANG_ARGUMENTS,
];

export const SUPPORTED_VARIABLES: readonly string[] = [...Object.keys(VARIABLES), ...SOURCES];

interface Options {
  readonly defaults?: ReadonlyMap<string, Given> | undefined;
  /** The keys may not be applied, so the variables and secrets that their values name need not exist. */
  readonly isPreview?: boolean;
}

/** @throws BadSetting */
export function readSources(env: Env, warnings: string[], { defaults, isPreview = false }: Options): Conf {
  const conf: Conf = new Map(defaults);
  const optionalFile = (from: string): readonly Given[] => {
    const text = env[from];
    if (text && existsSync(text)) return [{ text, from }];
    if (text) warnings.push(`${from} has no effect, because ${text} does not exist`);
    return [];
  };
  const files = MAIN_FILES.flatMap((from) =>
    (env[from] ?? "").split(delimiter).flatMap((text) => withExtensions({ text, from })),
  );
  const classicFiles = files.filter(hasTerms);
  for (const file of files.filter((each) => !classicFiles.includes(each)))
    for (const [key, { isFinal, ...value }] of readRabbitMqConf(file))
      conf.set(ALIASES.get(key) ?? key, isFinal || isPreview ? value : interpolate(value, env));
  for (const file of [...optionalFile(ADVANCED_FILE), ...classicFiles])
    applyTerms(conf, parseFile(file, parseTerm), file.text);
  for (const [from, text] of Object.entries(env)) {
    // Kubernetes sets RABBITMQ_PORT and RABBITMQ_SERVICE_HOST for a service of that name.
    if (!text || !/^RABBITMQ_(?!PORT|SERVICE_)/.test(from) || SOURCES.includes(from)) continue;
    const key = VARIABLES[from];
    const namesFile = key !== undefined && from.endsWith("_FILE") && !isPreview;
    conf.set(key ?? from, namesFile ? readValue({ text, from }) : { text, from });
  }
  for (const from of ERLANG_ARGUMENTS.filter((name) => env[name])) {
    const { sections, hasOtherFlags } = parseArguments({ text: env[from] ?? "", from });
    applyTerms(conf, sections, from);
    if (hasOtherFlags) warnings.push(`the flags for Erlang's runtime in ${from} have no effect`);
  }
  addPlugins(conf, env[PLUGINS] ?? "", PLUGINS, warnings);
  for (const file of optionalFile(PLUGINS_FILE))
    addPlugins(conf, parseFile(file, withoutComments), file.text, warnings);
  for (const file of optionalFile(SHELL_FILE))
    for (const [key, value] of readShellFile(file, warnings)) if (!conf.has(key)) conf.set(key, value);
  return conf;
}

/** A file's name may lack its `.conf` or `.config`. */
function withExtensions(file: Given): readonly Given[] {
  if (file.text === "") return [];
  const found = existsSync(file.text) ? [] : [`${file.text}.conf`, `${file.text}.config`].filter(isFile);
  return found.length === 0 ? [file] : found.map((text) => ({ ...file, text }));
}

function hasTerms(file: Given): boolean {
  return !file.text.endsWith(".conf") && isFile(file.text) && parseFile(file, (text) => /^\s*[%[]/.test(text));
}

function interpolate(value: Given, env: Env): Given {
  const text = value.text.replace(/\$\((\w+)\)/g, (_, name: string) => {
    const found = env[name];
    if (found === undefined) throw bad(value, `uses the variable ${name}`, { instead: "set it" });
    return found;
  });
  return { ...value, text };
}

/**
 * Applies RabbitMQ's list of enabled plugins. Only the trust store restricts access by being enabled. A plugin for
 * logins also needs its key.
 */
function addPlugins(conf: Conf, list: string, place: string, warnings: string[]): void {
  for (const plugin of new Set(list.match(/\w+/g))) {
    const from = `the plugin ${plugin} in ${place}`;
    if (plugin === TRUST_STORE_PLUGIN) conf.set(plugin, { text: "true", from });
    else if (!isBuiltInPlugin(plugin)) warnings.push(`${from} is not available`);
  }
}

/**
 * Judges the assignments of rabbitmq-env.conf. It is a shell script, so they are not applied. Returns the keys that can
 * raise a health warning, and the name of the node.
 * @throws BadSetting
 */
function readShellFile(file: Given, warnings: string[]): Conf {
  const reported: Conf = new Map();
  const assignments = /\b(?:RABBITMQ_)?(\w+)=((?:"(?:[^"\\]|\\.)*"?|'[^']*'?|\\.|[^\s"';\\])*)/gs;
  for (const [, name, value = ""] of parseFile(file, withoutComments).matchAll(assignments)) {
    const variable = `RABBITMQ_${name}`;
    const text = value.replaceAll(/\\\r?\n/g, " ").replace(/^(["'])(.*)\1$/s, "$2");
    const source = { text, from: `${name} in ${file.text}` };
    const conf: Conf = new Map([[VARIABLES[variable] ?? variable, source]]);
    // Any variable can become a part of Erlang's arguments.
    applyTerms(conf, parseArguments(source).sections, source.from);
    const { login, restriction } = findAccessKeys(conf);
    if ((login ?? restriction) !== undefined || [...MAIN_FILES, ADVANCED_FILE].includes(variable))
      throw new BadSetting(
        `${source.from} restricts access, and that file is not run: set ${variable} in the environment instead`,
      );
    for (const [key, given] of conf)
      if (isRisky(key) || PEER_KEYS.test(key) || key === "RABBITMQ_NODENAME") reported.set(key, given);
  }
  warnings.push(`${file.text} is not supported and has no effect`);
  return reported;
}

function withoutComments(text: string): string {
  return text.replace(/[%#].*/g, "");
}
