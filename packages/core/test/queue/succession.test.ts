// A queue's owner claims only the settlements that are stored, and its successor trusts only valid records.

import { setImmediate as nextTurn } from "node:timers/promises";
import { fake, quietLog } from "@amqp/harness/fake.ts";
import { describe, expect, it, vi } from "vitest";
import { Crashes } from "../../src/gateways/crashes.ts";
import { NO_CHECKPOINT, type Range } from "../../src/ports/records/checkpoint.ts";
import { UnstoredSettlements } from "../../src/queue/client/unstored.ts";
import { CheckpointWriter } from "../../src/queue/owner/checkpoint-writer.ts";
import { DyingEntries } from "../../src/queue/owner/dying-entries.ts";
import { inherit, toHandover } from "../../src/queue/owner/handover.ts";
import { toOperations } from "../../src/queue/owner/operations.ts";
import { Allowance } from "../../src/queue/owner/reader/allowance.ts";
import type { Entry } from "../../src/queue/state/entities.ts";
import { encodeCheckpoint, readCheckpoint } from "../../src/storage/checkpoints.ts";

describe("a successor's checkpoint", () => {
  const stored = (sequence: number, range: Range, { epoch = "own", time = 0 } = {}) => {
    return {
      sequence,
      time,
      body: encodeCheckpoint({ ...NO_CHECKPOINT, settled: [range], seenUpTo: range[1] }, epoch, 0, 1_000),
    };
  };

  it.for([
    ["is valid", stored(9, [0, 8]), 8, 8],
    ["settles its own sequence", stored(9, [0, 9]), 3, 9],
    ["settles sequences that the stream has lost", stored(9, [0, 20]), 3, 9],
    ["belongs to another queue", stored(9, [0, 8], { epoch: "other" }), 3, 9],
    ["was stored late", stored(9, [0, 1], { time: 60_000 }), 3, 9],
  ] as const)("when the last one %s", async ([, last, settledUpTo, seenUpTo]) => {
    const all = [stored(4, [0, 2]), stored(5, [0, 3]), last];
    const stream = {
      lastOn: async () => last,
      messageAbove: async (_: string, above: number) => all.find(({ sequence }) => sequence > above),
    };
    expect(await readCheckpoint(fake(stream), "amqp", { name: "q", epoch: "own" })).toMatchObject({
      settled: [[0, settledUpTo]],
      seenUpTo,
    });
  });
});

describe("an owner's settlements", () => {
  function owner({ answer = "stored", holdsLease = true, isConnected = true, maxPayload = 1_000, isRecorded = true }) {
    const checkpoint = { ...NO_CHECKPOINT, settled: [[0, 3]] };
    const progress = {
      epoch: "own",
      changes: 1,
      stored: { changes: 0 },
      isUnstored: true,
      checkpoint,
      wasStored: vi.fn(),
    };
    const [record, announced] = [vi.fn().mockResolvedValue(answer), vi.fn()];
    const parts = {
      jetstream: { isConnected, maxPayload, record, outageTimeoutMs: 30_000 },
      peers: { holdsLease, recordSettled: async () => isRecorded },
      topology: { root: "amqp" },
      state: { verify: () => true, checkpoint: vi.fn() },
      clock: { now: () => 0, elapsed: () => 0, after: vi.fn() },
      checkpoints: { add: vi.fn() },
      log: { debug: vi.fn(), warn: vi.fn(), error: vi.fn() },
      isActive: () => true,
      hasEnded: () => false,
    };
    const writer = new CheckpointWriter(fake(parts), fake({ name: "q", progress }), () => ({
      ahead: 1,
      stored: announced,
    }));
    return { writer, progress, record, announced };
  }

  it.for([
    [{}, true],
    [{ answer: "unknown" }, false],
    [{ answer: "full" }, false],
    [{ holdsLease: false }, false],
    [{ isConnected: false }, false],
    [{ maxPayload: 1 }, false],
  ] as const)("with %j count as stored: %s", async ([faults, isStored]) => {
    const { writer, progress, announced } = owner(faults);
    expect(await writer.settled()).toBe(isStored);
    for (const told of [progress.wasStored, announced]) expect(told).toHaveBeenCalledTimes(Number(isStored));
  });

  it("do not count as stored for a later epoch", async () => {
    const { writer, progress } = owner({});
    const writing = writer.settled();
    progress.epoch = "later";
    await writing;
    expect(progress.wasStored).not.toHaveBeenCalled();
  });

  it("do not rely on a write that began before them", async () => {
    const { writer, progress, record } = owner({});
    void writer.settled();
    progress.changes++;
    await writer.settled();
    expect(record).toHaveBeenCalledTimes(2);
  });

  it.for([true, false])(
    "in a full stream are secure only if the queue's record takes them (%s)",
    async (isRecorded) => {
      const { writer, progress } = owner({ answer: "full", isRecorded });
      expect(await writer.secure()).toBe(isRecorded);
      expect(progress.wasStored).toHaveBeenCalledTimes(Number(isRecorded));
    },
  );

  it.for(["stored", "full"])("are saved at a stop whose synced checkpoint is answered %s", async (answer) => {
    const { writer, progress, record } = owner({ answer });
    await writer.close();
    expect(record).toHaveBeenCalledWith("amqp.$pos.q", expect.anything(), /* isSynced */ true);
    expect(progress.wasStored).toHaveBeenCalledOnce();
  });
});

