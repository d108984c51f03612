// A cursor over encoded values: every type read with its bounds checked. Performatives, sections and generic values are
// decoded through it. Bounds, nesting and the number of values are checked here and only here, so a false size results
// in a CodecError before memory is allocated.
//
// Fields of a list are read one by one after `openList`; a field that the sender left out reads as null.
import { CodecError, decodeError } from "./error.ts";
import { asBuffer, decodeText, decodeUuid } from "./text.ts";
import { PRIMITIVES, type PrimitiveName } from "./types.ts";
import { type ArrayContent, type Described, type Entries, NATIVES, type Typed, textOf, type Value } from "./values.ts";

/** How much one decoding may take. */
export interface DecodeLimits {
  /** How deep lists, maps, arrays and described values may nest; 128 unless told. */
  readonly maxDepth?: number;
  /** How many values may be made in all, those inside of others included; 65,536 unless told. */
  readonly maxValues?: number;
}

const MAX_DEPTH = 128;
const MAX_VALUES = 65_536;
const DESCRIBED = 0x00;
const NULL = 0x40;

const FLOAT_NAN = Buffer.from("7fc00000", "hex");
const DOUBLE_NAN = Buffer.from("7ff8000000000000", "hex");

/** The type of each format code. */
const TYPES: readonly (PrimitiveName | undefined)[] = Array.from({ length: 256 }, (_, code) =>
  (Object.keys(PRIMITIVES) as PrimitiveName[]).find((name) => (PRIMITIVES[name] as readonly number[]).includes(code)),
);
const NATIVE: readonly boolean[] = TYPES.map((type) => type !== undefined && NATIVES.has(type));

/** Octets of a value by the high digit of its format code, where all have the same. */
const WIDTHS: readonly (number | undefined)[] = [undefined, undefined, undefined, undefined, 0, 1, 2, 4, 8, 16];

/** Reads `octets` from `position` up to `end`. */
export class Reader {
  octets: Buffer;
  position: number;
  /** The end of the list being read, or of the octets. */
  end: number;
  /** Fields of the open list that are still to be read. */
  left = 0;
  #depth: number;
  #values: number;
  readonly #maxDepth: number;
  readonly #maxValues: number;
  readonly #keepCodes: boolean;

  constructor(octets: Uint8Array, position = 0, limits: DecodeLimits = {}, keepCodes = false) {
    this.octets = asBuffer(octets);
    this.position = position;
    this.end = octets.length;
    this.#maxDepth = limits.maxDepth ?? MAX_DEPTH;
    this.#maxValues = limits.maxValues ?? MAX_VALUES;
    this.#depth = this.#maxDepth;
    this.#values = this.#maxValues;
    this.#keepCodes = keepCodes;
  }

  /** Starts anew on other octets, with the same limits. */
  restart(octets: Buffer, position: number, end: number): void {
    this.octets = octets;
    this.position = position;
    this.end = end;
    this.left = 0;
    this.#depth = this.#maxDepth;
    this.#values = this.#maxValues;
  }

  // --- lists of fields ---

  /** Enters a list: `end` and `left` are now its own. The caller keeps the old ones for {@link Reader.closeList}. */
  openList(): void {
    const code = this.octet();
    let size = 0;
    let count = 0;
    if (code === 0xc0) {
      size = this.octet() - 1;
      count = this.octet();
    } else if (code === 0xd0) {
      size = this.u32() - 4;
      count = this.u32();
    } else if (code !== 0x45) throw mismatch("list", code);
    this.#requireCompound(size, count);
    this.#enter();
    this.end = this.position + size;
    this.left = count;
  }

  /** Leaves a list, and passes over fields that a later version of the type may have. */
  closeList(outerEnd: number, outerLeft: number): void {
    while (this.left > 0) {
      this.skip();
      this.left--;
    }
    if (this.position !== this.end) throw decodeError("a list is larger than its fields");
    this.end = outerEnd;
    this.left = outerLeft;
    this.#depth++;
  }

  /** The format code of the next field: null where the list has no more. */
  field(): number {
    if (this.left === 0) return NULL;
    this.left--;
    return this.octet();
  }

  booleanField(): boolean | undefined {
    const code = this.field();
    if (code === 0x41) return true;
    if (code === 0x42) return false;
    if (code === NULL) return undefined;
    if (code === 0x56) return this.#boolean();
    throw mismatch("boolean", code);
  }

  ubyteField(): number | undefined {
    const code = this.field();
    if (code === NULL) return undefined;
    if (code === 0x50) return this.octet();
    throw mismatch("ubyte", code);
  }

