import * as fc from "fast-check";
import { expect, it } from "vitest";
import { formerTtlsAfter, MAX_FORMER_TTLS, type TtlHistory, ttlAt } from "../../src/policies/ttl-history.ts";

const FIRST = { upTo: 5, ttl: 1 };

it.for([
  ["a change adds an entry", 3, 0, 9, [FIRST, { upTo: 9, ttl: 2 }]],
  ["a value without messages gets no entry", 3, 0, 5, [FIRST]],
  ["a change that is undone at once leaves no entry", 1, 0, 5, undefined],
  ["an entry ends with its messages", 3, 5, 9, [{ upTo: 9, ttl: 2 }]],
  ["an empty stream needs no history", undefined, 9, 9, undefined],
] as const)("%s", ([, next, above, end, expected]) => {
  expect(formerTtlsAfter({ policy: { ttl: 2 }, formerTtls: [FIRST] }, next, above, end)).toEqual(expected);
});

it("stays bounded, is exact for the latest changes, and never shortens a time to live", async () => {
  const step = fc.record({ published: fc.nat(4), trimmed: fc.nat(1), ttl: fc.option(fc.nat(9), { nil: undefined }) });
  const property = fc.property(fc.array(step, { maxLength: 150, size: "max" }), (steps) => {
    const messages: { sequence: number; ttl: number; changesSince: number }[] = [];
    let queue: TtlHistory = {};
    let above = 0;
    for (const [index, { published, trimmed, ttl }] of steps.entries()) {
      const entered = { ttl: queue.policy?.ttl ?? Number.POSITIVE_INFINITY, changesSince: steps.length - index };
      for (let count = 0; count < published; count++) messages.push({ sequence: messages.length + 1, ...entered });
      above = Math.min(messages.length, above + trimmed);
      const formerTtls = formerTtlsAfter(queue, ttl, above, messages.length);
      queue = { policy: ttl === undefined ? undefined : { ttl }, formerTtls };
    }
    const wrong = messages.slice(above).filter(({ sequence, ttl, changesSince }) => {
      const found = ttlAt(queue, sequence) ?? Number.POSITIVE_INFINITY;
      return changesSince < MAX_FORMER_TTLS ? found !== ttl : found < ttl;
    });
    expect(wrong).toEqual([]);
    expect(queue.formerTtls?.length ?? 0).toBeLessThanOrEqual(MAX_FORMER_TTLS);
  });
  await fc.assert(property);
});
