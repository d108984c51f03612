import * as fc from "fast-check";
import { expect, it } from "vitest";
import { Cache, cachedBytes, MAX_CACHE_BYTES } from "../src/cache.ts";

it("all caches together stay within the budget, refuse no entry, and return only what was set", async () => {
  const step = fc.record({ cache: fc.nat(9), key: fc.nat(20), bytes: fc.nat(MAX_CACHE_BYTES / 8), clears: fc.nat(9) });
  await fc.assert(
    fc.property(fc.array(step, { minLength: 50, maxLength: 200 }), (steps) => {
      const before = cachedBytes();
      const caches = Array.from({ length: 10 }, () => new Cache<number>(5));
      const latest = new Map<string, number>();
      for (const { cache, key, bytes, clears } of steps) {
        if (clears === 0) caches[cache]?.clear();
        caches[cache]?.set(`${key}`, bytes, bytes);
        latest.set(`${cache} ${key}`, bytes);
        expect(caches[cache]?.get(`${key}`)).toBe(bytes);
        expect(cachedBytes()).toBeLessThanOrEqual(MAX_CACHE_BYTES);
      }
      let held = 0;
      for (const [id, bytes] of latest) {
        const [cache, key = ""] = id.split(" ");
        const value = caches[Number(cache)]?.get(key);
        expect([undefined, bytes]).toContain(value);
        held += value ?? 0;
      }
      expect(held).toBeLessThanOrEqual(cachedBytes());
      for (const cache of caches) cache.clear();
      expect(cachedBytes()).toBeLessThanOrEqual(before);
    }),
  );
});
