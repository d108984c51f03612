import { encodeProperties } from "@amqp/codec";
import { type Body, encodeMessage, fields, Message, type MessageInput } from "@amqp/codec10";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { Delivery } from "../../../core/src/ports/message.ts";
import { DeliveryEncoder } from "../../src/amqp10/links/delivered.ts";
import { fromStored, headerOf, toStored } from "../../src/message/stored-message.ts";

const octets = fc.uint8Array({ maxLength: 300 }).map((each) => Buffer.from(each));
const optional = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined });
const body: fc.Arbitrary<Body> = fc.oneof(
  fc.record({ type: fc.constant("data" as const), value: fc.array(octets, { minLength: 1, maxLength: 3 }) }),
  fc.record({ type: fc.constant("amqp-value" as const), value: fc.oneof(fc.string({ maxLength: 300 }), fc.integer()) }),
  fc.record({ type: fc.constant("amqp-sequence" as const), value: fc.constant([[1, "a"], []]) }),
);
const input: fc.Arbitrary<MessageInput> = fc.record({
  header: optional(fc.record({ durable: optional(fc.boolean()), ttl: optional(fc.nat()) })),
  messageAnnotations: optional(fc.constant(fields({ "x-opt-a": 1 }))),
  properties: optional(fc.record({ messageId: fc.string() })),
  applicationProperties: optional(fc.constant([["a", true]] as const)),
  body,
  footer: optional(fc.constant(fields({ crc: 1 }))),
});

const delivery = (stored: Partial<Delivery>): Delivery => ({
  ...{
    queue: "q",
    isPending: true,
    sequence: 1,
    exchange: "e",
    routingKey: "k",
    properties: new Uint8Array(2),
    format: "amqp-0-9-1",
  },
  ...{ body: Buffer.from("body"), time: Date.now(), redelivered: false, deliveryCount: 0, settle: () => undefined },
  ...stored,
});

describe("a stored message of AMQP 1.0", () => {
  it("equals the published message byte for byte", async () => {
    await fc.assert(
      fc.property(input, (published) => {
        const message = new Message(encodeMessage(published));
        expect(Buffer.from(fromStored(toStored(message)).octets)).toEqual(Buffer.from(message.octets));
      }),
    );
  });

  it("leaves out the delivery-annotations, which are for the next node alone", () => {
    const message = encodeMessage({
      deliveryAnnotations: fields({ hop: 1 }),
      header: { durable: true },
      body: Buffer.from("b"),
    });
    const expected = encodeMessage({ header: { durable: true }, body: Buffer.from("b") });
    expect(Buffer.from(fromStored(toStored(new Message(message))).octets)).toEqual(expected);
  });

  it.each<[string, MessageInput["body"], string]>([
    ["octets", Buffer.from("hello"), "hello"],
    ["long octets", Buffer.from("a".repeat(300)), "a".repeat(300)],
    ["a text", { type: "amqp-value", value: "hello" }, "hello"],
  ])("shows a NATS client %s as they are", (_, content, payload) => {
    const stored = toStored(new Message(encodeMessage({ properties: { to: "q" }, body: content })));
    expect(Buffer.from(stored.payload).toString()).toBe(payload);
  });

  it("has a body where its publisher left out an empty one", () => {
    const { octets: whole } = new Message(encodeMessage({ properties: { to: "q" }, body: Buffer.alloc(0) }));
    const bare = whole.subarray(0, whole.length - 5);
    expect(Buffer.from(fromStored(toStored(new Message(bare))).octets)).toEqual(Buffer.from(whole));
  });

  it("finds the header whatever the form of its descriptor", () => {
    const header = Buffer.from("0080000000000000007045", "hex"); // a ulong of 8 octets, and an empty list
    const message = new Message(Buffer.concat([header, encodeMessage({ body: Buffer.from("b") })]));
    expect(headerOf(toStored(message).head)).toBeDefined();
  });

  it("distinguishes sent values from defaults", () => {
    const head = (header: MessageInput["header"]) => headerOf(encodeMessage({ header, body: Buffer.alloc(0) }));
    expect(head({ ttl: 5 })).toEqual({ durable: undefined, priority: undefined, ttl: 5 });
    expect(head({ durable: false, priority: 4 })).toEqual({ durable: false, priority: 4, ttl: undefined });
    expect(head(undefined)).toBeUndefined();
  });
});

describe("a delivery", () => {
  const sent = (stored: Partial<Delivery>): Message =>
    new Message(Buffer.concat(new DeliveryEncoder({ isAnnotated: false }).encode(delivery(stored))));

  it("tells of itself in the header, and hands on the bare message as it was", async () => {
    await fc.assert(
      fc.property(input, fc.nat(5), (published, deliveryCount) => {
        const message = new Message(encodeMessage(published));
        const { head, payload } = toStored(message);
        const stored = {
          format: "amqp-1.0",
          properties: head,
          body: payload,
          deliveryCount,
          redelivered: deliveryCount > 0,
        } as const;
        const received = sent(stored);
        expect(received.header).toMatchObject({ deliveryCount, firstAcquirer: deliveryCount === 0 });
        expect(Buffer.from(received.slice("message-annotations", "footer"))).toEqual(
          Buffer.from(message.slice("message-annotations", "footer")),
        );
      }),
    );
  });

  it("is the same octets whether one like it went before or not", async () => {
    const kind = fc.record({
      properties: fc.constantFrom(...[{}, { messageId: "m" }].map((each) => encodeProperties(each))),
      format: fc.constant("amqp-0-9-1" as const),
      body: fc.constantFrom("", "a", "b", "c".repeat(300)).map((text) => Buffer.from(text)),
      deliveryCount: fc.nat(1),
      redelivered: fc.boolean(),
      routingKey: fc.constantFrom("k", "l"),
    });
    await fc.assert(
      fc.property(fc.array(kind, { maxLength: 30 }), (stored) => {
        const encoder = new DeliveryEncoder({ isAnnotated: false });
        for (const each of stored) {
          const octets = Buffer.concat(encoder.encode(delivery(each)));
          expect(octets).toEqual(Buffer.concat(new DeliveryEncoder({ isAnnotated: false }).encode(delivery(each))));
          expect(Buffer.from(new Message(octets).data ?? [])).toEqual(each.body);
        }
      }),
    );
  });

  it("takes the time that it waited off its time to live", () => {
    const { head, payload } = toStored(new Message(encodeMessage({ header: { ttl: 60_000 }, body: Buffer.from("b") })));
    const { header } = sent({ format: "amqp-1.0", properties: head, body: payload, time: Date.now() - 50_000 });
    expect(header?.ttl).toBeLessThanOrEqual(10_000);
  });

  it("is a message whatever a NATS client wrote for its properties", async () => {
    await fc.assert(
      fc.property(
        octets,
        octets,
        fc.constantFrom("amqp-0-9-1" as const, "amqp-1.0" as const),
        (properties, payload, format) => {
          const message = sent({ format, properties, body: payload });
          expect(message.bodyType).toBeDefined();
        },
      ),
    );
  });
});
