/**
 * Decides what a start of the container image means. The first of these that is present says who may connect:
 *
 *   1. the gateway's own logins, or a loopback address
 *   2. a login in RabbitMQ's variables or mounted files
 *   3. the gateway's keys, or AMQP_ALLOW_ANONYMOUS
 *   4. the emulator's variables (only Service Bus is open), or its mounted Config.json (everything is open)
 *   5. RabbitMQ's other variables or mounted files (its default user)
 *   6. `dev`, or the text of Config.json in a variable (everything is open)
 *
 * Without any of them, listeners.ts refuses the start.
 */

import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { decodeText } from "@amqp/core/ports";
import type { Machine } from "@amqp/embedded-nats/util";
import { isLoopback } from "@amqp/util";
import { isJsonText } from "../servicebus/service-bus-config.ts";
import { BadSetting, type Gathered, type Given } from "../sources/gather.ts";
import { DEV, isChosen, withDefaults } from "../sources/presets.ts";
import { read } from "../sources/values.ts";
import {
  findImageDefaults,
  findRabbitMqRules,
  findRabbitMqSign,
  ignoredRabbitMqFiles,
  withRabbitMqFiles,
} from "./rabbitmq.ts";
import { withRabbitMqVolume } from "./volume.ts";

type Env = Machine["env"];

export interface ImageStart {
  readonly given: Gathered;
  /** The environment, with the variables that name RabbitMQ's mounted files. */
  readonly env: Env;
  /** The keys of RabbitMQ's image, if the gateway replaces it. */
  readonly rabbitMqDefaults?: ReadonlyMap<string, Given>;
  /** A setting that names or discovers another node, in files that are not applied. */
  readonly peerSetting?: Given | undefined;
  readonly warnings: readonly string[];
}

const EMULATOR_CONFIG = "/ServiceBus_Emulator/ConfigFiles/Config.json";
const EVERY_ADDRESS = "0.0.0.0";

/** Changes nothing outside the image. @throws BadSetting */
export function withImageDefaults(own: Gathered, env: Env, isDev: boolean = false): ImageStart {
  if (!read(own, "imageDefaults")) return { given: own, env, warnings: [] };
  const warnings: string[] = [];
  let given = withEmulatorSigns(withRabbitMqVolume(own, warnings), env, warnings);
  const sign = findRabbitMqSign(env);
  const { login, restriction, peerSetting } = findRabbitMqRules(env);
  const rule = restriction ?? login;
  const rabbitMq = findRabbitMqCause(given, sign, rule);
  if (rabbitMq !== undefined) {
    given = withDefaults(given, rabbitMq, { profile: "rabbitmq" });
    env = withRabbitMqFiles(env, warnings);
  } else if (restriction !== undefined && given.profile?.text === "rabbitmq") {
    env = withRabbitMqFiles(env, warnings);
  } else {
    const dropped = isOpenToOthers(given) ? rule : restriction;
    if (dropped !== undefined)
      throw new BadSetting(
        `${dropped} restricts access, and needs the RabbitMQ profile: set AMQP_PROFILE=rabbitmq, or remove it`,
      );
    warnings.push(...ignoredRabbitMqFiles(env));
    if (sign === undefined) given = withOpenAccess(given, isDev);
  }
  if (read(given, "allowAnonymous"))
    given = withDefaults(given, given.allowAnonymous?.from ?? "", { serviceBusEmulatorKey: "remote" });
  if (publishesPage(given, isDev)) given = withDefaults(given, "the image", { managementHost: EVERY_ADDRESS });
  return {
    given,
    env,
    warnings,
    ...(rabbitMq === undefined ? { peerSetting } : { rabbitMqDefaults: findImageDefaults(env) }),
  };
}

/** Applies the emulator's variables and its mounted Config.json. @throws BadSetting */
function withEmulatorSigns(own: Gathered, env: Env, warnings: string[]): Gathered {
  const hasVariables = /^y$/i.test(env.ACCEPT_EULA ?? "") && Boolean(env.SQL_SERVER);
  const given = hasVariables ? withDefaults(own, "ACCEPT_EULA", { serviceBusEmulator: "1" }) : own;
  const { serviceBusConfig: named, serviceBusKeys: keys } = given;
  const path = isFlagOrVariable(named) ? undefined : findEmulatorConfig(env, warnings);
  if (path === undefined) return given;
  const isOpen = keys === undefined ? !read(given, "serviceBusEmulator") : hasEmulatorKey(keys);
  const from = "the mounted Config.json";
  const serviceBusConfig = { text: path, from };
  const defaults = { serviceBusEmulatorKey: "remote", ...(isOpen && { allowAnonymous: "1" }) };
  return withDefaults({ ...given, serviceBusConfig }, from, defaults);
}

