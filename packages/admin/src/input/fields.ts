/** The kinds of field in users' JSON, and the wording of their faults. A schema's message completes "must be …". */
import type { JsonObject } from "@amqp/protocols";
import * as v from "valibot";

/** Users' JSON is refused. The message names the field, and never quotes its value, which may be a secret. */
export class InvalidInput extends Error {}

export const text = v.string("a string");

/** Tools such as `rabbitmqadmin` send booleans and numbers as strings. */
export const flag = v.pipe(
  v.union([v.boolean(), v.picklist(["true", "false"])], "true or false"),
  v.transform((value) => `${value}` === "true"),
);

export function integer(least = Number.MIN_SAFE_INTEGER, most = Number.MAX_SAFE_INTEGER) {
  const what = `a whole number${least < 0 ? "" : ` from ${least}`}${most > 2 ** 32 ? "" : ` to ${most}`}`;
  const fits = v.check((value: number) => Number.isInteger(value) && value >= least && value <= most, what);
  return v.pipe(v.union([v.number(), text], what), v.description(what), v.transform(Number), fits);
}

export function oneOf<const T extends string>(...choices: readonly T[]) {
  return v.picklist(choices, choices.join(", ").replace(/, (?!.*,)/, " or "));
}

const isPair = (pair: unknown): boolean => Array.isArray(pair) && pair.length === 2;

/** PHP and some versions of RabbitMQ write a table as a list of pairs. `v.record` would drop the key `constructor`. */
export const table = v.pipe(
  v.custom<JsonObject>((value) => (Array.isArray(value) ? value.every(isPair) : value instanceof Object), "an object"),
  v.transform((value): JsonObject => (Array.isArray(value) ? Object.fromEntries(value) : value)),
);

/** An object without other fields, for input in which a misspelled field would do harm. */
export function only<const T extends v.ObjectEntries>(entries: T) {
  return v.strictObject(entries, Object.keys(entries).join(", "));
}

export function describeIssue({ path, expected, input, message }: v.GenericIssue, verb = "must be"): string {
  if (path === undefined) return message;
  const key = String(path[0].key).slice(0, 40);
  if (expected === "never") return `unknown field ${JSON.stringify(key)}: use ${message}`;
  return input === undefined ? `${key} is missing` : `${key} ${verb} ${message}`;
}

/** @throws InvalidInput */
export function parse<T>(schema: v.GenericSchema<unknown, T>, input: object): T {
  const { success, output, issues } = v.safeParse(schema, input, { abortPipeEarly: true });
  if (success) return output;
  throw new InvalidInput([...new Set(issues.map((issue) => describeIssue(issue)))].join("; "));
}
