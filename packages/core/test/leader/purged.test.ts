import { withoutPurged } from "@amqp/topology";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { purgedUpTo } from "../../src/leader/skip.ts";

it("after any purges, a queue has its held and its new messages, and none that was purged", async () => {
  const round = fc.record({
    delivered: fc.nat(3),
    ready: fc.integer({ min: 1, max: 4 }),
    acks: fc.array(fc.nat(8), { maxLength: 4 }),
  });
  const property = fc.property(fc.array(round, { maxLength: 8 }), (rounds) => {
    let queue: Parameters<typeof purgedUpTo>[0] = { from: 0 };
    const [held, purged]: [number[], number[]] = [[], []];
    let end = 0;
    for (const { delivered, ready, acks } of rounds) {
      for (let count = 0; count < delivered; count++) held.push(++end);
      for (const index of acks) held.splice(index, 1);
      const state = { delivered: end, ackPending: held.length, ackFloor: (held[0] ?? end + 1) - 1 };
      for (let count = 0; count < ready; count++) purged.push(++end);
      queue = purgedUpTo(queue, state, end, { at: end, messages: ready });
      const spans = withoutPurged<{ from: number; until?: number }>([{ from: 0 }], queue);
      const has = (sequence: number) =>
        spans.some(({ from, until = sequence }) => from < sequence && sequence <= until);
      expect([...held, end + 1, ...purged].filter(has)).toEqual([...held, end + 1]);
    }
  });
  await fc.assert(property, { seed: 60, numRuns: 300 });
});
