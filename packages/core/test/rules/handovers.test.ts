// Waiting dead letters share one NATS value with all other handovers.
import type { Handover } from "@amqp/topology";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { countDeaths, deathsOf, withinSize } from "../../src/storage/handovers.ts";

const MAX_PAYLOAD = 1024 * 1024;

function handoverOf(queue: string, steps: readonly number[]): Handover {
  let sequence = 0;
  const deaths = steps.map((step) => {
    sequence += step;
    return [sequence, 1_800_000_000_000 + sequence * 3 - step * 7, queue, step % 3 ? "rejected" : "expired"] as const;
  });
  return { queue, queueId: 1, levels: [[queue, -1, sequence]], marks: [], deaths };
}
const many = handoverOf("orders", Array(18_000).fill(1));

it("keeps 18,000 deaths, and fills the uncompressed list first", () => {
  const [stored] = withinSize([many], MAX_PAYLOAD) as [Handover];
  expect(JSON.stringify(deathsOf(stored))).toBe(JSON.stringify(many.deaths));
  expect(JSON.stringify({ ...stored, packedDeaths: undefined }).length).toBeGreaterThan(MAX_PAYLOAD / 2 - 50);
});

it("ignores a damaged pack, and the sequences that the stream has lost", () => {
  const [stored] = withinSize([many], 4_000) as [Handover];
  expect(deathsOf({ ...stored, levels: [["orders", -1, 100]] })).toHaveLength(100);
  expect(deathsOf({ ...stored, packedDeaths: [[5, "damaged"]] })).toEqual(stored.deaths);
});

it("stays within its size and keeps each queue's first deaths, however often it is rewritten", async () => {
  const steps = fc.array(fc.integer({ min: 1, max: 100_000 }), { maxLength: 200, size: "max" });
  const property = fc.property(
    fc.array(steps, { maxLength: 4 }),
    fc.integer({ min: 500, max: 20_000 }),
    (all, size) => {
      const originals = all.map((each, index) => handoverOf(`q${index}`, each));
      let stored: Handover[] = [];
      for (const next of originals.toReversed()) stored = withinSize([next, ...stored], size);
      expect(JSON.stringify(stored).length).toBeLessThanOrEqual(size * 0.75 + 2);
      for (const [index, each] of stored.entries())
        expect(deathsOf(each)).toEqual(originals[index]?.deaths?.slice(0, countDeaths(each)));
    },
  );
  await fc.assert(property, { seed: Number(process.env.AMQP_PROPERTY_SEED ?? 1), numRuns: 40 });
});
