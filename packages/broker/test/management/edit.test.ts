// An edit changes only what it names, in both stored formats; a search reports its progress and can be stopped.
import { decodeProperties, encodeProperties, getField } from "@amqp/codec";
import fc from "fast-check";
import { expect, it, vi } from "vitest";
import { properties } from "../../../codec/test/arbitraries.ts";
import { applyEdit } from "../../src/management/edit.ts";
import { contentOf } from "../../src/message/content.ts";
import { toAmqp10 } from "../../src/message/convert.ts";
import { inTypeOf } from "../../src/message/edit.ts";
import { type QueueExplorer, readPage } from "../../src/message/explorer.ts";
import { toStored } from "../../src/message/stored-message.ts";

const [OLD, NEW] = [Buffer.from("old"), Buffer.from("new")];

it.each(["amqp-0-9-1", "amqp-1.0"] as const)("an edit of a message of %s keeps everything else", (format) => {
  fc.assert(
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
