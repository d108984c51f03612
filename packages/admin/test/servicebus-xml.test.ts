// Rules and entities as XML: what is written reads back the same, whatever it holds, and attacks read as nothing.
import { DOMParser } from "@xmldom/xmldom";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { entityNode, readProperties } from "../src/http/servicebus/entity-xml.ts";
import { toResource } from "../src/http/servicebus/resource.ts";
import { readRule, ruleNode } from "../src/http/servicebus/rule-xml.ts";
import { childrenOf, readXml, writeXml } from "../src/http/servicebus/xml.ts";

/** What XML can hold. */
const text = fc.string({ unit: "grapheme", minLength: 1 }).map((each) => each.replace(/\p{C}/gu, "\r"));
const value = fc.oneof(
  text,
  fc
    .constantFrom("int", "long", "double", "boolean", "dateTime", "duration")
    .chain((type) => text.map((each) => ({ type, value: each }))),
);
const parameters = fc.dictionary(text, value, { minKeys: 1, maxKeys: 3, noNullPrototype: true });
const optional = <T>(key: string, arbitrary: fc.Arbitrary<T>) =>
  fc.oneof(
    fc.constant({}),
    arbitrary.map((each) => ({ [key]: each })),
  );
const correlation = fc
  .tuple(
    ...["correlationId", "messageId", "to", "replyTo", "label", "sessionId", "contentType"].map((key) =>
      optional(key, text),
    ),
    optional("properties", parameters),
  )
  .map((parts) => ({ filter: Object.assign({}, ...parts) as object }));
const sql = fc.tuple(text, optional("filterParameters", parameters)).map(([filter, more]) => ({ filter, ...more }));

describe("a rule", () => {
  it("law: reads back as it was written", async () => {
    const action = fc
      .tuple(
        text.filter((each) => each.trim() !== ""),
        optional("actionParameters", parameters),
      )
      .map(([each, more]) => ({ action: each, ...more }));
    await fc.assert(
      fc.property(text, fc.oneof(correlation, sql), fc.oneof(fc.constant({}), action), (name, filter, rest) => {
        const rule = { name, ...filter, ...rest, createdAt: 1 };
        const element = readXml(writeXml(ruleNode(rule)));
        if (element === undefined) throw new Error("it is no XML");
        expect({ ...(readRule(element, undefined) as object), createdAt: 1 }).toEqual(rule);
      }),
    );
  });
});

describe("an entity", () => {
  it("law: has the elements of its kind in their order, and gives back what was set", async () => {
    const settable = ["LockDuration", "MaxDeliveryCount", "UserMetadata", "Status", "EnableExpress"];
    await fc.assert(
      fc.property(fc.tuple(...settable.map((name) => optional(name, text))), (parts) => {
        const properties = Object.assign({}, ...parts) as Record<string, string>;
        const entity = { kind: "queue", path: "q", properties, createdAt: 0, updatedAt: 1 } as const;
        const element = readXml(writeXml(entityNode(entity, { host: "h:1" }, undefined)));
        if (element === undefined) throw new Error("it is no XML");
        expect(readProperties(element, "queue")).toMatchObject(properties);
        const names = childrenOf(element).map(({ localName }) => localName);
        expect(names.indexOf("Status")).toBeLessThan(names.indexOf("CreatedAt") + (names.includes("Status") ? 0 : 1));
      }),
    );
  });
});

describe("a document", () => {
  it.each([
    ["that is none", "<a><b></a>"],
    ["with a type, which could name files and multiply texts", '<!DOCTYPE a [<!ENTITY b "c">]><a>&b;</a>'],
    ["of nothing", ""],
  ])("%s is not read", (_, document) => {
    expect(readXml(document)).toBeUndefined();
  });

  it("is not read where that would take minutes", () => {
    const levels = Array.from({ length: 8_000 }, (_, level) => `<a xmlns:n${level}="u">`);
    expect(readXml(`${levels.join("")}${"</a>".repeat(levels.length)}`)).toBeUndefined();
  });

  it("keeps a carriage return", () => {
    expect(readXml(writeXml({ name: "a", attributes: {}, content: "b\r\nc\r" }))?.textContent).toBe("b\r\nc\r");
  });

  it("is XML for others too, whatever a text holds", () => {
    const written = writeXml({ name: "a", attributes: { b: '"<&\n' }, content: "\0]]>\uD800&lt;" });
    const read = new DOMParser().parseFromString(written, "application/xml").documentElement;
    expect(read?.textContent).toBe("\uFFFD]]>\uFFFD&lt;");
  });
});

it.each([
  ["/$namespaceinfo", { kind: "namespace" }],
  ["/%24Resources/Queues", { kind: "queues" }],
  ["/a/b.c", { kind: "entity", path: "a/b.c" }],
  ["/a/b/Subscriptions", { kind: "subscriptions", topic: "a/b" }],
  ["/a/subscriptions/s", { kind: "subscription", topic: "a", path: "a/Subscriptions/s" }],
  ["/a/Subscriptions/s/Rules/", { kind: "rules", topic: "a", subscription: "a/Subscriptions/s" }],
  [
    "/a/Subscriptions/s/rules/%5Bx%5D.y",
    { kind: "rule", topic: "a", subscription: "a/Subscriptions/s", name: "[x].y" },
  ],
  ["/", { kind: "root" }],
  ["/%zz", undefined],
])("the path %s names %j", (path, resource) => {
  expect(toResource(path)).toEqual(resource);
});
