// The lossless JavaScript representation of AMQP values. Types that have a native of their own are that native; every
// other value is a `Typed`, which names its type. Maps are lists of entries, since a key may be anything and the order
// counts. Known fields of performatives and sections hold the content alone: their type stands in the table.
import { invalidField } from "./error.ts";
import { PRIMITIVES, type PrimitiveName } from "./types.ts";

/** A map in wire order. */
export type Entries = readonly (readonly [key: Value, value: Value])[];

/** An array: `length` elements, whose constructor and contents stay encoded until `elements` is asked for them. */
export interface ArrayContent {
  readonly length: number;
  readonly octets: Uint8Array;
}

/**
 * The content that a value of each primitive type holds. 64-bit integers are bigint; a timestamp is in milliseconds
 * since 1970.
 */
export interface Content {
  null: null;
  boolean: boolean;
  ubyte: number;
  ushort: number;
  uint: number;
  ulong: bigint;
  byte: number;
  short: number;
  int: number;
  long: bigint;
  float: number;
  double: number;
  /** The octets of an IEEE 754 decimal; JavaScript has no such number. */
  decimal32: Uint8Array;
  decimal64: Uint8Array;
  decimal128: Uint8Array;
  /** A code point. */
  char: number;
  timestamp: bigint;
  /** 36 lower-case characters, as in RFC 4122. */
  uuid: string;
  binary: Uint8Array;
  string: string;
  symbol: string;
  list: readonly Value[];
  map: Entries;
  array: ArrayContent;
}

/**
 * A value with its type. `code` is the format code that it came with, or is to be written with, where that is not the
 * shortest one; `octets` are those of a float or double NaN whose payload a number would lose.
 */
export type Typed<T extends PrimitiveName = PrimitiveName> = {
  readonly [N in T]: {
    readonly type: N;
    readonly value: Content[N];
    readonly code?: number;
    readonly octets?: Uint8Array;
  };
}[T];

/** A value with a descriptor, which is a symbol or ulong for all types that are known (AMQP 1.1.2). */
export interface Described {
  readonly type: "described";
  readonly descriptor: Value;
  readonly value: Value;
}

/**
 * Any value. Natives stand for one type each: boolean, string, number for int, bigint for long, Uint8Array for binary,
 * an array for list. A number that is no int is written as a double; doubles are read as `Typed`.
 */
export type Value = null | boolean | number | bigint | string | Uint8Array | readonly Value[] | Typed | Described;

/** The types that are read as natives. */
export const NATIVES: ReadonlySet<PrimitiveName> = new Set<PrimitiveName>([
  "null",
  "boolean",
  "int",
  "long",
  "string",
  "binary",
  "list",
]);

/** A value of the type named: `typed("uint", 5)`. */
export function typed<T extends PrimitiveName>(type: T, value: Content[T]): Typed<T> {
  return { type, value } as Typed<T>;
}

/** Returns the name as an AMQP symbol. */
export function symbol(name: string): Typed<"symbol"> {
  return { type: "symbol", value: name };
}

/** The entries of a map whose keys are symbols, as fields and annotations have them. Undefined values are left out. */
export function fields(record: Readonly<Record<string, Value | undefined>>): Entries {
  const entries: [Value, Value][] = [];
  for (const [name, value] of Object.entries(record)) if (value !== undefined) entries.push([symbol(name), value]);
  return entries;
}

/** The value under a symbol or string key, or undefined where there is none. */
export function lookup(entries: Entries | undefined, name: string): Value | undefined {
  if (entries === undefined) return undefined;
  for (const [key, value] of entries) if (textOf(key) === name) return value;
  return undefined;
}

/** The text of a string or symbol, undefined for any other value. */
export function textOf(value: Value | undefined): string | undefined {
  if (typeof value === "string") return value;
  return isTyped(value) && (value.type === "symbol" || value.type === "string") ? value.value : undefined;
}

/** The AMQP type of a value. */
export function typeOf(value: Value): PrimitiveName | "described" {
  switch (typeof value) {
    case "boolean":
      return "boolean";
    case "string":
      return "string";
    case "bigint":
      return "long";
    case "number":
      return (value | 0) === value && !Object.is(value, -0) ? "int" : "double";
    case "object":
      if (value === null) return "null";
      if (value instanceof Uint8Array) return "binary";
      if (isList(value)) return "list";
      if (value.type === "described" || Object.hasOwn(PRIMITIVES, value.type)) return value.type;
      throw invalidField(`${String(value.type)} is not an AMQP type`);
    default:
      throw invalidField(`${typeof value} is not an AMQP type`);
  }
}

function isTyped(value: Value | undefined): value is Typed | Described {
  return typeof value === "object" && value !== null && "type" in value;
}

function isList(value: Typed | Described | readonly Value[]): value is readonly Value[] {
  return Array.isArray(value);
}
