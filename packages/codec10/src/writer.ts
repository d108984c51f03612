// Writes a value of each type: the shortest encoding, unless the value names another.
// The counterpart of reader.ts: `put` writes a value whose type is known, `putValue` any value. A value that does not
// fit its type is a CodecError.
import { invalidField } from "./error.ts";
import { Octets } from "./octets.ts";
import { encodeUuid } from "./text.ts";
import { PRIMITIVES, type PrimitiveName } from "./types.ts";
import {
  type ArrayContent,
  type Content,
  type Described,
  type Entries,
  type Typed,
  typeOf,
  type Value,
} from "./values.ts";

const MAX_DEPTH = 128;

/** Encodes one value. */
export function encodeValue(value: Value): Buffer {
  return written((out) => putValue(out, value));
}

/** Returns the bytes that `write` writes, in one buffer. */
export function written(write: (out: Octets) => void, capacity?: number): Buffer {
  const out = new Octets(capacity);
  write(out);
  return out.buffer.subarray(0, out.end); // one item is never cut into pieces
}

/** Writes any value. */
export function putValue(out: Octets, value: Value, depth = 0): void {
  if (depth > MAX_DEPTH) throw invalidField("values nest too deep");
  const type = typeOf(value);
  if (type === "described") {
    const { descriptor, value: inner } = value as Described;
    putOctet(out, 0x00);
    putValue(out, descriptor, depth + 1);
    putValue(out, inner, depth + 1);
  } else if (isTyped(value)) {
    const { code, octets } = value;
    if (code !== undefined && !(PRIMITIVES[type] as readonly number[]).includes(code)) {
      throw invalidField(`0x${code.toString(16)} is not a format code of ${type}`);
    }
    if (octets !== undefined) putBytes(out, PRIMITIVES[type][0], octets);
    else put(out, type, value.value, code, depth);
  } else put(out, type, value as Content[typeof type], undefined, depth);
}

type Put<T extends PrimitiveName> = (out: Octets, value: Content[T], code: number | undefined, depth: number) => void;

const INT64_MIN = -(2n ** 63n);
const INT64_MAX = 2n ** 63n - 1n;

const PUT: { readonly [T in PrimitiveName]: Put<T> } = {
  null: (out) => putOctet(out, 0x40),
  boolean: putBoolean,
  ubyte: (out, value) => putFixed(out, 0x50, 1, integer(value, 0, 0xff, "ubyte")),
  ushort: (out, value) => putFixed(out, 0x60, 2, integer(value, 0, 0xffff, "ushort")),
  uint: (out, value, code) => putUint(out, integer(value, 0, 0xffff_ffff, "uint"), code),
  ulong: (out, value, code) => putUlong(out, bigInteger(value, 0n, 0xffff_ffff_ffff_ffffn, "ulong"), code),
  byte: (out, value) => putFixed(out, 0x51, 1, integer(value, -0x80, 0x7f, "byte")),
  short: (out, value) => putFixed(out, 0x61, 2, integer(value, -0x8000, 0x7fff, "short")),
  int: (out, value, code) => putInt(out, integer(value, -0x8000_0000, 0x7fff_ffff, "int"), code),
  long: (out, value, code) => putLong(out, bigInteger(value, INT64_MIN, INT64_MAX, "long"), code),
  float: (out, value) => putFloat(out, 0x72, value),
  double: (out, value) => putFloat(out, 0x82, value),
  decimal32: (out, value) => putBytes(out, 0x74, sized(value, 4, "decimal32")),
  decimal64: (out, value) => putBytes(out, 0x84, sized(value, 8, "decimal64")),
  decimal128: (out, value) => putBytes(out, 0x94, sized(value, 16, "decimal128")),
  char: (out, value) => putFixed(out, 0x73, 4, integer(value, 0, 0xffff_ffff, "char")),
  timestamp: (out, value) => putBig(out, 0x83, bigInteger(value, INT64_MIN, INT64_MAX, "timestamp")),
  uuid: (out, value) => putBytes(out, 0x98, sized(encodeUuid(value), 16, "uuid")),
  binary: putBinary,
  string: putString,
  symbol: putSymbol,
  list: putList,
  map: putMap,
  array: putArray,
};

/** Writes a value of the type named, in the encoding `code` or else the shortest one. */
export function put<T extends PrimitiveName>(out: Octets, type: T, value: Content[T], code?: number, depth = 0): void {
  PUT[type](out, value, code, depth);
}

function isTyped(value: Value): value is Typed {
  return typeof value === "object" && value !== null && !(value instanceof Uint8Array) && !Array.isArray(value);
}

