// Performatives: octets laid out from the specification, the law of every composite, and the straight-line
// readers and writers against the table.
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  CodecError,
  type CompositeName,
  DESCRIBED,
  type DeliveryState,
  decodeFrame,
  decodeValue,
  descriptorSymbol,
  encodeFrame,
  type Frame,
  FrameWriter,
  fields,
  type Performative,
  type PerformativeInput,
  PROVIDERS,
  symbol,
  TRANSFER_HEAD_MAX,
  toComposite,
  toDescribed,
  typed,
  type Value,
} from "../src/index.ts";
import { COMPOSITES, composite, octets } from "./arbitraries.ts";

const hex = (text: string) => Buffer.from(text.replaceAll(/\s+/g, ""), "hex");
const ascii = (text: string) => Buffer.from(text, "latin1").toString("hex");
const NAMES: readonly Performative["type"][] = [...PROVIDERS.frame, ...PROVIDERS["sasl-frame"]];
type Row = readonly [name: string, type: string, absent?: unknown];
const rows = (name: CompositeName) => DESCRIBED[name].fields as readonly Row[];

/**
 * What reading gives for what was written: every field, with its default or undefined where it is absent or no symbol.
 */
function asRead(input: unknown): unknown {
  const { type, ...given } = input as { type: CompositeName } & Record<string, unknown>;
  const read: Record<string, unknown> = { type };
  for (const [field, fieldType, absent] of rows(type)) {
    const value = given[field];
    const none = value === undefined || (fieldType === "symbol[]" && (value as string[]).length === 0);
    if (none && absent !== "required") read[field] = absent;
    else read[field] = fieldType === "error" || fieldType in PROVIDERS ? asRead(value) : value;
  }
  return read;
}

/** All fields are there; only those without a default may be null. */
function requirePadded(name: CompositeName, list: readonly Value[]): void {
  expect(list).toHaveLength(rows(name).length);
  for (const [index, [, type, absent]] of rows(name).entries()) {
    const value = list[index] as Value;
    if (absent !== undefined) expect(value).not.toBeNull();
    if (value === null || (type !== "error" && !(type in PROVIDERS))) continue;
    const { descriptor, value: inner } = value as { descriptor: { value: bigint }; value: readonly Value[] };
    const composites = Object.entries(DESCRIBED) as [CompositeName, { code: number }][];
    const [found] = composites.find(([, { code }]) => BigInt(code) === descriptor.value) ?? [];
    requirePadded(found as CompositeName, inner);
  }
}

const GOLDEN: readonly (readonly [
  octets: string,
  channel: number,
  performative: PerformativeInput,
  payload?: string,
])[] = [
  [
    `00000024 02000000 005310 c0 17 05 a103${ascii("foo")} a106${ascii("/local")} 7000010000 6003ff 43`,
    0,
    { type: "open", containerId: "foo", hostname: "/local", maxFrameSize: 65536, channelMax: 1023, idleTimeOut: 0 },
  ],
  [
    "00000017 02000001 005311 c0 0a 04 40 43 7000000800 52ff",
    1,
    { type: "begin", nextOutgoingId: 0, incomingWindow: 2048, outgoingWindow: 255 },
  ],
  [
    `00000024 02000001 005314 c0 0d 06 43 5207 a00401020304 43 42 42 005377 a105${ascii("hello")}`,
    1,
    {
      type: "transfer",
      handle: 0,
      deliveryId: 7,
      deliveryTag: hex("01020304"),
      messageFormat: 0,
      settled: false,
      more: false,
    },
    `005377a105${ascii("hello")}`,
  ],
  [
    "00000017 02000001 005315 c0 0a 05 41 43 5209 41 00532445",
    1,
    { type: "disposition", role: true, first: 0, last: 9, settled: true, state: { type: "accepted" } },
  ],
  [
    `00000026 02000002 005316 c0 19 03 43 41 00531d c0 11 01 a30e${ascii("amqp:not-found")}`,
    2,
    { type: "detach", handle: 0, closed: true, error: { type: "error", condition: "amqp:not-found" } },
  ],
  ["0000000c 02000000 005318 45", 0, { type: "close" }],
  [
    `00000021 02010000 005340 c0 14 01 e0 11 02 a3 05${ascii("PLAIN")} 08${ascii("EXTERNAL")}`,
    0,
    { type: "sasl-mechanisms", saslServerMechanisms: ["PLAIN", "EXTERNAL"] },
  ],
  ["00000010 02010000 005344 c0 03 01 5000", 0, { type: "sasl-outcome", code: 0 }],
];

