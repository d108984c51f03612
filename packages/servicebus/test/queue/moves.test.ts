// A message leaves its queue only under its lock, and only after its copy is stored.

import { setImmediate as nextTurn } from "node:timers/promises";
import { fake } from "@amqp/harness/fake.ts";
import { JetStreamError } from "@amqp/jetstream";
import { describe, expect, it, vi } from "vitest";
import { DueMessages } from "../../src/due.ts";
import { committer } from "../../src/links/commit.ts";
import { Journal } from "../../src/nats/journal.ts";
import { receiveBySequenceNumber } from "../../src/operations/deferred.ts";
import { Forwarding } from "../../src/queue/forwarding.ts";
import { Leases } from "../../src/queue/leases.ts";
import { Records } from "../../src/queue/records.ts";
import { FAILED, Settlement } from "../../src/queue/settlement.ts";
import { RestMessaging } from "../../src/rest/messaging.ts";

/** A message with an empty data section. */
const STORED = { subject: "sb.q.m.active", payload: Buffer.of(0, 0x53, 0x75, 0xa0, 0), time: 1, sequence: 1 };
const COPY = { subject: "copy", payload: STORED.payload };
const HELD = fake<Parameters<Settlement["settle"]>[0]>({
  sequence: 1,
  run: 1,
  deliveryCount: 0,
  until: Number.POSITIVE_INFINITY,
  ackSubject: "ack",
  since: 0,
  token: Buffer.of(),
});
const SILENCE = new JetStreamError("late", { code: 0, timeout: true });

/** Returns a queue with one message. `events` lists the successful writes. */
function queueWith({
  state = "active" as "active" | "moved" | "deferred",
  isLocked = true,
  lockedUntil = Number.POSITIVE_INFINITY,
  run = 1,
  hasIntent = true,
  isGone = false,
  conflicts = 0,
}) {
  const events: string[] = [];
  let appends = 0;
  const read = async () => ({ state, changed: [] });
  const get = async () => (isGone ? undefined : STORED);
  const remove = async () => events.push("remove") > 0 && !isGone;
  const append = async () => (appends++ < conflicts ? undefined : events.push("append"));
  const store = {
    get,
    getOrProveGone: get,
    append,
    remove: async () => ({ count: Number(await remove()) }),
    async *list() {
      yield [STORED];
    },
    catchUp: vi.fn(),
    discarded: vi.fn(),
    consumers: { ackFloor: async () => 1 },
    isClustered: false,
    largest: 1e6,
    isAlone: false,
  };
  const records = {
    read,
    readIfKnown: read,
    writeIntent: async () => (hasIntent ? { changed: [] } : undefined),
    toMoved: () => ({ headers: undefined }),
    toMessage: () => ({}),
    forgetCount: vi.fn(),
    has: vi.fn(),
    deferred: vi.fn(),
  };
  const target = { copies: () => [COPY] };
  const queue = {
    isSession: false,
    active: "",
    reader: undefined,
    subject: "",
    ...target,
    name: "q",
    run,
    lockedUntil,
    records,
    options: { maxDeliveryCount: 9, forwardTo: undefined },
    deadLetters: target,
    orphans: { returned: vi.fn() },
    use: { countSettlement: vi.fn(), countReturn: vi.fn(), completed: 0 },
  };
  const unsettled = {
    locks: { take: () => isLocked, find: vi.fn() },
    holders: new Map(),
    removals: { remove, requeue: () => events.push("requeue") },
  };
  return {
    events,
    settlement: new Settlement(fake(queue), fake(store), fake(unsettled)),
    forwarding: new Forwarding(fake(queue), fake({ store })),
  };
}

it.for([
  ["accepted", {}, true, ["remove"]],
  ["accepted", { isLocked: false }, false, []],
  ["accepted", { lockedUntil: 0 }, false, []],
  ["accepted", { isGone: true }, false, ["remove"]],
  ["rejected", {}, true, ["append", "remove"]],
  ["rejected", { conflicts: 1 }, false, []],
  ["rejected", { hasIntent: false }, false, []],
  ["rejected", { state: "moved" }, false, ["remove"]],
  ["rejected", { isGone: true }, false, ["remove"]],
  ["modified", {}, true, ["append", "requeue"]],
  ["modified", { run: 2 }, false, []],
  ["modified", { isGone: true }, false, ["append", "remove"]],
] as const)("the outcome %s with %j succeeds: %s", async ([type, faults, isSettled, expected]) => {
  const { settlement, events } = queueWith(faults);
  expect(await settlement.settle(HELD, fake({ error: undefined, ...FAILED, type }))).toBe(isSettled);
  expect(events).toEqual(expected);
});

it.for([{ state: "moved" as const }, { run: 2 }, { hasIntent: false }, { isGone: true }])(
  "a transaction cannot complete a message with %j",
  async (faults) => {
    expect(
      await queueWith(faults).settlement.prepare(HELD, { type: "accepted" }, "record", { isPrepaid: false }),
    ).toBeUndefined();
  },
);

