import { decodeProperties, encodeProperties, type FieldTable, type FieldValue, type Properties } from "@amqp/codec";
import { type Entries, encodeMessage, fields, lookup, Message, type MessageInput, symbol, typed } from "@amqp/codec10";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { toAmqp10, toAmqp091 } from "../../src/message/convert.ts";
import { toStored } from "../../src/message/stored-message.ts";

const text = (maxLength = 20) => fc.string({ unit: "grapheme", maxLength });
const ascii = fc.string({ unit: "grapheme-ascii", maxLength: 20 });
const octets = fc.uint8Array({ maxLength: 30 }).map((each) => Buffer.from(each));
const seconds = fc.bigInt({ min: 0n, max: 2n ** 40n });
const optional = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined });

/** Values of headers that both protocols have. */
const leaf: fc.Arbitrary<FieldValue> = fc.oneof(
  fc.record({ type: fc.constant("bool" as const), value: fc.boolean() }),
  fc.record({
    type: fc.constantFrom("int8" as const, "int16" as const, "int32" as const),
    value: fc.integer({ min: -128, max: 127 }),
  }),
  fc.record({ type: fc.constantFrom("uint8" as const, "uint16" as const, "uint32" as const), value: fc.nat(255) }),
  fc.record({ type: fc.constant("int64" as const), value: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }) }),
  fc.record({ type: fc.constant("double" as const), value: fc.double({ noNaN: true }) }),
  fc.record({ type: fc.constant("longstr" as const), value: text() }),
  fc.record({ type: fc.constant("bytes" as const), value: octets }),
  fc.record({ type: fc.constant("timestamp" as const), value: seconds }),
  fc.constant({ type: "void", value: null } as const),
);
const name = text(12).filter(
  (each) => each !== "" && !/^x-(opt-header-|exchange$|routing-key$|basic-type$|(message|correlation)-id$)/.test(each),
);
const table = (value: fc.Arbitrary<FieldValue>): fc.Arbitrary<FieldTable> =>
  fc.uniqueArray(
    fc.tuple(
      fc.oneof(
        name,
        name.map((each) => `x-${each}`),
      ),
      value,
    ),
    { maxLength: 5, selector: ([key]) => key },
  );
const field: fc.Arbitrary<FieldValue> = fc.oneof(
  { weight: 4, arbitrary: leaf },
  fc.record({ type: fc.constant("array" as const), value: fc.array(leaf, { maxLength: 3 }) }),
  fc.record({ type: fc.constant("table" as const), value: table(leaf) }),
);

const properties: fc.Arbitrary<Properties> = fc
  .record({
    contentType: optional(ascii),
    contentEncoding: optional(ascii),
    headers: optional(table(field)),
    deliveryMode: optional(fc.constantFrom(1, 2)),
    priority: optional(fc.nat(255)),
    correlationId: optional(text()),
    replyTo: optional(text()),
    expiration: optional(fc.nat(2 ** 32 - 1).map(String)),
    messageId: optional(
      fc.oneof(
        text(),
        fc.uuid().map((uuid) => `urn:uuid:${uuid}`),
      ),
    ),
    timestamp: optional(seconds),
    type: optional(text().filter((type) => type !== "amqp-1.0")),
    userId: optional(text()),
    appId: optional(text()),
  })
  .map((all) => Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined)));

/** Headers in another order are the same. */
function sorted({ headers = [], ...rest }: Properties): unknown {
  return { ...rest, headers: Object.fromEntries(headers) };
}