describe("golden frames", () => {
  for (const [text, channel, performative, payload = ""] of GOLDEN) {
    test(performative.type, () => {
      const frame = hex(text);
      expect(frame.readUInt32BE(0)).toBe(frame.length);
      expect(encodeFrame(channel, performative, hex(payload))).toEqual(frame);
      expect(decodeFrame(frame)).toEqual({
        type: performative.type.startsWith("sasl-") ? "sasl" : "amqp",
        channel,
        performative: asRead(performative),
        payload: hex(payload),
      });
    });
  }

  test("descriptors in every form, a bare symbol or a list for several, and text for symbols", () => {
    const open = "c0 0d 08 a10163 404040404040 a30178";
    const frames = [
      `005310 ${open}`,
      `00800000000000000010 ${open}`,
      `00a30e${ascii("amqp:open:list")} ${open}`,
      `00b30000000e${ascii("amqp:open:list")} ${open}`,
      "005310 c0 10 08 a30163 404040404040 c0 04 01 a10178",
    ].map((body) => {
      const octets = hex(body);
      const head = hex("00000000 02000000");
      head.writeUInt32BE(octets.length + 8);
      return Buffer.concat([head, octets]);
    });
    for (const frame of frames) {
      expect(decodeFrame(frame).performative).toMatchObject({ containerId: "c", offeredCapabilities: ["x"] });
    }
  });
});

describe.each(NAMES)("%s", (name) => {
  test("law: what is written is read, with defaults for what is absent, padded or not", async () => {
    await fc.assert(
      fc.property(composite(name), fc.nat(0xffff), fc.boolean(), octets(10), (input, channel, padded, payload) => {
        const frame = encodeFrame(channel, input as PerformativeInput, payload, { padded });
        const sasl = name.startsWith("sasl-");
        expect(decodeFrame(frame)).toEqual({
          type: sasl ? "sasl" : "amqp",
          channel: sasl ? 0 : channel,
          performative: asRead(input),
          payload,
        });
      }),
    );
  });

  test("padded: a list of all fields with a size of its own, defaults written out, also inside", async () => {
    await fc.assert(
      fc.property(composite(name), (input) => {
        const frame = encodeFrame(0, input as PerformativeInput, [], { padded: true });
        expect([0xc0, 0xd0]).toContain(frame[11]);
        requirePadded(name, (decodeValue(frame.subarray(8)) as { value: readonly Value[] }).value);
      }),
      { numRuns: 20 },
    );
  });

  test("a mandatory field that is null is an invalid field on both ways", async () => {
    for (const [index, [field, , absent]] of rows(name).entries()) {
      if (absent !== "required") continue;
      await fc.assert(
        fc.property(composite(name), (input) => {
          const { [field]: _, ...rest } = input as Record<string, unknown>;
          expect(() => encodeFrame(0, rest as PerformativeInput)).toThrow(`${name} without`);
          const code = DESCRIBED[name].code;
          const list = Buffer.concat([
            hex("0053"),
            Buffer.of(code, 0xc0, index + 2, index + 1),
            Buffer.alloc(index + 1, 0x40),
          ]);
          const head = hex(`00000000 02${name.startsWith("sasl-") ? "01" : "00"}0000`);
          head.writeUInt32BE(list.length + 8);
          expect(() => decodeFrame(Buffer.concat([head, list]))).toThrow(
            expect.objectContaining({ condition: "amqp:invalid-field" }),
          );
        }),
        { numRuns: 5 },
      );
    }
  });
});

test.each(COMPOSITES)(
  "law: a %s that stands for any value is a composite again, by either descriptor",
  async (name) => {
    await fc.assert(
      fc.property(composite(name), (input) => {
        const described = toDescribed(input);
        expect(toComposite(described)).toEqual(asRead(input));
        const descriptor = symbol(descriptorSymbol(name));
        expect(toComposite({ ...described, descriptor })).toEqual(asRead(input));
        expect(toComposite({ ...described, descriptor: typed("ulong", 2n ** 32n + 0x10n) })).toBeUndefined();
      }),
      { numRuns: 30 },
    );
  },
);

