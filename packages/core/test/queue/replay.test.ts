// What an owner concludes from a consumer in memory. Its checkpoint has settled up to 5, and seen up to 8.

import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { Replay } from "../../src/queue/owner/consumer/replay.ts";
import { ConsumerMissing } from "../../src/storage/consumer-state.ts";

function stage(change: object = {}) {
  const scene = {
    epoch: "e",
    suspect: 9,
    server: undefined,
    delivered: 5,
    deliveredSequence: 1,
    isRepaired: false,
    from: 0,
    isConverting: undefined,
    reader: undefined,
    durable: false,
    exclusive: null,
    ...change,
  };
  const progress = {
    epoch: scene.epoch,
    isUnreplicated: true,
    changes: 0,
    checkpoint: { settled: [[0, 5]], seenUpTo: 8 },
    learnSettled: vi.fn(),
    forget: vi.fn(),
  };
  const level = { name: "q", progress, flagUpTo: vi.fn(), suspect: vi.fn(), replays: vi.fn(), isSynced: false };
  const parts = {
    jetstream: { lastOn: vi.fn() },
    state: { checkpoint: vi.fn() },
    peers: { suspectUpTo: async () => 20 },
    topology: { sync: vi.fn(), fleet: () => scene, queue: () => scene, root: "amqp" },
    streamReader: { facts: { committed: { read: async () => new Set([7]) } } },
  };
  const flagged = vi.fn();
  const replay = new Replay(fake(parts), fake(level), fake({ flagged }));
  return {
    ...level,
    flagged,
    replay,
    begin: (fields = {}) =>
      replay.begin(
        scene.isRepaired,
        vi.fn(),
      )(fake({ deliversAll: undefined, created: undefined, ...scene, ...fields })),
  };
}

it.for<[object, number[], number[], number]>([
  [{}, [], [], 1],
  [{ suspect: 8 }, [8], [], 1],
  [{ delivered: 4 }, [20], [5], 0],
  [{ deliveredSequence: 0 }, [20], [], 0],
])("with %j it suspects up to %j, and replays up to %j", async ([change, suspected, replayed, changes]) => {
  const { begin, suspect, replays, flagUpTo, progress, flagged } = stage(change);
  await begin();
  expect([suspect.mock.calls.flat(), replays.mock.calls.flat(), progress.changes]).toEqual([
    suspected,
    replayed,
    changes,
  ]);
  expect(flagUpTo).toHaveBeenCalledWith(8);
  expect(progress.learnSettled).toHaveBeenCalledWith([7]);
  expect(flagged).toHaveBeenCalledOnce();
  await begin({ created: "again" });
  expect(replays).toHaveBeenLastCalledWith(5);
});

it.for([
  [{}, true],
  [{ delivered: 5 }, false],
  [{ from: 6 }, false],
  [{ isRepaired: true }, false],
  [{ deliveredSequence: 1 }, false],
  [{ server: undefined }, false],
] as const)("a new consumer at 6, with %j, needs the leader's check: %s", async ([change, isChecked]) => {
  const { begin } = stage({ server: {}, from: 0, deliveredSequence: 0, delivered: 6, ...change });
  expect(await begin().catch((error: unknown) => error)).toEqual(isChecked ? expect.any(ConsumerMissing) : undefined);
});

it.for([
  [true, undefined, 1],
  [true, "e", 0],
  [false, undefined, 0],
] as const)(
  "a consumer that delivers all (%s), with the epoch %s, voids %i checkpoints",
  async ([deliversAll, epoch, times]) => {
    const { begin, progress } = stage({ deliversAll, epoch });
    await begin();
    expect(progress.forget).toHaveBeenCalledTimes(times);
  },
);

it.for([
  [5, 1, true],
  [6, 1, false],
  [5, 2, false],
] as const)("message %i in attempt %i is deferred: %s", ([sequence, attempts, expected]) => {
  expect(stage().replay.defers(fake({ sequence, attempts }))).toBe(expected);
});
