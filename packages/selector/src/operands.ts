/**
 * The values of Azure Service Bus rules, and C#'s operators and conversions on them. Azure evaluates rules with these,
 * so operands that C# cannot combine are an error. The error texts are those of .NET, which Azure puts into dead
 * letters.
 */
import { EvaluationError } from "./error.ts";
import type { ArithmeticOperator, ComparisonOperator } from "./expression.ts";
import { APPROXIMATE, COMPARATORS, EXACT } from "./values.ts";

/**
 * A value with its type in C#. Integers and `char` are a bigint, and `float` is a number. A `decimal` is a bigint in
 * units of 10^-28. `System.TimeSpan`, `System.DateTime` and `System.DateTimeOffset` are a bigint in ticks of 100 ns,
 * the last two since 1970. `System.Guid`, in lower case, and any other type are a string.
 */
export interface TypedOperand {
  readonly type: string;
  readonly value: bigint | number | string;
}

/** A value in a rule. A bigint is a `long`, and a number a `double`. */
export type Operand = string | boolean | bigint | number | null | TypedOperand;

export const GUID = "System.Guid";
const TIME_SPAN = "System.TimeSpan";
const TIMES: readonly string[] = ["System.DateTime", "System.DateTimeOffset"];
const TICKS_PER_MS = 10_000n;
const DECIMAL_DIGITS = 28;
const DECIMAL_UNIT: bigint = 10n ** BigInt(DECIMAL_DIGITS);
const MAX_DECIMAL: bigint = (2n ** 96n - 1n) * DECIMAL_UNIT;
const OVERFLOW = "Arithmetic operation resulted in an overflow.";
const BAD_FORMAT = "Input string was not in a correct format.";

const INTEGERS: ReadonlyMap<string, { readonly bits: number; readonly isSigned: boolean }> = new Map([
  ...["sbyte", "short", "int", "long"].map((type, at) => [type, { bits: 8 << at, isSigned: true }] as const),
  ...["byte", "ushort", "uint", "ulong"].map(
    (type, at) => [type, { bits: 8 << at, isSigned: false as boolean }] as const,
  ),
  ["char", { bits: 16, isSigned: false }],
]);

export function typeOf(operand: NonNullable<Operand>): string {
  if (typeof operand === "object") return operand.type;
  if (typeof operand === "string") return "string";
  return typeof operand === "boolean" ? "bool" : typeof operand === "bigint" ? "long" : "double";
}

function plain(operand: NonNullable<Operand>): bigint | number | string | boolean {
  return typeof operand === "object" ? operand.value : operand;
}

function isApproximate(type: string): boolean {
  return type === "double" || type === "float";
}

function isNumeric(type: string): boolean {
  return INTEGERS.has(type) || isApproximate(type) || type === "decimal";
}

/** C#'s binary numeric promotion; undefined if the types have none. */
function promote(...types: readonly [string, string]): string | undefined {
  if (!types.every(isNumeric)) return undefined;
  if (types.includes("decimal")) return types.some(isApproximate) ? undefined : "decimal";
  const hasSigned = types.some((type) => INTEGERS.get(type)?.isSigned);
  const widest = ["double", "float", "ulong", "long", "uint"].find((type) => types.includes(type)) ?? "int";
  if (hasSigned && widest === "ulong") return undefined;
  return hasSigned && widest === "uint" ? "long" : widest;
}

/** @throws EvaluationError */
export function compareOperands(operator: ComparisonOperator, left: Operand, right: Operand): boolean {
  const holds = COMPARATORS[operator];
  const isEquality = operator === "=" || operator === "<>";
  if (left === null || right === null) return isEquality && holds(left === null, right === null);
  const [one, other] = [typeOf(left), typeOf(right)];
  const isOrdered = one === TIME_SPAN ? other === TIME_SPAN : TIMES.includes(one) && TIMES.includes(other);
  if (isOrdered || (isEquality && one === other)) return holds(plain(left), plain(right));
  const isGuid = isEquality && [one, other].every((type) => type === GUID || type === "string");
  const common = isGuid ? GUID : promote(one, other);
  if (common === undefined)
    throw inapplicable(operator === "=" ? "==" : operator === "<>" ? "!=" : operator, one, other);
  return holds(plain(convertOperand(left, common)), plain(convertOperand(right, common)));
}

