import * as fc from "fast-check";
import { expect, test } from "vitest";
import { readAllPages } from "../src/api/paging.ts";

const names = fc.uniqueArray(fc.nat(150), { maxLength: 120, size: "max" });

test("every entry that exists throughout is read, whatever changes between the pages", async () => {
  const changes = fc.array(fc.record({ deleted: names, created: names }), { maxLength: 3 });
  await fc.assert(
    fc.property(names, changes, fc.integer({ min: 2, max: 40 }), async (initial, pending, pageSize) => {
      let list = initial;
      let lasting = initial;
      let requests = 0;
      const read = await readAllPages(async (offset) => {
        const { deleted = [], created = [] } = pending[requests++ - 1] ?? {};
        lasting = lasting.filter((name) => !deleted.includes(name));
        list = [...new Set([...list.filter((name) => !deleted.includes(name)), ...created])].sort((a, b) => a - b);
        return { entries: list.slice(offset, offset + pageSize).map((name) => [`${name}`, name]), total: list.length };
      });
      expect(lasting.filter((name) => !read.has(`${name}`))).toEqual([]);
    }),
    { seed: 1, numRuns: 300 },
  );
});

test("a list whose pages never join is an error, not a partial result", async () => {
  let next = 0;
  const page = async () => ({ entries: [0, 1, 2].map(() => [`${next++}`, true] as const), total: 10 });
  await expect(readAllPages(page)).rejects.toThrow("changed too fast");
});
