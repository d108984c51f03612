// Prefetch: how many deliveries may be unacknowledged, whatever the order of what happens.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Prefetch } from "../../../src/amqp091/channel/prefetch.ts";

type Step = { readonly kind: "limit"; readonly count: number } | { readonly kind: "deliver" | "settle" };

const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({ kind: fc.constant("limit" as const), count: fc.nat(5) }),
  fc.constant<Step>({ kind: "deliver" }),
  fc.constant<Step>({ kind: "deliver" }),
  fc.constant<Step>({ kind: "settle" }),
);

describe("Prefetch", () => {
  it("law: out + left = limit; nothing goes out before it is opened; 0 is unlimited", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 100 }), (steps) => {
        const prefetch = new Prefetch();
        let limit: number | undefined;
        let out = 0;
        for (const one of steps) {
          if (one.kind === "limit") {
            limit = one.count;
            prefetch.limit(one.count);
          } else if (one.kind === "deliver") {
            if (prefetch.credit.left <= 0) continue;
            prefetch.credit.take();
            prefetch.delivered();
            out++;
          } else if (out > 0) {
            out--;
            prefetch.settled(1);
          }
          expect(prefetch.out).toBe(out);
          if (limit === undefined) expect(prefetch.credit.left).toBe(0);
          else if (limit > 0) expect(prefetch.credit.left).toBe(limit - out);
          else expect(prefetch.credit.left).toBeGreaterThan(2 ** 40);
        }
      }),
    );
  });

  it("wakes who waits exactly when there is credit again", () => {
    const prefetch = new Prefetch();
    let woken = 0;
    prefetch.credit.join({ credited: () => woken++ });
    prefetch.limit(1);
    expect(woken).toBe(1);
    prefetch.credit.take();
    prefetch.delivered();
    prefetch.limit(1);
    expect(woken).toBe(1);
    prefetch.settled(1);
    expect(woken).toBe(2);
  });
});
