// Delivery-ids whose link has ended: none is ever missed, also beyond the number that a session remembers individually.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Orphans } from "../src/orphans.ts";

test("every orphan is recognised, and no live or later delivery is taken for one", async () => {
  const firstIds = fc.constantFrom(0, 2 ** 31 - 500, 2 ** 32 - 500);
  const property = fc.property(
    firstIds,
    fc.integer({ min: 1, max: 3_000 }),
    fc.boolean(),
    (first, count, isReversed) => {
      const ids = Array.from({ length: count }, (_, n) => (first + 2 * n) >>> 0);
      const orphans = new Orphans();
      for (const id of isReversed ? ids.toReversed() : ids) orphans.add(id);
      expect(ids.filter((id) => !orphans.overlaps(id, id, 0))).toEqual([]);
      expect(ids.filter((id) => orphans.overlaps(id + 1, id + 1, 1))).toEqual([]);
      const later = (first + 2 * count) >>> 0;
      expect(orphans.overlaps(later, later, 0)).toBe(false);
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 30 });
});
