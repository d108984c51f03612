// A deletion removes only what its client has asked for, and returns the other messages.
import { describe, expect, it, vi } from "vitest";
import { deleteEntities, deleteEntity, empty } from "../src/entities/deletion.ts";
import { Expiry } from "../src/expiry.ts";
import { batchDeleteMessages } from "../src/operations/deletion.ts";
import { findScheduled } from "../src/queue/schedule.ts";

it.for([
  ["all are old enough", {}, [1, 2, 3], [], 3],
  ["one is too new", { latest: 2 }, [1, 2], [3], 2],
  ["one is wanted", { most: 1 }, [1], [], 1],
  ["a lock is lost", { lost: 2 }, [1, 2, 3], [], 2],
  ["the client has left", { signal: AbortSignal.abort() }, [], [1, 2, 3], "failed"],
  ["the pull is lost", { reason: "lost" }, [1, 2, 3], [], "failed"],
] as const)("a batch delete of three messages when %s", async ([, change, completed, requeued, count]) => {
  const { most, latest, lost, reason, signal } = {
    most: 9,
    latest: 3,
    lost: 0,
    reason: "empty",
    signal: undefined,
    ...change,
  };
  const settlement = { complete: vi.fn(async (time: number) => time !== lost), requeue: vi.fn() };
  const pull = (sink: Record<"message" | "ended", (...args: unknown[]) => void>) => ({
    drain: vi.fn(),
    request(wanted: number) {
      for (const time of [1, 2, 3].slice(0, wanted)) sink.message({ time });
      if (wanted > 3) sink.ended(wanted - 3, reason);
    },
  });
  const queue = {
    settlement,
    pull,
    open: vi.fn(),
    requeueAll: settlement.requeue,
    take: async ({ time }: { time: number }) => ({ held: time }),
  };
  const body = { has: () => true, text: vi.fn(), number: (name: string) => (name === "message-count" ? most : latest) };
  const entity = { receivedFrom: () => queue, signal, store: { discarded: vi.fn() } };
  const [answer] = await Promise.allSettled([batchDeleteMessages.run(body as never, entity as never)]);
  expect(answer).toMatchObject(
    count === "failed" ? { status: "rejected" } : { value: { body: [["message-count", count]] } },
  );
  expect(settlement.complete.mock.calls.flat()).toEqual(completed);
  expect(settlement.requeue.mock.calls.flat(2).map(({ time }) => time)).toEqual(requeued);
});

describe("in a stream of nine messages", () => {
  const RECORD = { kind: "topic", path: "t" };
  const storeOf = () => ({
    root: "sb",
    state: async () => ({ lastSequence: 9 }),
    consumers: { deleteAll: vi.fn() },
    subjects: vi.fn(),
    purge: vi.fn(),
    append: vi.fn(async () => 1),
    catchUp: vi.fn(),
    discarded: vi.fn(),
  });
  const recordsWith = (faults: object) => ({
    inTurn: (_: string, work: () => unknown) => work(),
    read: vi.fn().mockResolvedValueOnce(RECORD),
    write: async () => true,
    writeAll: async () => [],
    subscriptions: () => [],
    follow: vi.fn(),
    get: vi.fn(),
    remove: vi.fn(),
    ...faults,
  });

  it.for([
    ["nothing interferes", {}, true, true],
    ["the verdict has lapsed", {}, false, false],
    ["its record has changed", { write: async () => false, writeAll: async (all: unknown) => all }, true, false],
    ["it was created again meanwhile", { get: () => RECORD }, true, false],
  ] as const)("the deletion of an entity purges only on proof: %s", async ([, faults, holds, isPurged]) => {
    for (const [remove, what] of [
      [deleteEntity, "t"],
      [deleteEntities, [RECORD]],
    ] as const) {
      const [store, records] = [storeOf(), recordsWith(faults)];
      await remove(what as never, records as never, store as never, { verdict: { holds: () => holds } } as never);
      expect(store.purge.mock.calls).toEqual(isPurged ? [["sb.t.>", 10]] : []);
      expect(records.remove.mock.calls.flat(2)).toEqual(isPurged ? ["t"] : []);
    }
  });

  it("an idle entity stays if it is used at the last moment", async () => {
    const deletion = { verdict: { holds: () => true }, mayEnd: () => false };
    expect(await deleteEntity("t", recordsWith({}) as never, storeOf() as never, deletion as never)).toBe(false);
  });

  it("emptying an entity spares other entities and later messages", async () => {
    const store = storeOf();
    store.subjects
      .mockResolvedValueOnce([
        ["sb.q.m.a", 1],
        ["sb.q.s.a", 1],
        ["sb.other.m.a", 1],
      ])
      .mockResolvedValue([]);
    await empty((token) => token === "q", store as never);
    expect(store.purge.mock.calls).toEqual([["sb.q.m.>", 10]]);
  });
});

it("the expiry spares locked messages, locked sessions, and scheduled and young messages", async () => {
  const listed = [
    ["active", 0],
    ["active", 0],
    ["session.held", 0],
    ["scheduled.a", 0],
    ["active", 9_000],
  ].map(([state, time], index) => ({ subject: `sb.q.m.${state}`, time, sequence: index + 1, bytes: 1 }));
  const store = {
    root: "sb",
    state: async () => ({}),
    list: () => [listed],
    catchUp: vi.fn(),
    clock: { now: () => 9_000 },
  };
  const queue = { options: { timeToLive: 1 }, mayBeHeld: async () => new Set([2]), expire: vi.fn() };
  const node = { queue, sessions: { heldSubjects: async () => new Set(["sb.q.m.session.held"]) } };
  await new Expiry(store as never, { findByToken: () => node } as never, {} as never, {} as never).sweep();
  expect(queue.expire.mock.calls).toEqual([[1]]);
});

it.for([
  ["sb.q.m.scheduled.a", true],
  ["sb.q.m.active", false],
  ["sb.other.m.scheduled.a", false],
] as const)("a sender to q can cancel the message on %s: %s", async ([subject, isFound]) => {
  const store = { get: vi.fn().mockResolvedValueOnce({ subject }) };
  expect((await findScheduled(store as never, { scheduled: "sb.q.m.scheduled" } as never, 1)) !== undefined).toBe(
    isFound,
  );
});