it.for([
  [{}, ["append", "remove"]],
  [{ conflicts: 1 }, ["append", "remove"]],
  [{ state: "moved" }, ["remove"]],
  [{ state: "deferred" }, []],
  [{ isGone: true }, []],
] as const)("a skipped message with %j is stored again at most once", async ([faults, expected]) => {
  const { forwarding, events } = queueWith(faults);
  await forwarding.recoverSkipped("consumer");
  expect(events).toEqual(expected);
});

describe("a transaction", () => {
  const session = {
    until: 7,
    isLocked: true,
    fence: (write: (condition: Record<string, string>) => Promise<unknown>) => write({ lease: "1" }),
    ending: undefined,
    queue: { settlement: { during: vi.fn() } },
  };
  const settlement = {
    during: vi.fn(),
    suspend: () => true,
    prepare: async () => ({ messages: [] }),
    exclusiveUntil: () => 8,
    resume: vi.fn(),
    finish: vi.fn(),
  };
  const rollback = { condition: "amqp:transaction:rollback" };

  it.for([
    ["its session's lock ends first", { session }, 1, "stored", [[[{ headers: { lease: "1" } }], { before: 7 }]]],
    ["its message's lock ends first", { session: { ...session, until: 9 } }, 1, "stored", [[[{}], { before: 8 }]]],
    ["its session is ending", { session: { ...session, ending: Promise.resolve() } }, 1, rollback, []],
    ["its queue was recovered meanwhile", { session }, 2, "lost", []],
    [
      "its target was deleted",
      { message: {}, target: { name: "q", due: "sb.q.due", via: undefined } },
      1,
      rollback,
      [],
    ],
  ] as const)("is written only within its locks when %s", async ([, write, run, outcome, appends]) => {
    const store = { root: "sb", catchUp: vi.fn(), append: vi.fn(async () => 1) };
    const commit = committer(fake(store), fake({ findByToken: vi.fn() }), fake({}));
    const answer = await commit(
      fake([{ subject: "sb.q.state", headers: undefined, ...write }]),
      fake([{ delivery: { run: 1, queue: { run, settlement } }, state: { type: "accepted" as const } }]),
    );
    expect([answer, store.append.mock.calls]).toMatchObject([outcome, appends]);
  });
});

describe("a journal", () => {
  const storeOf = () => ({
    root: "sb",
    largest: 1_000,
    maxBatchMessages: 9,
    timeout: 1,
    purge: vi.fn(),
    remove: vi.fn(),
  });

  it("stores no copy if its first batch is refused", async () => {
    const append = vi.fn().mockResolvedValueOnce(undefined).mockResolvedValue(1);
    expect(await new Journal(fake(storeOf()), append, () => true).append([COPY], { kind: "commit" })).toBeUndefined();
    expect(append).toHaveBeenCalledOnce();
  });

  it("stays for the recovery if its copies fail, and reports no rollback", async () => {
    const store = storeOf();
    const append = vi.fn().mockResolvedValueOnce(1).mockRejectedValue(new Error("full"));
    await expect(new Journal(fake(store), append, () => true).append([COPY], { kind: "commit" })).rejects.toMatchObject(
      {
        timeout: true,
      },
    );
    expect(store.purge).not.toHaveBeenCalled();
  });
});

it.for([
  ["own", true],
  ["other", false],
] as const)("after an unanswered renewal, a lease with the token '%s' permits writes: %s", async ([token, isHeld]) => {
  const append = vi
    .fn()
    .mockResolvedValueOnce(1)
    .mockRejectedValueOnce(SILENCE)
    .mockResolvedValueOnce(undefined)
    .mockResolvedValue(3);
  const store = { append, get: async () => ({ sequence: 2, payload: Buffer.from(token) }), purge: vi.fn() };
  const leases = new Leases(fake(store), "lease", () => 1_000);
  await leases.take("key", Buffer.from("own"));
  await expect(leases.renew("key")).rejects.toBe(SILENCE);
  expect(await leases.fence("key", async (condition) => condition?.["Nats-Expected-Last-Subject-Sequence"])).toBe(
    isHeld ? "3" : undefined,
  );
  await leases.end("key");
  expect(store.purge.mock.calls).toEqual([["lease.key", isHeld ? 4 : 2]]);
});

