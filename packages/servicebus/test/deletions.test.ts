// A deletion removes only what its client has asked for, and returns the other messages.

import { fake } from "@amqp/harness/fake.ts";
import type { Delivery, DeliverySink } from "@amqp/jetstream/internal";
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
    reason: "empty" as const,
    signal: undefined,
    ...change,
  };
  const settlement = {
    complete: vi.fn(async ({ sequence }: { sequence: number }) => sequence !== lost),
    requeue: vi.fn(),
  };
  const pull = (sink: DeliverySink<Delivery>) => ({
    drain: vi.fn(),
    request(wanted: number) {
      for (const time of [1, 2, 3].slice(0, wanted)) sink.message(fake({ time }));
      if (wanted > 3) sink.ended(wanted - 3, reason);
    },
  });
  const queue = {
    settlement,
    pull,
    open: vi.fn(),
    requeueAll: settlement.requeue,
    take: async ({ time }: { time: number }) => ({ held: { sequence: time } }),
    active: "",
  };
  const body = { has: () => true, text: vi.fn(), number: (name: string) => (name === "message-count" ? most : latest) };
  const entity = { receivedFrom: () => queue, signal, store: { discarded: vi.fn() } };
  const [answer] = await Promise.allSettled([batchDeleteMessages.run(fake(body), fake(entity))]);
  expect(answer).toMatchObject(
    count === "failed" ? { status: "rejected" } : { value: { body: [["message-count", count]] } },
  );
  expect(settlement.complete.mock.calls.flat().map(({ sequence }) => sequence)).toEqual(completed);
  expect(settlement.requeue.mock.calls.flat(2).map(({ time }) => time)).toEqual(requeued);
});

describe("in a stream of nine messages", () => {
  const RECORD = { kind: "topic" as const, path: "t", isEnding: undefined };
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
    inTurn: async (_: string, work: () => unknown) => work(),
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
    for (const isSingle of [true, false]) {
      const [store, records] = [storeOf(), recordsWith(faults)];
      const deletion = { verdict: { holds: () => holds }, mayEnd: undefined, signal: undefined };
      if (isSingle) await deleteEntity("t", fake(records), fake(store), fake(deletion));
      else await deleteEntities(fake([RECORD]), fake(records), fake(store), fake(deletion));
      expect(store.purge.mock.calls).toEqual(isPurged ? [["sb.t.>", 10]] : []);
      expect(records.remove.mock.calls.flat(2)).toEqual(isPurged ? ["t"] : []);
    }
  });

  it("an idle entity stays if it is used at the last moment", async () => {
    const deletion = { verdict: { holds: () => true }, mayEnd: () => false, signal: undefined };
    expect(await deleteEntity("t", fake(recordsWith({})), fake(storeOf()), fake(deletion))).toBe(false);
  });

  it("emptying an entity spares other entities and later messages", async () => {
    const store = storeOf();
    store.subjects
      .mockResolvedValueOnce(
        new Map([
          ["sb.q.m.a", 1],
          ["sb.q.s.a", 1],
          ["sb.other.m.a", 1],
        ]),
      )
      .mockResolvedValue(new Map());
    await empty((token) => token === "q", fake(store));
    expect(store.purge.mock.calls).toEqual([["sb.q.m.>", 10]]);
  });
});

it("the expiry spares locked messages, locked sessions, and scheduled and young messages", async () => {
  const listed = (
    [
      ["active", 0],
      ["active", 0],
      ["session.held", 0],
      ["scheduled.a", 0],
      ["active", 9_000],
    ] as const
  ).map(([state, time], index) => ({ subject: `sb.q.m.${state}`, time, sequence: index + 1, bytes: 1 }));
  const store = {
    root: "sb",
    state: async () => ({ lastSequence: 0 }),
    async *list() {
      yield listed;
    },
    catchUp: vi.fn(),
    clock: { now: () => 9_000 },
    restarts: 0,
  };
  const queue = { timeToLiveAt: () => 1, mayBeHeld: async () => new Set([2]), expire: vi.fn() };
  const node = {
    queue,
    sessions: { mayBeHeld: async () => (message: { subject: string }) => message.subject.endsWith(".held") },
  };
  await new Expiry(
    fake(store),
    fake({ findByToken: () => node, expiryVersion: 0 }),
    fake({}),
    fake({ hasEnded: false }),
  ).sweep();
  expect(queue.expire.mock.calls).toEqual([[1]]);
});

it.for([
  ["sb.q.m.scheduled.a", true],
  ["sb.q.m.active", false],
  ["sb.other.m.scheduled.a", false],
] as const)("a sender to q can cancel the message on %s: %s", async ([subject, isFound]) => {
  const store = { get: vi.fn().mockResolvedValueOnce({ subject }) };
  expect((await findScheduled(fake(store), fake({ scheduled: "sb.q.m.scheduled" }), 1)) !== undefined).toBe(isFound);
});
