// What a queue's new owner recovers, and what it treats as settled.

import { fake } from "@amqp/harness/fake.ts";
import { describe, expect, it, vi } from "vitest";
import type { PullSink } from "../../src/ports/jetstream.ts";
import { NO_CHECKPOINT } from "../../src/ports/records/checkpoint.ts";
import { sendDeferred, Takeover } from "../../src/queue/owner/consumer/takeover.ts";
import { takeOver } from "../../src/queue/owner/reader/takeover.ts";
import type { Entry } from "../../src/queue/state/entities.ts";
import { ConsumerMissing } from "../../src/storage/consumer-state.ts";

const clock = {
  after(_: number, task: () => void) {
    const timer = setImmediate(task);
    return () => clearImmediate(timer);
  },
};

describe("the takeover of a consumer that has delivered 3 to 5", () => {
  function stage({
    acks = [] as number[],
    known = [] as number[],
    fields = {},
    reason = "empty" as Parameters<PullSink["ended"]>[1],
    last = 5,
  } = {}) {
    const unacked = new Set(Array.from({ length: last - 2 }, (_, index) => index + 3));
    const requeued: number[] = [];
    const state = { ackFloor: 2, delivered: last, deliveredSequence: last, filters: ["own"] };
    const entries = new Map(known.map((sequence) => [sequence, fake<Entry>({ sequence, ackSubject: "ack" })]));
    const jetstream = {
      consumerState: vi.fn(async (): Promise<object | undefined> => ({ ...state, ackPending: unacked.size })),
      ackOrphan: vi.fn((_: string, sequence: number) => unacked.delete(sequence)),
      nakOrphan: vi.fn((_: string, sequence: number) => unacked.has(sequence) && requeued.push(sequence)),
      settled: vi.fn(async () => true),
      subjectsOn: async () => ["record.4"],
      nextAbove: async (_: string, above: number) => above + 1,
      openPull: (_: string, sink: PullSink) => ({
        drain: vi.fn(),
        request(count: number) {
          const sent = requeued.splice(0, count);
          for (const sequence of sent) {
            state.deliveredSequence++;
            state.delivered = Math.max(state.delivered, sequence);
            unacked.add(sequence);
            sink.message(fake({ sequence, ackSubject: "ack" }));
          }
          if (sent.length < count) sink.ended(count - sent.length, reason);
        },
      }),
    };
    const unsettled = { entries, entriesOf: () => [...entries.values()] };
    const parts = {
      clock,
      jetstream,
      acks: { all: acks },
      topology: { queue: vi.fn(), root: "amqp" },
      state: { unsettled },
    };
    const level = {
      name: "q",
      position: 0,
      highestDelivered: 0,
      progress: { checkpoint: NO_CHECKPOINT, isUnreplicated: false },
      ready: [],
      deferred: [],
      takeDeferred: () => [],
      ...fields,
    };
    const arrived = (entry: { sequence: number; ackSubject: string }) => entries.set(entry.sequence, fake(entry));
    const steps = { check: vi.fn(), began: vi.fn(), mayRequeue: vi.fn(), arrived, findRepeats: async () => [] };
    return {
      jetstream,
      steps,
      entries,
      requeued,
      run: () => new Takeover(fake(parts), fake(level), fake(steps)).run(),
    };
  }

  it.for<[object, number[], number[]]>([
    [{}, [], [3, 4, 5]],
    [{ known: [4] }, [], [3, 5]],
    [{ known: [3, 4, 5] }, [], []],
    [{ known: [3, 4, 6] }, [], [5]],
    [{ known: [3, 4], fields: { deferred: [{ entry: { sequence: 5, ackSubject: "ack" } }] } }, [], []],
    [{ known: [4], acks: [2, 3, 5, 6] }, [3, 5], []],
    [{ known: [3, 4], acks: [3] }, [3], [3, 5]],
  ])("with %j acknowledges %j and requeues %j", async ([scene, acked, naked]) => {
    const { jetstream, run } = stage(scene);
    expect(await run()).toMatchObject({ undeliverable: 0 });
    expect([...new Set(jetstream.ackOrphan.mock.calls.map(([, sequence]) => sequence))]).toEqual(acked);
    expect(jetstream.nakOrphan.mock.calls).toEqual(naked.map((sequence) => ["q", sequence, 6]));
  });

  it("naks each of 30,000 messages about once, although purges keep cancelling naks", async () => {
    const { jetstream, requeued, entries, run } = stage({ last: 30_002 });
    let batches = 0;
    jetstream.settled.mockImplementation(async () => {
      if (++batches % 4 === 0) requeued.length = 0;
      return true;
    });
    expect(await run()).toMatchObject({ undeliverable: 0 });
    expect(entries.size).toBe(30_000);
    expect(jetstream.nakOrphan.mock.calls.length).toBeLessThanOrEqual(45_000);
  });

  it("sends 30,000 deferred settlements and their repeats in batches", async () => {
    const acks = Array.from({ length: 30_000 }, (_, index) => index + 3);
    const deferred = acks.map((sequence) => ({ entry: { sequence, ackSubject: undefined }, how: "ack" as const }));
    const fields = { deferred, takeDeferred: (most = deferred.length) => deferred.splice(0, most) };
    const { jetstream, run } = stage({ last: 30_002, acks, fields });
    const batches: number[] = [];
    jetstream.settled.mockImplementation(async () => {
      batches.push(jetstream.ackOrphan.mock.calls.length);
      jetstream.ackOrphan.mockClear();
      return true;
    });
    expect(await run()).toMatchObject({ ackPending: 0 });
    expect(Math.max(...batches)).toBeLessThanOrEqual(10_000);
  });

  it("repeats acknowledgements that may be lost", async () => {
    const { jetstream, entries, run } = stage({ acks: [3] });
    jetstream.ackOrphan.mockReturnValueOnce(false);
    jetstream.settled.mockResolvedValueOnce(false);
    await run();
    expect([...entries.keys()]).toEqual([4, 5]);
  });

  it.for([
    { position: 6 },
    { highestDelivered: 6 },
    { progress: { checkpoint: { settled: [[5, 6]] }, isUnreplicated: false } },
  ])("pulls a delivery again that the server has forgotten, by %j", async (fields) => {
    const { requeued, run } = stage({ known: [3, 4, 5], fields });
    requeued.push(6, 7);
    expect(await run()).toMatchObject({ delivered: 6 });
  });

  it("reads the transactions for one ready message", async () => {
    expect((await stage({ fields: { ready: [4] } }).run()).committed).toEqual(new Set([4]));
  });

  it.for(["empty", "lost", "gone"] as const)("writes messages off only after empty pulls (%s)", async (reason) => {
    const { jetstream, run } = stage({ reason });
    jetstream.nakOrphan.mockReturnValue(false);
    if (reason === "empty") expect(await run()).toMatchObject({ undeliverable: 3 });
    else await expect(run()).rejects.toThrow("does not deliver");
  });

  it.for(["began", "mayRequeue"] as const)("requeues nothing before the step %s has succeeded", async (step) => {
    const { jetstream, steps, run } = stage();
    steps[step].mockRejectedValue(new Error("interrupted"));
    await expect(run()).rejects.toThrow("interrupted");
    expect(jetstream.nakOrphan).not.toHaveBeenCalled();
  });

  it("fails without the consumer", async () => {
    const { jetstream, run } = stage();
    jetstream.consumerState.mockResolvedValue(undefined);
    await expect(run()).rejects.toThrow(ConsumerMissing);
  });

  it("sends deferred settlements with and without a delivery", () => {
    const jetstream = { ackOrphan: vi.fn(), settle: vi.fn() };
    const takeDeferred = () => [
      { entry: { sequence: 3, ackSubject: undefined }, how: "ack" as const },
      { entry: { ackSubject: "four" }, how: "term" as const },
    ];
    sendDeferred(fake({ jetstream }), fake({ name: "q", takeDeferred }));
    expect(jetstream.ackOrphan.mock.calls).toEqual([["q", 3, 1]]);
    expect(jetstream.settle.mock.calls).toEqual([["four", "term"]]);
  });
});

