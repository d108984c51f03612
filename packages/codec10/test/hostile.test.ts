// Octets that nobody should send: whatever they are, only a CodecError comes out, and no memory is spent on a lie.
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  CodecError,
  decodeExact,
  decodeFrame,
  decodeValue,
  elements,
  encodeFrame,
  encodeMessage,
  encodeValue,
  FrameReader,
  Message,
  type PerformativeInput,
  PROVIDERS,
  type Typed,
  typed,
  type Value,
} from "../src/index.ts";
import { anyValue, composite, octets } from "./arbitraries.ts";

const hex = (text: string) => Buffer.from(text.replaceAll(/\s+/g, ""), "hex");
const LIMIT = expect.objectContaining({ condition: "amqp:resource-limit-exceeded" });

setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc") as () => void;

/** Runs `decode`; anything but a result or a CodecError fails the test. */
function attempt(decode: () => unknown): void {
  try {
    decode();
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
  }
}

/** Some octets with a few of them changed, and perhaps cut short. */
function spoilt(original: fc.Arbitrary<Buffer>): fc.Arbitrary<Buffer> {
  const changes = fc.array(
    fc.tuple(fc.nat(), fc.oneof(fc.nat(255), fc.constantFrom(0x00, 0xc0, 0xd0, 0xe0, 0xf0, 0xff))),
    {
      minLength: 1,
      maxLength: 4,
    },
  );
  return fc.tuple(original, changes, fc.option(fc.nat())).map(([source, places, end]) => {
    const bytes = Buffer.from(source);
    for (const [place, octet] of places) if (bytes.length > 0) bytes[place % bytes.length] = octet;
    return end === null ? bytes : bytes.subarray(0, end % (bytes.length + 1));
  });
}

function readAll(value: Value): void {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return;
  if (Array.isArray(value)) for (const item of value) readAll(item);
  else if ((value as Typed).type === "array")
    for (const item of elements((value as Typed<"array">).value)) readAll(item);
}

describe("law: nothing but a CodecError is thrown", () => {
  test("for any octets and any spoilt value", async () => {
    const value = anyValue.map((item) => item.octets);
    await fc.assert(
      fc.property(fc.oneof(octets(60), spoilt(value)), (bytes) => {
        attempt(() => readAll(decodeValue(bytes)));
        attempt(() => expect(encodeValue(decodeExact(bytes))).toEqual(bytes));
      }),
      { numRuns: 1000 },
    );
  });

  test("for any spoilt frame", async () => {
    const names = [...PROVIDERS.frame, ...PROVIDERS["sasl-frame"]];
    const frame = fc
      .tuple(fc.oneof(...names.map((name) => composite(name))), octets(8), fc.boolean())
      .map(([performative, payload, padded]) => encodeFrame(1, performative as PerformativeInput, payload, { padded }));
    await fc.assert(
      fc.property(spoilt(frame), (bytes) => {
        if (bytes.length >= 4) bytes.writeUInt32BE(bytes.length);
        attempt(() => decodeFrame(bytes));
      }),
      { numRuns: 1000 },
    );
  });

  test("for any spoilt message", async () => {
    const message = fc
      .tuple(composite("header"), composite("properties"), fc.array(fc.tuple(fc.string(), anyValue), { maxLength: 3 }))
      .map(([header, properties, named]) =>
        encodeMessage({
          header,
          messageAnnotations: named.map(([name, { value }]) => [name, value]),
          properties,
          body: Buffer.from("body"),
        }),
      );
    await fc.assert(
      fc.property(fc.oneof(octets(60), spoilt(message)), (bytes) => {
        attempt(() => {
          const read = new Message(bytes);
          for (const part of ["header", "properties", "messageAnnotations", "body", "data", "footer"] as const) {
            attempt(() => read[part]);
          }
          attempt(() => read.patched({ header: null }));
        });
      }),
      { numRuns: 1000 },
    );
  });
});

