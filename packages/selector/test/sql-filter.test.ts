// What the SQL filter of AMQP has that the other dialects lack.
import { expect, it } from "vitest";
import { compileSqlFilter, SelectorError } from "../src/index.ts";

const FIELDS: Readonly<Record<string, unknown>> = {
  "p.subject": 'a"b',
  "a.n": 3n,
  "x-id": "0x0AFF",
  Color: "red",
  UTC: 1n,
};

it.for([
  ['p.subject = "a""b"', true],
  ["a.n IN (1, 1 + 2)", true],
  ["[x-id] = 0x0aff", true],
  ["Color > 'blue' AND color IS NULL", true],
  ["UTC() > 1700000000000 AND UTC = 1", true],
  ["Color = 1", false],
] as const)("evaluates %s as %s", ([text, expected]) => {
  expect(compileSqlFilter(text)((name) => FIELDS[name])).toBe(expected);
});

it.for(["", "p.colour = 1", "p.subjects = 1", "h.durable", "sys.Label = 'a'", "newid() = 'a'", "n = @n"])(
  "refuses %j",
  (text) => {
    expect(() => compileSqlFilter(text)).toThrow(SelectorError);
  },
);
