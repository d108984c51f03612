// The tooling: a captured stream becomes entries, entries become lines, and no line holds a credential.
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  arrayOf,
  encodeFrame,
  encodeMessage,
  encodeProtocolHeader,
  fields,
  formatEntry,
  formatValue,
  type PerformativeInput,
  PROVIDERS,
  ProtocolId,
  readTrace,
  symbol,
  typed,
} from "../src/index.ts";
import { anyValue, composite, cut, octets } from "./arbitraries.ts";

const SECRET = "hunter2";
const putToken = encodeMessage({
  properties: { to: "$cbs", messageId: "1" },
  applicationProperties: [
    ["operation", "put-token"],
    ["ServiceBusSupplementaryAuthorization", SECRET],
  ],
  body: { type: "amqp-value", value: `SharedAccessSignature sig=${SECRET}` },
});
const CAPTURED = Buffer.concat([
  encodeProtocolHeader(ProtocolId.SASL),
  encodeFrame(0, { type: "sasl-init", mechanism: "PLAIN", initialResponse: Buffer.from(`\0guest\0${SECRET}`) }),
  encodeFrame(0, { type: "sasl-response", response: Buffer.from(SECRET) }),
  encodeProtocolHeader(ProtocolId.AMQP),
  encodeFrame(0, { type: "open", containerId: "c 1", properties: fields({ product: "x", "access-token": SECRET }) }),
  encodeFrame(1, {
    type: "attach",
    name: "orders",
    handle: 0,
    role: false,
    source: { defaultOutcome: { type: "modified", deliveryFailed: true } },
    target: { type: "target", address: "/queues/orders", capabilities: ["queue"] },
  }),
  encodeFrame(1, { type: "transfer", handle: 0, deliveryId: 0, deliveryTag: Buffer.of(1), settled: false }, putToken),
  encodeFrame(1, { type: "transfer", handle: 0, more: true }, Buffer.alloc(5)),
  encodeFrame(1, { type: "disposition", role: true, first: 0, settled: true, state: { type: "accepted" } }),
  encodeFrame(0),
  encodeFrame(1, { type: "detach", handle: 0, error: { condition: "amqp:not-found", description: "no queue" } }),
]);
const LINES = [
  "client protocol-header 3-1-0-0",
  "client ch=0 sasl-init mechanism=PLAIN initial-response=<hidden>",
  "client ch=0 sasl-response response=<hidden>",
  "client protocol-header 0-1-0-0",
  'client ch=0 open container-id="c 1" properties={product=x, access-token=<hidden>}',
  "client ch=1 attach name=orders handle=0 role=sender source={default-outcome=modified{delivery-failed}} target={address=/queues/orders, capabilities=[queue]}",
  `client ch=1 transfer handle=0 delivery-id=0 delivery-tag=0x01 settled=false | ${putToken.length} B message-id=1 to=$cbs application-properties={operation=put-token, ServiceBusSupplementaryAuthorization=<hidden>} amqp-value`,
  "client ch=1 transfer handle=0 more | 5 B",
  "client ch=1 disposition role=receiver first=0 settled state=accepted",
  "client ch=0 empty",
  'client ch=1 detach handle=0 error={condition=amqp:not-found, description="no queue"}',
];

const lines = (stream: Uint8Array | Iterable<Uint8Array>) =>
  [...readTrace(stream, { direction: "client" })].map(formatEntry);