/** @throws EvaluationError */
export function computeOperands(operator: ArithmeticOperator, left: Operand, right: Operand): Operand {
  if (operator === "+" && (typeof left === "string" || typeof right === "string")) return textOf(left) + textOf(right);
  if (left === null || right === null) return null;
  const [one, other] = [typeOf(left), typeOf(right)];
  const common = promote(one, other);
  const type = common ?? timeResult(operator, one, other);
  if (type === undefined) throw inapplicable(operator, one, other);
  const [a, b] = [left, right].map((operand) =>
    plain(common === undefined ? operand : convertOperand(operand, common)),
  );
  if (typeof a !== "bigint" || typeof b !== "bigint")
    return convertOperand(APPROXIMATE[operator](Number(a), Number(b)), type);
  const unit = type === "decimal" ? DECIMAL_UNIT : 1n;
  const result = EXACT[operator](operator === "/" ? a * unit : a, b);
  if (result === undefined) throw new EvaluationError("Attempted to divide by zero.");
  return checked(type, operator === "*" ? result / unit : result, OVERFLOW);
}

function timeResult(operator: ArithmeticOperator, left: string, right: string): string | undefined {
  if (operator === "-" && TIMES.includes(left) && TIMES.includes(right)) return TIME_SPAN;
  const isShift = (operator === "+" || operator === "-") && right === TIME_SPAN;
  return isShift && (left === TIME_SPAN || TIMES.includes(left)) ? left : undefined;
}

function checked(type: string, value: bigint, failure: string): NonNullable<Operand> {
  const { bits = 64, isSigned = true } = INTEGERS.get(type) ?? {};
  const fits =
    type === "decimal"
      ? value <= MAX_DECIMAL && value >= -MAX_DECIMAL
      : value === BigInt[isSigned ? "asIntN" : "asUintN"](bits, value);
  if (!fits) throw new EvaluationError(failure);
  return type === "long" ? value : { type, value };
}

/** Converts like .NET's `Convert.ChangeType`, which also parses strings here. @throws EvaluationError */
export function convertOperand(operand: NonNullable<Operand>, type: string): NonNullable<Operand> {
  const from = typeOf(operand);
  if (from === type) return operand;
  if (type === "string") return textOf(operand);
  if (typeof operand === "string") return parse(operand, type);
  const value = plain(operand);
  if (TIMES.includes(from) && TIMES.includes(type)) return { type, value: BigInt(value) };
  if (![from, type].every((each) => each === "bool" || isNumeric(each))) throw invalidCast(from, type);
  const number = Number(from === "decimal" ? textOf(operand) : value);
  if (type === "bool") return number !== 0;
  if (isApproximate(type)) return type === "double" ? number : { type, value: Math.fround(number) };
  const failure = `Value was either too large or too small for the type '${type}'.`;
  if (!Number.isFinite(number)) throw new EvaluationError(failure);
  const units =
    from === "decimal" ? BigInt(value) : typeof value === "number" ? toUnits(`${value}`) : BigInt(value) * DECIMAL_UNIT;
  return checked(type, type === "decimal" ? units : roundToEven(units), failure);
}

function roundToEven(units: bigint): bigint {
  if (units < 0n) return -roundToEven(-units);
  const [whole, twiceRest] = [units / DECIMAL_UNIT, 2n * (units % DECIMAL_UNIT)];
  return twiceRest > DECIMAL_UNIT || (twiceRest === DECIMAL_UNIT && whole % 2n === 1n) ? whole + 1n : whole;
}

const NUMBER = /^([+-]?\d{1,64})(?:\.(\d{0,64}))?(?:e([+-]?\d{1,3}))?$/i;
const TIME_SPAN_TEXT = /^(?:(\d{1,7})[.:])??([01]?\d|2[0-3]):([0-5]?\d)(?::([0-5]?\d(?:\.\d{1,7})?))?$/;
const ISO_DURATION = /^P(?=.*[DHMS]$)(?:(\d{1,7})D)?(?:T(?:(\d{1,8})H)?(?:(\d{1,9})M)?(?:(\d{1,9}(?:\.\d+)?)S)?)?$/;

