// Random conditions over random messages: the compiled functions agree with the naive interpreter, in each dialect.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { compileFilter, compileSelector } from "../src/index.ts";
import { type Condition, type Message, print, type Rules, type Scalar, truth, type Value } from "./naive.ts";

const NAMES = ["color", "odd name", "x", "y", "in"];

const strings = fc.string({ unit: fc.constantFrom("a", "b", "%", "_", "'", "5", "é", "🥕", "\n"), maxLength: 6 });
const exact = fc.oneof(fc.bigInt(-3n, 9n), fc.constantFrom(2n ** 63n - 1n, -(2n ** 63n), 2n ** 53n + 1n));
const approximate = fc.oneof(
  fc.integer({ min: -6, max: 6 }).map((halves) => halves / 2),
  fc.double({ noNaN: true, noDefaultInfinity: true }),
);
const scalars: fc.Arbitrary<Scalar> = fc.oneof(strings, exact, approximate, fc.boolean());
const messages: fc.Arbitrary<Message> = fc.dictionary(
  fc.constantFrom(...NAMES),
  fc.oneof({ weight: 9, arbitrary: scalars }, fc.constantFrom(null, Number.NaN, Number.POSITIVE_INFINITY)),
);

/** A node of a tree: `is` and its fields. */
const node = <const Is extends string, Fields>(is: Is, fields: { [F in keyof Fields]: fc.Arbitrary<Fields[F]> }) =>
  fc.record(fields).map((made) => ({ is, ...made }));

const property = node("property", { name: fc.constantFrom(...NAMES) });
const literal = node("literal", { value: scalars });

const values: fc.Arbitrary<Value> = fc.letrec<{ value: Value }>((tie) => ({
  value: fc.oneof(
    { depthSize: "small", withCrossShrink: true },
    property,
    literal,
    node("arithmetic", {
      operator: fc.constantFrom("+", "-", "*", "/", "%"),
      left: tie("value"),
      right: tie("value"),
    }),
    node("negative", { operand: tie("value") }),
  ),
})).value;

/** Conditions whose IN takes these, with BETWEEN where the dialect has it. */
function conditions(items: fc.Arbitrary<Value>, hasBetween: boolean): fc.Arbitrary<Condition> {
  const not = fc.boolean();
  const comparison = node("comparison", {
    operator: fc.constantFrom("=", "<>", "<", "<=", ">", ">="),
    left: values,
    right: values,
  });
  const between = node("between", { not, value: values, low: values, high: values });
  const escaped = node("like", { not, value: values, pattern: strings, by: fc.constantFrom("a", "%", "🥕") });
  const simple: fc.Arbitrary<Condition> = fc.oneof(
    comparison,
    hasBetween ? between : comparison,
    node("in", { not, value: values, list: fc.array(items, { minLength: 1, maxLength: 4 }) }),
    node("like", { not, value: values, pattern: strings }),
    escaped.filter(({ pattern, by }) => !endsInEscape(Array.from(pattern), by)),
    node("null", { not, value: values }),
    node("flag", { value: fc.oneof(property, node("literal", { value: fc.boolean() })) }),
  );
  return fc.letrec<{ condition: Condition }>((tie) => ({
    condition: fc.oneof(
      { depthSize: "small", withCrossShrink: true },
      simple,
      node("not", { operand: tie("condition") }),
      node("and", { left: tie("condition"), right: tie("condition") }),
      node("or", { left: tie("condition"), right: tie("condition") }),
    ),
  })).condition;
}

function endsInEscape(characters: readonly string[], by: string): boolean {
  let index = 0;
  while (index < characters.length) index += characters[index] === by ? 2 : 1;
  return index > characters.length;
}

/** The tokens spaced out, with keywords in lower case, or with little more space than they need. */
const layouts = fc.constantFrom(
  (tokens: readonly string[]) => tokens.join(" "),
  (tokens: readonly string[]) =>
    tokens.map((token) => token.replace(/^[A-Z]+$/, (word) => word.toLowerCase())).join("\n\t"),
  (tokens: readonly string[]) => tokens.join(" ").replaceAll(/ (?=[(),=])(?=(?:[^']*'[^']*')*[^']*$)/g, ""),
);

describe("law: a compiled condition is true exactly where the naive interpreter says so", () => {
  it("as a JMS selector", async () => {
    const rules: Rules = { unlikeTypes: "F", orderedStrings: false, concatenation: false };
    const name = (property: string) => (/^\w$|^color$/.test(property) ? property : `"${property}"`);
    await fc.assert(
      fc.property(
        conditions(literal, true),
        layouts,
        fc.array(messages, { minLength: 3 }),
        (condition, layout, all) => {
          const text = layout(print(condition, name));
          const selects = compileSelector(text);
          for (const message of all) {
            expect(
              selects((asked) => message[asked]),
              text,
            ).toBe(truth(condition, message, rules) === "T");
          }
        },
      ),
      { numRuns: 2_000 },
    );
  });

  it("as a Service Bus filter", async () => {
    const rules: Rules = { unlikeTypes: "U", orderedStrings: true, concatenation: true };
    const name = (property: string) => (property === "x" ? "User.X" : `[${property.toUpperCase()}]`);
    await fc.assert(
      fc.property(
        conditions(values, false),
        layouts,
        fc.array(messages, { minLength: 3 }),
        (condition, layout, all) => {
          const text = layout(print(condition, name));
          const matches = compileFilter(text);
          for (const message of all) {
            expect(
              matches((asked) => message[asked]),
              text,
            ).toBe(truth(condition, message, rules) === "T");
          }
        },
      ),
      { numRuns: 2_000 },
    );
  });
});