// --- compounds: their head is written last, when size and count are known ---

const COMPOUND_HEAD_BYTES = 9; // format code, size and count of 4 octets each

/** Leaves room for a compound's head; returns where it goes, for {@link closeCompound}. */
export function openCompound(out: Octets): number {
  out.reserve(COMPOUND_HEAD_BYTES);
  out.end += COMPOUND_HEAD_BYTES;
  return out.end - out.mark;
}

/**
 * Writes the head of the compound whose contents began at `from`: with sizes of 1 octet where they suffice and nothing
 * else is asked for. `general` is the format code with sizes of 4 octets.
 */
export function closeCompound(out: Octets, from: number, count: number, general: number, code?: number): void {
  const start = out.mark + from;
  const size = out.end - start;
  const { buffer } = out;
  if (size < 0xff && count <= 0xff && (code === undefined || code === general - 0x10)) {
    buffer[start - COMPOUND_HEAD_BYTES] = general - 0x10;
    buffer[start - COMPOUND_HEAD_BYTES + 1] = size + 1;
    buffer[start - COMPOUND_HEAD_BYTES + 2] = count;
    buffer.copyWithin(start - 6, start, out.end);
    out.end -= 6;
    return;
  }
  requireGeneral(general, code, size);
  buffer[start - COMPOUND_HEAD_BYTES] = general;
  buffer.writeUInt32BE(size + 4, start - 8);
  buffer.writeUInt32BE(count, start - 4);
}

function putList(out: Octets, values: readonly Value[], code: number | undefined, depth: number): void {
  requireArray(values, "list");
  if (values.length === 0 && (code === undefined || code === 0x45)) {
    putOctet(out, 0x45);
    return;
  }
  const from = openCompound(out);
  for (const value of values) putValue(out, value, depth + 1);
  closeCompound(out, from, values.length, 0xd0, code);
}

function putMap(out: Octets, entries: Entries, code: number | undefined, depth: number): void {
  requireArray(entries, "map");
  const from = openCompound(out);
  for (const entry of entries) {
    requireArray(entry, "map entry");
    putValue(out, entry[0], depth + 1);
    putValue(out, entry[1], depth + 1);
  }
  closeCompound(out, from, entries.length * 2, 0xd1, code);
}

function putArray(out: Octets, { length, octets }: ArrayContent, code?: number): void {
  if (!(octets instanceof Uint8Array)) throw invalidField("create arrays with arrayOf");
  const from = openCompound(out);
  out.copy(octets);
  closeCompound(out, from, length, 0xf0, code);
}

/** The most general format code that elements of a type share in an array. */
const ELEMENT_CODES: Partial<Record<PrimitiveName, number>> = { null: 0x40, boolean: 0x56 };

/** An array of values of one primitive type: `arrayOf("symbol", ["a", "b"])`. */
export function arrayOf<T extends PrimitiveName>(type: T, values: readonly Content[T][]): Typed<"array"> {
  return { type: "array", value: { length: values.length, octets: written((out) => putElements(out, type, values)) } };
}

function putElements<T extends PrimitiveName>(out: Octets, type: T, values: readonly Content[T][]): void {
  const general = ELEMENT_CODES[type] ?? PRIMITIVES[type][0];
  const short = general >= 0xa0 && general < 0xc0 && values.every((value) => isShort(value, type));
  const code = short ? general - 0x10 : general;
  putOctet(out, code);
  for (const value of values) {
    // The elements share one format code: each is written with its own, which is then taken out.
    const at = out.end - out.mark;
    put(out, type, value, code);
    const start = out.mark + at;
    out.buffer.copyWithin(start, start + 1, out.end);
    out.end--;
  }
}

function isShort(value: unknown, type: PrimitiveName): boolean {
  if (typeof value !== "string") return value instanceof Uint8Array && value.length <= 0xff;
  return Buffer.byteLength(value, type === "symbol" ? "latin1" : "utf8") <= 0xff;
}

/** A field that holds several symbols, always as an array. */
export function putSymbols(out: Octets, symbols: readonly string[]): void {
  putArray(out, arrayOf("symbol", symbols).value);
}

// --- one value ---

export function putOctet(out: Octets, octet: number): void {
  out.reserve(1);
  out.buffer[out.end++] = octet;
}

function putBoolean(out: Octets, value: boolean, code?: number): void {
  if (typeof value !== "boolean") throw invalidField(`${String(value)} is not a boolean`);
  if (code === 0x56) putFixed(out, code, 1, value ? 1 : 0);
  else putOctet(out, value ? 0x41 : 0x42);
}