it.for([
  [true, 1],
  [false, 5_001],
] as const)("a gateway keeps its settlements until the owner has stored them (%s)", async ([isStored, kept]) => {
  const settlements = new UnstoredSettlements();
  for (let sequence = 1; sequence <= 5_000; sequence++) settlements.add(sequence);
  settlements.tick(
    fake({
      sessionId: 1,
      request: async () => isStored,
    }),
  );
  settlements.add(5_001);
  await nextTurn();
  expect(settlements.report().acknowledged).toHaveLength(kept);
});

describe("a handover", () => {
  it.for([
    [{}, true, { levels: [["q", -1, 2]], marks: [] }],
    [{}, false, { levels: [["q", -1, 9]] }],
    [{ isSeen: true }, true, { levels: [["q", -1, 5]] }],
    [{ isReady: false }, true, { levels: [["q", -1, 5]] }],
    [{ failures: 3 }, true, { marks: [[5, 1, 3]] }],
    [{ death: "rejected" }, true, { deaths: [[5, 1, "q", "rejected"]] }],
  ] as const)("of the message %j (exact: %s) has %j", ([entry, isExact, expected]) => {
    const level = {
      name: "q",
      flaggedUpTo: 2,
      highestDelivered: 9,
      progress: { isUnreplicated: false },
      consumer: { created: undefined },
    };
    const entries = new Map([
      [
        5,
        fake<Entry>({
          level,
          sequence: 5,
          time: 1,
          failures: 0,
          isReady: true,
          properties: undefined,
          isSeen: false,
          death: undefined,
          ...entry,
        }),
      ],
    ]);
    const state = { marks: new Map(), deaths: [], levels: [level], unsettled: { entries } };
    expect(toHandover({ name: "q", id: 1 }, fake(state), new Map(), { isExact })).toMatchObject(expected);
  });

  it.for([
    ["is current", ["q", 7, 2, "first"], 2, true],
    ["precedes further deliveries", ["q", 6, 2, "first"], 9, false],
    ["belongs to another consumer", ["q", 7, 2, "other"], 9, false],
    ["belongs to another priority", ["high", 7, 2, "first"], 9, false],
  ] as const)("limits the redelivered flags only if it is current: it %s", ([, position, flaggedUpTo, knowsCounts]) => {
    const level = { name: "q", progress: { isUnreplicated: false }, inherited: vi.fn() };
    inherit(
      fake(level),
      fake({ deliveredSequence: 7, delivered: 9, created: "first" }),
      fake([{ levels: [position] }]),
    );
    expect(level.inherited).toHaveBeenCalledWith(flaggedUpTo, { knowsCounts });
  });
});

it.for([
  [true, true, [1, 0]],
  [true, false, [0, 1]],
  [false, true, [0, 0]],
  [false, false, [0, 0]],
] as const)(
  "a message is settled only if its dead letter is stored (stored: %s, still held: %s)",
  async ([isStored, isHeld, calls]) => {
    const [deadLettered, add, has] = [vi.fn(), vi.fn(), vi.fn().mockReturnValue(true)];
    const state = {
      policy: { deadLetter: { exchange: "dead" } },
      unsettled: { has },
      deadLettered,
      isCongested: false,
    };
    const parts = {
      state,
      topology: { root: "amqp" },
      deadLetters: { send: async () => isStored },
      acks: { add },
      hasEnded: vi.fn(),
      changed: vi.fn(),
      codec: {},
    };
    new DyingEntries(fake(parts), "classic").send(
      fake({
        message: {
          subject: "amqp._.q",
          routed: undefined,
          format: "amqp-0-9-1" as const,
          body: Buffer.of(),
          properties: Buffer.of(0, 0),
        },
        level: { name: "" },
        death: undefined,
        properties: undefined,
        failures: 0,
        sequence: 0,
      }),
    );
    has.mockReturnValue(isHeld);
    await nextTurn();
    expect([deadLettered.mock.calls.length, add.mock.calls.length]).toEqual(calls);
  },
);

