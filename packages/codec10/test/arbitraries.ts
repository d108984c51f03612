// fast-check arbitraries: any AMQP value beside its octets in any encoding, composites with any fields, and cuts.
// The octets are laid out here, not by the package, so that a mistake of its writer cannot hide one of its reader.
import * as fc from "fast-check";
import {
  type CompositeName,
  DESCRIBED,
  type Entries,
  type Input,
  PRIMITIVES,
  PROVIDERS,
  type PrimitiveName,
  type Value,
} from "../src/index.ts";

export const octets = (maxLength: number): fc.Arbitrary<Buffer> =>
  fc.uint8Array({ maxLength }).map((bytes) => Buffer.from(bytes));

const text = (maxLength: number) => fc.string({ unit: "grapheme", maxLength });
const symbolText = fc.string({ unit: "grapheme-ascii", maxLength: 12 });
const pad = (size: number, write: (buffer: Buffer) => void) => {
  const buffer = Buffer.alloc(size);
  write(buffer);
  return buffer;
};

/** A value, and octets that mean it: those after the format code `code`. */
export interface Encoded {
  readonly code: number;
  readonly value: Value;
  readonly octets: Buffer;
}

const encoded = <T>(
  code: number,
  contents: fc.Arbitrary<T>,
  value: (content: T) => Value,
  write: (content: T) => Buffer,
) => contents.map((content): Encoded => ({ code, value: value(content), octets: write(content) }));

const constant = (code: number, value: Value) =>
  encoded(
    code,
    fc.constant(value),
    (it) => it,
    () => Buffer.alloc(0),
  );
const typed =
  <T extends PrimitiveName>(type: T) =>
  (value: unknown) =>
    ({ type, value }) as Value;
const as = <T extends Value>(value: T): Value => value;

function sized(code: number, width: 1 | 4, contents: Buffer, count?: number): Buffer {
  const counted = count === undefined ? 0 : width;
  const head = pad(width + counted, (buffer) => {
    buffer.writeUIntBE(contents.length + counted, 0, width);
    if (count !== undefined) buffer.writeUIntBE(count, width, width);
  });
  if (width === 1 && contents.length + counted > 0xff) throw new Error(`too long for 0x${code.toString(16)}`);
  return Buffer.concat([head, contents]);
}

const int = (bits: number) => fc.integer({ min: -(2 ** (bits - 1)), max: 2 ** (bits - 1) - 1 });
const uint = (bits: number) => fc.integer({ min: 0, max: 2 ** bits - 1 });
const int64 = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
const uint64 = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });
const exactly = (length: number) =>
  fc.uint8Array({ minLength: length, maxLength: length }).map((it) => Buffer.from(it));
const utf8 = (value: string) => Buffer.from(value, "utf8");
const ascii = (value: string) => Buffer.from(value, "latin1");