describe("limits", () => {
  test("values nest 128 deep and no deeper, in lists, maps, descriptors and arrays", () => {
    const nest = (depth: number, wrap: (inner: Buffer) => Buffer) => {
      let octetsOf: Buffer = hex("40");
      for (let i = 0; i < depth; i++) octetsOf = wrap(octetsOf);
      return octetsOf;
    };
    const sized = (code: number, count: number, inner: Buffer) => {
      const head = Buffer.alloc(9);
      head[0] = code;
      head.writeUInt32BE(inner.length + 4, 1);
      head.writeUInt32BE(count, 5);
      return Buffer.concat([head, inner]);
    };
    const wraps: readonly ((inner: Buffer) => Buffer)[] = [
      (inner) => sized(0xd0, 1, inner),
      (inner) => sized(0xd1, 2, Buffer.concat([hex("40"), inner])),
      (inner) => Buffer.concat([hex("0040"), inner]),
      (inner) => Buffer.concat([hex("00"), inner, hex("40")]),
    ];
    for (const wrap of wraps) {
      expect(encodeValue(decodeExact(nest(128, wrap)))).toEqual(nest(128, wrap));
      expect(() => decodeValue(nest(129, wrap))).toThrow(LIMIT);
      expect(() => decodeValue(nest(1000, wrap))).toThrow(LIMIT);
      expect(() => decodeValue(nest(3, wrap), { maxDepth: 2 })).toThrow(LIMIT);
    }
    // A section is passed over without recursion, however deep its descriptors nest.
    const descriptors = Buffer.concat([hex("005377"), Buffer.alloc(200_000, 0x00)]);
    expect(() => new Message(descriptors)).toThrow(CodecError);
  });

  test("what is nested too deep cannot be written either", () => {
    let value: Value = null;
    for (let i = 0; i < 100_000; i++) value = [value];
    expect(() => encodeValue(value)).toThrow(CodecError);
  });

  test("an array of 2^32 - 1 elements without octets costs nothing, and its elements are refused", () => {
    for (const code of ["40", "41", "42", "43", "44", "45"]) {
      const bomb = hex(`f0 00000005 ffffffff ${code}`);
      const before = process.memoryUsage();
      const array = decodeValue(bomb) as Typed<"array">;
      expect(array.value.length).toBe(2 ** 32 - 1);
      expect(() => elements(array.value)).toThrow(LIMIT);
      const after = process.memoryUsage();
      expect(after.heapUsed + after.arrayBuffers - before.heapUsed - before.arrayBuffers).toBeLessThan(20_000_000);
      expect(encodeValue(decodeExact(bomb))).toEqual(bomb);
    }
    // The same array for the locales of an open, which are read at once.
    const open = hex("00000025 02000000 005310 d0 00000015 00000006 a10163 40404040 f0 00000005 ffffffff 40");
    expect(() => decodeFrame(open)).toThrow(LIMIT);
  });

  test("memory stays flat over large frames of the least values, whole and unfinished", () => {
    const entries = 32_000; // of two nulls each: an octet on the wire, many in memory
    const map = typed(
      "map",
      Array.from({ length: entries }, () => [null, null] as const),
    );
    const frame = encodeFrame(0, { type: "open", containerId: "c", properties: map.value });
    const run = (count: number) => {
      for (let i = 0; i < count; i++) {
        const reader = new FrameReader({ maxFrameSize: 100_000 });
        reader.push(frame);
        expect(reader.next()?.performative).toHaveProperty("properties.length", entries);
        reader.push(frame.subarray(0, 50_000));
        expect(reader.next()).toBeUndefined();
      }
      collect();
      const { heapUsed, arrayBuffers } = process.memoryUsage();
      return heapUsed + arrayBuffers;
    };
    const before = run(20);
    expect(run(60) - before).toBeLessThan(5_000_000); // one of these frames in memory is more than 1 MB
  });

  test("so many values in all, and no more", () => {
    const list = (length: number) => encodeValue(Array.from({ length }, () => null));
    expect(decodeValue(list(65_535))).toHaveLength(65_535);
    expect(() => decodeValue(list(65_536))).toThrow(LIMIT);
    expect(decodeValue(list(65_536), { maxValues: 70_000 })).toHaveLength(65_536);
  });

  test("counts and sizes that lie are decode errors before anything is made of them", () => {
    const lies = [
      "d0 ffffffff ffffffff",
      "d0 00000004 ffffffff",
      "d0 00000003 00000000",
      "d1 00000008 7ffffffe 40404040",
      "d1 00000005 00000001 40",
      "c0 00 00",
      "c0 02 01",
      "c0 03 01 4040",
      "e0 03 02 50 01",
      "e0 05 02 50 010203",
      "f0 00000005 00000002 50",
      "f0 00000009 7fffffff 80 00000000",
      "e0 01 01",
      "b0 ffffffff 00",
      "b1 80000000",
      "56 02",
      "00",
      "00 40",
      "99 00",
    ];
    for (const lie of lies) {
      expect(() => decodeValue(hex(lie)), lie).toThrow(expect.objectContaining({ condition: "amqp:decode-error" }));
    }
  });
});
