// An owner grants the last place of a queue to one gateway at a time.

import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { Limits } from "../../src/queue/owner/limits.ts";

type Gateway = Parameters<Limits["reserve"]>[0];
const GATEWAYS = { a: fake<Gateway>({}), b: fake<Gateway>({}) };

function stage(maxLength: number) {
  const parts = {
    state: {
      policy: {
        maxLength,
        maxBytes: undefined,
        overflow: undefined,
        deadLetter: undefined,
        keepsDeadLetters: undefined,
      },
    },
    clock: { soon: queueMicrotask },
    jetstream: { outageTimeoutMs: 30_000 },
    changed: vi.fn(),
    hasEnded: () => false,
    conditions: { until: async (holds: () => boolean) => holds() },
  };
  const limits = new Limits(fake(parts), fake({ count: async () => 10 }));
  const reserve = (gateway: keyof typeof GATEWAYS, terms: object = {}) =>
    limits.reserve(
      GATEWAYS[gateway],
      { messages: 1, bytes: 1 },
      { id: 1, reclaim: vi.fn(), isWanted: () => true, ...terms },
    );
  return { limits, reserve };
}

it.for([
  [1, true, "fulfilled"],
  [2, true, "rejected"],
  [2, false, "fulfilled"],
] as const)(
  "if the holder of reservation 1 releases %i, and still wanted it (%s), the next request is %s",
  async ([id, isWanted, status]) => {
    const { limits, reserve } = stage(11);
    const first = reserve("a", { reclaim: () => limits.release(GATEWAYS.a, id), isWanted: () => isWanted });
    expect(await Promise.allSettled([first, reserve("b")])).toMatchObject([
      { value: { room: { messages: 1 }, isAll: true } },
      { status },
    ]);
  },
);

it("far from the limit, each gateway gets half of the unreserved room", async () => {
  const { reserve } = stage(1_110);
  expect([await reserve("a"), await reserve("b"), await reserve("b")]).toMatchObject(
    [50, 25, 25].map((messages) => ({ room: { messages }, isAll: false })),
  );
});