/** One arbitrary for each of the format codes whose values hold no others. */
export const scalars: Readonly<Record<number, fc.Arbitrary<Encoded>>> = {
  64: constant(0x40, null),
  65: constant(0x41, true),
  66: constant(0x42, false),
  67: constant(0x43, { type: "uint", value: 0 }),
  68: constant(0x44, { type: "ulong", value: 0n }),
  80: encoded(0x50, uint(8), typed("ubyte"), (n) => Buffer.of(n)),
  81: encoded(0x51, int(8), typed("byte"), (n) => pad(1, (b) => b.writeInt8(n))),
  82: encoded(0x52, uint(8), typed("uint"), (n) => Buffer.of(n)),
  83: encoded(
    0x53,
    uint(8),
    (n) => typed("ulong")(BigInt(n)),
    (n) => Buffer.of(n),
  ),
  84: encoded(0x54, int(8), as, (n) => pad(1, (b) => b.writeInt8(n))),
  85: encoded(
    0x55,
    int(8),
    (n) => BigInt(n),
    (n) => pad(1, (b) => b.writeInt8(n)),
  ),
  86: encoded(0x56, fc.boolean(), as, (it) => Buffer.of(it ? 1 : 0)),
  96: encoded(0x60, uint(16), typed("ushort"), (n) => pad(2, (b) => b.writeUInt16BE(n))),
  97: encoded(0x61, int(16), typed("short"), (n) => pad(2, (b) => b.writeInt16BE(n))),
  112: encoded(0x70, uint(32), typed("uint"), (n) => pad(4, (b) => b.writeUInt32BE(n))),
  113: encoded(0x71, int(32), as, (n) => pad(4, (b) => b.writeInt32BE(n))),
  114: encoded(0x72, fc.float({ noNaN: true }), typed("float"), (n) => pad(4, (b) => b.writeFloatBE(n))),
  115: encoded(0x73, uint(32), typed("char"), (n) => pad(4, (b) => b.writeUInt32BE(n))),
  116: encoded(0x74, exactly(4), typed("decimal32"), (it) => it),
  128: encoded(0x80, uint64, typed("ulong"), (n) => pad(8, (b) => b.writeBigUInt64BE(n))),
  129: encoded(0x81, int64, as, (n) => pad(8, (b) => b.writeBigInt64BE(n))),
  130: encoded(0x82, fc.double({ noNaN: true }), typed("double"), (n) => pad(8, (b) => b.writeDoubleBE(n))),
  131: encoded(0x83, int64, typed("timestamp"), (n) => pad(8, (b) => b.writeBigInt64BE(n))),
  132: encoded(0x84, exactly(8), typed("decimal64"), (it) => it),
  148: encoded(0x94, exactly(16), typed("decimal128"), (it) => it),
  152: encoded(0x98, fc.uuid(), typed("uuid"), (it) => Buffer.from(it.replaceAll("-", ""), "hex")),
  160: encoded(0xa0, octets(20), as, (it) => sized(0xa0, 1, it)),
  176: encoded(0xb0, octets(300), as, (it) => sized(0xb0, 4, it)),
  161: encoded(0xa1, text(12), as, (it) => sized(0xa1, 1, utf8(it).subarray(0, 255))).filter(
    ({ value }) => utf8(value as string).length < 256,
  ),
  177: encoded(0xb1, text(300), as, (it) => sized(0xb1, 4, utf8(it))),
  163: encoded(0xa3, symbolText, typed("symbol"), (it) => sized(0xa3, 1, ascii(it))),
  179: encoded(0xb3, symbolText, typed("symbol"), (it) => sized(0xb3, 4, ascii(it))),
};

const whole = ({ code, octets: contents }: Encoded) => Buffer.concat([Buffer.of(code), contents]);

const pairs = (items: readonly Encoded[]): Entries =>
  Array.from({ length: items.length / 2 }, (_, i) => [
    (items[2 * i] as Encoded).value,
    (items[2 * i + 1] as Encoded).value,
  ]);

/** A list, map or array in its short form where it fits, else in its long one. */
function compound(short: number, wide: boolean, value: Value, contents: Buffer, count: number): Encoded {
  const width = wide || contents.length > 254 || count > 255 ? 4 : 1;
  const code = width === 4 ? short + 0x10 : short;
  return { code, value, octets: sized(code, width, contents, count) };
}

function nested(leaf: fc.Arbitrary<Encoded>): fc.Arbitrary<Encoded> {
  return fc.letrec<{ value: Encoded; values: Encoded[] }>((tie) => ({
    value: fc.oneof(
      { depthSize: "small", withCrossShrink: true },
      { weight: 6, arbitrary: leaf },
      constant(0x45, []),
      fc.tuple(tie("values"), fc.boolean()).map(([items, wide]) =>
        compound(
          0xc0,
          wide,
          items.map(({ value }) => value),
          Buffer.concat(items.map(whole)),
          items.length,
        ),
      ),
      fc.tuple(tie("values"), fc.boolean()).map(([values, wide]) => {
        const items = values.slice(0, values.length & ~1);
        return compound(
          0xc1,
          wide,
          { type: "map", value: pairs(items) },
          Buffer.concat(items.map(whole)),
          items.length,
        );
      }),
      fc.tuple(tie("value"), tie("value")).map(
        ([descriptor, inner]): Encoded => ({
          code: 0x00,
          value: { type: "described", descriptor: descriptor.value, value: inner.value },
          octets: Buffer.concat([whole(descriptor), whole(inner)]),
        }),
      ),
      array,
    ),
    values: fc.array(tie("value"), { maxLength: 6 }),
  })).value;
}