describe("a message of AMQP 0-9-1", () => {
  it("comes back from AMQP 1.0 with all that has a place there", async () => {
    await fc.assert(
      fc.property(properties, octets, (published, body) => {
        const there = toAmqp10({ properties: encodeProperties(published), body }, "e", "k");
        const back = toAmqp091(toStored(there));
        expect(sorted(decodeProperties(back.properties))).toEqual(sorted(published));
        expect(Buffer.from(back.body)).toEqual(body);
      }),
    );
  });

  it("reaches AMQP 1.0 as RabbitMQ hands it out", () => {
    const headers: FieldTable = [
      ["region", { type: "longstr", value: "eu" }],
      ["x-retry", { type: "int32", value: 3 }],
      ["list", { type: "array", value: [{ type: "int32", value: 1 }] }],
    ];
    const published = encodeProperties({
      ...{
        contentType: "text/plain",
        deliveryMode: 2,
        priority: 5,
        expiration: "60000",
        messageId: "m",
        type: "order",
      },
      ...{ correlationId: "urn:uuid:01234567-89ab-cdef-0123-456789abcdef", timestamp: 10n, userId: "guest", headers },
    });
    const message = toAmqp10({ properties: published, body: Buffer.from("hello") }, "orders", "new");
    expect(message.header).toMatchObject({ durable: true, priority: 5, ttl: 60_000 });
    expect(message.properties).toMatchObject({
      ...{ contentType: "text/plain", messageId: "m", subject: "order", creationTime: 10_000n },
      ...{
        correlationId: { type: "uuid", value: "01234567-89ab-cdef-0123-456789abcdef" },
        userId: Buffer.from("guest"),
      },
    });
    expect(message.applicationProperties).toEqual([["region", "eu"]]);
    const annotations = message.messageAnnotations;
    expect(lookup(annotations, "x-exchange")).toBe("orders");
    expect(lookup(annotations, "x-routing-key")).toBe("new");
    expect(lookup(annotations, "x-basic-type")).toBe("order");
    expect(lookup(annotations, "x-retry")).toBe(3);
    expect(lookup(annotations, "x-opt-header-list")).toEqual([1]);
    expect(message.data?.toString()).toBe("hello");
  });

  it.each<[string | undefined, FieldValue, unknown, unknown]>([
    ["call-1", { type: "longstr", value: "trace-7" }, "call-1", "trace-7"],
    ["call-1", { type: "longstr", value: "call-1" }, "call-1", "call-1"],
    [undefined, { type: "int32", value: 5 }, undefined, 5],
    // As a client answers that hands on the headers of a request from AMQP 1.0.
    ["5", { type: "int8", value: 5 }, typed("ulong", 5n), undefined],
  ])(
    "with the correlation-id %s and the header x-correlation-id %o has both",
    (correlationId, field, id, annotation) => {
      const published = encodeProperties({ correlationId, headers: [["x-correlation-id", field]] });
      const message = toAmqp10({ properties: published, body: Buffer.alloc(0) }, "", "q");
      expect(message.properties?.correlationId).toEqual(id);
      expect(lookup(message.messageAnnotations, "x-correlation-id")).toEqual(annotation);
    },
  );

  it("without properties has no more than the annotations of where it was published", () => {
    const message = toAmqp10({ properties: new Uint8Array(2), body: Buffer.from("a") }, "", "q");
    expect([message.header, message.properties, message.applicationProperties]).toEqual([
      undefined,
      undefined,
      undefined,
    ]);
  });

  it("whose headers repeat a name keeps the first, as a map may hold it once", () => {
    const headers: FieldTable = [
      ["a", { type: "int32", value: 1 }],
      ["a", { type: "int32", value: 2 }],
    ];
    const message = toAmqp10({ properties: encodeProperties({ headers }), body: Buffer.alloc(0) }, "", "q");
    expect(message.applicationProperties).toEqual([["a", 1]]);
  });
});

describe("a message of AMQP 1.0", () => {
  const round = (input: MessageInput): Message => {
    const { properties: octetsOf, body } = toAmqp091(toStored(new Message(encodeMessage(input))));
    return toAmqp10({ properties: octetsOf, body }, "", "");
  };
  const ids = fc.oneof(
    text(300).filter((id) => !id.startsWith("urn:uuid:")),
    octets,
    fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }).map((value) => typed("ulong", value)),
    fc.uuid().map((value) => typed("uuid", value)),
  );

  it("comes back from AMQP 0-9-1 with its ids in their types", async () => {
    await fc.assert(
      fc.property(ids, ids, (messageId, correlationId) => {
        const back = round({ properties: { messageId, correlationId }, body: Buffer.alloc(0) });
        expect(back.properties).toMatchObject({ messageId, correlationId });
      }),
    );
  });

  it.each([
    { type: "amqp-value", value: ["a", 1, null] },
    { type: "amqp-value", value: "text" },
    { type: "amqp-sequence", value: [[1, 2], ["b"]] },
  ] as const)("with a body of $type reaches AMQP 0-9-1 as its encoding, and comes back", (body) => {
    const message = new Message(encodeMessage({ properties: { messageId: "m" }, body }));
    const old = toAmqp091(toStored(message));
    expect(decodeProperties(old.properties)).toMatchObject({ type: "amqp-1.0", messageId: "m" });
    expect(Buffer.from(old.body)).toEqual(Buffer.from(message.slice("body")));
    expect(toAmqp10(old, "", "").body).toEqual(body);
  });

  it("joins the sections of its data", () => {
    const message = new Message(encodeMessage({ body: { type: "data", value: [Buffer.from("a"), Buffer.from("b")] } }));
    expect(Buffer.from(toAmqp091(toStored(message)).body).toString()).toBe("ab");
  });

  it("reaches AMQP 0-9-1 without the values that a table cannot hold", () => {
    const messageAnnotations: Entries = fields({ "x-a": 1, b: 2 });
    const applicationProperties: Entries = [
      ["c", typed("ulong", 2n ** 64n - 1n)],
      ["long".repeat(100), 1],
      [symbol("d"), typed("timestamp", -1n)],
    ];
    const stored = toStored(
      new Message(encodeMessage({ messageAnnotations, applicationProperties, body: Buffer.alloc(0) })),
    );
    expect(decodeProperties(toAmqp091(stored).properties)).toEqual({
      headers: [
        ["x-a", { type: "int32", value: 1 }],
        ["c", { type: "longstr", value: "18446744073709551615" }],
        ["d", { type: "int64", value: -1n }],
      ],
    });
  });
});
