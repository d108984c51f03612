// The budget that clients without a login share.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { HANDSHAKE_BUDGET_BYTES, HandshakeBudget } from "../../src/server/handshake-budget.ts";

const MAX_BYTES = HANDSHAKE_BUDGET_BYTES / 4;

it("the connections that stay have never received more than the budget", async () => {
  const charge = fc.tuple(fc.nat(40), fc.nat(2_000_000));
  await fc.assert(
    fc.property(fc.array(charge, { maxLength: 200, size: "max" }), (charges) => {
      const budget = new HandshakeBudget<number>();
      const received = new Map<number, number>();
      for (const [connection, bytes] of charges) {
        if (!budget.has(connection)) budget.add(connection);
        received.set(connection, (received.get(connection) ?? 0) + bytes);
        for (const evicted of budget.charge(connection, "bytes", bytes)) received.delete(evicted);
        expect([...received.values()].reduce((sum, each) => sum + each, 0)).toBeLessThanOrEqual(MAX_BYTES);
      }
    }),
  );
});

it.for([
  ["an old and small one", 1_000, 0],
  ["a new one that is the largest", 400_000, 4_000],
] as const)("%s stays among thousands that fill the budget", ([, bytes, arrival]) => {
  const budget = new HandshakeBudget<number>();
  const evicted: number[] = [];
  for (let connection = 0; connection < 4_500; connection++) {
    budget.add(connection);
    evicted.push(...budget.charge(connection, "bytes", connection === arrival ? bytes : 10_000));
  }
  expect(evicted.length).toBeGreaterThan(2_000);
  expect(evicted).not.toContain(arrival);
});
