// An edit changes only what it names, in both stored formats; a search reports its progress and can be stopped.
import { decodeProperties, encodeProperties, type FieldTable, type FieldValue, getField } from "@amqp/codec";
import { arrayOf, type Entries, encodeMessage, Message, symbol, typed, type Value } from "@amqp/codec10";
import * as fc from "fast-check";
import { expect, it, vi } from "vitest";
import { properties } from "../../../codec/test/arbitraries.ts";
import { applyEdit } from "../../src/management/edit.ts";
import { contentOf } from "../../src/message/content.ts";
import { toAmqp10 } from "../../src/message/convert.ts";
import { inTypeOf } from "../../src/message/edit.ts";
import { type QueueExplorer, readPage } from "../../src/message/explorer.ts";
import { fromStored, toStored } from "../../src/message/stored-message.ts";

const [OLD, NEW] = [Buffer.from("old"), Buffer.from("new")];

it.each(["amqp-0-9-1", "amqp-1.0"] as const)("an edit of a message of %s keeps everything else", async (format) => {
  await fc.assert(
    fc.property(properties, (given) => {
      const content = { properties: encodeProperties(given), body: OLD };
      const { head, payload } = toStored(toAmqp10(content, "", ""));
      const stored = format === "amqp-1.0" ? { format, properties: head, body: payload } : { format, ...content };
      const edited = applyEdit(stored, { body: NEW, properties: { app_id: "fixer", headers: { repaired: true } } });
      const { headers: before = [], ...others } = decodeProperties(contentOf(stored).properties);
      const { headers = [], ...after } = decodeProperties(contentOf(edited).properties);
      expect(after).toEqual({ ...others, appId: "fixer" });
      expect(headers.filter(([name]) => name !== "repaired")).toEqual(before);
      expect(getField(headers, "repaired")).toEqual({ type: "bool", value: true });
      expect([edited.format, Buffer.from(edited.body)]).toEqual([format, NEW]);
    }),
    { numRuns: 50 },
  );
});

it("a number keeps the replaced type only if it fits", () => {
  const values = [-129, -128, 127, 128, 1.5, "1"].map((value) => inTypeOf({ type: "int8", value: 0 }, value)?.value);
  expect(values).toEqual([undefined, -128, 127, undefined, undefined, undefined]);
  expect(inTypeOf({ type: "timestamp", value: 0n }, -1)).toBeUndefined();
  const price = { type: "decimal", value: { scale: 2, unscaled: 1234 } } as const;
  expect([56.78, -1, 2 ** 32].map((value) => inTypeOf(price, value)?.value)).toEqual([
    { scale: 2, unscaled: 5678 },
    undefined,
    undefined,
  ]);
});

it.each([
  ["long", 2n ** 60n, `${2n ** 61n}`, 2n ** 61n],
  ["ulong", typed("ulong", 2n ** 63n), `${2n ** 63n + 1n}`, typed("ulong", 2n ** 63n + 1n)],
  ["binary", Buffer.of(1), "Ag==", Buffer.of(2)],
] as const)("a %s of AMQP 1.0, which is shown as text, keeps its type", (_, before, text, after) => {
  const withValue = (value: Value) => new Message(encodeMessage({ applicationProperties: [["id", value]], body: OLD }));
  const { head, payload } = toStored(withValue(before));
  const edit = { properties: { headers: { id: text } } };
  const edited = applyEdit({ format: "amqp-1.0", properties: head, body: payload }, edit);
  expect(fromStored({ head: edited.properties, payload: edited.body }).applicationProperties).toEqual(
    withValue(after).applicationProperties,
  );
});

it("the values of an edited nested table keep their types", () => {
  const bytes = (byte: number): FieldValue => ({ type: "bytes", value: Buffer.of(byte) });
  const order = (count: number, size: FieldValue, files: readonly FieldValue[]): FieldValue => {
    const line: FieldTable = [["count", { type: "int16", value: count }]];
    const value: FieldTable = [
      ["id", { type: "int64", value: 2n ** 60n }],
      ["at", { type: "timestamp", value: 1_000n }],
      ["price", { type: "decimal", value: { scale: 2, unscaled: 1230 } }],
      ["weight", { type: "double", value: count }],
      ["size", size],
      ["lines", { type: "array", value: [{ type: "table", value: line }] }],
      ["files", { type: "array", value: files }],
    ];
    return { type: "table", value };
  };
  const headers: FieldTable = [["order", order(1, { type: "uint8", value: 1 }, [bytes(1), bytes(2)])]];
  const unchanged = { id: `${2n ** 60n}`, at: 1_000, price: 12.3 };
  const { properties } = applyEdit(
    { format: "amqp-0-9-1", properties: encodeProperties({ headers }), body: OLD },
    {
      properties: {
        headers: { order: { ...unchanged, weight: 2, size: 256, lines: [{ count: 2 }], files: ["Ag=="] } },
      },
    },
  );
  const expected: FieldTable = [["order", order(2, { type: "int32", value: 256 }, [bytes(2)])]];
  expect(decodeProperties(properties)).toEqual(decodeProperties(encodeProperties({ headers: expected })));
});

it.each([
  ["messageAnnotations", symbol("x-order"), "x-order"],
  ["applicationProperties", "order", "order"],
] as const)("the values of an edited map in the %s of AMQP 1.0 keep their types", (section, key, header) => {
  const message = (count: number, sizes: readonly number[]): Message => {
    const value: Value = { type: "described", descriptor: symbol("count"), value: typed("ulong", BigInt(count)) };
    const order: Entries = [
      ["at", typed("timestamp", 1_234n)],
      [symbol("state"), symbol("open")],
      ["lines", [typed("map", [["count", value]])]],
      ["sizes", arrayOf("ushort", sizes)],
      [7, "a key that is not shown"],
    ];
    return new Message(encodeMessage({ [section]: [[key, typed("map", order)]], body: OLD }));
  };
  const { head, payload } = toStored(message(1, [1]));
  const order = { at: 1, state: "open", lines: [{ count: 2 }], sizes: [2, 3] };
  const { properties, body } = applyEdit(
    { format: "amqp-1.0", properties: head, body: payload },
    { properties: { headers: { [header]: order } } },
  );
  const [edited, expected] = [fromStored({ head: properties, payload: body }), message(2, [2, 3])];
  expect(edited.messageAnnotations).toEqual(expected.messageAnnotations);
  expect(edited.applicationProperties).toEqual(expected.applicationProperties);
});

it("a search reports each match once, and closes its scan when it is stopped", async () => {
  let [now, isClosed] = [0, false];
  using _clock = vi.spyOn(performance, "now").mockImplementation(() => now);
  async function* scan(): ReturnType<QueueExplorer["scan"]> {
    try {
      for (let sequence = 1; ; sequence++, now += 50)
        yield { sequence, time: 0, properties: {}, body: sequence % 3 === 0 ? NEW : OLD, death: undefined };
    } finally {
      isClosed = true;
    }
  }
  const stop = new AbortController();
  const reported: number[] = [];
  const page = await readPage({ scan, move: () => Promise.reject() }, { text: "new" }, 0, {
    signal: stop.signal,
    onProgress: (scanned, found) => {
      reported.push(...found.map(({ sequence }) => sequence));
      if (scanned > 10) stop.abort();
    },
  });
  expect([page.map(({ sequence }) => sequence), reported, isClosed]).toEqual([[3, 6, 9], [3, 6, 9], true]);
});