describe("the takeover of a queue of the reader", () => {
  function stage({
    firstSequence = 1,
    from = 0,
    progress = {},
    fields = {},
    reported = [],
    deaths = [],
    hasInherited = false,
  } = {}) {
    const settled = new Set<number>();
    const learnSettled = (sequences: readonly number[]) =>
      sequences.map((sequence) => settled.add(sequence)).length > 0;
    const level = {
      name: "q",
      isSynced: false,
      position: 5,
      flaggedUpTo: 0,
      ready: [],
      passed: vi.fn(),
      inherited: vi.fn(),
      takeDeferred: vi.fn(),
      progress: { checkpoint: NO_CHECKPOINT, learnSettled, epoch: undefined, ...progress },
      ...fields,
    };
    const feed = { takenUpTo: 0, sequences: { first: 1, length: 9 }, moveTo: vi.fn(), position: 0 };
    const storage = {
      level,
      feed,
      hasInherited,
      faults: 0,
      isActive: true,
      unread: [] as number[],
      allowance: { inherit: vi.fn(), spend: vi.fn() },
      awaitHeldReports: vi.fn(),
      bindingChanged: vi.fn(),
      takeFirst() {
        feed.takenUpTo = feed.sequences.first++;
        return true;
      },
    };
    const facts = {
      committed: { read: vi.fn(async () => new Set([5, 6])) },
      read: vi.fn(async () => ({ firstSequence })),
      isEmpty: (above: number, end: number) => above >= end,
      deletedUpTo: vi.fn(),
    };
    const takeoverCompleted = vi.fn(() => Object.assign(level, { isSynced: true }));
    const parts = {
      clock,
      changed: vi.fn(),
      acks: { all: [7] },
      log: { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() },
      recoveries: { runReader: async (work: () => unknown) => work() },
      jetstream: { lastOn: vi.fn(), readMessage: vi.fn() },
      topology: { root: "amqp", sync: vi.fn(), queue: () => ({ from }) },
      peers: { suspectUpTo: async () => 12 },
      streamReader: { facts, add: vi.fn(), reach: vi.fn() },
      conditions: { until: async (condition: () => boolean) => condition() },
      state: { deaths, takeoverCompleted, unsettled: { entriesOf: () => reported.map((sequence) => ({ sequence })) } },
    };
    return { parts, storage, facts, settled, takeoverCompleted, run: () => takeOver(fake(parts), fake(storage)) };
  }

  it.for<[object, number]>([
    [{}, 0],
    [{ firstSequence: 4 }, 3],
    [{ from: 4 }, 4],
    [
      {
        progress: {
          checkpoint: {
            settled: [
              [0, 2],
              [3, 9],
            ],
            seenUpTo: 0,
          },
        },
      },
      2,
    ],
  ])("with %j starts above %i", async ([scene, position]) => {
    const { storage, facts, run } = stage(scene);
    await run();
    expect(storage.awaitHeldReports).toHaveBeenCalledBefore(facts.read);
    expect(storage.feed.moveTo.mock.calls).toEqual([[position]]);
    expect(storage.allowance.inherit).toHaveBeenCalledWith(undefined, 12);
  });

  it.for<[object, number[]]>([
    [{}, [7]],
    [{ fields: { flaggedUpTo: 1 } }, [6, 7]],
    [{ progress: { epoch: "e" } }, [6, 7]],
    [{ hasInherited: true, fields: { ready: [1] } }, [6, 7]],
  ])("with %j learns that %j are settled", async ([scene, expected]) => {
    const { settled, storage, run } = stage(scene);
    await run();
    expect([...settled]).toEqual(expected);
    expect(storage.allowance.spend).toHaveBeenCalled();
  });

  it.for<[object, number]>([
    [{ reported: [3, 1] }, 3],
    [
      {
        reported: [1],
        deaths: [
          [4, 0, "q"],
          [8, 0, "other"],
        ],
      },
      4,
    ],
  ])("with %j takes the messages up to %i, and learns of acknowledgements meanwhile", async ([scene, end]) => {
    const { parts, storage, settled, run } = stage(scene);
    parts.streamReader.reach
      .mockRejectedValue(new Error("read twice"))
      .mockImplementationOnce(() => parts.acks.all.push(9));
    await run();
    expect(storage.feed.takenUpTo).toBe(end);
    expect(settled).toContain(9);
  });

  it.for([
    [{}, 1, 1],
    [{ faults: 1 }, 2, 1],
    [{ isActive: false }, 1, 0],
  ] as const)("that meets %j makes %i attempts and completes %i", async ([change, attempts, completions]) => {
    const { storage, facts, takeoverCompleted, run } = stage({ fields: { ready: [1] } });
    storage.bindingChanged.mockImplementation(() => Object.assign(storage, change));
    await run();
    expect(facts.committed.read).toHaveBeenCalledTimes(attempts);
    expect(takeoverCompleted).toHaveBeenCalledTimes(completions);
    expect(storage.feed.moveTo).toHaveBeenCalledOnce();
  });

  it("reads a message again until its deletion is proven", async () => {
    const { parts, storage, facts, run } = stage();
    storage.unread.push(3);
    facts.deletedUpTo.mockRejectedValueOnce(new Error("a server lags"));
    await run();
    expect(parts.jetstream.readMessage.mock.calls).toEqual([[3], [3]]);
    expect(storage.unread).toEqual([]);
  });
});
