import { setTimeout as sleep } from "node:timers/promises";
import {
  type Described,
  encodeMessage,
  fields,
  Message,
  type MessageInput,
  symbol,
  typed,
  type Value,
} from "@amqp/codec10";
import { EvaluationError } from "@amqp/selector";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { DescriptionError } from "../../src/descriptions/description-error.ts";
import { type CorrelationFilter, checkRule, compileRule } from "../../src/descriptions/rule.ts";
import { toComparable, toPropertyValue } from "../../src/descriptions/rule-values.ts";
import { timeToLive } from "../../src/message.ts";

const MESSAGE: Omit<MessageInput, "body"> = {
  messageAnnotations: fields({ "x-opt-partition-key": "p" }),
  properties: { messageId: "m", subject: "order", to: "t", groupId: "s", contentType: "text/plain" },
  applicationProperties: [
    ["Amount", 5],
    ["big", 5_000_000_000n],
    ["ratio", typed("double", 0.5)],
    ["region", "eu"],
    ["paid", true],
  ],
};

const ID = "0a1b2c3d-0000-4000-8000-00000000000f";
/** 19.5 */
const PRICE = typed("decimal128", Buffer.from("303e00000000000000000000000000c3", "hex"));

/** As .NET's client sends its own types. */
function netType(name: string, ticks: bigint): Described {
  return { type: "described", descriptor: symbol(`com.microsoft:${name}`), value: ticks };
}

function message(input: Omit<MessageInput, "body"> = MESSAGE): Message {
  return new Message(encodeMessage({ ...input, body: Buffer.from("body") }));
}

function compile(filter: string | CorrelationFilter, action?: string): ReturnType<typeof compileRule> {
  return compileRule({ name: "r", filter, ...(action !== undefined && { action }), createdAt: 0 });
}

it("the sequence number of a rule does not fall at a restart", async () => {
  const numberAfterStart = async (messages: number): Promise<unknown> => {
    // The query gives each start its own instance of the module.
    const path = `../../src/descriptions/rule-properties.ts?start=${messages}`;
    const { propertiesOf } = await import(/* @vite-ignore */ path);
    return Array.from({ length: messages }, () => propertiesOf(message())("SequenceNumber", "sys")).at(-1);
  };
  const before = await numberAfterStart(400);
  await sleep(2);
  expect(Number(await numberAfterStart(1))).toBeGreaterThan(Number(before));
});