function toUnits(text: string): bigint {
  const [, whole = "", fraction = "", exponent = "0"] = NUMBER.exec(text) ?? [];
  const shift = BigInt(DECIMAL_DIGITS + Number(exponent) - fraction.length);
  return shift < 0n ? BigInt(whole + fraction) / 10n ** -shift : BigInt(whole + fraction) * 10n ** shift;
}

function parse(given: string, type: string): NonNullable<Operand> {
  const text = given.trim();
  if (type === GUID) return { type, value: parseGuid(text) };
  if (type === TIME_SPAN) return { type, value: parseTimeSpan(text) };
  if (type === "System.Uri") return { type, value: text };
  if (type === "bool" && /^(true|false)$/i.test(text)) return text.toLowerCase() === "true";
  if (type === "char" && given.length === 1) return { type, value: BigInt(given.charCodeAt(0)) };
  // A time without a zone is in UTC, whatever the zone of this machine.
  const time = TIMES.includes(type)
    ? Date.parse(/(Z|GMT|:\d\d[\d. ]*[+-]\d\d:?\d\d)$/i.test(text.slice(-32)) ? text : `${text}Z`)
    : Number.NaN;
  if (!Number.isNaN(time)) return { type, value: BigInt(time) * TICKS_PER_MS };
  if (!isNumeric(type) || !NUMBER.test(text) || (INTEGERS.has(type) && /[.e]/i.test(text)))
    throw new EvaluationError(BAD_FORMAT);
  return convertOperand(isApproximate(type) ? Number(text) : checked("decimal", toUnits(text), OVERFLOW), type);
}

function parseGuid(text: string): string {
  const groups = /^[{(]?([\da-f]{8})-?([\da-f]{4})-?([\da-f]{4})-?([\da-f]{4})-?([\da-f]{12})[})]?$/.exec(
    text.toLowerCase(),
  );
  if (groups !== null) return groups.slice(1).join("-");
  throw new EvaluationError("Guid should contain 32 digits with 4 dashes (xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx).");
}

function parseTimeSpan(text: string): bigint {
  const parts = TIME_SPAN_TEXT.exec(text) ?? ISO_DURATION.exec(text) ?? /^(\d{1,7})$/.exec(text);
  if (parts === null)
    throw new EvaluationError(
      `${JSON.stringify(text.slice(0, 64))} is not a TimeSpan: write a time span such as '0:2:0'.`,
    );
  const [days = 0, hours = 0, minutes = 0, seconds = 0] = parts.slice(1).map((part) => Number(part ?? 0));
  return BigInt(Math.round((((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1_000)) * TICKS_PER_MS;
}

/** Converts like .NET's `ToString`, but a time is in ISO 8601. */
export function textOf(operand: Operand): string {
  if (typeof operand === "boolean") return operand ? "True" : "False";
  if (operand === null || typeof operand !== "object") return `${operand ?? ""}`;
  const { type, value } = operand;
  if (typeof value === "number") return `${Number(value.toPrecision(7))}`;
  if (typeof value === "string") return value;
  if (type === "char") return String.fromCharCode(Number(value));
  if (TIMES.includes(type)) return new Date(Number(value / TICKS_PER_MS)).toJSON() ?? "";
  if (value < 0n) return `-${textOf({ type, value: -value })}`;
  if (type === "decimal")
    return `${value / DECIMAL_UNIT}.${`${value % DECIMAL_UNIT}`.padStart(DECIMAL_DIGITS, "0")}`.replace(/\.?0*$/, "");
  if (type !== TIME_SPAN) return `${value}`;
  const milliseconds = Number(value / TICKS_PER_MS);
  const days = Math.floor(milliseconds / 86_400_000);
  return `${days > 0 ? `${days}.` : ""}${new Date(milliseconds % 86_400_000).toISOString().slice(11, 19)}`;
}

function inapplicable(operator: string, left: string, right: string): EvaluationError {
  return new EvaluationError(`Operator '${operator}' cannot be applied to operands of type '${left}' and '${right}'`);
}

function invalidCast(from: string, to: string): EvaluationError {
  return new EvaluationError(`Invalid cast from '${from}' to '${to}'.`);
}
