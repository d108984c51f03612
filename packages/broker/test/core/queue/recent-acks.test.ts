import fc from "fast-check";
import { expect, it } from "vitest";
import { RecentAcks } from "../../../src/core/queue/state/recent-acks.ts";

it("remembers at least the latest 8,192 acknowledgements, no others, and a bounded number", () => {
  const property = fc.property(fc.nat(40_000), fc.integer({ min: 1, max: 5_000 }), (count, lookupEvery) => {
    const acks = new RecentAcks();
    for (let at = 1; at <= count; at++) {
      acks.add(at * 2, 0);
      if (at % lookupEvery > 0) continue;
      expect([acks.has(at * 2), acks.has(Math.max(1, at - 8_191) * 2), acks.has(at * 2 - 1)]).toEqual([
        true,
        true,
        false,
      ]);
    }
    expect(acks.all.length).toBeLessThan(16_384);
  });
  fc.assert(property, { numRuns: 20 });
});

it("remembers a burst of acknowledgements whole, however many messages were unsettled", () => {
  const acks = new RecentAcks();
  for (let at = 1; at <= 50_000; at++) acks.add(at, 50_000 - at);
  expect(acks.has(1)).toBe(true);
});
