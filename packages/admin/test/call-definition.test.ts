// No client can make a call reach a NATS subject beyond the configured ones.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { parseCall } from "../src/shovels/calls/definition.ts";
import { isReplySubject, toCallSubject, toRoutingKey } from "../src/shovels/calls/subjects.ts";

const SEEDED = { seed: Number(process.env.AMQP_PROPERTY_SEED ?? 1), numRuns: 500 };
const FROM_NATS = { "src-protocol": "nats", "src-subject": "calc.double", "dest-uri": "amqp://", "dest-queue": "rpc" };
const TO_NATS = { "src-uri": "amqp://", "src-queue": "to-math", "dest-protocol": "nats", "dest-subject": "math.>" };

describe("a definition", () => {
  it("has defaults", () => {
    const defaults = { timeoutMs: 30_000, maxPending: 100, reconnectDelayMs: 5_000 };
    expect(parseCall(FROM_NATS)).toMatchObject({ natsEnd: "src", amqp: { queue: "rpc" }, ...defaults });
    expect(parseCall(TO_NATS)).toMatchObject({ natsEnd: "dest", subject: "math.>", ...defaults });
  });

  it.each([
    ...[">", "*", "a.*", "a.>.b", "a>", "", "a..b", "a.", "a b", "a\r\nPUB b 0", "a".repeat(1_025)],
    ...["amqp", "amqp.>", "amqp._.q", "amqp-sb.q.m.due", "amqp-v.shop.>", "$JS.API.>", "$KV.amqp.x", "$SYS.>"],
    ...["_AMQP.>", "_INBOX.>", "_R_.x"],
  ])("refuses the subject %j", (subject) => {
    expect(() => parseCall({ ...FROM_NATS, "src-subject": subject })).toThrow(/^src-subject (must|cannot)/);
    expect(() => parseCall({ ...TO_NATS, "dest-subject": subject })).toThrow(/^dest-subject (must|cannot)/);
  });

  it.each(["", "amqp", "amqp-q", "$KV", "_AMQP.x", "a.>", "a."])("refuses the reply prefix %j", (prefix) => {
    expect(() => parseCall({ ...FROM_NATS, "src-reply-prefix": prefix })).toThrow(/^src-reply-prefix (must|cannot)/);
  });

  it.each([
    [{ ...FROM_NATS, "dest-queue": undefined }, "dest-queue or dest-exchange is missing"],
    [{ ...FROM_NATS, "dest-exchange": "x" }, "are both set"],
    [{ ...FROM_NATS, "dest-exchange-key": "k" }, "dest-exchange-key needs dest-exchange"],
    [{ ...FROM_NATS, "reply-queue": "rpc" }, "reply-queue must name a queue of its own"],
    [{ ...FROM_NATS, "dest-uri": "amqp://other" }, "the AMQP end of a call is on this broker"],
    [{ ...FROM_NATS, "dest-protocol": "nats" }, "dest-protocol"],
    [{ ...FROM_NATS, "src-uri": "nats://other" }, '"src-uri" is not a key of a shovel for calls from NATS'],
    [{ ...FROM_NATS, "call-timeout": 0 }, "call-timeout must be a number of seconds"],
    [{ ...TO_NATS, "src-queue": undefined }, "src-queue is missing"],
    [{ ...TO_NATS, "src-uri": ["amqp://", "amqp:///b"] }, "write one URI"],
    [{ ...TO_NATS, "reply-queue": "r" }, '"reply-queue" is not a key of a shovel for calls to NATS'],
    [{ ...TO_NATS, "src-delete-after": 1 }, "is not a key"],
  ])("refuses %j", (value, reason) => {
    expect(() => parseCall(value)).toThrow(reason);
  });
});

describe("a routing key", () => {
  it.each(["add", "v1.add", "größe", "$JS", "amqp._.q"])("%j stays below the configured subject", (key) => {
    expect(toCallSubject("math.>", key)).toBe(`math.${key}`);
    expect(toRoutingKey("math.>", `math.${key}`)).toBe(key);
  });

  it.each([
    "",
    "*",
    ">",
    "a.*",
    "a.>",
    ".a",
    "a.",
    "a..b",
    "a b",
    "a\tb",
    "a\u00a0b",
    "a\0",
    "a 0\r\n\r\nPUB amqp._.q",
  ])("%j cannot be part of a subject, and a literal subject ignores it", (key) => {
    expect(toCallSubject("math.>", key)).toBeUndefined();
    expect(toCallSubject("math.add", key)).toBe("math.add");
  });

  it("never changes the protocol line", async () => {
    const key = fc.string({
      unit: fc.oneof(fc.constantFrom(...".*> \r\n\tab"), fc.string({ unit: "binary", maxLength: 1 })),
    });
    const isSafe = (key: string) => /^math(\.[^ \t\r\n.*>]+)+$/.test(toCallSubject("math.>", key) ?? "math.refused");
    await fc.assert(fc.property(key, isSafe), SEEDED);
  });

  it("has at most 255 bytes", () => {
    expect(toRoutingKey("math.>", `math.${"k".repeat(255)}`)).toHaveLength(255);
    expect(toRoutingKey("math.>", `math.${"ü".repeat(128)}`)).toBeUndefined();
  });
});

it.each([
  ["_INBOX.abc.1", undefined, true],
  ["_R_.abc.1", undefined, true],
  ["_INBOX_shop.1", undefined, false],
  ["_INBOX_shop.1", "_INBOX_shop", true],
  ["_INBOX_shop2.1", "_INBOX_shop", false],
  ["_INBOX.1", "_INBOX_shop", true],
  ["", undefined, false],
  ["_INBOX", undefined, false],
  ["_INBOX.>", undefined, false],
  [`_INBOX.${"x".repeat(4_000)}`, undefined, false],
  ["amqp._.other", undefined, false],
  ["$KV.amqp.settings", undefined, false],
  ["_AMQP.amqp.x", undefined, false],
])("reply subject %# is allowed only below an inbox prefix", (subject, prefix, isAllowed) => {
  expect(isReplySubject(subject, prefix)).toBe(isAllowed);
});
