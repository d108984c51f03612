/** Reads the `key = value` files that RABBITMQ_CONFIG_FILE and RABBITMQ_CONFIG_FILES name. */
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { decodeText } from "./encoding.ts";
import { BadSetting, type Given } from "./gather.ts";
import { toFile, unreadable } from "./named-file.ts";

type Entry = readonly [key: string, value: Given];

/** Reads a file, whose `.conf` may be omitted, or a directory's `.conf` files in alphabetical order. @throws BadSetting */
export function readRabbitMqConf({ text, from }: Given): readonly Entry[] {
  const path = !existsSync(text) && existsSync(`${text}.conf`) ? `${text}.conf` : text;
  try {
    const parse = (content: string): readonly Entry[] => parseConf(content, path);
    if (!statSync(path).isDirectory()) return parse(decodeText(readFileSync(path), parse));
    const names = readdirSync(path).filter((name) => name.endsWith(".conf"));
    return names.sort().flatMap((name) => readRabbitMqConf({ text: join(path, name), from }));
  } catch (error) {
    throw error instanceof BadSetting ? error : new BadSetting(unreadable(toFile({ text: path, from }), error));
  }
}

function parseConf(text: string, path: string): readonly Entry[] {
  return text.split("\n").flatMap((line, index): Entry[] => {
    if (/^\s*(#|$)/.test(line)) return [];
    const [, key, quoted, bare = ""] = /^\s*([^\s=]+)\s*=\s*(?:'([^']*)'|([^#]*))/.exec(line) ?? [];
    if (key === undefined) throw new SyntaxError(`invalid setting at line ${index + 1}: write key = value`);
    return [[key, { text: quoted ?? bare.trim(), from: `${key} in ${path}:${index + 1}` }]];
  });
}