it.for([
  ["nothing interferes", {}, [1, 2], 1, true],
  ["another gateway has claimed it", {}, [undefined, 2], 0, false],
  ["its copy is refused", {}, [1, undefined], 1, false],
  ["its copy was stored before a crash", { isMoved: true }, [1, 2], 0, true],
  ["its entity is unknown here", { target: undefined }, [1, 2], 0, false],
  ["NATS has restarted since its delivery", { restarts: 1 }, [1, 2], 0, false],
] as const)("a due message when %s", async ([, change, answers, copies, isRemoved]) => {
  const { isMoved, target, restarts } = { isMoved: false, target: { copies: () => [COPY] }, restarts: 0, ...change };
  const record = isMoved ? { ...new Records(fake({}), "r").toMoved(1, undefined), sequence: 2, time: 0 } : undefined;
  const append = vi.fn().mockResolvedValueOnce(answers[0]).mockResolvedValueOnce(answers[1]);
  const store = {
    log: { warn: vi.fn(), debug: vi.fn() },
    restarts: 0,
    append,
    get: async () => record,
    getOrProveGone: async () => STORED,
    remove: vi.fn(),
    purge: vi.fn(),
    catchUp: vi.fn(),
    admission: { reserveBytes: 1_000 },
    consumers: { nak: vi.fn() },
    lifetime: { every: vi.fn() },
    root: "sb",
  };
  const due = new DueMessages(fake(store), {
    find: () => fake(target),
    version: () => 0,
  });
  due.message(fake({ sequence: 1, attempts: 2, body: STORED.payload, subject: "", ackSubject: "" }));
  store.restarts = restarts;
  await nextTurn();
  await due.close();
  expect(append.mock.calls.flat(2).filter(({ subject }) => subject === COPY.subject)).toHaveLength(copies);
  expect(store.remove).toHaveBeenCalledTimes(Number(isRemoved));
});

it("a receiver fences an unfinished move, and sees it if the move wins", async () => {
  const store = { get: vi.fn(), append: vi.fn() };
  const records = new Records(fake(store), "r");
  store.get.mockResolvedValueOnce({
    time: 0,
    ...records.toMessage(1, { state: "active", changed: [], isIntent: true }, undefined),
    sequence: 7,
  });
  store.get.mockResolvedValue({ ...records.toMoved(1, undefined), sequence: 2, time: 0 });
  expect(await records.readAndFence(1)).toMatchObject({ state: "moved" });
  expect(store.append.mock.lastCall?.[0]).toMatchObject([{ headers: { "Nats-Expected-Last-Subject-Sequence": "7" } }]);
});

it.for([
  ["nothing fails", {}, { value: { body: [["messages", [{}, {}, {}]]] } }, []],
  ["the client has left", { signal: AbortSignal.abort() }, { status: "rejected" as const }, [1, 2, 3]],
  ["another client has the second", { locked: 2 }, { value: { status: 404 } }, [1]],
  ["the second has moved meanwhile", { moved: 2 }, { value: { status: 404 } }, [1]],
  ["the second deletion is unanswered", { silent: 2 }, { value: { body: [["messages", [{}, {}]]] } }, [3]],
] as const)("receiving and deleting three deferred messages when %s", async ([, change, answer, released]) => {
  const { signal, locked, moved, silent } = { signal: undefined, locked: 0, moved: 0, silent: 0, ...change };
  const settlement = {
    release: vi.fn(),
    complete: async ({ sequence }: { sequence: number }) => sequence !== silent || Promise.reject(SILENCE),
  };
  const records = {
    read: async () => ({ state: "deferred" }) as const,
    readAndFence: async (sequence: number) =>
      ({ state: sequence === moved ? "moved" : "deferred", changed: [] }) as const,
  };
  const leases = { take: async (key: string | number) => key !== locked, end: vi.fn() };
  const queue = {
    settlement,
    records,
    leases,
    options: { lockDuration: 60_000 },
    isExpired: () => false,
    deliveriesOf: () => 0,
    hold: vi.fn(),
    encode: () => [STORED.payload],
    run: 0,
    deadLetters: undefined,
  };
  const entity = { queue, signal, store: { get: async () => STORED }, holderOf: () => queue, locked: vi.fn() };
  expect(
    await Promise.allSettled([
      receiveBySequenceNumber.run(fake({ number: () => 0, numbers: () => [1, 2, 3] }), fake(entity)),
    ]),
  ).toMatchObject([answer]);
  expect(settlement.release.mock.calls.map(([{ sequence }]) => sequence)).toEqual(released);
});

it.for([
  ["nothing interferes", false, true, true],
  ["its client has left", true, true, false],
  ["its lock is lost", false, false, false],
] as const)(
  "a receive over REST deletes and returns a message only together: %s",
  async ([, hasLeft, isLocked, isReturned]) => {
    const client = new AbortController();
    const settlement = { release: vi.fn(), complete: vi.fn(async () => isLocked) };
    const request = vi
      .fn()
      .mockImplementationOnce((sink) => sink.message({}))
      .mockImplementation((sink) => sink.ended(1, "empty"));
    const take = async () => {
      if (hasLeft) client.abort();
      return { octets: [STORED.payload], held: {} };
    };
    const queue = {
      settlement,
      take,
      isReachable: true,
      open: vi.fn(),
      pull: (sink: object) => ({ request: () => request(sink), drain: vi.fn() }),
      isForwarding: false,
    };
    const node = {
      queue,
      settings: { options: { status: "Active" as const } },
      links: { touch: vi.fn() },
      sessions: undefined,
    };
    const message = await new RestMessaging(fake({ read: async () => node }), fake({ catchUp: vi.fn() }), "q").receive(
      "delete",
      0,
      client.signal,
    );
    expect(message !== undefined).toBe(isReturned);
    expect([settlement.complete.mock.calls.length, settlement.release.mock.calls.length]).toEqual(
      hasLeft ? [0, 1] : [1, 0],
    );
  },
);
