// The values in rules. A rule is stored as JSON, which has fewer types than AMQP and administration, so a value that JSON would
// change is stored as text with its type. Messages and rules are compared by @amqp/selector's rules.
import { type Described, textOf, typed, type Value } from "@amqp/codec10";
import { DescriptionError } from "./description-error.ts";
import { parseDuration } from "./duration.ts";

/** A value as text, with the type that administration has for it: `{ type: "int", value: "5" }`. */
export interface TypedText {
  readonly type: string;
  readonly value: string;
}

/** The value of a property in a rule of Azure Service Bus. */
export type PropertyValue = string | number | boolean | TypedText;
/** The values of names like `@least` in a text of SQL. */
export type Parameters = Readonly<Record<string, PropertyValue>>;

const INTEGER = /^(unsigned)?(byte|short|int|long)$/i;
const DECIMAL = /^(float|double|decimal)$/i;
/** .NET's time types count ticks of 100 ns, and its dates start in the year 1. */
const TICKS_PER_MS = 10_000n;
const UNIX_EPOCH_TICKS = 621_355_968_000_000_000n;

/** As @amqp/selector compares it. */
export function toComparable(value: PropertyValue): unknown {
  if (typeof value === "number" && Number.isInteger(value)) return BigInt(value);
  if (typeof value !== "object") return value;
  const { type, value: text } = value;
  if (INTEGER.test(type) && /^\s*-?\d+\s*$/.test(text)) return BigInt(text);
  if (DECIMAL.test(type)) return Number(text);
  if (type === "boolean") return text.trim().toLowerCase() === "true";
  if (type === "duration") return durationOf(text) ?? text;
  return type === "dateTime" ? new Date(text) : text;
}

function durationOf(text: string): bigint | undefined {
  const milliseconds = parseDuration(text.replace(/^-/, ""));
  if (milliseconds === undefined || !Number.isSafeInteger(milliseconds)) return undefined;
  return BigInt(text.startsWith("-") ? -milliseconds : milliseconds);
}

/** @throws DescriptionError for one that is not of its type, or that cannot be kept */
export function checkValue(name: string, value: PropertyValue): void {
  if (isValue(value)) return;
  const text = typeof value === "object" ? `${JSON.stringify(value.value)}, no ${value.type}` : `${value}`;
  throw new DescriptionError(`${name} is ${text}: write a value that can be compared`);
}

function isValue(value: PropertyValue): boolean {
  if (typeof value === "number") return Number.isFinite(value);
  if (typeof value !== "object") return true;
  const comparable = toComparable(value);
  if (INTEGER.test(value.type)) return typeof comparable === "bigint" && BigInt.asIntN(64, comparable) === comparable;
  if (comparable instanceof Date) return !Number.isNaN(comparable.getTime());
  return typeof comparable !== "number" || Number.isFinite(comparable);
}

/** Converts a value in a client's rule to its stored form; undefined if it cannot be compared. */
export function toPropertyValue(value: Value): PropertyValue | undefined {
  const comparable = comparableOf(value);
  if (comparable instanceof Date) {
    return { type: "dateTime", value: Number.isNaN(comparable.getTime()) ? "" : comparable.toISOString() };
  }
  if (typeof comparable !== "bigint") {
    return ["string", "boolean", "number"].includes(typeof comparable) ? (comparable as PropertyValue) : undefined;
  }
  const number = Number(comparable);
  // Not always as a text: JavaScript's client cannot list rules with a long.
  return BigInt(number) === comparable ? number : { type: "long", value: `${comparable}` };
}

/** A value of a message as @amqp/selector compares it. */
export function comparableOf(value: Value): unknown {
  if (typeof value === "number") return BigInt(value);
  if (typeof value !== "object" || value === null || !("type" in value)) return value;
  switch (value.type) {
    case "ubyte":
    case "ushort":
    case "uint":
    case "byte":
    case "short":
      return BigInt(value.value);
    case "timestamp":
      return new Date(Number(value.value));
    case "ulong":
    case "float":
    case "double":
    case "symbol":
    case "uuid":
      return value.value;
    case "described":
      return comparableOfNet(value);
    default:
      return value;
  }
}

/** One of .NET's own types. */
function comparableOfNet(described: Described): unknown {
  const { descriptor, value } = described;
  const type = textOf(descriptor);
  if (type === "com.microsoft:uri") return textOf(value) ?? described;
  if (typeof value !== "bigint") return described;
  if (type === "com.microsoft:timespan") return value / TICKS_PER_MS;
  return type === "com.microsoft:datetime-offset"
    ? new Date(Number((value - UNIX_EPOCH_TICKS) / TICKS_PER_MS))
    : described;
}

/** Converts an action's result or a rule's operand to an AMQP value. */
export function toValue(value: unknown): Value {
  if (typeof value === "number") return typed("double", value);
  if (value instanceof Date) return typed("timestamp", BigInt(value.getTime()));
  // An action passes values that it cannot compute with through unchanged.
  return (value ?? null) as Value;
}
