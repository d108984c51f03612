// Values of every type in every encoding: octets of the specification's own examples, and laws over arbitrary values.
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  arrayOf,
  CodecError,
  decodeExact,
  decodeValue,
  elements,
  encodeValue,
  fields,
  lookup,
  PRIMITIVES,
  type PrimitiveName,
  symbol,
  type Typed,
  typed,
  typeOf,
  type Value,
} from "../src/index.ts";
import { anyValue, CODES, scalars } from "./arbitraries.ts";

const hex = (text: string) => Buffer.from(text.replaceAll(/\s+/g, ""), "hex");
const ascii = (text: string) => Buffer.from(text, "latin1").toString("hex");

// Laid out from AMQP 1.6. One row for each of the 39 format codes.
const GOLDEN: readonly (readonly [octets: string, value: Value, shortest?: false])[] = [
  ["40", null],
  ["41", true],
  ["42", false],
  ["56 01", true, false],
  ["50 ff", typed("ubyte", 255)],
  ["60 0100", typed("ushort", 256)],
  ["43", typed("uint", 0)],
  ["52 ff", typed("uint", 255)],
  ["70 ffffffff", typed("uint", 4294967295)],
  ["44", typed("ulong", 0n)],
  ["53 10", typed("ulong", 16n)],
  ["80 ffffffffffffffff", typed("ulong", 2n ** 64n - 1n)],
  ["51 ff", typed("byte", -1)],
  ["61 8000", typed("short", -32768)],
  ["54 80", -128],
  ["71 80000000", -2147483648],
  ["55 80", -128n],
  ["81 8000000000000000", -(2n ** 63n)],
  ["72 3fc00000", typed("float", 1.5)],
  ["82 bff8000000000000", typed("double", -1.5)],
  ["74 22500001", typed("decimal32", hex("22500001"))],
  ["84 2230000000000001", typed("decimal64", hex("2230000000000001"))],
  ["94 22080000000000000000000000000001", typed("decimal128", hex("22080000000000000000000000000001"))],
  ["73 0001f600", typed("char", 0x1f600)],
  ["83 0000013aa9d15800", typed("timestamp", 1351468800000n)],
  ["98 f81d4fae7dec11d0a76500a0c91e6bf6", typed("uuid", "f81d4fae-7dec-11d0-a765-00a0c91e6bf6")],
  ["a0 02 00ff", hex("00ff")],
  ["b0 00000001 07", hex("07"), false],
  ["a1 02 c3a9", "é"],
  [`b1 00000002 ${ascii("ab")}`, "ab", false],
  [`a3 03 ${ascii("abc")}`, symbol("abc")],
  [`b3 00000001 ${ascii("a")}`, symbol("a"), false],
  ["45", []],
  ["c0 04 02 41 5401", [true, 1]],
  ["d0 00000005 00000001 40", [null], false],
  [`c1 06 02 a101${ascii("k")} 5401`, typed("map", [["k", 1]])],
  ["d1 00000004 00000000", typed("map", []), false],
  ["e0 04 02 50 0102", typed("array", { length: 2, octets: hex("500102") })],
  ["f0 00000006 00000001 50 01", typed("array", { length: 1, octets: hex("5001") }), false],
];

describe("golden octets", () => {
  test("there is one for each format code", () => {
    expect(GOLDEN.map(([octets]) => hex(octets)[0]).sort()).toEqual([...CODES].sort());
  });

  for (const [text, value, shortest] of GOLDEN) {
    test(text, () => {
      const octets = hex(text);
      expect(decodeValue(octets)).toEqual(value);
      expect(encodeValue(decodeExact(octets))).toEqual(octets);
      if (shortest === false) expect(encodeValue(value).length).toBeLessThan(octets.length);
      else expect(encodeValue(value)).toEqual(octets);
    });
  }

  test("the described URL of AMQP 1.2 and the book of AMQP 1.4", () => {
    const url = hex(`00 a103${ascii("URL")} a11e${ascii("http://example.org/hello-world")}`);
    const value: Value = { type: "described", descriptor: "URL", value: "http://example.org/hello-world" };
    expect(decodeValue(url)).toEqual(value);
    expect(encodeValue(value)).toEqual(url);

    const book = hex(`00 a311${ascii("example:book:list")} c04003
      a115${ascii("AMQP for & by Dummies")} e02502a1 0e${ascii("Rob J. Godfrey")} 13${ascii("Rafael H. Schloming")} 40`);
    const authors = arrayOf("string", ["Rob J. Godfrey", "Rafael H. Schloming"]);
    const described: Value = {
      type: "described",
      descriptor: symbol("example:book:list"),
      value: ["AMQP for & by Dummies", authors, null],
    };
    expect(decodeValue(book)).toEqual(described);
    expect(encodeValue(described)).toEqual(book);
    expect(elements(authors.value)).toEqual(["Rob J. Godfrey", "Rafael H. Schloming"]);
  });
});