/** A format code and an integer of 1, 2 or 4 octets. */
function putFixed(out: Octets, code: number, width: 1 | 2 | 4, value: number): void {
  out.reserve(5);
  const { buffer } = out;
  buffer[out.end++] = code;
  for (let shift = (width - 1) * 8; shift >= 0; shift -= 8) buffer[out.end++] = value >>> shift;
}

function putUint(out: Octets, value: number, code?: number): void {
  if (value === 0 && (code === undefined || code === 0x43)) putOctet(out, 0x43);
  else if (value <= 0xff && code !== 0x70) putFixed(out, 0x52, 1, value);
  else putFixed(out, requireGeneral(0x70, code, value), 4, value);
}

function putInt(out: Octets, value: number, code?: number): void {
  if (value >= -0x80 && value <= 0x7f && code !== 0x71) putFixed(out, 0x54, 1, value);
  else putFixed(out, requireGeneral(0x71, code, value), 4, value);
}

function putUlong(out: Octets, value: bigint, code?: number): void {
  if (value === 0n && (code === undefined || code === 0x44)) putOctet(out, 0x44);
  else if (value <= 0xffn && code !== 0x80) putFixed(out, 0x53, 1, Number(value));
  else putBig(out, requireGeneral(0x80, code, value), value);
}

function putLong(out: Octets, value: bigint, code?: number): void {
  if (value >= -0x80n && value <= 0x7fn && code !== 0x81) putFixed(out, 0x55, 1, Number(value));
  else putBig(out, requireGeneral(0x81, code, value), value);
}

function putBig(out: Octets, code: number, value: bigint): void {
  out.reserve(9);
  out.buffer[out.end] = code;
  out.buffer.writeBigUInt64BE(BigInt.asUintN(64, value), out.end + 1);
  out.end += 9;
}

function putFloat(out: Octets, code: 0x72 | 0x82, value: number): void {
  if (typeof value !== "number") throw invalidField(`${String(value)} is not a number`);
  out.reserve(9);
  out.buffer[out.end] = code;
  out.end = code === 0x72 ? out.buffer.writeFloatBE(value, out.end + 1) : out.buffer.writeDoubleBE(value, out.end + 1);
}

function putBytes(out: Octets, code: number, octets: Uint8Array): void {
  putOctet(out, code);
  out.copy(octets);
}

function putBinary(out: Octets, octets: Uint8Array, code?: number): void {
  if (!(octets instanceof Uint8Array)) throw invalidField(`${String(octets)} is not binary`);
  putSize(out, 0xb0, octets.length, code);
  out.copy(octets);
}

function putString(out: Octets, text: string, code?: number): void {
  if (typeof text !== "string") throw invalidField(`${String(text)} is not a string`);
  const size = Buffer.byteLength(text);
  putSize(out, 0xb1, size, code);
  out.reserve(size);
  out.buffer.write(text, out.end, size, "utf8");
  out.end += size;
}

function putSymbol(out: Octets, text: string, code?: number): void {
  if (typeof text !== "string") throw invalidField(`${String(text)} is not a symbol`);
  putSize(out, 0xb3, text.length, code);
  out.reserve(text.length);
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit > 0xff) throw invalidField(`a symbol is ASCII, not ${JSON.stringify(text)}`);
    out.buffer[out.end++] = unit;
  }
}

/** The format code and size of a binary, string or symbol. */
function putSize(out: Octets, general: number, size: number, code?: number): void {
  if (size <= 0xff && code !== general) putFixed(out, general - 0x10, 1, size);
  else putFixed(out, requireGeneral(general, code, size), 4, size);
}

/** The general format code; an error where another was asked for, which is too short for the value or its size. */
function requireGeneral(general: number, code: number | undefined, value: number | bigint): number {
  if (code !== undefined && code !== general) throw invalidField(`0x${code.toString(16)} cannot hold ${value}`);
  return general;
}

function requireArray(value: unknown, type: string): void {
  if (!Array.isArray(value)) throw invalidField(`${String(value)} is not a valid ${type}`);
}

function integer(value: unknown, min: number, max: number, type: string): number {
  if (typeof value !== "number" || !Number.isInteger(value) || value < min || value > max) {
    throw invalidField(`${String(value)} is not a valid ${type}`);
  }
  return value;
}

function bigInteger(value: unknown, min: bigint, max: bigint, type: string): bigint {
  if (typeof value !== "bigint" || value < min || value > max)
    throw invalidField(`${String(value)} is not a valid ${type}`);
  return value;
}

function sized(value: unknown, size: number, type: string): Uint8Array {
  if (!(value instanceof Uint8Array) || value.length !== size) throw invalidField(`a ${type} has ${size} octets`);
  return value;
}
