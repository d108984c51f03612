// Messages: sections found by their sizes, kept octet for octet, and changed only where they may be.
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  type Body,
  CodecError,
  dataSectionHead,
  type Entries,
  encodeMessage,
  fields,
  Message,
  type MessageInput,
  type MessagePart,
  peekProperties,
  typed,
  type Value,
} from "../src/index.ts";
import { anyValue, composite, octets } from "./arbitraries.ts";

const hex = (text: string) => Buffer.from(text.replaceAll(/\s+/g, ""), "hex");
const ascii = (text: string) => Buffer.from(text, "latin1").toString("hex");

const value = anyValue.map((item) => item.value);
const entries: fc.Arbitrary<Entries> = fc.array(fc.tuple(value, value), { maxLength: 3 });
const list: fc.Arbitrary<readonly Value[]> = fc.array(value, { maxLength: 3 });
const body: fc.Arbitrary<Body> = fc.oneof(
  fc.array(octets(300), { minLength: 1, maxLength: 3 }).map((it) => ({ type: "data", value: it }) as const),
  fc.array(list, { minLength: 1, maxLength: 3 }).map((it) => ({ type: "amqp-sequence", value: it }) as const),
  value.map((it) => ({ type: "amqp-value", value: it }) as const),
);
const message = fc.record(
  {
    header: composite("header"),
    deliveryAnnotations: entries,
    messageAnnotations: entries,
    properties: composite("properties"),
    applicationProperties: entries,
    body,
    footer: entries,
  },
  { requiredKeys: ["body"] },
) as fc.Arbitrary<MessageInput & { body: Body }>;

const PARTS: readonly MessagePart[] = [
  "header",
  "delivery-annotations",
  "message-annotations",
  "properties",
  "application-properties",
  "body",
  "footer",
];

// Encoded as in AMQP 3.2: header, message annotations, properties, application properties, data.
const GOLDEN = hex(`
  005370 c0 02 01 41
  005372 c1 0a 02 a305${ascii("x-opt")} 5502
  005373 c0 07 02 a103${ascii("id1")} 40
  005374 c1 06 02 a101${ascii("k")} 5401
  005375 a002${ascii("hi")}`);

