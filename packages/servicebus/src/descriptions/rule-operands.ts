// Converts between AMQP values and the operands of SQL rules, which have the types that Azure gives them in .NET.
import { type Described, symbol, textOf, typed, type Value } from "@amqp/codec10";
import type { Operand, TypedOperand } from "@amqp/selector";

/** .NET's time types count ticks of 100 ns, and its dates start in the year 1. */
export const TICKS_PER_MS = 10_000n;
export const UNIX_EPOCH_TICKS = 621_355_968_000_000_000n;
export const DATE_TIME = "System.DateTime";
export const DATE_TIME_OFFSET = "System.DateTimeOffset";
export const TIME_SPAN = "System.TimeSpan";
export const DECIMAL_DIGITS = 28;

/** C#'s names of the AMQP types that are decoded as numbers. */
const SMALL_INTEGERS = {
  byte: "sbyte",
  ubyte: "byte",
  short: "short",
  ushort: "ushort",
  uint: "uint",
  char: "char",
} as const;
/** The bits and the bias of the exponent in IEEE 754's binary integer decimals. */
const DECIMALS = { decimal32: [8, 101], decimal64: [10, 398], decimal128: [14, 6_176] } as const;

/** An action that copies a value gives it back unchanged. */
interface Received extends TypedOperand {
  readonly original?: Value;
}

export function toOperand(original: Value): Operand {
  if (typeof original === "number") return { type: "int", value: BigInt(original) };
  if (typeof original !== "object" || original === null) return original;
  const as = (type: string, value: TypedOperand["value"] = type): Received => ({ type, value, original });
  if (!("type" in original)) return as(original instanceof Uint8Array ? "System.Byte[]" : "System.Object");
  switch (original.type) {
    case "byte":
    case "ubyte":
    case "short":
    case "ushort":
    case "uint":
    case "char":
      return as(SMALL_INTEGERS[original.type], BigInt(original.value));
    case "ulong":
    case "float":
      return as(original.type, original.value);
    case "double":
    case "symbol":
      return original.value;
    case "decimal32":
    case "decimal64":
    case "decimal128": {
      const units = readDecimal(withStandardExponent(original.value), DECIMALS[original.type]);
      return units === undefined ? as("System.Object") : as("decimal", units);
    }
    case "uuid":
      return as("System.Guid", original.value);
    case "timestamp":
      return as(DATE_TIME, original.value * TICKS_PER_MS);
    case "described":
      return ofDescribed(original) ?? as("System.Object");
    default:
      return as("System.Object");
  }
}

function ofDescribed({ descriptor, value }: Described): TypedOperand | undefined {
  const name = textOf(descriptor);
  if (typeof value === "string" && name === "com.microsoft:uri") return { type: "System.Uri", value };
  if (typeof value !== "bigint") return undefined;
  if (name === "com.microsoft:timespan") return { type: TIME_SPAN, value };
  return name === "com.microsoft:datetime-offset"
    ? { type: DATE_TIME_OFFSET, value: value - UNIX_EPOCH_TICKS }
    : undefined;
}

export function fromOperand(operand: Operand | Received): Value {
  if (typeof operand === "number") return typed("double", operand);
  if (typeof operand !== "object" || operand === null) return operand;
  const { type, value, original }: Received = operand;
  if (original !== undefined) return original;
  const described = (name: string, value: Value): Described => ({
    type: "described",
    descriptor: symbol(`com.microsoft:${name}`),
    value,
  });
  if (typeof value === "number") return typed("float", value);
  if (typeof value === "string")
    return type === "System.Guid" ? typed("uuid", value) : type === "System.Uri" ? described("uri", value) : value;
  if (type === "ulong") return typed("ulong", value);
  if (type === "decimal") return typed("decimal128", writeDecimal(value));
  if (type === DATE_TIME) return typed("timestamp", value / TICKS_PER_MS);
  if (type === DATE_TIME_OFFSET) return described("datetime-offset", value + UNIX_EPOCH_TICKS);
  if (type === TIME_SPAN) return described("timespan", value);
  const [name] = Object.entries(SMALL_INTEGERS).find(([, own]) => own === type) ?? [];
  return name === undefined ? Number(value) : ({ type: name, value: Number(value) } as Value);
}

/**
 * .NET's client shifts the upper bits of a decimal128's exponent by two too many, and so writes 0x0c for 0x30. Read by
 * the standard, that would be a number below 10^-4400, which nobody sends.
 */
function withStandardExponent(octets: Uint8Array): Uint8Array {
  const [first = 0] = octets;
  return octets.length === 16 && (first & 0x7f) === 0x0c ? octets.with(0, (first & 0x80) | 0x30) : octets;
}

/** Decodes an AMQP decimal. Undefined for an infinity, a NaN, or an exponent beyond .NET's decimals. */
function readDecimal(octets: Uint8Array, [exponentBits, bias]: readonly [number, number]): bigint | undefined {
  const width = octets.length * 8;
  const bits = BigInt(`0x${Buffer.from(octets).toString("hex")}`);
  const field = (from: number, length: number): bigint => BigInt.asUintN(length, bits >> BigInt(width - from - length));
  // After the bits 11, the coefficient starts with an implied 100.
  const start = field(1, 2) === 3n ? 3 : 1;
  const length = width - start - exponentBits;
  const coefficient = field(start + exponentBits, length) + (start === 3 ? 4n << BigInt(length) : 0n);
  const shift = field(start, exponentBits) - BigInt(bias - DECIMAL_DIGITS);
  if (shift > 2 * DECIMAL_DIGITS) return undefined;
  const units = shift < 0n ? coefficient / 10n ** -shift : coefficient * 10n ** shift;
  return field(0, 1) === 1n ? -units : units;
}

function writeDecimal(units: bigint): Uint8Array {
  let coefficient = units < 0n ? -units : units;
  let exponent = -DECIMAL_DIGITS;
  // .NET reads at most 96 bits.
  while (coefficient >= 2n ** 96n || (exponent < 0 && coefficient % 10n === 0n)) {
    coefficient /= 10n;
    exponent++;
  }
  const bits = (units < 0n ? 1n << 127n : 0n) | (BigInt(exponent + DECIMALS.decimal128[1]) << 113n) | coefficient;
  return Buffer.from(bits.toString(16).padStart(32, "0"), "hex");
}