describe("the straight-line writers write what the table does", () => {
  const uint = fc.oneof(fc.constant(0), fc.nat(255), fc.integer({ min: 0, max: 2 ** 32 - 1 }));
  const maybe = <T>(arbitrary: fc.Arbitrary<T>) => fc.option(arbitrary, { nil: undefined });
  const channel = fc.nat(0xffff);

  function same(
    padded: boolean,
    write: (writer: FrameWriter) => void,
    on: number,
    performative: PerformativeInput,
    payload?: Buffer,
  ) {
    const writer = new FrameWriter({ padded });
    write(writer);
    expect(Buffer.concat(writer.take())).toEqual(encodeFrame(on, performative, payload, { padded }));
  }

  test("transfer", async () => {
    const payload = octets(40);
    await fc.assert(
      fc.property(
        fc.tuple(channel, uint, maybe(uint), maybe(octets(32)), maybe(uint), fc.boolean(), fc.boolean(), payload),
        fc.boolean(),
        ([on, handle, deliveryId, deliveryTag, messageFormat, settled, more, content], padded) => {
          same(
            padded,
            (writer) => {
              writer.transfer(on, handle, deliveryId, deliveryTag, messageFormat, settled, more, content);
              expect(writer.bytesPending - content.length).toBeLessThanOrEqual(TRANSFER_HEAD_MAX);
            },
            on,
            { type: "transfer", handle, deliveryId, deliveryTag, messageFormat, settled, more },
            content,
          );
        },
      ),
    );
  });

  test("flow", async () => {
    const session = fc.tuple(channel, maybe(uint), uint, uint, uint);
    const link = fc.tuple(maybe(uint), maybe(uint), maybe(uint), maybe(uint), maybe(fc.boolean()), maybe(fc.boolean()));
    await fc.assert(
      fc.property(session, link, fc.boolean(), (ofSession, ofLink, padded) => {
        const [on, nextIncomingId, incomingWindow, nextOutgoingId, outgoingWindow] = ofSession;
        const [handle, deliveryCount, linkCredit, available, drain, echo] = ofLink;
        same(padded, (writer) => writer.flow(...ofSession, ...ofLink), on, {
          type: "flow",
          nextIncomingId,
          incomingWindow,
          nextOutgoingId,
          outgoingWindow,
          handle,
          deliveryCount,
          linkCredit,
          available,
          drain,
          echo,
        });
      }),
    );
  });

  test("disposition", async () => {
    const states = fc.oneof(...PROVIDERS["delivery-state"].map((name) => composite(name)));
    await fc.assert(
      fc.property(
        fc.tuple(channel, fc.boolean(), uint, maybe(uint), fc.boolean(), maybe(states)),
        fc.boolean(),
        ([on, role, first, last, settled, state], padded) => {
          same(padded, (writer) => writer.disposition(on, role, first, last, settled, state as DeliveryState), on, {
            type: "disposition",
            role,
            first,
            last,
            settled,
            state: state as DeliveryState,
          });
        },
      ),
    );
  });
});

describe("FrameWriter", () => {
  test("a call that throws has written nothing, and what was written before stays", () => {
    const writer = new FrameWriter();
    writer.frame(1, { type: "end" });
    const tag = Buffer.alloc(33);
    const properties = fields({ a: "x".repeat(5000), b: 2n ** 70n });
    expect(() => writer.transfer(1, 0, 0, tag, 0, true, false, tag)).toThrow(CodecError);
    expect(() => writer.transfer(1, 2 ** 32, 0, undefined, 0, true, false, tag)).toThrow(CodecError);
    expect(() => writer.flow(1, 0, -1, 0, 0)).toThrow(CodecError);
    expect(() => writer.frame(1, { type: "open", containerId: "c", properties })).toThrow(CodecError);
    writer.frame(2, { type: "end" });
    expect(Buffer.concat(writer.take())).toEqual(
      Buffer.concat([encodeFrame(1, { type: "end" }), encodeFrame(2, { type: "end" })]),
    );
    expect(writer.bytesPending).toBe(0);
  });

  test("law: frames leave in order and whole, large payloads by reference, and nothing taken is written again", async () => {
    const frames = fc.array(fc.tuple(fc.nat(9), fc.constantFrom(0, 10, 500, 2048, 5000)), { maxLength: 60 });
    await fc.assert(
      fc.property(fc.array(frames, { maxLength: 4 }), (turns) => {
        const writer = new FrameWriter();
        const taken: { pieces: readonly Uint8Array[]; expected: Buffer }[] = [];
        for (const turn of turns) {
          const expected: Buffer[] = [];
          for (const [channel, size] of turn) {
            const payload = Buffer.alloc(size, channel);
            writer.transfer(channel, 1, 2, undefined, 0, true, false, payload);
            const transfer = { type: "transfer", handle: 1, deliveryId: 2, messageFormat: 0 } as const;
            expected.push(encodeFrame(channel, { ...transfer, settled: true, more: false }, payload));
          }
          expect(writer.bytesPending).toBe(Buffer.concat(expected).length);
          taken.push({ pieces: writer.take(), expected: Buffer.concat(expected) });
        }
        for (const { pieces, expected } of taken) expect(Buffer.concat(pieces).equals(expected)).toBe(true);
      }),
    );
    const writer = new FrameWriter();
    const payload = Buffer.alloc(2048);
    writer.transfer(1, 0, 0, undefined, 0, true, false, payload);
    expect(writer.take()[1]).toBe(payload);
  });
});

test("an empty frame has no performative", () => {
  const frame = encodeFrame(0);
  expect(frame).toEqual(hex("00000008 02000000"));
  expect(decodeFrame(frame)).toEqual<Frame>({
    type: "amqp",
    channel: 0,
    performative: undefined,
    payload: Buffer.alloc(0),
  });
});