describe("a filter", () => {
  it.each([
    ["1=1", true],
    ["1=0", false],
    ["amount = 5 AND Amount < 6", true],
    ["big > 4999999999", true],
    ["ratio = 0.5 AND paid = TRUE", true],
    ["region LIKE 'e%'", true],
    ["missing = 1", false],
    ["missing IS NULL", true],
    ["sys.Label = 'order' AND sys.MessageId = 'm' AND sys.To = 't'", true],
    ["sys.SessionId = 's' AND sys.PartitionKey = 'p'", true],
    ["sys.ReplyTo IS NULL", true],
  ])("in SQL, %s, says %s", (filter, expected) => {
    expect(compile(filter).matches(message())).toBe(expected);
  });

  it.each([
    [{}, true],
    [{ label: "order", contentType: "text/plain" }, true],
    [{ label: "Order" }, false],
    [{ sessionId: "s", properties: { region: "eu", amount: 5, paid: true } }, true],
    [{ properties: { amount: 6 } }, false],
    [{ properties: { missing: "x" } }, false],
    [{ correlationId: "c" }, false],
  ])("of equal parts, %o, says %s", (filter, expected) => {
    expect(compile(filter).matches(message())).toBe(expected);
  });

  it("knows the system properties that a message has before it is stored", () => {
    const later = typed("timestamp", BigInt(Date.now() + 3_600_000));
    const scheduled = message({
      header: { ttl: 60_000 },
      messageAnnotations: fields({ "x-opt-scheduled-enqueue-time": later, "x-opt-deadletter-source": "q" }),
    });
    for (const filter of [
      "sys.EnqueuedTimeUtc < sys.ExpiresAtUtc AND sys.ExpiresAtUtc < sys.ScheduledEnqueueTimeUtc",
      "sys.TimeToLive LIKE '00:01:00' AND sys.DeliveryCount = 1 AND sys.DeadLetterSource = 'q'",
      "sys.ViaPartitionKey IS NULL AND sys.SequenceNumber > 0",
    ]) {
      expect(compile(filter).matches(scheduled), filter).toBe(true);
    }
  });

  it("takes an id that is a number for a text", () => {
    const numbered = message({ properties: { messageId: typed("ulong", 5n), correlationId: typed("ulong", 6n) } });
    expect(compile("sys.MessageId = '5' AND sys.CorrelationId LIKE '_'").matches(numbered)).toBe(true);
    expect(compile({ messageId: "5", correlationId: "6" }).matches(numbered)).toBe(true);
  });

  it("takes times and durations, those of .NET's client too", () => {
    const filterParameters = {
      "@hour": { type: "duration", value: "PT1H" },
      "@ago": { type: "duration", value: "-PT1H" },
      "@year": { type: "dateTime", value: "2026-01-01T00:00:00Z" },
    };
    const applicationProperties = [
      ["took", netType("timespan", 36_000_000_000n)],
      ["at", netType("datetime-offset", 639_028_224_000_000_000n)],
    ] as const;
    const matches = (filter: string): boolean =>
      compileRule({ name: "r", filter, filterParameters, createdAt: 0 }).matches(message({ applicationProperties }));
    expect(matches("took = @hour AND took > @ago AND at = @year")).toBe(true);
    expect(matches("took < @hour OR at < @year")).toBe(false);
  });

  const typedMessage = message({
    applicationProperties: [
      ["price", PRICE],
      ["small", typed("decimal32", Buffer.from("b20000c3", "hex"))],
      ["id", typed("uuid", ID)],
      ["count", 12],
      ["digits", "12"],
      ["urgent", true],
      ["city", "Oslo"],
      ["lines", "a\nb"],
      ["none", null],
      ["huge", typed("ulong", 1n)],
      ["whole", typed("double", 2)],
      ["letter", typed("char", 120)],
    ],
  });

  it.each([
    "price > 10 AND price * 2 = 39 AND price LIKE '19.5' AND small = -price",
    "sys.To <> 'x' AND sys.To NOT LIKE 'x%' AND sys.Label = NULL AND EXISTS(sys.To)",
    "none NOT IN ('x') AND city NOT IN ('x', NULL) AND NOT none > 1",
    `id = '${ID.toUpperCase()}'`,
    "count LIKE '1%' AND urgent LIKE 'True'",
    "sys.Size > 0 AND sys.SequenceNumber = sys.EnqueuedSequenceNumber",
    "lines NOT LIKE '%' AND lines LIKE '_\n%' AND city LIKE 'Oslo#' ESCAPE '#+'",
    "count = 12 OR city > 1",
    "absent > 'a' OR whole / 0 > count",
  ])("%s matches, as in Azure", (filter) => expect(compile(filter).matches(typedMessage)).toBe(true));

  it.each([
    "digits = 12",
    "urgent = 1",
    "count / 0 = 1",
    "city > 'A'",
    "price > 1.5",
    "huge = 1",
    "letter = 'x'",
    "id = 'x'",
    "count * 9223372036854775807 > 0",
    "city IN (1, 'Oslo')",
  ])("%s fails, as in Azure", (filter) => {
    const rule = compile(filter);
    expect(() => rule.matches(typedMessage)).toThrow(EvaluationError);
  });

  it.each(["sys.Subject IS NULL", "urgent", "TRUE", "absent + 1 IS NULL", "count > .5"])(
    "%s is refused, but works if it is stored",
    (filter) => {
      expect(() => checkRule({ name: "r", filter, createdAt: 0 })).toThrow("expected");
      expect(compile(filter).matches(typedMessage)).toBe(true);
    },
  );

  it.each<[string, Value]>([
    ["whole", typed("double", 2)],
    ["none", null],
    ["letter", typed("char", 120)],
    ["price", PRICE],
  ])("of equal parts takes the property %s from a rule manager", (name, value) => {
    const properties = JSON.parse(JSON.stringify({ [name]: toPropertyValue(value) }));
    expect([typedMessage, message()].map(compile({ properties }).matches)).toEqual([true, false]);
  });

  it("that is no SQL is refused when it is compiled", () => {
    expect(() => compile("amount ==")).toThrow("expected");
  });
});

