// The frame reader is fed every partition of a stream; what is malformed is refused before its memory is spent.
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  CodecError,
  encodeFrame,
  encodeProtocolHeader,
  type Frame,
  FrameReader,
  type PerformativeInput,
  PROVIDERS,
  ProtocolId,
} from "../src/index.ts";
import { composite, cut, octets } from "./arbitraries.ts";

const hex = (text: string) => Buffer.from(text.replaceAll(/\s+/g, ""), "hex");
const SMALL: readonly PerformativeInput[] = [
  { type: "open", containerId: "c", hostname: "h", offeredCapabilities: ["a", "b"] },
  { type: "begin", nextOutgoingId: 0, incomingWindow: 2048, outgoingWindow: 2048 },
  { type: "transfer", handle: 0, deliveryId: 7, deliveryTag: Buffer.from("tag"), settled: false },
  { type: "close", error: { condition: "amqp:not-found" } },
];

function read(chunks: readonly Uint8Array[], maxFrameSize = 100_000, pushFirst = false): Frame[] {
  const reader = new FrameReader({ maxFrameSize });
  const frames: Frame[] = [];
  const drain = () => {
    for (let frame = reader.next(); frame !== undefined; frame = reader.next()) frames.push(frame);
  };
  for (const chunk of chunks) {
    reader.push(chunk);
    if (!pushFirst) drain();
  }
  drain();
  expect(reader.bytesHeld).toBe(0);
  return frames;
}

describe("FrameReader", () => {
  const stream = Buffer.concat([
    ...SMALL.map((performative) => encodeFrame(1, performative, Buffer.from("payload"))),
    encodeFrame(0),
  ]);
  const whole = read([stream]);

  test("every pair of cuts of a small stream gives the same frames", () => {
    expect(whole.map(({ performative }) => performative?.type)).toEqual([...SMALL.map(({ type }) => type), undefined]);
    for (let first = 0; first <= stream.length; first++) {
      for (let second = first; second <= stream.length; second += 5) {
        expect(read(cut(stream, [first, second]))).toEqual(whole);
      }
    }
  });

  test("octet by octet", () => {
    expect(read(Array.from(stream, (octet) => Buffer.of(octet)))).toEqual(whole);
  });

  test("law: any frames, cut anyhow and pushed at once or one by one, come out as they went in", async () => {
    const names = [...PROVIDERS.frame, ...PROVIDERS["sasl-frame"]];
    const frame = fc
      .tuple(fc.nat(0xffff), fc.oneof(...names.map((name) => composite(name))), fc.oneof(octets(20), octets(4000)))
      .map(([channel, performative, payload]) => encodeFrame(channel, performative as PerformativeInput, payload));
    await fc.assert(
      fc.property(
        fc.array(frame, { maxLength: 8 }),
        fc.array(fc.nat(30_000), { maxLength: 60 }),
        fc.boolean(),
        (frames, places, pushFirst) => {
          const expected = frames.flatMap((one) => read([one]));
          expect(read(cut(Buffer.concat(frames), places), 100_000, pushFirst)).toEqual(expected);
        },
      ),
      { numRuns: 200 },
    );
  });

  test("a payload is a view on its chunk, and one across chunks is never written again", () => {
    const transfer = (fill: number) => encodeFrame(1, { type: "transfer", handle: 0 }, Buffer.alloc(50, fill));
    const bytes = Buffer.concat([transfer(1), transfer(2)]);
    expect(read([bytes])[0]?.payload.buffer).toBe(bytes.buffer);
    const [one, two] = read(cut(bytes, [20, 90]));
    expect(one?.payload).toEqual(Buffer.alloc(50, 1));
    expect(two?.payload).toEqual(Buffer.alloc(50, 2));
  });

  test("protocol headers stand between frames, also in one chunk", () => {
    const sasl = encodeFrame(0, { type: "sasl-init", mechanism: "ANONYMOUS" });
    const open = encodeFrame(0, { type: "open", containerId: "c" });
    const bytes = Buffer.concat([
      encodeProtocolHeader(ProtocolId.SASL),
      sasl,
      encodeProtocolHeader(ProtocolId.AMQP),
      open,
    ]);
    for (let at = 0; at <= bytes.length; at++) {
      const reader = new FrameReader({ maxFrameSize: 512 });
      const seen: unknown[] = [];
      for (const chunk of cut(bytes, [at])) {
        reader.push(chunk);
        for (;;) {
          const item = seen.length % 2 === 0 ? reader.nextHeader() : reader.next()?.performative?.type;
          if (item === undefined) break;
          seen.push(item);
        }
      }
      const version = { major: 1, minor: 0, revision: 0 };
      expect(seen).toEqual([{ protocolId: 3, ...version }, "sasl-init", { protocolId: 0, ...version }, "open"]);
    }
    const reader = new FrameReader();
    reader.push(Buffer.from("GET / HTTP/1.1"));
    expect(() => reader.nextHeader()).toThrow("a protocol header expected");
  });

  test("a frame of the agreed size passes; one octet more is a framing error on its header", () => {
    const largest = encodeFrame(1, { type: "transfer", handle: 0 }, Buffer.alloc(512 - 15));
    expect(largest).toHaveLength(512);
    expect(read([largest], 512)).toHaveLength(1);
    const framing = expect.objectContaining({ condition: "amqp:connection:framing-error", channel: undefined });
    expect(() => read([hex("00000201 02000000")], 512)).toThrow(framing);
    expect(() => read([hex("ffffffff 02000000")], 512)).toThrow(framing);
  });

  test.each([
    ["a size below the header's", "00000007 02000000"],
    ["a body that begins inside the header", "0000000c 01000000 00531845"],
    ["a body beyond the frame", "0000000c 04000000 00531845"],
    ["an unknown type", "0000000c 02020000 00531845"],
  ])("%s is a framing error", (_, text) => {
    expect(() => read([hex(text)])).toThrow(expect.objectContaining({ condition: "amqp:connection:framing-error" }));
  });

  test("an extended header is passed over", () => {
    expect(read([hex("00000010 03000001 cafecafe 00531745")])[0]).toMatchObject({
      channel: 1,
      performative: { type: "end" },
    });
  });

  test("a malformed performative tells its channel, and the next frame can be read", () => {
    const reader = new FrameReader({ maxFrameSize: 512 });
    reader.push(Buffer.concat([hex("0000000c 02000005 00531445"), encodeFrame(6, { type: "end" })]));
    expect(() => reader.next()).toThrow(expect.objectContaining({ condition: "amqp:invalid-field", channel: 5 }));
    expect(reader.next()).toMatchObject({ channel: 6, performative: { type: "end" } });
    expect(() => read([hex("0000000c 02000005 00534045")])).toThrow("got sasl-mechanisms");
    expect(() => read([hex("0000000c 02010000 00531045")])).toThrow("got open");
    expect(() => read([hex("0000000c 02000000 00537045")])).toThrow(CodecError);
  });

  test("a size that lies costs nothing", () => {
    const reader = new FrameReader({ maxFrameSize: 2 ** 32 - 1 });
    const before = process.memoryUsage().arrayBuffers;
    for (const chunk of [hex("ffffffff 02000000"), Buffer.alloc(100), Buffer.alloc(1000)]) {
      reader.push(chunk);
      expect(reader.next()).toBeUndefined();
    }
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(1_000_000);
    expect(reader.bytesHeld).toBe(1108);
  });
});