  ushortField(): number | undefined {
    const code = this.field();
    if (code === NULL) return undefined;
    if (code === 0x60) return this.#u16();
    throw mismatch("ushort", code);
  }

  uintField(): number | undefined {
    const code = this.field();
    if (code === 0x52) return this.octet();
    if (code === 0x43) return 0;
    if (code === 0x70) return this.u32();
    if (code === NULL) return undefined;
    throw mismatch("uint", code);
  }

  ulongField(): bigint | undefined {
    const code = this.field();
    if (code === NULL) return undefined;
    if (code === 0x80 || code === 0x53 || code === 0x44) return this.#content(code) as bigint;
    throw mismatch("ulong", code);
  }

  timestampField(): bigint | undefined {
    const code = this.field();
    if (code === NULL) return undefined;
    if (code === 0x83) return this.#content(code) as bigint;
    throw mismatch("timestamp", code);
  }

  binaryField(): Buffer | undefined {
    const code = this.field();
    if (code === 0xa0) return this.bytes(this.octet());
    if (code === 0xb0) return this.bytes(this.u32());
    if (code === NULL) return undefined;
    throw mismatch("binary", code);
  }

  /** A string or a symbol: clients mix them up, and no field may hold both. */
  textField(type: "string" | "symbol"): string | undefined {
    const code = this.field();
    if (code === NULL) return undefined;
    if (code === 0xa1 || code === 0xb1 || code === 0xa3 || code === 0xb3) return this.#content(code) as string;
    throw mismatch(type, code);
  }