describe("traces", () => {
  test("a stream reads as its frames, however it is cut, and without a credential", () => {
    expect(lines(CAPTURED)).toEqual(LINES);
    for (let at = 1; at < CAPTURED.length; at += 3) expect(lines(cut(CAPTURED, [at]))).toEqual(LINES);
    expect(lines(CAPTURED).join()).not.toContain(SECRET);
  });

  test("each entry has its offset, however the stream is cut, and encodes to the bytes there", () => {
    for (let at = 1; at < CAPTURED.length; at += 3) {
      const entries = [...readTrace(cut(CAPTURED, [at]))];
      const encoded = entries.map((entry) => {
        if (entry.kind === "protocol-header") return encodeProtocolHeader(entry.header);
        return (
          entry.kind === "frame" && encodeFrame(entry.frame.channel, entry.frame.performative, entry.frame.payload)
        );
      });
      const slices = entries.map(({ offset }, index) => CAPTURED.subarray(offset, entries[index + 1]?.offset));
      const printed = (pieces: readonly (Uint8Array | false)[]) =>
        pieces.flatMap((piece) => (piece ? lines(piece) : []));
      expect(printed(slices)).toEqual(LINES);
      expect(printed(encoded)).toEqual(LINES);
    }
  });

  test("an offset locates what is malformed or cut short", () => {
    const [good, bad] = [encodeFrame(1, { type: "end" }), Buffer.from("0000000c0200000500531445", "hex")];
    expect([...readTrace([good, bad, good.subarray(0, 5)])]).toMatchObject([
      { kind: "frame", offset: 0 },
      { kind: "malformed", offset: good.length },
      { kind: "truncated", offset: good.length + bad.length },
    ]);
  });

  test("a protocol header refuses what is neither an id nor a header", () => {
    expect(() => encodeProtocolHeader(JSON.parse('{"kind":"protocol-header"}'))).toThrow(TypeError);
  });

  test("a malformed performative ends its line, a malformed frame the trace", () => {
    const bad = Buffer.from("0000000c0200000500531445", "hex");
    const good = encodeFrame(1, { type: "end" });
    expect(lines(Buffer.concat([bad, good, Buffer.from("HTTP/1.1"), good]))).toEqual([
      "client ch=5 malformed: amqp:invalid-field transfer without handle",
      "client ch=1 end",
      "client truncated: 20 octets of a frame",
    ]);
    expect([...readTrace(Buffer.concat([Buffer.alloc(8), good]))].map(formatEntry)).toEqual([
      "malformed: amqp:connection:framing-error a frame of 0 octets",
    ]);
    expect(lines(good.subarray(0, 5))).toEqual(["client truncated: 5 octets of a frame"]);
  });

  test("law: any octets give entries of one line each", async () => {
    const names = [...PROVIDERS.frame, ...PROVIDERS["sasl-frame"]];
    const frames = fc
      .array(fc.tuple(fc.oneof(...names.map((name) => composite(name))), octets(10)), { maxLength: 4 })
      .map((items) => Buffer.concat(items.map(([it, payload]) => encodeFrame(1, it as PerformativeInput, payload))));
    const spoilt = fc.tuple(frames, fc.nat(), fc.nat(255)).map(([bytes, place, octet]) => {
      if (bytes.length > 0) bytes[place % bytes.length] = octet;
      return bytes;
    });
    await fc.assert(
      fc.property(fc.oneof(octets(60), frames, spoilt), (bytes) => {
        for (const line of lines(bytes)) expect(line).not.toContain("\n");
      }),
      { numRuns: 500 },
    );
    await fc.assert(
      fc.property(anyValue, ({ value }) => {
        expect(formatValue(value)).not.toContain("\n");
      }),
    );
  });

  test("every kind of value has a form", () => {
    const value = typed("map", [
      [symbol("a b"), [null, true, -1, 5n, 1.5]],
      ["octets", Buffer.of(0xff, 0)],
      ["text", Buffer.from("hi there")],
      ["array", arrayOf("symbol", ["x", "y"])],
      ["many", { type: "array", value: { length: 2 ** 32 - 1, octets: Buffer.of(0x40) } }],
      ["filter", { type: "described", descriptor: symbol("apache.org:selector-filter:string"), value: "a = 1" }],
    ]);
    expect(formatValue(value)).toBe(
      '{"a b"=[null, true, -1, 5, 1.5], octets=0xff00, text="hi there", array=[x, y], many=<4294967295 elements>, ' +
        'filter=apache.org:selector-filter:string:"a = 1"}',
    );
  });
});
