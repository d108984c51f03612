// The trim spares each message, checkpoint and commit record that a queue may still need.

import { fake, quietLog } from "@amqp/harness/fake.ts";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import type { TrimmedStream } from "../../src/ports/jetstream.ts";
import { Compaction } from "../../src/retention/compaction.ts";
import type { RetentionContext } from "../../src/retention/context.ts";
import { belowMarkers, findFloor } from "../../src/retention/floor.ts";
import { ScatteredMessages } from "../../src/retention/scattered.ts";
import { messagesWanted, recordsWanted } from "../../src/retention/spared.ts";
import { RetentionView } from "../../src/retention/view.ts";

const STREAM = { firstSequence: 1, lastSequence: 5, subjects: 1, messages: 5, bytes: 9, maxBytes: 10 };
const QUEUE = { queue: "q", queueId: 1, ackFloor: 0, ackPending: 1, pending: 0, isLeaderless: undefined };
const WANTED = { filter: "amqp.x", above: 0, until: undefined, isOutside: undefined };

it("an incomplete search never counts as proof that no message is needed", async () => {
  const stop = new AbortController();
  const next = vi.fn().mockResolvedValueOnce(3);
  const context = fake<RetentionContext>({ headerScan: { next }, lifetime: { signal: stop.signal, hasEnded: false } });
  const view = fake<RetentionView>({ stream: STREAM, consumers: [QUEUE], sparedFor: () => [WANTED] });
  const floor = () => findFloor(context, fake({ subjects: async () => new Map([["amqp.x", 1]]) }), view);
  expect(await floor()).toMatchObject({ sequence: 2 });
  await expect(floor()).rejects.toThrow("cannot read them");
  stop.abort();
  next.mockResolvedValue(3);
  await expect(floor()).rejects.toThrow("aborted");
  await expect(messagesWanted(context, fake(STREAM), [])).rejects.toThrow("aborted");
});

it.for([
  [undefined, 5],
  [6, 5],
  [5, 4],
  [2, 1],
] as const)("with a transaction's marker at %s, records are removed up to %i", async ([marker, sequence]) => {
  const stream = fake<TrimmedStream>({ nextAbove: async () => marker });
  expect(await belowMarkers(fake({ topology: { root: "amqp" } }), stream, fake({ sequence: 5 }), 0)).toMatchObject({
    sequence,
  });
  const view = fake<RetentionView>({ consumers: [{ ...QUEUE, ackFloor: 9 }], safelySettledTo: async () => 5 });
  for (const subject of ["amqp.$txn.>", "amqp.$txn.q.>"])
    expect(await recordsWanted("amqp", view, new Map([[subject, 1]]), marker)).toMatchObject([{ first: sequence + 1 }]);
});

it("single deletions spare needed and new messages, records, checkpoints and other applications' subjects", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const subjects = ["amqp.y", "amqp.x", "amqp.$txn.q.1", "amqp.$pos.q", "other.y", "amqp.y"];
  const list = async () => subjects.map((subject, index) => ({ subject, sequence: index + 1 }));
  const view = { stream: STREAM, consumers: [QUEUE], wantedBy: () => [WANTED], remove: vi.fn() };
  await new ScatteredMessages(fake({ topology: { root: "amqp" } }), fake({ list })).remove(fake(view));
  expect(view.remove.mock.calls).toEqual([[[1]]]);
});

