// The values in rules. A rule is stored as JSON, which has fewer types than AMQP and administration, so a value that
// JSON would change is stored as text with its type. Correlation filters compare values whatever the width of their
// types.
import { decodeValue, encodeValue, typed, type Value } from "@amqp/codec10";
import type { Operand } from "@amqp/selector";
import { DescriptionError } from "./description-error.ts";
import { parseDuration } from "./duration.ts";
import {
  DATE_TIME,
  DATE_TIME_OFFSET,
  DECIMAL_DIGITS,
  fromOperand,
  TICKS_PER_MS,
  TIME_SPAN,
  toOperand,
} from "./rule-operands.ts";

/** A value as text, with the type that administration has for it: `{ type: "int", value: "5" }`. */
export interface TypedText {
  readonly type: string;
  readonly value: string;
  /** The AMQP encoding in base64, if a rule manager has sent the value. It has more types than administration. */
  readonly encoded?: string;
}

/** The value of a property in a rule of Azure Service Bus. */
export type PropertyValue = string | number | boolean | TypedText;
/** The values of names like `@least` in a text of SQL. */
export type Parameters = Readonly<Record<string, PropertyValue>>;

const INTEGER = /^(unsigned)?(byte|short|int|long)$/i;
const DECIMAL = /^(float|double|decimal)$/i;

/** A stored value as a correlation filter compares it. */
export function toComparable(value: PropertyValue): unknown {
  if (typeof value === "number" && Number.isInteger(value)) return BigInt(value);
  if (typeof value !== "object") return value;
  const original = originalOf(value);
  if (original !== undefined) return comparableOf(toOperand(original));
  const { type, value: text } = value;
  if (INTEGER.test(type) && /^\s*-?\d+\s*$/.test(text)) return BigInt(text);
  if (DECIMAL.test(type)) return Number(text);
  if (type === "null") return null;
  if (type === "boolean") return /^(true|1)$/i.test(text.trim());
  if (type === "duration") return durationOf(text) ?? text;
  // A time without a zone is in UTC, as in a message, whatever the zone of this machine.
  return type === "dateTime" ? new Date(text.trim().replace(/T[\d:.]+$/, "$&Z")) : text;
}

/** The value as a rule manager has sent it, if that was kept. */
export function originalOf(value: PropertyValue): Value | undefined {
  return typeof value === "object" && value.encoded !== undefined
    ? decodeValue(Buffer.from(value.encoded, "base64"))
    : undefined;
}

/** A stored value as a rule manager lists it. */
export function toListed(value: PropertyValue): Value {
  const original = originalOf(value);
  if (original !== undefined) return original;
  const type = typeof value === "object" ? value.type : "int";
  const comparable = toComparable(value);
  if (type === "char") return typed("char", String(comparable).charCodeAt(0));
  if (typeof comparable !== "bigint") return toValue(comparable);
  if (type === "duration") return fromOperand({ type: TIME_SPAN, value: comparable * TICKS_PER_MS });
  if (type === "int" && BigInt.asIntN(32, comparable) === comparable) return Number(comparable);
  return BigInt.asIntN(64, comparable) === comparable ? comparable : toValue(Number(comparable));
}

/** A stored value as a parameter of SQL. */
export function toParameter(value: PropertyValue): Operand {
  const comparable = toComparable(value);
  const type = typeof value === "object" ? value.type : undefined;
  // A stored rule may have an invalid time.
  if (comparable instanceof Date) return Number.isNaN(comparable.getTime()) ? null : toOperand(toValue(comparable));
  if (type === "decimal" && Number.isFinite(comparable)) {
    const [digits = "", exponent] = Number(comparable).toExponential(14).replace(".", "").split("e");
    const shift = BigInt(Number(exponent) - 14 + DECIMAL_DIGITS);
    return { type, value: shift < 0n ? BigInt(digits) / 10n ** -shift : BigInt(digits) * 10n ** shift };
  }
  if (typeof comparable !== "bigint") return comparable as Operand;
  if (type === "duration") return { type: TIME_SPAN, value: comparable * TICKS_PER_MS };
  return type === "int" && BigInt.asIntN(32, comparable) === comparable ? { type, value: comparable } : comparable;
}

