// What an error tells, and that there is no other: whatever the text, it is compiled or refused with a SelectorError.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { compileAction, compileFilter, compileSelector, SelectorError } from "../src/index.ts";

function refusal(compile: () => unknown): SelectorError {
  try {
    compile();
  } catch (error) {
    if (error instanceof SelectorError) return error;
    throw error;
  }
  throw new Error("was compiled");
}

describe("SelectorError", () => {
  it.each([
    ["weight > AND x = 1", 9, "a value", "write a name"],
    ["(weight > 1", 11, ")", "close the parenthesis"],
    ["color = 'red", 12, "'", "begins at position 8"],
    ["color == 'red'", 6, "an operator of SQL", "write = to compare"],
    ["x = 1 -- all", 6, "an operator of SQL", "leave comments out"],
    ["a = 1 && b = 2", 6, "an operator of SQL", "write AND"],
    ['color LIKE "red%"', 11, "a literal", "single quotes"],
    ["color = NULL", 8, "a value", "write IS NULL"],
    ["color = red blue", 12, "AND, OR or the end", "single quotes"],
    ["a = 1 AND 5", 10, "a condition", "compare the value"],
    ["x = 9223372036854775808", 4, "a number of 64 bits", "exponent"],
    ["x LIKE 'a!' ESCAPE '!'", 7, "a pattern", "ESCAPE takes one"],
    ["😀 = 1", 0, "a name, a literal or an operator", "double quotes"],
  ])("of a selector: %s", (selector, position, expected, remedy) => {
    const error = refusal(() => compileSelector(selector));
    expect(error).toMatchObject({ position, expected });
    expect(error.remedy).toContain(remedy);
    expect(error.message).toContain(`expected ${expected} at position ${position}, found `);
  });

  it("of a filter names what there is", () => {
    expect(refusal(() => compileFilter("sys.Lable = 'a'"))).toMatchObject({
      position: 4,
      expected: "a system property",
    });
    expect(refusal(() => compileFilter("sys.Lable = 'a'")).remedy).toContain("CorrelationId, Label, MessageId");
    expect(refusal(() => compileFilter("Order.Type = 'a'")).remedy).toContain("in brackets");
    expect(refusal(() => compileFilter("len(a) = 1")).remedy).toContain("exists, newid, property, p");
    expect(refusal(() => compileFilter("a = @b")).message).toContain("found @b");
  });

  it("fits a log line", () => {
    const { message } = refusal(() => compileSelector(`a = 1 "\n\u202e${"x".repeat(1000)}"`));
    expect(message).toContain('found "\\u{a}\\u{202e}xxx');
    expect(message.length).toBeLessThan(200);
  });
});

describe("limits", () => {
  it("are on the length of a text, and on how deep it is nested", () => {
    const long = `${"a = 1 OR ".repeat(454)}a = 1`.padEnd(4096);
    expect(compileSelector(long)(() => 1n)).toBe(true);
    expect(refusal(() => compileSelector(`${long} `)).position).toBe(4096);
    const nested = (depth: number) => `${"NOT (".repeat(depth / 2)}a = 1${")".repeat(depth / 2)}`;
    expect(compileSelector(nested(64))(() => 1n)).toBe(true);
    for (const text of [nested(66), "(".repeat(4000), "- ".repeat(2000), "NOT ".repeat(1000)]) {
      expect(refusal(() => compileSelector(text)).expected).toContain("at most 64 levels");
    }
    expect(refusal(() => compileFilter("p(".repeat(2000))).expected).toContain("at most 64 levels");
  });

  it("leave room for long chains", () => {
    expect(compileSelector(`x = 0${"+1".repeat(2000)}`)(() => 2000n)).toBe(true);
    expect(compileSelector(`x IN (${Array.from({ length: 900 }, (_, id) => id).join()})`)(() => 899n)).toBe(true);
  });
});

describe("law: any text is compiled, or refused with a SelectorError whose position is in it", () => {
  const words =
    "AND OR NOT BETWEEN IN LIKE ESCAPE IS NULL TRUE EXISTS ( ) ( ) , . ; = <> < - + * / % 1 0x 1e5 9e 'a' 'a%' ' \" [ ] a b. sys. user. sys.Label @p newid() p( property( SET REMOVE";
  const soup = fc
    .array(fc.oneof({ weight: 20, arbitrary: fc.constantFrom(...words.split(" ")) }, fc.string({ unit: "binary" })), {
      maxLength: 20,
    })
    .map((parts) => parts.join(" "));
  it.each([
    ["selector", compileSelector],
    ["filter", (text: string) => compileFilter(text, { "@p": 1n })],
    ["action", (text: string) => compileAction(text, { "@p": 1n })],
  ])("%s", async (_name, compile) => {
    await fc.assert(
      fc.property(soup, (text) => {
        let compiled: ReturnType<typeof compile>;
        try {
          compiled = compile(text);
        } catch (error) {
          if (!(error instanceof SelectorError)) throw error;
          expect(error.position).toBeLessThanOrEqual(text.length);
          return;
        }
        for (const value of ["a", 1n, 0.5, true, null, undefined, new Date(Number.NaN), {}]) compiled(() => value);
      }),
      { numRuns: 3_000 },
    );
  });
});