describe("the trim's view", () => {
  /** Reads the view of one durable queue. NATS lists `listed`, and answers a direct question with `asked`. */
  function viewOf(listed: readonly object[], asked?: object, fields: object = {}) {
    const queue = {
      name: "q",
      id: 1,
      state: "ready" as const,
      durable: true,
      exclusive: null,
      type: "classic" as const,
      server: undefined,
      reader: undefined,
      epoch: undefined,
      isConverting: undefined,
      ...fields,
    };
    const topology = {
      sync: vi.fn(),
      queues: () => [queue],
      queue: () => queue,
      tenants: () => new Map(),
      filters: () => ["amqp.x"],
      root: "amqp",
    };
    const context = {
      topology,
      readerStates: { read: vi.fn() },
      jetstream: { lastOn: vi.fn(), readMessage: vi.fn() },
      log: quietLog,
    };
    return RetentionView.read(
      fake(context),
      fake({ durableConsumer: async () => asked }),
      fake({ read: async () => listed }),
      fake(STREAM),
    );
  }

  it.for([
    ["a consumer has no leader", [{ ...QUEUE, isLeaderless: true }], undefined],
    ["the list omits a consumer", [], QUEUE],
    ["the list omits a consumer without a leader", [], { isLeaderless: true, queueId: 0 }],
  ] as const)("is refused if %s", async ([, listed, asked]) => {
    await expect(viewOf(listed, asked)).rejects.toMatchObject({ name: "IncompleteView" });
  });

  it.for([
    ["is missing", []],
    ["is its predecessor's", [{ ...QUEUE, queueId: 2 }]],
  ] as const)("keeps all messages of a queue whose consumer %s", async ([, listed]) => {
    expect((await viewOf(listed)).consumers.at(-1)).toMatchObject({ queueId: 1, delivered: 0, filters: ["amqp.x"] });
  });

  it("relies only on a checkpoint that it can read", async () => {
    const view = await viewOf([QUEUE], undefined, { epoch: "own" });
    expect(await view.safelySettledTo(fake({ delivered: 0, ...QUEUE, ackFloor: 4 }))).toBe(0);
    expect(await view.supersedes(fake(QUEUE), 5)).toBe(false);
  });

  it.for([
    [{ created: "first", deliveredSequence: 2 }, false],
    [{ created: "first", deliveredSequence: 1 }, true],
    [{ created: "later", deliveredSequence: 2 }, true],
    [undefined, true],
  ] as const)("takes a consumer in memory that now reports %j for rebuilt: %s", async ([asked, isRebuilt]) => {
    const state = { ...QUEUE, isInMemory: true, created: "first", deliveredSequence: 2 };
    expect(await (await viewOf([state], asked)).mayBeRebuilt([fake(state)])).toBe(isRebuilt);
  });
});

it.for([
  ["nothing interferes", {}, true],
  ["the server cannot purge safely", { canPurge: false }, false],
  ["a consumer's server cannot purge safely", { consumerCanPurge: false }, false],
  ["a consumer may have been rebuilt", { isRebuilt: true }, false],
  ["a bind begins behind the fence", { isExtended: true }, false],
] as const)("the compaction purges a subject only if that is safe: %s", async ([, change, isPurged]) => {
  const { canPurge, consumerCanPurge, isRebuilt, isExtended } = {
    canPurge: true,
    consumerCanPurge: true,
    isRebuilt: false,
    isExtended: false,
    ...change,
  };
  const view = {
    stream: { newest: undefined, ...STREAM, canPurge },
    consumers: [],
    inNats: [{ ...QUEUE, pending: 0, filters: ["amqp.x"], canPurge: consumerCanPurge }],
    guard: { allows: () => true },
    sparing: () => view,
    visitsAfterPurge: async () => 0,
    mayBeExtended: vi.fn().mockReturnValueOnce(false).mockReturnValue(isExtended),
    mayBeRebuilt: async () => isRebuilt,
    purge: vi.fn(),
    remove: vi.fn(),
  };
  const purgeFence = { around: (_plan: object, _isBinding: unknown, purge: () => Promise<boolean>) => purge() };
  const context = {
    purgeFence,
    topology: { root: "amqp" },
    jetstream: { subjectsOn: async () => [] },
    lifetime: new AbortController(),
    log: { debug: vi.fn() },
    headerScan: {},
  };
  const stream = {
    subjects: async () =>
      new Map([
        ["amqp.x", 1],
        ["amqp.y", 4],
      ]),
    streamState: async () => STREAM,
  };
  await new Compaction(fake(context), fake(stream), fake({ remove: vi.fn() })).run(
    fake(view),
    { sequence: 0, wanted: [], holder: undefined },
    0,
  );
  expect(view.purge.mock.calls).toEqual(isPurged ? [["amqp.y", 6]] : []);
});