const array: fc.Arbitrary<Encoded> = fc
  .tuple(
    fc.constantFrom(...Object.values(scalars)).chain((scalar) => fc.array(scalar, { minLength: 1, maxLength: 6 })),
    fc.boolean(),
  )
  .map(([items, wide]) => {
    const contents = Buffer.concat([Buffer.of((items[0] as Encoded).code), ...items.map((item) => item.octets)]);
    return compound(
      0xe0,
      wide,
      { type: "array", value: { length: items.length, octets: contents } },
      contents,
      items.length,
    );
  });

/** Any value in any of its encodings, with its format code before it. */
export const anyValue: fc.Arbitrary<{ readonly value: Value; readonly octets: Buffer }> = nested(
  fc.oneof(...Object.values(scalars)),
).map((item) => ({ value: item.value, octets: whole(item) }));

const value = anyValue.map((item) => item.value);
const entries: fc.Arbitrary<Entries> = fc.array(fc.tuple(value, value), { maxLength: 3 });

/** What a field of each type may hold. */
function contents(type: string): fc.Arbitrary<unknown> {
  switch (type) {
    case "boolean":
      return fc.boolean();
    case "ubyte":
      return uint(8);
    case "ushort":
      return uint(16);
    case "uint":
      return fc.oneof(fc.constant(0), uint(8), uint(32));
    case "ulong":
      return uint64;
    case "timestamp":
      return int64;
    case "binary":
    case "txn-id":
      return octets(32);
    case "string":
    case "address":
      return fc.oneof(text(8), text(300));
    case "symbol":
      return symbolText;
    case "symbol[]":
      return fc.array(symbolText, { maxLength: 4 });
    case "map":
      return entries;
    case "*":
      return value.filter((it) => it !== null);
    case "message-id":
      return fc.oneof(text(8), octets(8), uint64.map(typed("ulong")), fc.uuid().map(typed("uuid")));
    case "error":
      return composite("error");
    default: {
      const names: readonly CompositeName[] = PROVIDERS[type as "source"];
      return fc.oneof(...names.map((name) => composite(name)));
    }
  }
}

/** A composite of the type named: each field that may be null is there or not. */
export function composite<N extends CompositeName>(name: N): fc.Arbitrary<Input<N>> {
  const model: Record<string, fc.Arbitrary<unknown>> = { type: fc.constant(name) };
  const requiredKeys = ["type"];
  for (const [field, type, absent] of DESCRIBED[name].fields as readonly (readonly [string, string, unknown?])[]) {
    model[field] = contents(type);
    if (absent === "required") requiredKeys.push(field);
  }
  return fc.record(model, { requiredKeys }) as fc.Arbitrary<Input<N>>;
}

/** The names of all composite types. */
export const COMPOSITES: readonly CompositeName[] = Object.entries(DESCRIBED)
  .filter(([, row]) => "fields" in row)
  .map(([name]) => name as CompositeName);

/** The format codes of all primitive types. */
export const CODES: readonly number[] = Object.values(PRIMITIVES).flat();

/** The octets cut at these places (any numbers; out of range ones are left out). */
export function cut(bytes: Buffer, places: readonly number[]): Buffer[] {
  const inside = [...new Set(places)].filter((at) => at > 0 && at < bytes.length).sort((a, b) => a - b);
  return [0, ...inside].map((at, i) => bytes.subarray(at, inside[i] ?? bytes.length));
}
