// An owner grants the last place of a queue to one gateway at a time.
import { expect, it, vi } from "vitest";
import { Limits } from "../../src/queue/owner/limits.ts";

function stage(maxLength: number) {
  const parts = {
    state: { policy: { maxLength } },
    clock: { soon: queueMicrotask },
    jetstream: {},
    changed: vi.fn(),
    hasEnded: () => false,
    conditions: { until: async (holds: () => boolean) => holds() },
  };
  const limits = new Limits(parts as never, { count: async () => 10 } as never);
  const reserve = (gateway: string, terms: object = {}) =>
    limits.reserve(
      gateway as never,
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
    const first = reserve("a", { reclaim: () => limits.release("a" as never, id), isWanted: () => isWanted });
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
