import { Readable } from "node:stream";
import { expect, it } from "vitest";
import {
  CommandAssembler,
  encodeProperties,
  FrameDecoder,
  formatCommand,
  fromPlain,
  readTrace,
  TraceDecoder,
  Writer,
} from "../src/index.ts";

const BYTES = Buffer.from("414d51500000090108000000000000ce0800", "hex");
const CHUNKS = [...BYTES].map((byte) => Uint8Array.of(byte));
const LINES = ["ch=0 protocol-header 0-0-9-1", "ch=0 heartbeat", "ch=0 truncated: 2 octets of a frame"];

it.for([
  ["a Node.js stream", () => Readable.from(CHUNKS)],
  ["a web stream", () => Readable.toWeb(Readable.from(CHUNKS))],
] as const)("decodes %s from the protocol header on", async ([, open]) => {
  const lines: string[] = [];
  for await (const entry of readTrace(open())) lines.push(formatCommand(entry));
  expect(lines).toEqual(LINES);
});

it("decodes pushed chunks", () => {
  const decoder = new TraceDecoder();
  expect([...CHUNKS.flatMap((chunk) => decoder.push(chunk)), ...decoder.end()].map(formatCommand)).toEqual(LINES);
});

it("reports another protocol once, and refuses text", () => {
  const decoder = new TraceDecoder({ maxFrameSize: 4096 });
  // Cast: the input is invalid on purpose.
  expect(() => decoder.push("AMQP" as never)).toThrow("set no encoding");
  expect(decoder.push(Buffer.from("GET / HTTP/1.1"))).toMatchObject([{ kind: "malformed" }]);
  expect([...decoder.push(BYTES), ...decoder.end()]).toEqual([]);
});

it("formats every result of the assembler, and hides secret headers at any depth", () => {
  const headers = fromPlain({ authorization: "Bearer abc", nested: [{ apiToken: "abc", id: "x" }] });
  const writer = new Writer();
  writer.deliver(1, "c", 1, false, "", "q", encodeProperties({ headers }), Buffer.from("hi"), 4096);
  const [frames, assembler] = [new FrameDecoder({ maxFrameSize: 4096 }), new CommandAssembler()];
  const lines: string[] = [];
  const write = (chunk: Uint8Array): boolean => {
    frames.push(
      Buffer.from(chunk),
      (type, _, payload) => void lines.push(formatCommand(assembler.process(type, payload))),
    );
    return true;
  };
  writer.flush({ write, cork: () => undefined, uncork: () => undefined });
  const line =
    'basic.deliver consumer-tag="c" delivery-tag=1 exchange="" routing-key="q" | 2 B headers={authorization=<hidden>, nested=[{apiToken=<hidden>, id=x}]}';
  expect(lines).toEqual(["incomplete", `incomplete: ${line}`, line]);
  expect(formatCommand(assembler.process(3, Buffer.from("stray")))).toMatch(/^malformed: /);
});
