import { type Described, encodeMessage, fields, Message, type MessageInput, symbol, typed } from "@amqp/codec10";
import { describe, expect, it } from "vitest";
import { DescriptionError } from "../../../src/servicebus/entities/description-error.ts";
import { type CorrelationFilter, checkRule, compileRule } from "../../../src/servicebus/entities/rule.ts";
import { toComparable, toPropertyValue } from "../../../src/servicebus/entities/rule-values.ts";
import { timeToLive } from "../../../src/servicebus/message.ts";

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

  it("knows what the service tells of a message, as far as it does before the message is stored", () => {
    const later = typed("timestamp", BigInt(Date.now() + 3_600_000));
    const scheduled = message({
      header: { ttl: 60_000 },
      messageAnnotations: fields({ "x-opt-scheduled-enqueue-time": later, "x-opt-deadletter-source": "q" }),
    });
    for (const filter of [
      "sys.EnqueuedTimeUtc < sys.ExpiresAtUtc AND sys.ExpiresAtUtc < sys.ScheduledEnqueueTimeUtc",
      "sys.TimeToLive = 60000 AND sys.DeliveryCount = 0 AND sys.DeadLetterSource = 'q'",
      "sys.ViaPartitionKey IS NULL AND sys.SequenceNumber IS NULL",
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

  it("that is no SQL is refused when it is compiled", () => {
    expect(() => compile("amount ==")).toThrow("expected");
  });
});

describe("an action", () => {
  function act(action: string, input?: Omit<MessageInput, "body">): Message {
    const rule = compile("1=1", action);
    if (rule.act === undefined) throw new Error("it has no action");
    return rule.act(message(input));
  }

  it("sets, adds and removes the application's properties, in whichever case", () => {
    const { applicationProperties, data } = act("SET amount = amount + 1; SET added = 'x'; REMOVE REGION");
    expect(applicationProperties?.map(([name]) => name)).toEqual(["big", "ratio", "paid", "amount", "added"]);
    expect(new Map(applicationProperties).get("amount")).toBe(6n);
    expect(data).toEqual(Buffer.from("body"));
  });

  it("sets the broker's properties", () => {
    const { properties, header } = act(
      "SET sys.Label = 'changed'; SET sys.ReplyTo = 'r'; REMOVE sys.To; SET sys.TimeToLive = 5",
    );
    expect(properties).toMatchObject({ subject: "changed", replyTo: "r", messageId: "m", to: undefined });
    expect(header).toMatchObject({ ttl: 5 });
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

  it.each(["'soon'", "'0:61:0'", "TRUE", "1.5"])("is refused with the time to live %s", (value) => {
    const rule = { name: "r", filter: "1=1", action: `SET sys.TimeToLive = ${value}`, createdAt: 0 };
    expect(() => checkRule(rule)).toThrow("write a time span");
  });

  it("fails for a property that cannot be converted", () => {
    expect(() => act("SET sys.TimeToLive = region")).toThrow('sys.TimeToLive cannot be "eu"');
    const input = { applicationProperties: [["blob", Buffer.from("b")]] } as const;
    expect(() => act("SET sys.Label = blob", input)).toThrow("sys.Label takes a text");
  });

  it("removes the broker's properties that are not in the section of properties", () => {
    const input = { ...MESSAGE, header: { ttl: 5 } };
    const { header, messageAnnotations } = act("REMOVE sys.TimeToLive; REMOVE sys.PartitionKey", input);
    expect([header?.ttl, messageAnnotations ?? []]).toEqual([undefined, []]);
  });

  it("copies what it cannot compute with", () => {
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

  it("keeps each number that a client sends, as a number where JavaScript has it", () => {
    const kept = [5, 2n ** 60n, 2n ** 60n + 1n, typed("double", 0.5), typed("ulong", 7n)].map(toPropertyValue);
    expect(kept).toEqual([5, 2 ** 60, { type: "long", value: `${2n ** 60n + 1n}` }, 0.5, 7]);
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
