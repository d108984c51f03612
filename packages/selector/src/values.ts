/**
 * Applies the operators to values, in the terms of SQL's three-valued logic: `undefined` is unknown. Exact numbers are
 * bigint, approximate ones number; a Date is its milliseconds. Any other value of a message exists, but equals nothing.
 */
import type { Dialect } from "./dialects.ts";
import type { ArithmeticOperator, ComparisonOperator } from "./expression.ts";

type Ordered = bigint | number | string | boolean;

export const COMPARATORS: Readonly<Record<ComparisonOperator, (left: Ordered, right: Ordered) => boolean>> = {
  "=": (left, right) => left === right,
  "<>": (left, right) => left !== right,
  "<": (left, right) => left < right,
  "<=": (left, right) => left <= right,
  ">": (left, right) => left > right,
  ">=": (left, right) => left >= right,
};

export const APPROXIMATE: Readonly<Record<ArithmeticOperator, (left: number, right: number) => number>> = {
  "+": (left, right) => left + right,
  "-": (left, right) => left - right,
  "*": (left, right) => left * right,
  "/": (left, right) => left / right,
  "%": (left, right) => left % right,
};

export const EXACT: Readonly<Record<ArithmeticOperator, (left: bigint, right: bigint) => bigint | undefined>> = {
  "+": (left, right) => left + right,
  "-": (left, right) => left - right,
  "*": (left, right) => left * right,
  "/": (left, right) => (right === 0n ? undefined : left / right),
  "%": (left, right) => (right === 0n ? undefined : left % right),
};

/**
 * Compares two values. Numbers compare by Java's and C#'s common rule: an exact one is made approximate where the other
 * is. Unlike types, and an order among what has none, yield what the dialect says.
 */
export function compare(
  operator: ComparisonOperator,
  left: unknown,
  right: unknown,
  dialect: Dialect,
): boolean | undefined {
  if (left === undefined || right === undefined) return undefined;
  const holds = COMPARATORS[operator];
  const equality = operator === "=" || operator === "<>";
  if (typeof left === "string" && typeof right === "string") {
    return equality || dialect.orderedStrings ? holds(left, right) : dialect.unlikeTypes;
  }
  const a = toNumber(left);
  const b = toNumber(right);
  if (a !== undefined && b !== undefined) return typeof a === typeof b ? holds(a, b) : holds(Number(a), Number(b));
  if (typeof left === "boolean" && typeof right === "boolean" && equality) return holds(left, right);
  return dialect.unlikeTypes;
}

/**
 * Computes with 64 bits, as Java's long and C#'s, where both are exact, else with doubles. Unknown where a side is no
 * number, and for an exact division by zero.
 */
export function compute(operator: ArithmeticOperator, left: unknown, right: unknown, dialect: Dialect): unknown {
  if (left === undefined || right === undefined) return undefined;
  const a = toNumber(left);
  const b = toNumber(right);
  if (typeof a === "bigint" && typeof b === "bigint") {
    const result = EXACT[operator](a, b);
    return result === undefined ? undefined : BigInt.asIntN(64, result);
  }
  if (a !== undefined && b !== undefined) return APPROXIMATE[operator](Number(a), Number(b));
  if (!dialect.concatenation || operator !== "+" || (typeof left !== "string" && typeof right !== "string")) {
    return undefined;
  }
  const [before, after] = [toText(left), toText(right)];
  return before === undefined || after === undefined ? undefined : before + after;
}

/**
 * AND where `decides` is false, OR where it is true: a side that decides does so whatever the other is. Jakarta
 * 3.8.1.2.
 */
export function join(decides: boolean, left: unknown, right: unknown): boolean | undefined {
  if (left === decides || right === decides) return decides;
  return left === !decides && right === !decides ? !decides : undefined;
}

/** NOT. A value that is not boolean gives unknown. */
export function negate(value: unknown): boolean | undefined {
  return typeof value === "boolean" ? !value : undefined;
}

/**
 * The value in the type of the one that it replaces, where nothing is lost by that: "SET performs implicit conversion
 * if possible when the expression type and the existing property type are different" (action syntax).
 */
export function convert(value: unknown, existing: unknown): unknown {
  if (typeof value === typeof existing) return value;
  const text = toText(value);
  const number = typeof value === "string" ? numberIn(value) : toNumber(value);
  switch (typeof existing) {
    case "string":
      return text ?? value;
    case "boolean": {
      const truth = text?.toLowerCase();
      return truth === "true" ? true : truth === "false" ? false : value;
    }
    case "number":
      return number === undefined ? value : Number(number);
    case "bigint":
      return typeof number === "bigint" ? number : Number.isSafeInteger(number) ? BigInt(number ?? 0) : value;
    default:
      return existing instanceof Date && typeof number === "bigint" ? new Date(Number(number)) : value;
  }
}

/** Formats a value as C# does; undefined if it is not a string, a number or a truth value. */
function toText(value: unknown): string | undefined {
  if (typeof value === "boolean") return value ? "True" : "False";
  return typeof value === "string" || typeof value === "number" || typeof value === "bigint" ? `${value}` : undefined;
}

function numberIn(text: string): bigint | number | undefined {
  if (/^[+-]?\d{1,18}$/.test(text)) return BigInt(text);
  const number = text.trim() === "" ? Number.NaN : Number(text);
  return Number.isNaN(number) ? undefined : number;
}

function toNumber(value: unknown): bigint | number | undefined {
  if (typeof value === "bigint" || typeof value === "number") return value;
  if (!(value instanceof Date)) return undefined;
  const milliseconds = value.getTime();
  return Number.isNaN(milliseconds) ? milliseconds : BigInt(milliseconds);
}
