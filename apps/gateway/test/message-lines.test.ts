import { expect, it } from "vitest";
import { fromJsonLine, readBody, splitLines } from "../src/cli/messages/message-lines.ts";

it.each([
  ["[]", "must be a JSON object"],
  ["[", "one whole object on each line"],
  ["\xff", "not UTF-8"],
  ['{"body":""}', 'unknown field "body"'],
  ['{"payload":""}', "exchange is missing"],
  ['{"exchange":"","routing_key":"","payload":"!","payload_encoding":"base64"}', "invalid base64"],
])("refuses the line %s", (line, reason) => {
  expect(() => fromJsonLine(Buffer.from(line, "latin1"))).toThrow(reason);
});

it("keeps a 64-bit header exact", () => {
  const line = Buffer.from('{"payload":"","properties":{"headers":{"id":1234567890123456789}}}');
  expect(fromJsonLine(line, "", "key")?.properties).toEqual({ headers: { id: 1234567890123456789n } });
});

it.each<[string, (input: AsyncIterable<Buffer>) => Promise<unknown>]>([
  ["body", (input) => readBody(input, 100)],
  ["line", (input) => splitLines(input, 100)[Symbol.asyncIterator]().next()],
])("stops reading a %s at its limit", async (_, read) => {
  let chunks = 0;
  async function* input(): AsyncIterable<Buffer> {
    while (++chunks < 1_000) yield Buffer.alloc(10);
  }
  await expect(read(input()).then(() => "read")).rejects.toThrow("100 bytes");
  expect(chunks).toBe(11);
});