describe("an action", () => {
  function act(action: string, input?: Omit<MessageInput, "body">): Message {
    const rule = compile("1=1", action);
    if (rule.act === undefined) throw new Error("it has no action");
    const { changed, error } = rule.act(message(input));
    if (error !== undefined) throw error;
    return changed;
  }

  it("sets, adds and removes the application's properties, in whichever case", () => {
    const { applicationProperties, data } = act("SET amount = amount + 1; SET added = 'x'; REMOVE REGION");
    expect(applicationProperties?.map(([name]) => name)).toEqual([
      "big",
      "ratio",
      "paid",
      "RuleName",
      "Amount",
      "added",
    ]);
    expect(new Map(applicationProperties).get("Amount")).toBe(6);
    expect(data).toEqual(Buffer.from("body"));
  });

  it("sets the broker's properties", () => {
    const { properties, header } = act(
      "SET sys.Label = 'changed'; SET sys.ReplyTo = 'r'; SET sys.To = 'other'; SET sys.TimeToLive = '0:0:5'",
    );
    expect(properties).toMatchObject({ subject: "changed", replyTo: "r", messageId: "m", to: "t" });
    expect(header).toMatchObject({ ttl: 5_000 });
  });

  it.each([
    ["'0:2:0'", 120_000],
    ["'00:00:20'", 20_000],
    ["'1:30'", 5_400_000],
    ["'1.02:03:04.5'", 93_784_500],
    ["'1:02:03:04'", 93_784_000],
    ["'60.00:00:00'", 5_184_000_000],
    ["'PT2M'", 120_000],
  ])("sets the time to live %s", (value, milliseconds) => {
    for (const input of [MESSAGE, { ...MESSAGE, header: { ttl: 5 } }])
      expect(timeToLive(act(`SET sys.TimeToLive = ${value}`, input))).toBe(milliseconds);
  });

  it.each([
    ["SET sys.TimeToLive = region", "write a time span"],
    ["SET sys.TimeToLive = '0:61:0'", "write a time span"],
    ["SET sys.TimeToLive = 5", "Invalid cast"],
    ["REMOVE sys.To", "cannot be removed"],
    ["SET amount = region", "not in a correct format"],
    ["SET amount = big", "too large"],
    ["SET other = amount % 0", "divide by zero"],
  ])("%s fails", (action, text) => expect(() => act(action)).toThrow(text));

  it.each<[string, Value, Value]>([
    ["2.5", 0, 2],
    ["3.5", 0, 4],
    ["' 12 '", typed("ubyte", 0), typed("ubyte", 12)],
    ["7", typed("float", 0), typed("float", 7)],
    ["x + TRUE", "is ", "is True"],
    ["'FALSE'", true, false],
    ["x * 2", PRICE, typed("decimal128", Buffer.from("30400000000000000000000000000027", "hex"))],
    [`'{${ID.toUpperCase()}}'`, typed("uuid", ID.replace("a", "b")), typed("uuid", ID)],
    ["x + x", netType("timespan", 7n), netType("timespan", 14n)],
    ["'1970-01-02 00:00'", typed("timestamp", 0n), typed("timestamp", 86_400_000n)],
    ["absent", 1, null],
  ])("SET x = %s keeps the type, and so does a copy", (value, before, after) => {
    const { applicationProperties } = act(`SET x = ${value}; SET y = x`, { applicationProperties: [["X", before]] });
    expect(applicationProperties).toEqual([
      ["RuleName", "r"],
      ["X", after],
      ["y", after],
    ]);
  });

  it("converts between integers, decimals and strings without loss", async () => {
    await fc.assert(
      fc.property(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), (number) => {
        const { applicationProperties } = act("SET d = n; SET d = d / 8", {
          applicationProperties: [
            ["n", number],
            ["d", PRICE],
            ["s", ""],
            ["m", 0n],
          ],
        });
        expect(new Map(act("SET s = d * 8; SET m = s", { applicationProperties }).applicationProperties).get("m")).toBe(
          number,
        );
      }),
    );
  });

  it("copies values that it cannot compute with", () => {
    const changed = act("SET copy = blob", { applicationProperties: [["blob", Buffer.from("b")]] });
    expect(new Map(changed.applicationProperties).get("copy")).toEqual(Buffer.from("b"));
  });

  it("that is empty changes nothing", () => {
    expect(compile("1=1", " ").act).toBeUndefined();
  });
});

describe("a new rule", () => {
  it.each([
    ["int", "five"],
    ["int", "99999999999999999999"],
    ["double", "much"],
    ["double", "1e999"],
    ["dateTime", "soon"],
  ])("has no %s that is %s", (type, value) => {
    const filter = { properties: { amount: { type, value } } };
    expect(() => checkRule({ name: "r", filter, createdAt: 0 })).toThrow(DescriptionError);
    const filterParameters = { "@amount": { type, value } };
    expect(() => checkRule({ name: "r", filter: "1=1", filterParameters, createdAt: 0 })).toThrow(DescriptionError);
  });

  it("keeps each number that a client sends", () => {
    const kept = [5, 2n ** 60n, 2n ** 60n + 1n, typed("double", 0.5), typed("ulong", 7n)].map(toPropertyValue);
    expect(kept.map((value) => value && toComparable(value))).toEqual([5n, 2n ** 60n, 2n ** 60n + 1n, 0.5, 7n]);
  });

  it("has values that JSON keeps", () => {
    const rule = (amount: number) => ({ name: "r", filter: { properties: { amount } }, createdAt: 0 });
    for (const amount of [Number.NaN, Number.POSITIVE_INFINITY]) {
      expect(() => checkRule(rule(amount))).toThrow(`amount is ${amount}`);
    }
    expect(() => checkRule(rule(0.5))).not.toThrow();
  });
});
