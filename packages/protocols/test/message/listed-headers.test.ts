import { decodeProperties, encodeProperties, type FieldValue, type PropertiesInput } from "@amqp/codec";
import { encodeMessage, Message, symbol, typed } from "@amqp/codec10";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { checkListedHeaders, ListedHeaders } from "../../src/message/listed-headers.ts";
import { toStored } from "../../src/message/stored-message.ts";

const SEEDED = { seed: Number(process.env.AMQP_PROPERTY_SEED ?? 1), numRuns: 300 };
const text = (value: string): FieldValue => ({ type: "longstr", value });
const toNats = (names: readonly string[], properties: PropertiesInput) =>
  new ListedHeaders(names).toNats({ properties: encodeProperties(properties), body: [] });
const fromNats = (names: readonly string[], ...headers: [string, string][]) =>
  decodeProperties(new ListedHeaders(names).fromNats(headers));

describe("the list", () => {
  it.each([
    ...["Nats-Msg-Id", "nats-rollup", "My-Nats-Id", "Amqp-Props", "Amqp10-Head", "Status", "description", "Reply-To"],
    ...["User-Id", "CC", "bcc", "x-death", "x-first-death-queue", "x-delay", "x-delivery-count", "x-acquired-count"],
    ...["x-stream-offset", "x-nats-hops"],
  ])("refuses the reserved name %s", (name) => {
    expect(checkListedHeaders(["tenant", name])).toContain(`${name}, which is reserved`);
  });

  it.each(["", "*", "x-*", "a b", "a:b", "a\r\nb", "größe", "n".repeat(65)])("refuses the name %j", (name) => {
    expect(checkListedHeaders([name])).toContain("which is not 1 to 64 of");
  });

  it("takes 32 names, such as those of the frameworks", () => {
    const names = ["Type", "MT-MessageType", "NServiceBus.EnclosedMessageTypes", "x-tenant", "trace_id", "Account"];
    expect(checkListedHeaders(names)).toBeUndefined();
    expect(checkListedHeaders(Array.from({ length: 33 }, (_, n) => `h${n}`))).toBe("has more than 32 names");
  });
});

describe("towards NATS", () => {
  it("five names stand for properties, and names keep their listed spelling", () => {
    const names = ["content-type", "Content-Encoding", "Message-Id", "Correlation-Id", "Type", "Tenant"];
    const properties = { contentType: "a", contentEncoding: "b", messageId: "c", correlationId: "d", type: "e" };
    const headers = [
      ["TENANT", text("f")],
      ["tenant", text("second")],
      ["secret", text("g")],
    ] as const;
    expect(toNats(names, { ...properties, headers })).toEqual(names.map((name, n) => [name, "abcdef"[n]]));
  });

  it.each<[FieldValue, string | undefined]>([
    [text("a b"), "a b"],
    [text("x".repeat(1_024)), "x".repeat(1_024)],
    [{ type: "bytes", value: Buffer.from("raw") }, "raw"],
    [{ type: "bool", value: false }, "false"],
    [{ type: "int8", value: -3 }, "-3"],
    [{ type: "uint32", value: 7 }, "7"],
    [{ type: "int64", value: 2n ** 60n }, "1152921504606846976"],
    [{ type: "int64-standard", value: 5n }, "5"],
    [text(""), undefined],
    [text(" a"), undefined],
    [text("a "), undefined],
    [text("a\r\nNats-Rollup: all"), undefined],
    [text("a\tb"), undefined],
    [text("größe 1%"), "gr%C3%B6%C3%9Fe 1%25"],
    [text("größe\r\nStatus: 503"), undefined],
    [text("größe "), undefined],
    [text("x".repeat(1_025)), undefined],
    [text("Nats-Msg-IdNats-Msg-Id"), undefined],
    [{ type: "bytes", value: Buffer.of(0, 200) }, undefined],
    [{ type: "double", value: 1.5 }, undefined],
    [{ type: "void", value: null }, undefined],
    [{ type: "array", value: [text("a")] }, undefined],
  ])("value %# crosses as text, or not at all", (field, expected) => {
    expect(toNats(["h"], { headers: [["h", field]] })).toEqual(expected === undefined ? [] : [["h", expected]]);
  });

  it("omits a header beyond 2 KiB, and keeps a later one that fits", () => {
    const long = text("x".repeat(1_000));
    const headers = [
      ["a", long],
      ["b", long],
      ["c", long],
      ["d", text("short")],
    ] as const;
    expect(toNats(["a", "b", "c", "d"], { headers }).map(([name]) => name)).toEqual(["a", "b", "d"]);
  });

  it.each([
    ["data", { body: Buffer.from("bytes") }],
    ["a string", { body: { type: "amqp-value" as const, value: "text" } }],
    ["a list", { body: { type: "amqp-value" as const, value: ["a", "b"] } }],
  ])("reads an AMQP 1.0 message whose body is %s", (_, body) => {
    const message = encodeMessage({
      messageAnnotations: [[symbol("x-zone"), "eu"]],
      properties: { contentType: "text/plain", messageId: typed("ulong", 9n) },
      applicationProperties: [["tenant", typed("int", 4)]],
      ...body,
    });
    const { head, payload } = toStored(new Message(message));
    const listed = new ListedHeaders(["Content-Type", "Message-Id", "Type", "tenant", "x-zone"]);
    expect(Object.fromEntries(listed.toNats({ properties: head, format: "amqp-1.0", body: [payload] }))).toEqual({
      "Content-Type": "text/plain",
      "Message-Id": "9",
      tenant: "4",
      "x-zone": "eu",
    });
  });

  it("never throws, and never writes a line break", async () => {
    const listed = new ListedHeaders(["Content-Type", "h"]);
    const valid = fc.string({ unit: "binary-ascii", maxLength: 20 }).map((value) => {
      return encodeProperties({ contentType: value, headers: [["h", text(value)]] });
    });
    const format = fc.constantFrom("amqp-0-9-1", "amqp-1.0");
    const property = fc.property(fc.oneof(valid, fc.uint8Array()), format, (properties, format) => {
      for (const [, value] of listed.toNats({ properties, format, body: [] })) expect(value).toMatch(/^[ -~]+$/);
    });
    await fc.assert(property, SEEDED);
  });
});

