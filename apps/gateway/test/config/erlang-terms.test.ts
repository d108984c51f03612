/** The parser of Erlang terms. */
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { parseTerm, type Term, tupleOf } from "../../src/config/rabbitmq/erlang-terms.ts";

const SEEDED = { seed: Number(process.env.AMQP_PROPERTY_SEED ?? 1), numRuns: 300 };

const { term: terms } = fc.letrec<{ term: Term }>((tie) => ({
  term: fc.oneof(
    { maxDepth: 4 },
    fc.string({ unit: fc.constantFrom(..."aé1x %\n\"'\\,.]}>") }),
    fc.array(tie("term"), { maxLength: 3 }),
    fc.array(tie("term"), { maxLength: 3 }).map((tuple) => ({ tuple })),
    fc.tuple(fc.string(), tie("term")).map((entry) => new Map([entry])),
  ),
}));
const blanks = fc.constantFrom("", " ", "\r\n\t", '% a "comment]\n');
const quotes = fc.constantFrom(['"', '"'], ["'", "'"], ['<<"', '"/utf8>>']);

function print(term: Term, blank: string, quote: readonly string[]): string {
  const join = (items: readonly Term[], by: string): string =>
    items.map((item) => blank + print(item, blank, quote) + blank).join(by);
  if (typeof term === "string") return quote.join(term.replace(/["'\\]/g, "\\$&"));
  if (term instanceof Map) return `#{${[...term].map((entry) => join(entry, "=>"))}}`;
  return Array.isArray(term) ? `[${join(term, ",")}]` : `{${join(tupleOf(term) ?? [], ",")}}`;
}

it("reads a printed term back, and refuses it when it is cut off", async () => {
  await fc.assert(
    fc.property(terms, blanks, quotes, fc.nat(), (term, blank, quote, cut) => {
      const text = print([term], blank, quote);
      expect(parseTerm(`${text}.${blank}`)).toEqual([term]);
      expect(() => parseTerm(text.slice(0, 1 + (cut % (text.length - 1))))).toThrow(/^[a-z ]+ at line \d+$/);
    }),
    SEEDED,
  );
});