  /** A field for several symbols: null, one of them, or an array; some clients send a list (AMQP 1.4). */
  symbolsField(): readonly string[] | undefined {
    const code = this.field();
    switch (code) {
      case NULL:
        return undefined;
      case 0xa3:
      case 0xb3:
      case 0xa1:
      case 0xb1:
        return [this.#content(code) as string];
      case 0xe0:
      case 0xf0:
        return this.#elementsOf(this.#content(code) as ArrayContent).map(requireText);
      case 0x45:
      case 0xc0:
      case 0xd0:
        return (this.#content(code) as readonly Value[]).map(requireText);
      default:
        throw mismatch("symbol", code);
    }
  }

  mapField(): Entries | undefined {
    const code = this.field();
    if (code === NULL) return undefined;
    if (code === 0xc1 || code === 0xd1) return this.#content(code) as Entries;
    throw mismatch("map", code);
  }

  /** Any value; null is undefined here. */
  anyField(): Value | undefined {
    if (this.left === 0) return undefined;
    this.left--;
    return this.value() ?? undefined;
  }

  // --- any value ---

  /** The next value, of whatever type. */
  value(): Value {
    return this.valueOf(this.octet());
  }

  /** The value whose format code was read already. */
  valueOf(code: number): Value {
    if (--this.#values < 0) throw limitExceeded("too many values");
    if (code === DESCRIBED) {
      this.#enter();
      const value = described(this.value(), this.value());
      this.#depth++;
      return value;
    }
    const type = TYPES[code];
    if (type === undefined) throw decodeError(`unknown format code ${hex(code)}`);
    const start = this.position;
    const value = this.#content(code);
    if (!this.#keepCodes && NATIVE[code]) return value as Value;
    const result = { type, value } as { type: PrimitiveName; value: unknown; code?: number; octets?: Buffer };
    if (this.#keepCodes) result.code = code;
    if (Number.isNaN(value)) {
      // A NaN has many forms, of which a number keeps one.
      const octets = this.octets.subarray(start, this.position);
      if (!octets.equals(octets.length === 4 ? FLOAT_NAN : DOUBLE_NAN)) result.octets = octets;
    }
    return result as Typed;
  }

  /** The octets of the next value, which is a binary. */
  binary(): Buffer {
    const code = this.octet();
    if (code !== 0xa0 && code !== 0xb0) throw mismatch("binary", code);
    return this.#content(code) as Buffer;
  }

  /** The entries of the next value, which is a map; null is an empty one. */
  map(): Entries {
    const code = this.octet();
    if (code === NULL) return [];
    if (code !== 0xc1 && code !== 0xd1) throw mismatch("map", code);
    return this.#content(code) as Entries;
  }

  /** Passes over the next value without looking into it. */
  skip(): void {
    // A described value adds two values to skip. Counting them avoids recursion, however deeply they nest.
    for (let pending = 1; pending > 0; pending--) {
      const code = this.octet();
      if (code === DESCRIBED) pending += 2;
      else this.#take(this.#size(code));
    }
  }

  // --- octets ---

  octet(): number {
    if (this.position >= this.end) throw truncated(1, 0);
    return this.octets[this.position++] as number;
  }

  u32(): number {
    const at = this.#take(4);
    const octets = this.octets;
    return (
      (((octets[at] as number) << 24) |
        ((octets[at + 1] as number) << 16) |
        ((octets[at + 2] as number) << 8) |
        (octets[at + 3] as number)) >>>
      0
    );
  }

  /** A view on the next `size` octets. */
  bytes(size: number): Buffer {
    const start = this.#take(size);
    return this.octets.subarray(start, this.position);
  }

  #u16(): number {
    const at = this.#take(2);
    return ((this.octets[at] as number) << 8) | (this.octets[at + 1] as number);
  }

  #boolean(): boolean {
    const octet = this.octet();
    if (octet > 1) throw decodeError(`a boolean is 0 or 1, not ${octet}`);
    return octet === 1;
  }

  /** How many octets follow a format code: its high digit tells (AMQP 1.2). */
  #size(code: number): number {
    switch (code >>> 4) {
      case 0x4:
        return 0;
      case 0x5:
        return 1;
      case 0x6:
        return 2;
      case 0x7:
        return 4;
      case 0x8:
        return 8;
      case 0x9:
        return 16;
      case 0xa:
      case 0xc:
      case 0xe:
        return this.octet();
      case 0xb:
      case 0xd:
      case 0xf:
        return this.u32();
      default:
        throw decodeError(`unknown format code ${hex(code)}`);
    }
  }

  /** Reads the content that follows the format code, as {@link Content} has it for the code's type. */
  #content(code: number): unknown {
    const octets = this.octets;
    switch (code) {
      case 0x40:
        return null;
      case 0x41:
        return true;
      case 0x42:
        return false;
      case 0x43:
        return 0;
      case 0x44:
        return 0n;
      case 0x45:
        return [];
      case 0x50:
      case 0x52:
        return this.octet();
      case 0x51:
      case 0x54:
        return octets.readInt8(this.#take(1));
      case 0x53:
        return BigInt(this.octet());
      case 0x55:
        return BigInt(octets.readInt8(this.#take(1)));
      case 0x56:
        return this.#boolean();
      case 0x60:
        return this.#u16();
      case 0x61:
        return octets.readInt16BE(this.#take(2));
      case 0x70:
      case 0x73:
        return this.u32();
      case 0x71:
        return octets.readInt32BE(this.#take(4));
      case 0x72:
        return octets.readFloatBE(this.#take(4));
      case 0x74:
        return this.bytes(4);
      case 0x80:
        return octets.readBigUInt64BE(this.#take(8));
      case 0x81:
      case 0x83:
        return octets.readBigInt64BE(this.#take(8));
      case 0x82:
        return octets.readDoubleBE(this.#take(8));
      case 0x84:
        return this.bytes(8);
      case 0x94:
        return this.bytes(16);
      case 0x98:
        return decodeUuid(octets, this.#take(16));
      case 0xa0:
        return this.bytes(this.octet());
      case 0xb0:
        return this.bytes(this.u32());
      case 0xa1:
        return this.#text(this.octet());
      case 0xb1:
        return this.#text(this.u32());
      // Symbols are ASCII. Decoding as Latin-1 preserves any other octets that a client sends.
      case 0xa3:
        return this.#latin1(this.octet());
      case 0xb3:
        return this.#latin1(this.u32());
      case 0xc0:
        return this.#list(this.octet() - 1, this.octet());
      case 0xd0:
        return this.#list(this.u32() - 4, this.u32());
      case 0xc1:
        return this.#map(this.octet() - 1, this.octet());
      case 0xd1:
        return this.#map(this.u32() - 4, this.u32());
      case 0xe0:
        return this.#array(this.octet() - 1, this.octet());
      case 0xf0:
        return this.#array(this.u32() - 4, this.u32());
      default:
        throw decodeError(`unknown format code ${hex(code)}`);
    }
  }

  #text(size: number): string {
    const start = this.#take(size);
    return decodeText(this.octets, start, this.position);
  }

  #latin1(size: number): string {
    const start = this.#take(size);
    return this.octets.toString("latin1", start, this.position);
  }

  #list(size: number, count: number): Value[] {
    const outer = this.#open(size, count);
    const values: Value[] = [];
    for (let i = 0; i < count; i++) values.push(this.value());
    this.#close(outer);
    return values;
  }

  #map(size: number, count: number): Entries {
    if (count % 2 !== 0) throw decodeError(`a map of ${count} keys and values`);
    const outer = this.#open(size, count);
    const entries: [Value, Value][] = [];
    for (let i = 0; i < count; i += 2) entries.push([this.value(), this.value()]);
    this.#close(outer);
    return entries;
  }

  /** An array stays encoded, whatever length it claims. This only checks that its elements fill it. */
  #array(size: number, length: number): ArrayContent {
    const start = this.position;
    if (requireSize(size) > this.end - start) throw truncated(size, this.end - start);
    const outer = this.end;
    this.end = start + size;
    if (size > 0 || length > 0) {
      const code = this.#elementCode();
      const width = WIDTHS[code >>> 4];
      if (width === undefined) for (let i = 0; i < length; i++) this.#take(this.#size(code));
      else this.#take(length * width);
    }
    if (this.position !== this.end) throw decodeError("an array is larger than its elements");
    this.end = outer;
    return { length, octets: this.octets.subarray(start, this.position) };
  }

  /** The format code of an array's elements, past the descriptors before it. */
  #elementCode(): number {
    for (;;) {
      const code = this.octet();
      if (code !== DESCRIBED) return code;
      this.skip();
    }
  }

  /** The elements of an array on which this reader stands. */
  elements(length: number): Value[] {
    if (length === 0) return [];
    const descriptors: Value[] = [];
    let code = this.octet();
    while (code === DESCRIBED) {
      this.#enter();
      descriptors.push(this.value());
      code = this.octet();
    }
    const values: Value[] = [];
    for (let i = 0; i < length; i++) {
      const value = this.valueOf(code);
      values.push(descriptors.reduceRight<Value>((inner, descriptor) => described(descriptor, inner), value));
    }
    return values;
  }

  #elementsOf({ length, octets }: ArrayContent): Value[] {
    const reader = new Reader(octets, 0, { maxDepth: this.#depth, maxValues: this.#values });
    return reader.elements(length);
  }

  #open(size: number, count: number): number {
    this.#requireCompound(size, count);
    this.#enter();
    const outer = this.end;
    this.end = this.position + size;
    return outer;
  }

  #close(outer: number): void {
    if (this.position !== this.end) throw decodeError("a list or map is larger than its values");
    this.end = outer;
    this.#depth++;
  }

  #enter(): void {
    if (--this.#depth < 0) throw limitExceeded("values nest too deep");
  }

  /** Every value takes at least one octet, so a count above the size is invalid. */
  #requireCompound(size: number, count: number): void {
    if (requireSize(size) > this.end - this.position) throw truncated(size, this.end - this.position);
    if (count > size) throw decodeError(`${count} values in ${size} octets`);
  }

  /** Moves past `size` octets and returns where they start. */
  #take(size: number): number {
    const start = this.position;
    if (size > this.end - start) throw truncated(size, this.end - start);
    this.position = start + size;
    return start;
  }
}

function requireSize(size: number): number {
  if (size < 0) throw decodeError("the size is too small for the count field");
  return size;
}

function described(descriptor: Value, value: Value): Described {
  return { type: "described", descriptor, value };
}

function requireText(value: Value): string {
  const text = textOf(value);
  if (text === undefined) throw decodeError("a list of symbols holds another value");
  return text;
}

function truncated(size: number, left: number): CodecError {
  return decodeError(`truncated: ${size} octets announced, ${left} left`);
}

function mismatch(type: PrimitiveName, code: number): CodecError {
  return decodeError(`${type} expected, got ${TYPES[code] ?? (code === DESCRIBED ? "a described value" : hex(code))}`);
}

function limitExceeded(message: string): CodecError {
  return new CodecError("amqp:resource-limit-exceeded", message);
}

function hex(code: number): string {
  return `0x${code.toString(16).padStart(2, "0")}`;
}

/** Decodes one value, which is to fill the octets. */
export function decodeValue(octets: Uint8Array, limits?: DecodeLimits): Value {
  return whole(new Reader(octets, 0, limits));
}

/**
 * Decodes one value with the format code of each value in it: {@link encodeValue} gives the same octets again, also
 * where they are not the shortest ones.
 */
export function decodeExact(octets: Uint8Array, limits?: DecodeLimits): Value {
  return whole(new Reader(octets, 0, limits, /* keepCodes */ true));
}

function whole(reader: Reader): Value {
  const value = reader.value();
  if (reader.position !== reader.end) throw decodeError(`${reader.end - reader.position} octets after the value`);
  return value;
}

/** The elements of an array. */
export function elements({ length, octets }: ArrayContent, limits?: DecodeLimits): Value[] {
  return new Reader(octets, 0, limits).elements(length);
}