describe("from NATS", () => {
  it("the first value of a listed name counts, in any case", () => {
    const names = ["Content-Type", "Tenant"];
    expect(fromNats(names, ["content-type", "a/b"], ["TENANT", "1"], ["tenant", "2"], ["other", "3"])).toEqual({
      contentType: "a/b",
      headers: [["Tenant", text("1")]],
    });
  });

  it("Nats-Msg-Id supplies a message id only if Message-Id is listed and absent", () => {
    expect(fromNats(["Message-Id"], ["Nats-Msg-Id", "n"])).toEqual({ messageId: "n" });
    expect(fromNats(["Message-Id"], ["Nats-Msg-Id", "n"], ["Message-Id", "m"])).toEqual({ messageId: "m" });
    expect(fromNats(["Type"], ["Nats-Msg-Id", "n"])).toEqual({});
  });

  it("omits a property beyond 255 bytes", () => {
    expect(fromNats(["Type"], ["Type", "x".repeat(255)])).toEqual({ type: "x".repeat(255) });
    expect(fromNats(["Type"], ["Type", "x".repeat(256)])).toEqual({});
  });

  it("a value that has crossed in one direction crosses back unchanged", async () => {
    const listed = new ListedHeaders(["Type", "h"]);
    const property = fc.property(fc.string(), fc.string(), (type, value) => {
      const first = listed.toNats({ properties: encodeProperties({ type, headers: [["h", text(value)]] }), body: [] });
      expect(listed.toNats({ properties: listed.fromNats(first), body: [] })).toEqual(first);
    });
    await fc.assert(property, SEEDED);
  });
});

it("a listed type stands for the header of that name too", () => {
  const listed = new ListedHeaders(["type"]);
  const headers = [["type", text("App.Placed")]] as const;
  expect(listed.toHeaders({ headers })).toEqual([["type", "App.Placed"]]);
  expect(listed.toHeaders({ type: "property", headers })).toEqual([["type", "property"]]);
  expect(listed.toProperties([["Type", "App.Placed"]])).toEqual({ type: "App.Placed", headers });
});

const LONG = "x".repeat(2_000);

it.for<[string, string[], string[]]>([
  ["repeated", ["X-M: a", "X-M: b"], ["X-M: a, b"]],
  ["empty", ["X-E: "], ["X-E: "]],
  ["differing in case", ["x-a: l", "X-A: u"], ["x-a: l", "X-A: u"]],
  ["long", [`Authorization: ${LONG}`, `TENANT: ${LONG}`], [`Authorization: ${LONG}`, `tenant: ${LONG}`]],
  ["too long for a property", [`Type: ${LONG}`], [`Type: ${LONG}`]],
  ["control names in NATS", ["Status: paid", "Description: d"], ["Status: paid", "Description: d"]],
  ["reserved, or properties", ["Nats-Rollup: all", "CC: a", "x-death: b", "Type: c"], []],
  ["beyond 16 KiB", [`a: ${"x".repeat(16_384)}`, "b: 1"], ["b: 1"]],
])("an event's headers that are %s", ([, lines, expected]) => {
  const given = lines.map((line) => line.split(": ") as [string, string]);
  const { headers = [] } = new ListedHeaders(["Type", "tenant"]).toPropertiesWithUnlisted(given);
  expect(headers.map(([name, { value }]) => `${name}: ${value}`)).toEqual(expected);
});