/** @throws BadSetting */
function findEmulatorConfig(env: Env, warnings: string[]): string | undefined {
  const path = env.EMULATOR_CONFIG || EMULATOR_CONFIG;
  const folder = dirname(path);
  try {
    if (!existsSync(path)) {
      const others = existsSync(folder) ? readdirSync(folder) : [];
      if (others.length > 0)
        warnings.push(`${path} does not exist, and ${others.join(", ")} in the same folder is not read`);
      return undefined;
    }
    if (!statSync(path).isDirectory()) return path;
  } catch (error) {
    warnings.push(`${folder} is not read: ${String(error)}`);
    return undefined;
  }
  throw new BadSetting(`${path} is a folder: mount an existing file there, or copy Config.json into ${folder}/`);
}

function hasEmulatorKey(keys: Given): boolean {
  try {
    return decodeText(readFileSync(keys.text)).includes('"SAS_KEY_VALUE"');
  } catch {
    // The reader of the keys reports it.
    return false;
  }
}

/** The variable or file because of which the gateway takes the place of RabbitMQ's image. */
function findRabbitMqCause(given: Gathered, sign: string | undefined, rule: string | undefined): string | undefined {
  const { profile, names } = given;
  const hasProfile = profile?.text === "rabbitmq";
  if (hasProfile && isFlagOrVariable(profile)) return profile.from;
  if (!hasProfile && (isChosen(profile) || (isChosen(names) && names?.text === "strict"))) return undefined;
  if (hasOwnLogins(given) || isLoopback(read(given, "host"))) return undefined;
  if (!given.serviceBusKeys && !read(given, "allowAnonymous") && !read(given, "serviceBusEmulator")) return sign;
  return hasProfile || isOpenToOthers(given) ? rule : undefined;
}

/** Whether other machines get in without a login or a secret key. */
function isOpenToOthers(given: Gathered): boolean {
  if (hasOwnLogins(given) || isLoopback(read(given, "host"))) return false;
  return read(given, "allowAnonymous") || (read(given, "serviceBusEmulator") === true && !given.serviceBusKeys);
}

function withOpenAccess(given: Gathered, isDev: boolean): Gathered {
  if (hasOwnLogins(given) || given.serviceBusKeys || isLoopback(read(given, "host"))) return given;
  if (isDev) return withDefaults(given, DEV, { allowAnonymous: "1" });
  const { serviceBusConfig: entities } = given;
  if (entities === undefined || !isJsonText(entities) || read(given, "serviceBusEmulator")) return given;
  return withDefaults(given, entities.from, { allowAnonymous: "1" });
}

/**
 * A published port does not reach the container's loopback, so the page is as open as the AMQP port. A proxy's address
 * keeps the page on loopback, and outside `dev` so does a settings file.
 */
function publishesPage(given: Gathered, isDev: boolean): boolean {
  const { host, user, users, auth, allowAnonymous } = given;
  const logins = [user, users, /^(users|jwt|nats)$/.test(auth?.text ?? "") ? auth : undefined];
  const access = [...logins, read(given, "allowAnonymous") ? allowAnonymous : undefined].filter(isChosen);
  if (host?.text !== EVERY_ADDRESS || given.managementUrl !== undefined || access.length === 0) return false;
  if (isDev) return true;
  return given.config === undefined && [given.managementPort, given.managementTlsCert].some(isFlagOrVariable);
}

function hasOwnLogins({ user, users, auth, oauth, certificateLogin }: Gathered): boolean {
  const isLogin = user !== undefined && (user.text.includes(":") || user.from !== "AMQP_USER");
  return isLogin || (users ?? oauth ?? certificateLogin) !== undefined || auth?.text !== "none";
}

function isFlagOrVariable(setting: Given | undefined): boolean {
  return isChosen(setting) && /^(--[a-z-]+|AMQP_[A-Z_]+)$/.test(setting?.from ?? "");
}