describe("Message", () => {
  test("golden octets", () => {
    const { header, messageAnnotations, properties, applicationProperties, body: content, data } = new Message(GOLDEN);
    expect(header).toMatchObject({ durable: true, priority: 4, firstAcquirer: false, deliveryCount: 0 });
    expect(messageAnnotations).toEqual(fields({ "x-opt": 2n }));
    expect(properties).toMatchObject({ messageId: "id1", userId: undefined });
    expect(applicationProperties).toEqual([["k", 1]]);
    expect(content).toEqual({ type: "data", value: [Buffer.from("hi")] });
    expect(data).toEqual(Buffer.from("hi"));
  });

  test("law: every section is read as it was written, and the parts in order are the message", async () => {
    await fc.assert(
      fc.property(message, (input) => {
        const encoded = encodeMessage(input);
        const read = new Message(encoded);
        expect(read.body).toEqual(input.body);
        expect(read.bodyType).toBe(input.body.type);
        expect(read.deliveryAnnotations).toEqual(input.deliveryAnnotations);
        expect(read.messageAnnotations).toEqual(input.messageAnnotations);
        expect(read.applicationProperties).toEqual(input.applicationProperties);
        expect(read.footer).toEqual(input.footer);
        if (input.header === undefined) expect(read.header).toBeUndefined();
        else expect(read.header).toMatchObject(input.header);
        if (input.properties === undefined) expect(read.properties).toBeUndefined();
        else expect(read.properties).toMatchObject(input.properties);
        const [first, ...others] = input.body.type === "data" ? input.body.value : [];
        expect(read.data).toEqual(others.length === 0 ? first : undefined);
        expect(Buffer.concat(PARTS.map((part) => read.slice(part)))).toEqual(encoded);
        expect(Buffer.from(read.slice("header", "footer"))).toEqual(encoded);
      }),
    );
  });

  test("law: a patch changes what it names and nothing else, to the octet", async () => {
    const patch = fc.record(
      {
        header: fc.option(composite("header"), { nil: null }),
        deliveryAnnotations: fc.option(entries, { nil: null }),
        messageAnnotations: fc.option(entries, { nil: null }),
      },
      { requiredKeys: [] },
    );
    await fc.assert(
      fc.property(message, patch, (input, change) => {
        const before = new Message(encodeMessage(input));
        const after = new Message(Buffer.concat(before.patched(change)));
        expect(after.slice("properties", "footer")).toEqual(before.slice("properties", "footer"));
        const changed: MessageInput = { ...input, ...withoutNulls(change) };
        expect(Buffer.from(after.octets)).toEqual(encodeMessage(changed));
      }),
    );
    const large = new Message(encodeMessage({ body: Buffer.alloc(5000) }));
    const [, rest] = large.patched({ header: { deliveryCount: 1 } });
    expect(rest?.buffer).toBe(large.octets.buffer);
  });

  test("null and empty sections, a missing body and no octets at all are taken", () => {
    const empty = new Message(hex("005370 45 005371 40 005374 c1 01 00"));
    expect(empty.header).toMatchObject({ priority: 4 });
    expect([empty.deliveryAnnotations, empty.messageAnnotations, empty.applicationProperties]).toEqual([
      [],
      undefined,
      [],
    ]);
    expect([empty.bodyType, empty.body, empty.data]).toEqual([undefined, undefined, undefined]);
    expect(new Message(Buffer.alloc(0)).header).toBeUndefined();
  });

  test.each([
    ["header after properties", "005373 45 005370 45"],
    ["two headers", "005370 45 005370 45"],
    ["data after a value", "005377 40 005375 a000"],
    ["two values", "005377 40 005377 40"],
    ["a section after the footer", "005378 c10100 005375 a000"],
    ["a performative", "005314 45"],
    ["an unknown section", "005379 45"],
    ["no described value", "a000"],
    ["a section cut short", "005375 a005 00"],
  ])("%s is a decode error", (_, octetsOf) => {
    expect(() => new Message(hex(octetsOf))).toThrow(expect.objectContaining({ condition: "amqp:decode-error" }));
  });

  test("what is malformed inside a section shows when it is asked for", () => {
    const spoilt = new Message(hex("005370 c0 03 01 5005 005375 a10178"));
    expect(() => spoilt.header).toThrow(CodecError);
    expect(() => spoilt.body).toThrow(CodecError);
  });

  test("the head of a data section goes before a body written by reference", () => {
    for (const length of [0, 255, 256, 70_000]) {
      const content = Buffer.alloc(length, 1);
      expect(Buffer.concat([dataSectionHead(length), content])).toEqual(encodeMessage({ body: content }));
    }
  });

  test("ids keep their types", () => {
    const ids = [
      "text",
      Buffer.from("octets"),
      typed("ulong", 7n),
      typed("uuid", "f81d4fae-7dec-11d0-a765-00a0c91e6bf6"),
    ];
    for (const messageId of ids) {
      const encoded = encodeMessage({ properties: { messageId, correlationId: messageId }, body: Buffer.alloc(0) });
      expect(new Message(encoded).properties).toMatchObject({ messageId, correlationId: messageId });
    }
  });
});

function withoutNulls(patch: object): object {
  return Object.fromEntries(Object.entries(patch).map(([name, section]) => [name, section ?? undefined]));
}

test("peekProperties reads a message whose body is cut off after its descriptor", async () => {
  await fc.assert(
    fc.property(message, (input) => {
      const whole = new Message(encodeMessage(input));
      const head = whole.octets.subarray(0, whole.slice("header", "application-properties").length + 3);
      expect(peekProperties(head)).toEqual(whole.properties);
    }),
    { seed: 1 },
  );
});
