import type { Interval } from "@amqp/topology";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { rewound } from "../../src/leader/repair/repair.ts";

const holds = ({ from, until = Number.POSITIVE_INFINITY }: Interval, at: number) => at > from && at <= until;

test("a rewound interval keeps its surviving messages, and takes new ones only if it is open", async () => {
  await fc.assert(
    fc.property(fc.nat(20), fc.option(fc.nat(20)), fc.nat(40), (from, length, end) => {
      const closed = length === null ? {} : { until: from + length };
      const interval: Interval = { from, ...closed, queueId: 1, exchangeId: 1, kind: "direct" };
      for (let at = 1; at <= 50; at++)
        expect(holds(rewound(interval, end), at)).toBe(at <= end ? holds(interval, at) : length === null);
    }),
    { seed: 1 },
  );
});
