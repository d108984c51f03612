// The statements of Azure's articles on the syntax of SQL filters and SQL actions, in their order.
import { encodeMessage, lookup, Message, typed, type Value } from "@amqp/codec10";
import { describe, expect, it } from "vitest";
import { checkRule, compileRule } from "../../src/descriptions/rule.ts";

const MESSAGE = new Message(
  encodeMessage({
    properties: { messageId: "m-1", subject: "invoice", to: "north" },
    applicationProperties: Object.entries<Value>({
      n: 7,
      half: typed("double", 0.5),
      small: typed("ubyte", 7),
      text: "5% off",
      quoted: "it's 日本",
      empty: null,
      pointer: "n",
      pattern: "5!%%",
      größe_٣: 1,
      "a]b c": 2,
      'say "hi"': 3,
      like: 4,
      "urn://a.b/c": 5,
      sent: typed("timestamp", 1_000n),
      due: typed("timestamp", 61_000n),
    }),
    body: Buffer.alloc(0),
  }),
);

/** A filter and its negation both refuse the message if its result is unknown. */
function truthOf(filter: string): boolean | "unknown" {
  const [is, isNot] = [filter, `NOT (${filter})`].map((text) => {
    const rule = { name: "r", filter: text, createdAt: 0 };
    checkRule(rule);
    return compileRule(rule).matches(MESSAGE);
  });
  return is === isNot ? "unknown" : is === true;
}

describe("a filter", () => {
  it.each([
    "n <> 1 AND n != 1 AND n > 6 AND n >= 7 AND n < 8 AND n <= 7",
    "(n + 1) * 2 - 6 / 4 = 15 AND n % 4 = 3 AND -n = -7 AND +n = 7",
    "n IN (1, 3 + 4) AND sys.To NOT IN ('east', 'west')",
    "EXISTS (n) AND EXISTS (empty) AND NOT EXISTS (absent) AND EXISTS (sys.Label)",
    "user.n = 7 AND N = 7 AND sys.messageid = 'm-1' AND Label IS NULL",
    `größe_٣ = 1 AND [a]]b c] = 2 AND "say ""hi""" = 3 AND [like] = 4 AND "urn://a.b/c" = 5`,
    "text LIKE '_% of_' AND text LIKE '5% off%' AND text NOT LIKE '_'",
    "text LIKE '5\\% off' ESCAPE '\\' AND sys.Label NOT LIKE 'in\\%' ESCAPE '\\'",
    "text LIKE pattern ESCAPE '!' AND text LIKE '5' + '%'",
    "9223372036854775807 > 9223372036854775806 AND -9223372036854775808 < 0",
    "0.1 + 0.2 > 0.3 AND 1.25E2 = 125 AND 5.0E-1 = half",
    "TRUE <> FALSE AND quoted = 'it''s 日本'",
    "newid() <> newid()",
    "property('n') = 7 AND p(pointer) = 7 AND p('ha' + 'lf') = 0.5",
    "absent IS NULL AND empty IS NULL AND n IS NOT NULL",
    "small = n AND n = 7.0 AND n / 2 = 3 AND n / 2.0 = 3.5 AND n * half = 3.5",
  ])("%s is true", (filter) => expect(truthOf(filter)).toBe(true));

  it.each([
    ...["absent + 1 = 1", "1 * absent = 1", "-absent = 1", "absent = 1", "1 <> absent", "p('absent') = 1"],
    ...["absent LIKE '%'", "text NOT LIKE absent", "text LIKE '%' ESCAPE absent", "absent IN (1)", "absent NOT IN (1)"],
  ])("%s is unknown", (filter) => expect(truthOf(filter)).toBe("unknown"));

  it.each([
    ["AND", [true, false, "unknown", false, false, false, "unknown", false, "unknown"]],
    ["OR", [true, true, true, true, false, "unknown", true, "unknown", "unknown"]],
  ])("%s has three truth values", (operator, table) => {
    const operands = ["n = 7", "n = 0", "absent = 0"];
    expect(operands.flatMap((left) => operands.map((right) => truthOf(`${left} ${operator} ${right}`)))).toEqual(table);
  });

  it("compares the difference of two times with a parameter", () => {
    const within = (value: string) =>
      compileRule({
        name: "r",
        filter: "due - sent <= @span",
        filterParameters: { "@span": { type: "duration", value } },
        createdAt: 0,
      }).matches(MESSAGE);
    expect([within("PT1M"), within("PT59S")]).toEqual([true, false]);
  });

  it.each(["other.n = 1", "sys.Absent = 1", "_n = 1", "like = 4", "n = 9223372036854775808", "n BETWEEN 1 AND 9"])(
    "%s is refused",
    (filter) => expect(() => truthOf(filter)).toThrow(/expected/),
  );
});

describe("an action", () => {
  function valueAfter(action: string, name: string): Value | undefined {
    const rule = { name: "r", filter: "1=1", action, createdAt: 0 };
    checkRule(rule);
    const { changed, error } = compileRule(rule).act?.(MESSAGE) ?? {};
    if (error !== undefined) throw error;
    return lookup(changed?.applicationProperties, name);
  }

  it.each<[string, string, Value | undefined]>([
    ["SET a = 1, SET b = a + 1; SET c = b + 1 SET d = c + 1;", "d", 4n],
    ["SET user.[new name] = p(pointer)", "new name", 7],
    ["SET n = -(n % 4)", "n", -3],
    ["SET half = 2", "half", typed("double", 2)],
    ["REMOVE n", "n", undefined],
    ["REMOVE absent; SET n = 8", "n", 8],
    ["SET a = absent + 1", "a", null],
    ["SET a = newid() SET a = NULL", "a", null],
  ])("%s changes %s", (action, name, value) => expect(valueAfter(action, name)).toEqual(value));

  it.each(["SET sys.Absent = 1", "SET a = sys.Absent", "REMOVE sys.Absent"])("%s is refused", (action) => {
    expect(() => valueAfter(action, "a")).toThrow(/a system property/);
  });
});
