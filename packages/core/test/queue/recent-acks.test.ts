import * as fc from "fast-check";
import { expect, it } from "vitest";
import { RecentAcks } from "../../src/queue/state/recent-acks.ts";
import { TestQueue } from "../rules/queue.ts";

it("remembers at least the latest 8,192 acknowledgements, no others, and a bounded number", async () => {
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
  await fc.assert(property, { numRuns: 20 });
});

it("remembers a burst of acknowledgements whole, however many messages were unsettled", () => {
  const acks = new RecentAcks();
  for (let at = 1; at <= 50_000; at++) acks.add(at, 50_000 - at);
  expect(acks.has(1)).toBe(true);
});

it("remembers the reports of all gateways that join a new owner", () => {
  const queue = new TestQueue();
  for (let gateway = 0; gateway < 8; gateway++)
    queue.join({ acknowledged: Array.from({ length: 10_000 }, (_, index) => gateway * 10_000 + index + 1) });
  expect(queue.acks.all.length).toBe(80_000);
});
