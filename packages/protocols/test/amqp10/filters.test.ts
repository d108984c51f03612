// Filters of a source as Apache's clients write them, and what a message selector sees of a message.
import { encodeProperties } from "@amqp/codec";
import { type Entries, encodeMessage, Message, symbol, typed, type Value } from "@amqp/codec10";
import { describe, expect, it } from "vitest";
import type { Published } from "../../../core/src/ports/virtual-host.ts";
import { type Filters, readFilters, toAccepts, toFilters } from "../../src/amqp10/links/filters.ts";
import { toStored } from "../../src/message/stored-message.ts";

const described = (descriptor: Value, value: Value): Value => ({ type: "described", descriptor, value });
const SELECTOR = symbol("apache.org:selector-filter:string");
const TOPIC = symbol("apache.org:legacy-amqp-topic-binding:string");
const DIRECT = symbol("apache.org:legacy-amqp-direct-binding:string");

describe("filters", () => {
  it.each([
    ["qpid-jms", symbol("jms-selector"), typed("ulong", 0x0000_468c_0000_0004n)],
    ["qpid-proton", symbol("selector"), SELECTOR],
  ])("take a selector from %s, and tell so as it was written", (_, key, descriptor) => {
    const filter: Entries = [[key, described(descriptor, "a = 1")]];
    expect(readFilters(filter, "topic")).toEqual({
      ...{ key: undefined, selector: "a = 1", noLocal: false, taken: filter },
    });
  });

  it("take the binding key that suits the exchange, and omit unknown ones", () => {
    const filter: Entries = [
      [symbol("t"), described(TOPIC, "a.#")],
      [symbol("d"), described(DIRECT, "a")],
      [symbol("u"), described(symbol("rabbitmq:stream-offset-spec"), "first")],
      [symbol("n"), 5],
    ];
    const read = (kind: "topic" | "direct" | "fanout"): Filters => readFilters(filter, kind) as Filters;
    expect(read("topic")).toMatchObject({ key: "a.#", taken: [filter[0]] });
    expect(read("direct")).toMatchObject({ key: "a", taken: [filter[1]] });
    expect(read("fanout")).toMatchObject({ key: undefined, taken: [] });
  });

  it("take no-local but for shared subscriptions", () => {
    const filter: Entries = [[symbol("no-local"), described(typed("ulong", 0x0000_468c_0000_0003n), [])]];
    expect(readFilters(filter, "topic")).toMatchObject({ noLocal: true, taken: filter });
    expect(readFilters(filter, "topic", true)).toMatchObject({ noLocal: false, taken: [] });
  });

  it("are reported in the form in which clients request them", () => {
    const terms = { exchange: "x", keys: ["#"], selector: "a = 1", noLocal: true };
    expect(readFilters(toFilters(terms), "topic")).toMatchObject({ selector: "a = 1", noLocal: true });
    expect(toFilters({ ...terms, selector: undefined, noLocal: false })).toEqual([]);
  });

  it("name the position of a selector's fault", () => {
    const filter: Entries = [[symbol("s"), described(SELECTOR, "a == 1")]];
    const refused = readFilters(filter, "topic");
    expect(refused).toMatchObject({
      condition: "amqp:invalid-field",
      description: expect.stringContaining("position 2"),
    });
  });
});

describe("a message selector", () => {
  const place = { exchange: "news", routingKey: "a.b" };
  const header = { durable: true, priority: 7 };
  const properties = { messageId: "ID:1", correlationId: typed("ulong", 5n), subject: "order", creationTime: 1_000n };
  const applicationProperties: Entries = [
    ["region", "eu"],
    ["weight", typed("uint", 2_600)],
    ["price", typed("double", 2.5)],
    ["express", true],
  ];
  const { head, payload } = toStored(
    new Message(encodeMessage({ header, properties, applicationProperties, body: Buffer.from("x") })),
  );
  const ours: Published = { ...place, format: "amqp-1.0", properties: head, body: payload };
  const theirs: Published = {
    ...place,
    format: "amqp-0-9-1",
    properties: encodeProperties({
      deliveryMode: 2,
      priority: 7,
      messageId: "ID:1",
      type: "order",
      headers: [
        ["region", { type: "longstr", value: "eu" }],
        ["weight", { type: "int32", value: 2_600 }],
      ],
    }),
    body: Buffer.from("x"),
  };

  const selects = (selector: string): ((published: Published) => boolean) =>
    toAccepts({ selector, noLocal: false }, "") as (published: Published) => boolean;

  it.each([
    "region = 'eu' AND weight BETWEEN 2500 AND 3000",
    "JMSPriority > 4 AND JMSDeliveryMode = 'PERSISTENT'",
    "JMSMessageID = 'ID:1' AND JMSType LIKE 'ord%'",
    "absent IS NULL AND constructor IS NULL",
  ])("selects by %s in both protocols", (selector) => {
    expect([ours, theirs].map(selects(selector))).toEqual([true, true]);
    expect([ours, theirs].map(selects(`NOT (${selector})`))).toEqual([false, false]);
  });

  it("sees every type", () => {
    expect(selects("JMSCorrelationID = 'ID:AMQP_ULONG:5'")(ours)).toBe(true);
    expect(selects("price = 2.5 AND express AND JMSCorrelationID = 5 AND JMSTimestamp = 1000")(ours)).toBe(true);
  });

  it("selects nothing by properties that are malformed, and goes on", () => {
    const broken: Published = { ...ours, properties: Buffer.from("\x00\x53\x74\xff", "latin1"), body: Buffer.alloc(0) };
    expect(selects("region = 'eu'")(broken)).toBe(false);
    expect(selects("region IS NULL")(broken)).toBe(true);
  });
});
