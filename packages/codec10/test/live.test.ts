import { Readable } from "node:stream";
import { expect, it } from "vitest";
import { FrameReader, formatEntry, readTrace, TraceDecoder } from "../src/index.ts";

const BYTES = Buffer.from("414d51500001000000000008020000000000", "hex");
const CHUNKS = [...BYTES].map((byte) => Uint8Array.of(byte));
const LINES = ["protocol-header 0-1-0-0", "ch=0 empty", "truncated: 2 octets of a frame"];

it.for([
  ["a Node.js stream", () => Readable.from(CHUNKS)],
  ["a web stream", () => Readable.toWeb(Readable.from(CHUNKS))],
] as const)("decodes %s from the protocol header on", async ([, open]) => {
  const lines: string[] = [];
  for await (const entry of readTrace(open())) lines.push(formatEntry(entry));
  expect(lines).toEqual(LINES);
});

it("decodes pushed chunks", () => {
  const decoder = new TraceDecoder();
  expect([...CHUNKS.flatMap((chunk) => decoder.push(chunk)), ...decoder.end()].map(formatEntry)).toEqual(LINES);
});

it("reports another protocol once, and refuses text", () => {
  const decoder = new TraceDecoder({ maxFrameSize: 4096 });
  // Cast: the input is invalid on purpose.
  expect(() => decoder.push("AMQP" as never)).toThrow("set no encoding");
  expect(decoder.push(Buffer.from("GET / HTTP/1.1"))).toMatchObject([{ kind: "malformed" }]);
  expect([...decoder.push(BYTES), ...decoder.end()]).toEqual([]);
});

it("formats a frame of the reader", () => {
  const reader = new FrameReader({ maxFrameSize: 512 });
  reader.push(BYTES.subarray(8));
  const frame = reader.next();
  expect(frame && formatEntry(frame)).toBe("ch=0 empty");
});