describe("laws", () => {
  test.each(Object.entries(scalars))(
    "format code %i: its octets are its value and the other way round",
    async (_, scalar) => {
      await fc.assert(
        fc.property(scalar, ({ code, value, octets }) => {
          const whole = Buffer.concat([Buffer.of(code), octets]);
          expect(decodeValue(whole)).toEqual(value);
          expect(encodeValue(decodeExact(whole))).toEqual(whole);
          expect(decodeValue(encodeValue(value))).toEqual(value);
        }),
      );
    },
  );

  test("any value, however nested and encoded, is read as itself and kept to the octet", async () => {
    await fc.assert(
      fc.property(anyValue, ({ value, octets }) => {
        expect(decodeValue(octets)).toEqual(value);
        expect(encodeValue(decodeExact(octets))).toEqual(octets);
        const shortest = encodeValue(value);
        expect(decodeValue(shortest)).toEqual(value);
        expect(shortest.length).toBeLessThanOrEqual(octets.length);
      }),
      { numRuns: 1000 },
    );
  });

  test("an array gives its elements, and the elements the array", async () => {
    const arrays = fc
      .constantFrom(...Object.entries(scalars))
      .chain(([code, scalar]) => fc.array(scalar, { maxLength: 8 }).map((items) => ({ code: Number(code), items })));
    await fc.assert(
      fc.property(arrays, ({ code, items }) => {
        const type = (Object.keys(PRIMITIVES) as PrimitiveName[]).find((name) =>
          (PRIMITIVES[name] as readonly number[]).includes(code),
        ) as PrimitiveName;
        const values = items.map(({ value }) => value);
        const contents = values.map((value) => (typeOf(value) in PRIMITIVES && isTyped(value) ? value.value : value));
        // Cast: the type of the contents depends on the row.
        const array = decodeValue(encodeValue(arrayOf(type, contents as never[]))) as Typed<"array">;
        expect(elements(array.value)).toEqual(values);
      }),
    );
  });
});

const isTyped = (value: Value): value is Typed =>
  typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof Uint8Array);

test("arrays of lists, maps, arrays and long texts", () => {
  const long = "x".repeat(300);
  expect(elements(arrayOf("list", [[1, long], []]).value)).toEqual([[1, long], []]);
  expect(elements(arrayOf("map", [[["a", 1]]]).value)).toEqual([typed("map", [["a", 1]])]);
  const inner = arrayOf("string", ["a", long]);
  expect(elements(arrayOf("array", [inner.value]).value)).toEqual([inner]);
  expect(elements(inner.value)).toEqual(["a", long]);
  // Cast: the input is invalid on purpose.
  expect(() => arrayOf("string", [5 as unknown as string])).toThrow(CodecError);
});

describe("what JavaScript would lose", () => {
  test("a NaN keeps its payload", () => {
    for (const octets of [hex("72 7fc00001"), hex("72 ffc00000"), hex("82 fff8000000000001")]) {
      const value = decodeValue(octets) as Typed<"double">;
      expect(value.value).toBeNaN();
      expect(encodeValue(value)).toEqual(octets);
    }
    expect(decodeValue(encodeValue(typed("double", Number.NaN)))).toEqual(typed("double", Number.NaN));
  });

  test("numbers: an integer of 32 bits is an int, any other a double, a bigint a long", () => {
    expect([1, 2 ** 31, -0, 0.5, 1n].map(typeOf)).toEqual(["int", "double", "double", "double", "long"]);
    expect(decodeValue(encodeValue(-0))).toEqual(typed("double", -0));
  });

  test("a symbol beyond ASCII keeps its octets; text that is not UTF-8 is refused", () => {
    const octets = hex("a3 02 c3a9");
    expect(encodeValue(decodeValue(octets))).toEqual(octets);
    expect(() => decodeValue(hex("a1 01 ff"))).toThrow(CodecError);
  });

  test("maps keep their order, repeated keys and keys of any type", () => {
    const map = typed("map", [
      [symbol("a"), 1],
      ["a", 2],
      [typed("ulong", 1n), 3],
      ["a", 4],
    ]);
    expect(decodeValue(encodeValue(map))).toEqual(map);
    expect(lookup(map.value, "a")).toBe(1);
    expect(lookup(map.value, "b")).toBeUndefined();
    expect(fields({ a: 1, b: undefined })).toEqual([[symbol("a"), 1]]);
  });
});

test("a value that does not fit its type is a CodecError", () => {
  const wrong: readonly unknown[] = [
    typed("ubyte", 256),
    typed("ushort", -1),
    typed("uint", 0.5),
    typed("uint", 2 ** 32),
    typed("int", 2 ** 31),
    typed("ulong", -1n),
    typed("long", 2n ** 63n),
    typed("timestamp", 2n ** 63n),
    typed("uuid", "no uuid"),
    typed("decimal32", Buffer.alloc(3)),
    symbol("€"),
    2n ** 63n,
    undefined,
    {},
    { type: "nothing", value: 1 },
    { type: "string", value: 5 },
    { type: "binary", value: "text" },
    { type: "list", value: 5 },
    { type: "map", value: [5] },
    { type: "array", value: [1] },
    { type: "boolean", value: "true" },
    { type: "double", value: "1" },
    { type: "described" },
    { type: "uint", value: 256, code: 0x52 },
    { type: "uint", value: 1, code: 0xa1 },
    { type: "list", value: [1], code: 0x45 },
    () => 1,
  ];
  for (const value of wrong) expect(() => encodeValue(value as Value), String(value)).toThrow(CodecError);
});
