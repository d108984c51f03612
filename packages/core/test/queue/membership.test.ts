// An owner drops a message only on proof that it is not in the queue.

import { setImmediate as nextTurn } from "node:timers/promises";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { loadSome } from "../../src/queue/owner/evicted.ts";
import { Membership } from "../../src/queue/owner/membership.ts";
import { StreamFacts } from "../../src/reader/stream-facts.ts";

it.for([
  [true, false, true, true],
  [false, true, false, false],
  [false, false, false, undefined],
  [false, true, true, undefined],
] as const)(
  "a message that is bound (%s), after a sync (%s), during an unbind (%s), is inside: %s",
  async ([holds, isSynced, isUndecided, isInside]) => {
    const sync = async () => (isSynced ? undefined : Promise.reject(new Error("away")));
    const decided = vi.fn();
    const parts = {
      topology: { sync, holds: () => holds, isUndecided: () => isUndecided },
      state: { decided },
      changed: vi.fn(),
      hasEnded: () => true,
      conditions: {},
    };
    new Membership(fake(parts), fake({ name: "q" })).decide(fake({ sequence: 1 }), "subject");
    await nextTurn();
    expect(decided.mock.lastCall?.[1].isInside).toBe(isInside);
  },
);

it.for([
  ["stored", 1, 0],
  ["deleted", 0, 1],
  ["settled", 0, 0],
  ["unanswered", 0, 0],
] as const)(
  "an evicted message that is %s is loaded %i times and reported %i times",
  async ([fate, loads, reports]) => {
    const has = vi
      .fn()
      .mockReturnValueOnce(true)
      .mockReturnValue(fate !== "settled");
    const readMessage = vi.fn().mockResolvedValue(fate === "stored" ? {} : undefined);
    if (fate === "unanswered") readMessage.mockRejectedValue(new Error("away"));
    const [loaded, unreadable] = [vi.fn(), vi.fn()];
    const parts = { state: { unsettled: { has }, loaded }, jetstream: { readMessage }, hasEnded: () => false };
    const [{ status }] = await Promise.allSettled([
      loadSome(fake(parts), fake({ unreadable }), fake([{ sequence: 1, message: undefined }]), () => true),
    ]);
    expect(status).toBe(fate === "unanswered" ? "rejected" : "fulfilled");
    expect([loaded.mock.calls.length, unreadable.mock.calls.length]).toEqual([loads, reports]);
  },
);

it.for<[number, object, number | undefined]>([
  [4, { mayHaveDeposedLeader: true }, 4],
  [5, { next: 5 }, undefined],
  [5, { next: 6 }, 5],
  [5, { next: 6, mayHaveDeposedLeader: true }, undefined],
  [9, {}, 9],
  [9, { count: 1 }, undefined],
  [10, {}, undefined],
])("in a stream from 5 to 9, the missing message %i with %j is deleted up to %s", async ([sequence, change, upTo]) => {
  const scene = {
    firstSequence: 5,
    lastSequence: 9,
    next: undefined,
    count: 0,
    mayHaveDeposedLeader: undefined,
    ...change,
  };
  const facts = new StreamFacts(
    fake({
      streamState: async () => scene,
      nextAbove: async () => scene.next,
      count: async () => scene.count,
    }),
  );
  if (upTo === undefined) await expect(facts.deletedUpTo(sequence)).rejects.toThrow("does not return");
  else expect(await facts.deletedUpTo(sequence)).toBe(upTo);
});
