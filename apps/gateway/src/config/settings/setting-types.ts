/** The types of settings' values: how each is parsed, described in an error, and written in a JSON Schema. */
import type { Keep } from "@amqp/core";

/** The values that a setting accepts. */
export interface SettingType<T = unknown> {
  /** The expected form of a value. It completes the remedy "use …". */
  readonly expected: string;
  /** The JSON Schema of the value in the configuration file, where any value may also be a string. */
  readonly schema: object;
  /** Undefined for an invalid text. */
  readonly parse: (text: string) => T | undefined;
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

function whole(least: number, most: number, what: string, convert = (_: string) => Number.NaN): SettingType<number> {
  return {
    expected: what.replace("RANGE", most === Number.MAX_SAFE_INTEGER ? `${least} or more` : `${least} to ${most}`),
    schema: { type: ["integer", "string"], minimum: least, maximum: most },
    parse: (text) => {
      const value = /^\d+$/.test(text) ? Number(text) : convert(text);
      return Number.isInteger(value) && value >= least && value <= most ? value : undefined;
    },
  };
}

export const integer = (least: number, most: number): SettingType<number> =>
  whole(least, most, "a whole number, RANGE");

export const bytes = (least = 1, most = Number.MAX_SAFE_INTEGER): SettingType<number> =>
  whole(least, most, "RANGE bytes, as a number or with a unit such as MB or MiB", (text) => withUnit(text, BYTES));

export const seconds = (least: number, most: number): SettingType<number> =>
  whole(
    least,
    most,
    "RANGE whole seconds, as a number or with s, m, h or d",
    (text) => withUnit(text, MILLISECONDS) / 1000,
  );

export function choice<const T extends string>(...choices: readonly T[]): SettingType<T> {
  const expected = choices.join(", ").replace(/, (?!.*,)/, " or ");
  return { expected, schema: { enum: choices }, parse: (text) => choices.find((each) => each === text) };
}

export const COUNT: SettingType<number> = integer(1, 10_000_000);
export const PORT: SettingType<number> = integer(0, 65_535);
export const PORT_OR_NONE: SettingType<number | "none"> = {
  ...PORT,
  parse: (text) => (text === "none" ? text : PORT.parse(text)),
};

export const SWITCH: SettingType<boolean> = {
  expected: "true or false",
  schema: { enum: [true, false, "1", "0", "true", "false"] },
  parse: (text) => (/^(1|0|true|false)$/.test(text) ? text === "1" || text === "true" : undefined),
};

/** A stream's, bucket's or domain's name: one word of a subject. */
export const WORD: SettingType<string> = {
  expected: "1 to 128 of A-Z, a-z, 0-9, _ and -",
  schema: { type: ["string", "integer"] },
  parse: (text) => /^[\w-]{1,128}$/.exec(text)?.[0],
};

export const TIME_OR_SIZE: SettingType<Keep> = {
  expected: "a number with s, m, h or d, or with a unit such as MB or GiB",
  schema: { type: "string" },
  parse: (text) => {
    const [milliseconds, octets] = [withUnit(text, MILLISECONDS), withUnit(text, BYTES)];
    return milliseconds > 0 ? { milliseconds } : octets > 0 ? { octets } : undefined;
  },
};
