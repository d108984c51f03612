// The values in rules. A rule is stored as JSON, which has fewer types than AMQP and administration, so a value that JSON would
// change is stored as text with its type. Correlation filters compare values whatever the width of their types.
import { typed, type Value } from "@amqp/codec10";
import type { Operand } from "@amqp/selector";
import { DescriptionError } from "./description-error.ts";
import { parseDuration } from "./duration.ts";
import { DATE_TIME, DATE_TIME_OFFSET, DECIMAL_DIGITS, TICKS_PER_MS, TIME_SPAN, toOperand } from "./rule-operands.ts";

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

/** A stored value as a correlation filter compares it. */
export function toComparable(value: PropertyValue): unknown {
  if (typeof value === "number" && Number.isInteger(value)) return BigInt(value);
  if (typeof value !== "object") return value;
  const { type, value: text } = value;
  if (INTEGER.test(type) && /^\s*-?\d+\s*$/.test(text)) return BigInt(text);
  if (DECIMAL.test(type)) return Number(text);
  if (type === "null") return null;
  if (type === "boolean") return text.trim().toLowerCase() === "true";
  if (type === "duration") return durationOf(text) ?? text;
  return type === "dateTime" ? new Date(text) : text;
}

/** A stored value as a parameter of SQL. */
export function toParameter(value: PropertyValue): Operand {
  const comparable = toComparable(value);
  const type = typeof value === "object" ? value.type : undefined;
  // A stored rule may have a time that is none.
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
  const operand = toOperand(value);
  const comparable = comparableOf(operand);
  if (operand === null) return { type: "null", value: "" };
  if (typeof operand === "object" && operand.type === "char") return { type: "char", value: String(comparable) };
  // JSON would turn it into an integer.
  if (Number.isInteger(comparable)) return { type: "double", value: String(comparable) };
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
