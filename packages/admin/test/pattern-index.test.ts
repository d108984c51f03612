import { keyMatches } from "@amqp/translator";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { PatternIndex } from "../src/health/applications/routing/pattern-index.ts";

it("the index finds exactly the patterns that match a key", async () => {
  const keyOf = (...words: string[]) =>
    fc.array(fc.constantFrom(...words), { maxLength: 4 }).map((each) => each.join("."));
  await fc.assert(
    fc.property(fc.uniqueArray(keyOf("a", "b", "", "*", "#")), keyOf("a", "b", "", "*", "#"), (patterns, key) => {
      const index = new PatternIndex<string>();
      for (const pattern of patterns) index.set(pattern, pattern);
      expect(index.matching(key).toSorted()).toEqual(patterns.filter((each) => keyMatches("topic", each, key)).sort());
    }),
    { numRuns: 2_000 },
  );
});
