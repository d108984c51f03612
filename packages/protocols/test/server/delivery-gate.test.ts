// A delivery is written only under a lease, and never after another gateway may have requeued it.
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, it, vi } from "vitest";
import { DeliveryGate } from "../../src/server/delivery-gate.ts";

it.for([
  [true, false, [1, 0]],
  [false, false, [0, 1]],
  [undefined, false, [0, 1]],
  [true, true, [0, 0]],
] as const)(
  "held output (still valid: %s, closed: %s) is flushed and voided %j times",
  async ([isValid, isClosed, calls]) => {
    const [flush, voided] = [vi.fn(), vi.fn()];
    const owner = { mayDeliver: false, voided, leaseRestored: vi.fn().mockResolvedValue(isValid) };
    const gate = new DeliveryGate(owner, flush);
    expect([gate.mayWrite(), gate.stopHolding()]).toEqual([true, false]);
    gate.requireLease();
    expect(gate.mayWrite()).toBe(false);
    owner.mayDeliver = true;
    expect(gate.mayWrite()).toBe(false);
    if (isClosed) expect(gate.stopHolding()).toBe(true);
    await nextTurn();
    expect([flush.mock.calls.length, voided.mock.calls.length]).toEqual(calls);
    expect(gate.mayWrite()).toBe(isValid === true);
  },
);
