// LIKE by itself: against the naive one, over more than one word of states, and where a search would go back.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { compileFilter } from "../src/index.ts";
import { isLike } from "./naive.ts";

const like = (value: string, pattern: string): boolean =>
  compileFilter("value LIKE @pattern", { "@pattern": pattern })(() => value);

describe("LIKE", () => {
  it("law: % is any run of characters, _ is one, and the rest is itself", async () => {
    const text = (...units: string[]) => fc.string({ unit: fc.constantFrom(...units), maxLength: 80, size: "max" });
    const pairs = fc.tuple(text("a", "a", "a", "b", "🥕", "\ud83e"), text("a", "a", "a", "b", "_", "%", "%", "🥕"));
    // Of a value's own characters some become wildcards, so that matches are as frequent as misses.
    const derived = fc
      .tuple(
        text("a", "b", "c", "🥕"),
        fc.iterator(fc.constantFrom("", "", "_", "%"), { minLength: Number.POSITIVE_INFINITY }),
      )
      .map(([value, wildcards]): [string, string] => {
        const characters = Array.from(value, (character) => wildcards.next().value || character);
        return [value, characters.join("")];
      });
    let matched = 0;
    await fc.assert(
      fc.property(fc.oneof(pairs, derived), ([value, pattern]) => {
        const expected = isLike(value, pattern);
        matched += expected ? 1 : 0;
        expect(like(value, pattern)).toBe(expected);
      }),
      { numRuns: 2_000 },
    );
    expect(matched).toBeGreaterThan(500);
  });

  it("takes newlines for characters, wherever the % stands", () => {
    for (const pattern of ["a%", "%b", "%\n%", "a_b", "%_%", "a%b"]) expect(like("a\nb", pattern), pattern).toBe(true);
  });

  it("costs by the lengths of value and pattern, not by what they hold", () => {
    const value = "a".repeat(100_000);
    // Each would take a search that goes back millions to billions of steps; a regular expression does not return.
    expect(like(value, "%a%a%a%a%a%a%b")).toBe(false);
    expect(like(value, `%${"a_".repeat(500)}b%`)).toBe(false);
    expect(like(`${value}b`, `%${"a_".repeat(500)}b%`)).toBe(true);
  });
});
