// The trim spares each message, checkpoint and commit record that a queue may still need.
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { Compaction } from "../../src/retention/compaction.ts";
import { belowMarkers, findFloor } from "../../src/retention/floor.ts";
import { ScatteredMessages } from "../../src/retention/scattered.ts";
import { messagesWanted, recordsWanted } from "../../src/retention/spared.ts";
import { RetentionView } from "../../src/retention/view.ts";

const STREAM = { firstSequence: 1, lastSequence: 5, subjects: 1, messages: 5, bytes: 9, maxBytes: 10 };
const QUEUE = { queue: "q", queueId: 1, ackFloor: 0, ackPending: 1 };
const WANTED = { filter: "amqp.x", above: 0 };

it("an incomplete search never counts as proof that no message is needed", async () => {
  const stop = new AbortController();
  const next = vi.fn().mockResolvedValueOnce(3);
  const context = { headerScan: { next }, lifetime: { signal: stop.signal } } as never;
  const view = { stream: STREAM, consumers: [QUEUE], sparedFor: () => [WANTED] } as never;
  const floor = () => findFloor(context, { subjects: async () => new Map([["amqp.x", 1]]) } as never, view);
  expect(await floor()).toMatchObject({ sequence: 2 });
  await expect(floor()).rejects.toThrow("cannot read them");
  stop.abort();
  next.mockResolvedValue(3);
  await expect(floor()).rejects.toThrow("aborted");
  await expect(messagesWanted(context, STREAM as never, [])).rejects.toThrow("aborted");
});

it.for([
  [undefined, 5],
  [6, 5],
  [5, 4],
  [2, 1],
] as const)("with a transaction's marker at %s, records are removed up to %i", async ([marker, sequence]) => {
  const stream = { nextAbove: async () => marker } as never;
  expect(
    await belowMarkers({ topology: { root: "amqp" } } as never, stream, { sequence: 5 } as never, 0),
  ).toMatchObject({ sequence });
  const view = { consumers: [{ ...QUEUE, ackFloor: 9 }], safelySettledTo: async () => 5 } as never;
  for (const subject of ["amqp.$txn.>", "amqp.$txn.q.>"])
    expect(await recordsWanted("amqp", view, new Map([[subject, 1]]), marker)).toMatchObject([{ first: sequence + 1 }]);
});

it("single deletions spare needed and new messages, records, checkpoints and other applications' subjects", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const subjects = ["amqp.y", "amqp.x", "amqp.$txn.q.1", "amqp.$pos.q", "other.y", "amqp.y"];
  const list = async () => subjects.map((subject, index) => ({ subject, sequence: index + 1 }));
  const view = { stream: STREAM, consumers: [QUEUE], wantedBy: () => [WANTED], remove: vi.fn() };
  await new ScatteredMessages({ topology: { root: "amqp" } } as never, { list } as never).remove(view as never);
  expect(view.remove.mock.calls).toEqual([[[1]]]);
});

describe("the trim's view", () => {
  /** Reads the view of one durable queue. NATS lists `listed`, and answers a direct question with `asked`. */
  function viewOf(listed: readonly object[], asked?: object, fields: object = {}) {
    const queue = { name: "q", id: 1, state: "ready", durable: true, exclusive: null, ...fields };
    const topology = {
      sync: vi.fn(),
      queues: () => [queue],
      queue: () => queue,
      tenants: () => [],
      filters: () => ["amqp.x"],
    };
    const context = { topology, readerStates: { read: vi.fn() }, jetstream: { lastOn: vi.fn(), readMessage: vi.fn() } };
    return RetentionView.read(
      context as never,
      { durableConsumer: async () => asked } as never,
      { read: async () => listed } as never,
      STREAM as never,
    );
  }

  it.for([
    ["a consumer has no leader", [{ ...QUEUE, isLeaderless: true }], undefined],
    ["the list omits a consumer", [], QUEUE],
    ["the list omits a consumer without a leader", [], { isLeaderless: true }],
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
    expect(await view.safelySettledTo({ ...QUEUE, ackFloor: 4 } as never)).toBe(0);
    expect(await view.supersedes(QUEUE as never, 5)).toBe(false);
  });

  it.for([
    [{ created: "first", deliveredSequence: 2 }, false],
    [{ created: "first", deliveredSequence: 1 }, true],
    [{ created: "later", deliveredSequence: 2 }, true],
    [undefined, true],
  ] as const)("takes a consumer in memory that now reports %j for rebuilt: %s", async ([asked, isRebuilt]) => {
    const state = { ...QUEUE, isInMemory: true, created: "first", deliveredSequence: 2 };
    expect(await (await viewOf([state], asked)).mayBeRebuilt([state as never])).toBe(isRebuilt);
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
    stream: { ...STREAM, canPurge },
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
  const purgeFence = { around: (_plan: object, _isBinding: unknown, purge: () => unknown) => purge() };
  const context = {
    purgeFence,
    topology: { root: "amqp" },
    jetstream: { subjectsOn: async () => [] },
    lifetime: new AbortController(),
    log: { debug: vi.fn() },
  };
  const stream = {
    subjects: async () =>
      new Map([
        ["amqp.x", 1],
        ["amqp.y", 4],
      ]),
    streamState: async () => STREAM,
  };
  await new Compaction(context as never, stream as never, { remove: vi.fn() } as never).run(
    view as never,
    { sequence: 0, wanted: [], holder: undefined },
    0,
  );
  expect(view.purge.mock.calls).toEqual(isPurged ? [["amqp.y", 6]] : []);
});