function durationOf(text: string): bigint | undefined {
  const milliseconds = parseDuration(text.replace(/^-/, ""));
  if (milliseconds === undefined || !Number.isSafeInteger(milliseconds)) return undefined;
  return BigInt(text.startsWith("-") ? -milliseconds : milliseconds);
}

/** @throws DescriptionError for one that is not of its type, or that cannot be kept */
export function checkValue(name: string, value: PropertyValue): void {
  if (isValue(value)) return;
  const text =
    typeof value !== "object"
      ? `${value}`
      : value.encoded === undefined
        ? `${JSON.stringify(value.value)}, no ${value.type}`
        : value.value;
  throw new DescriptionError(`${name} is ${text}: write a value that can be compared`);
}

function isValue(value: PropertyValue): boolean {
  if (typeof value === "number") return Number.isFinite(value);
  if (typeof value !== "object") return true;
  const comparable = toComparable(value);
  if (value.type === "boolean") return /^(true|false|1|0)$/i.test(value.value.trim());
  if (value.type === "duration") return typeof comparable === "bigint";
  if (INTEGER.test(value.type) && value.encoded === undefined)
    return typeof comparable === "bigint" && BigInt.asIntN(64, comparable) === comparable;
  if (comparable instanceof Date) return !Number.isNaN(comparable.getTime());
  return typeof comparable !== "number" || Number.isFinite(comparable);
}

/** Converts a value in a rule manager's rule to its stored form; undefined if it cannot be compared. */
export function toPropertyValue(value: Value): PropertyValue | undefined {
  if (value === null) return { type: "null", value: "" };
  if (typeof value === "string" || typeof value === "boolean" || typeof value === "number") return value;
  const text = toTypedText(toOperand(value));
  return text && { ...text, encoded: Buffer.from(encodeValue(value)).toString("base64") };
}

/** Returns the operand in the nearest type that administration clients read. */
function toTypedText(operand: Operand): TypedText | undefined {
  const comparable = comparableOf(operand);
  if (typeof comparable === "string") return { type: "string", value: comparable };
  if (typeof comparable === "number") return { type: "double", value: String(comparable) };
  if (comparable instanceof Date) return { type: "dateTime", value: comparable.toJSON() ?? "" };
  if (typeof comparable !== "bigint") return undefined;
  const number = Number(comparable);
  if (typeof operand === "object" && operand?.type === TIME_SPAN)
    return { type: "duration", value: `${number < 0 ? "-" : ""}PT${(Math.abs(number) / 1_000).toFixed(3)}S` };
  const isInt = BigInt.asIntN(32, comparable) === comparable;
  // JavaScript's client cannot list rules with a long. It sends large numbers as uint or ulong, and very negative ones
  // as long.
  const isLong = (typeof operand === "bigint" && (isInt || number > 0)) || BigInt(number) !== comparable;
  return { type: isLong ? "long" : isInt ? "int" : "double", value: `${comparable}` };
}

/** A value of a message as a correlation filter compares it. */
export function comparableOf(operand: Operand | undefined): unknown {
  if (typeof operand !== "object" || operand === null) return operand;
  const { type, value } = operand;
  if (typeof value !== "bigint") return ["float", "System.Guid", "System.Uri"].includes(type) ? value : operand;
  if (type === DATE_TIME || type === DATE_TIME_OFFSET) return new Date(Number(value / TICKS_PER_MS));
  if (type === "char") return String.fromCharCode(Number(value));
  if (type === "decimal") return Number(`${value}e-${DECIMAL_DIGITS}`);
  return type === TIME_SPAN ? value / TICKS_PER_MS : value;
}

/** Converts a value of {@link toComparable} to an AMQP value. */
export function toValue(value: unknown): Value {
  if (typeof value === "number") return typed("double", value);
  if (value instanceof Date) return typed("timestamp", BigInt(value.getTime()));

  return (value ?? null) as Value;
}