describe("an owner", () => {
  function operationsWith({ isStored = true, isSynced = true, undeliverable = 0 }) {
    const level = {
      name: "q",
      isSynced,
      consumer: { undeliverable },
      progress: { epoch: "own", checkpoint: NO_CHECKPOINT },
    };
    const checkpoints = { secure: async () => isStored, write: async () => isStored };
    const storage = {
      level,
      checkpoints,
      usesReader: true,
      settled: vi.fn(),
      resync: vi.fn(),
      report: vi.fn(),
      skip: async () => 0,
      followedEnd: undefined,
    };
    const state = {
      levels: [],
      policy: undefined,
      consumers: { size: 0 },
      unsettled: { entries: new Map(), entriesOf: () => [], sequencesOf: () => [] },
      sessions: { remove: () => true },
      purge: () => 0,
      endPurge: vi.fn(),
      isInterrupted: false,
    };
    const parts = {
      state,
      storages: () => [storage],
      serving: vi.fn(),
      changed: vi.fn(),
      clock: { now: () => 0, elapsed: () => 0 },
      reads: { readAll: vi.fn(), count: vi.fn() },
      limits: { enforce: vi.fn() },
      letters: { sent: vi.fn(), areRefused: false },
      name: "",
      log: quietLog,
      discards: { record: () => undefined },
    };
    return toOperations(fake(parts), fake({}), fake({}));
  }

  it.for([
    ["purge", { isStored: false }, "no room"],
    ["remove", { isStored: false }, "no room"],
    ["checkpoint", { isStored: false }, "was not stored"],
    ["checkpoint", { isSynced: false }, "are not known"],
    ["held", { undeliverable: 1 }, "are not known"],
  ] as const)("fails the request '%s' with %j", async ([verb, faults, reason]) => {
    await expect(
      operationsWith(faults)[verb]({ level: "q", upTo: 1, held: [], sequence: 1, isDiscard: false }),
    ).rejects.toThrow(reason);
  });

  it("reports settlements that it cannot store", async () => {
    const { ping, count } = operationsWith({ isStored: false });
    expect([await ping("store"), await count(null)]).toMatchObject([false, { hasUnstoredAcks: true }]);
  });
});

it.for([
  [{ seenUpTo: 2, ahead: 0 }, 0, 2],
  [{ seenUpTo: 2, ahead: 3 }, 0, 5],
  [{ seenUpTo: 2, ahead: 3 }, 4, 7],
  [{ seenUpTo: 2 }, 0, 9],
  [undefined, 0, 9],
] as const)(
  "after a crash at sequence 9, the checkpoint %j and unbounded reads up to %i flag messages up to %i",
  ([stored, unbounded, flagged]) => {
    const level = { position: 0, suspect: vi.fn() };
    const allowance = new Allowance(
      fake({ state: { policy: undefined }, topology: { fleet: () => ({ unbounded }) } }),
      fake(level),
      fake({ hasWritten: false }),
    );
    allowance.inherit(stored && { ...NO_CHECKPOINT, ...stored }, 9);
    for (let sequence = 1; sequence <= 12; sequence++) allowance.take(sequence, /* isInside */ true);
    expect(Math.max(...level.suspect.mock.calls.flat())).toBe(flagged);
  },
);

it("a crash flags all messages, also before its record is written, and after a conflict", async () => {
  const fleet = { suspect: 2 };
  const writeFleet = vi
    .fn()
    .mockImplementationOnce(() => nextTurn("conflict"))
    .mockImplementation((change) => Object.assign(fleet, change));
  const topology = {
    queues: () => [{ epoch: "own", server: undefined, isConverting: undefined, reader: undefined }],
    fleet: () => fleet,
    writeFleet,
  };
  const crashes = new Crashes(
    fake({
      topology,
      jetstream: { lastSequence: async () => 9 },
      gateways: { untilReturned: vi.fn(), owns: vi.fn() },
      lifetime: { signal: new AbortController().signal },
      log: quietLog,
    }),
  );
  const recording = crashes.expired("gateway");
  expect(await crashes.suspectUpTo()).toBe(9);
  await recording;
  expect(fleet.suspect).toBe(9);
});
