import type { Keep } from "@amqp/broker";
import { BadSetting, type Gathered, type Given } from "./gather.ts";
import { SETTINGS, type SettingName } from "./settings.ts";

/** The setting's value; empty where it has none. */
export function required(given: Gathered, name: SettingName): Given {
  return given[name] ?? { text: "", from: SETTINGS[name].flag };
}

/** A whole number of that range. */
export function integer(given: Given, least: number, most: number): number {
  const value = /^\d{1,16}$/.test(given.text) ? Number(given.text) : Number.NaN;
  if (value >= least && value <= most) return value;
  const range = most === Number.MAX_SAFE_INTEGER ? `${least} or more` : `${least} to ${most}`;
  throw bad(given, `cannot be ${quoted(given)}`, { instead: `use a whole number, ${range}` });
}

type Units = ReadonlyMap<string, number>;

const MILLISECONDS: Units = new Map(Object.entries({ ms: 1, s: 1e3, m: 6e4, min: 6e4, h: 36e5, d: 864e5 }));
const BYTES: Units = new Map([
  ...Object.entries({ b: 1, kb: 1e3, mb: 1e6, gb: 1e9, tb: 1e12 }),
  ...Object.entries({ kib: 2 ** 10, mib: 2 ** 20, gib: 2 ** 30, tib: 2 ** 40 }),
]);

/** NaN unless the text is a number with one of the units. */
function withUnit(text: string, units: Units): number {
  const [, number, unit = ""] = /^(\d{1,16}(?:\.\d+)?) ?([a-z]+)$/i.exec(text) ?? [];
  // 500M could be minutes or megabytes.
  const factor = unit === "M" ? undefined : units.get(unit.toLowerCase());
  return Math.round(Number(number) * (factor ?? Number.NaN));
}

/** A size in bytes; the unit is optional. */
export function bytes(given: Given, least: number, most: number): number {
  const value = /^\d+$/.test(given.text) ? Number(given.text) : withUnit(given.text, BYTES);
  if (value >= least && value <= most) return value;
  const range = most === Number.MAX_SAFE_INTEGER ? `${least} or more` : `${least} to ${most}`;
  throw bad(given, `cannot be ${quoted(given)}`, {
    instead: `use ${range} bytes, as a number or with a unit such as MB or MiB`,
  });
}

/** A duration in whole seconds; the unit is optional. */
export function seconds(given: Given, least: number, most: number): number {
  const value = /^\d+$/.test(given.text) ? Number(given.text) : withUnit(given.text, MILLISECONDS) / 1000;
  if (Number.isInteger(value) && value >= least && value <= most) return value;
  throw bad(given, `cannot be ${quoted(given)}`, {
    instead: `use ${least} to ${most} whole seconds, as a number or with s, m, h or d`,
  });
}

/** A time or a size, with its unit. */
export function amount(given: Given): Keep {
  const [milliseconds, octets] = [withUnit(given.text, MILLISECONDS), withUnit(given.text, BYTES)];
  if (milliseconds > 0) return { milliseconds };
  if (octets > 0) return { octets };
  const instead = "use a number with s, m, h or d, or with a unit such as MB or GiB";
  throw bad(given, `cannot be ${quoted(given)}`, { instead });
}

/** A stream's, bucket's or domain's name: one word of a subject. */
export function word(given: Given): string {
  if (/^[A-Za-z0-9_-]{1,128}$/.test(given.text)) return given.text;
  throw bad(given, `cannot be ${quoted(given)}`, { instead: "use 1 to 128 of A-Z, a-z, 0-9, _ and -" });
}

/** A switch: 1 or 0. */
export function toggle(given: Given): boolean {
  if (["1", "true"].includes(given.text)) return true;
  if (["0", "false"].includes(given.text)) return false;
  throw bad(given, `cannot be ${quoted(given)}`, { instead: "use 1 or 0" });
}

/** The value, cut, as a message shows it. */
export function quoted({ text }: Given): string {
  return JSON.stringify(text.length > 64 ? `${text.slice(0, 64)}...` : text);
}

/** The error for an invalid setting, with its remedy. */
export function bad(given: Given, what: string, { instead }: { readonly instead: string }): BadSetting {
  return new BadSetting(`${given.from} ${what}: ${instead}`);
}

/** 127.0.0.0/8, ::1, localhost: only this machine reaches them. */
export function isLoopback(host: string): boolean {
  const name = URL.parse(`http://${host.includes(":") && !host.startsWith("[") ? `[${host}]` : host}`)?.hostname ?? "";
  return name === "localhost" || name === "[::1]" || /^127(\.\d+){3}$/.test(name);
}

/** An IP address as `URL` writes it, and no name. */
export function isAddress(host: string): boolean {
  return host.includes(":") || /^\d+(\.\d+){3}$/.test(host);
}

export function needed(given: Gathered, name: SettingName, by = "AMQP_AUTH=jwt"): Given {
  const found = given[name];
  if (found !== undefined && found.text.trim() !== "") return found;
  const setting = SETTINGS[name];
  throw bad({ text: "", from: setting.env }, "is missing", { instead: `${by} needs it: ${setting.about}` });
}

export function list(given: Given): string[] {
  return given.text
    .split(",")
    .map((text) => text.trim())
    .filter((text) => text !== "");
}
