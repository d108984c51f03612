import { encodeMessage, fields, lookup, Message, typed } from "@amqp/codec10";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { annotate, MessageState } from "../src/annotations.ts";
import { BATCH_FORMAT, messagesOf, timeToLive, toDeadLetter, toDelivered, toStored } from "../src/message.ts";

const BODY = Buffer.from("hello");
const FACTS = { sequence: 7, time: 1_000, deliveryCount: 2, state: MessageState.ACTIVE, timeToLive: 5_000 };

function delivered(octets: Uint8Array, more: object = {}): Message {
  return new Message(Buffer.concat(toDelivered(new Message(octets), { ...FACTS, ...more })));
}

describe("a message", () => {
  it("is stored the same in whichever order a client writes its sections, also in a batch", async () => {
    const whole = new Message(
      encodeMessage({
        header: { durable: true },
        deliveryAnnotations: fields({ "x-opt-lock-token": typed("uuid", "11111111-1111-1111-1111-111111111111") }),
        messageAnnotations: fields({ "x-opt-partition-key": "p" }),
        properties: { messageId: "1" },
        applicationProperties: [["a", 1]],
        body: { type: "data", value: [Buffer.from("2"), Buffer.from("1")] },
        footer: fields({ check: 1 }),
      }),
    );
    // The order of the specification, which the .NET and Java SDKs write.
    const parts = [
      "header",
      "delivery-annotations",
      "message-annotations",
      "properties",
      "application-properties",
      "body",
      "footer",
    ] as const;
    const property = fc.property(fc.shuffledSubarray([...parts], { minLength: parts.length }), (order) => {
      const sent = Buffer.concat(order.map((part) => whole.slice(part)));
      const [batched = BODY] = messagesOf(encodeMessage({ body: sent }), BATCH_FORMAT);
      const stored = toStored(batched);
      expect(Buffer.from(stored.octets)).toEqual(whole.octets);
      expect(delivered(stored.octets).deliveryAnnotations).toBeUndefined();
    });
    await fc.assert(property, { examples: [[[...parts]]] });
    expect(() => toStored(Buffer.concat([whole.octets, whole.slice("header")]))).toThrow("header is not allowed");
  });

  it("that has an id is stored byte for byte", () => {
    const sent = encodeMessage({ header: { durable: true }, properties: { messageId: "1" }, body: BODY });
    expect(toStored(sent).octets).toBe(sent);
  });

  it("without one gets one, and keeps the rest", () => {
    const stored = toStored(
      encodeMessage({ properties: { subject: "s" }, applicationProperties: [["a", 1]], body: BODY, footer: [] }),
    );
    expect(stored.properties).toMatchObject({ subject: "s", messageId: expect.stringMatching(/^[0-9a-f]{32}$/) });
    expect(stored.applicationProperties).toEqual([["a", 1]]);
    expect(stored.data).toEqual(BODY);
  });

  it("of a batch is each of its data sections", () => {
    const messages = ["1", "2"].map((messageId) => encodeMessage({ properties: { messageId }, body: BODY }));
    const batch = encodeMessage({ body: { type: "data", value: messages } });
    expect(messagesOf(batch, BATCH_FORMAT)).toEqual(messages);
    expect(messagesOf(batch, 0)).toEqual([batch]);
  });

  it("is delivered with the service's annotations, in place of its sender's", () => {
    const sent = encodeMessage({
      messageAnnotations: fields({ "x-opt-sequence-number": 99n, "x-opt-partition-key": "p" }),
      body: BODY,
    });
    const { header, messageAnnotations, data } = delivered(sent, { lockedUntil: 3_000.5 });
    expect(header).toMatchObject({ deliveryCount: 2, ttl: 5_000 });
    expect(messageAnnotations?.length).toBe(6);
    expect(lookup(messageAnnotations, "x-opt-partition-key")).toBe("p");
    expect(lookup(messageAnnotations, "x-opt-sequence-number")).toBe(7n);
    expect(lookup(messageAnnotations, "x-opt-enqueued-time")).toEqual(typed("timestamp", 1_000n));
    expect(lookup(messageAnnotations, "x-opt-locked-until")).toEqual(typed("timestamp", 3_000n));
    expect(data).toEqual(BODY);
  });

  it("has the properties that a client changed when it handed it back", () => {
    const sent = encodeMessage({
      applicationProperties: [
        ["a", 1],
        ["b", 2],
      ],
      body: BODY,
    });
    const { applicationProperties } = delivered(sent, { changed: fields({ b: "new", c: true }) });
    expect(applicationProperties).toEqual([
      ["a", 1],
      ["b", "new"],
      ["c", true],
    ]);
  });

  it("expires by its header, or by its properties if the time does not fit there", () => {
    const of = (ttl: number | undefined, properties = {}): number =>
      timeToLive(new Message(encodeMessage({ header: { ttl }, properties, body: BODY })));
    expect(of(undefined)).toBe(Number.POSITIVE_INFINITY);
    expect(of(10)).toBe(10);
    expect(of(0xffff_ffff)).toBe(Number.POSITIVE_INFINITY);
    expect(of(0xffff_ffff, { creationTime: 1_000n, absoluteExpiryTime: 9_000_001_000n })).toBe(9_000_000_000);
  });

  it("goes to the dead-letter queue with the reason, its source and its count", () => {
    const sent = encodeMessage({ applicationProperties: [["a", 1]], body: BODY });
    const dead = toDeadLetter(new Message(sent), "orders", 3, fields({ DeadLetterReason: "why" }));
    expect(lookup(dead.messageAnnotations, "x-opt-deadletter-source")).toBe("orders");
    expect(dead.header).toMatchObject({ deliveryCount: 3 });
    expect(dead.applicationProperties).toEqual([
      ["a", 1],
      ["DeadLetterReason", "why"],
    ]);
  });
});

describe("the annotations of a message", () => {
  const positive = fc.maxSafeInteger().map(Math.abs);

  it("law: is the same with and without annotations of its own", async () => {
    await fc.assert(
      fc.property(positive, positive, positive, (sequence, time, lockedUntil) => {
        const told = { sequence, time, lockedUntil, state: MessageState.ACTIVE };
        const read = (present?: Parameters<typeof annotate>[0]) => {
          const messageAnnotations = annotate(present, told);
          const message = new Message(encodeMessage({ messageAnnotations: [], body: BODY }));
          return new Message(Buffer.concat(message.patched({ messageAnnotations }))).messageAnnotations;
        };
        expect(read()).toEqual(read(fields({ own: 1 }))?.slice(1));
        expect(lookup(read(), "x-opt-sequence-number")).toBe(BigInt(sequence));
        expect(lookup(read(), "x-opt-locked-until")).toEqual(typed("timestamp", BigInt(lockedUntil)));
      }),
    );
  });
});
