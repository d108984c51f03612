// An operator's move deletes an original only after its copy is stored.

import { MIN_LOOP_RETURNS } from "@amqp/core/ports";
import { fake } from "@amqp/harness/fake.ts";
import type { MessageQuery } from "@amqp/jetstream/internal";
import type { MessageSelection, MoveTarget } from "@amqp/protocols/shared";
import { expect, it, vi } from "vitest";
import { EntityExplorer } from "../../src/explorer/messages.ts";
import type { NewMessage } from "../../src/nats/batches.ts";
import { QuotaError } from "../../src/nats/quota.ts";
import { fromRest } from "../../src/rest/message.ts";

const payload = fromRest({ body: new Uint8Array(1), brokerProperties: {}, userProperties: new Map() }, 0);
const ALL = [1, 2, 3];
const USUAL = {
  selection: {} as MessageSelection,
  target: { kind: "queue", name: "to" } as MoveTarget,
  options: {},
  records: {} as Record<number, object>,
  queue: {},
  into: {},
  node: {},
  subject: "active",
  lastSequence: 3,
  maxBatchMessages: 10,
  /** Answers the batch that moves these sequences. */
  answer: (_: number[]): number | undefined | Promise<number> => 1,
};

function stage(change: Partial<typeof USUAL>) {
  const scene = { ...USUAL, ...change };
  const stored = ALL.map((sequence) => ({ sequence, subject: scene.subject, payload, time: 0 }));
  const copies: object[] = [];
  const removed: number[] = [];
  const store = {
    maxBatchMessages: scene.maxBatchMessages,
    catchUp: vi.fn(),
    discarded: vi.fn(),
    state: async () => scene,
    browse: async (_: string, first: number) => stored.slice(first - 1),
    get: async (query: MessageQuery) => ("seq" in query ? stored[query.seq - 1] : undefined),
    remove: vi.fn(async (sequence: number) => {
      removed.push(sequence);
      return { count: 1 };
    }),
    append: vi.fn(
      async (
        batch: readonly (NewMessage & { moved?: number; expected?: object })[],
        { kind, before }: { kind?: string; before?: number | undefined } = {},
      ) => {
        if (kind !== "move") return 1;
        expect(before).toBeDefined();
        expect(batch.length).toBeLessThanOrEqual(scene.maxBatchMessages);
        for (const { moved = 0, expected } of batch)
          expect(expected).toBe(fake<object | undefined>(scene.records[moved]));
        const answer = await scene.answer(batch.flatMap(({ moved }) => moved ?? []));
        if (answer !== undefined) copies.push(...batch.filter(({ moved }) => moved === undefined));
        return answer;
      },
    ),
    root: "sb",
  };
  const records = {
    list: async () => new Set(Object.keys(scene.records).map(Number)),
    read: async (sequence: number) => scene.records[sequence],
    toMoved: (moved: number, expected?: object) => ({ subject: "record", moved, expected }),
    forget: vi.fn(),
  };
  const queue = {
    records,
    scheduled: "scheduled",
    deadLetters: {},
    deliveriesOf: vi.fn(),
    lockedAmong: async () => new Set<number>(),
    all: "",
    active: "",
    ...scene.queue,
  };
  const target = {
    maxMessageSize: payload.length,
    refuses: vi.fn(),
    copies: () => [{ subject: "to", marks: [] }],
    ...scene.into,
  };
  const node = { target, settings: { options: { status: "Active" as const } }, subscription: undefined, ...scene.node };
  const find = (path: string) => (path.endsWith("to") ? node : undefined);
  const explorer = new EntityExplorer(
    fake({ find, read: async (path) => find(path) }),
    fake(store),
    "from",
    fake({ queue, target: undefined, sessions: undefined }),
  );
  return { store, copies, removed, move: () => explorer.move(scene.selection, scene.target, scene.options) };
}

const looping = { looping: true, sequences: new Set(ALL) };
const loop = { state: "active", deliveries: MIN_LOOP_RETURNS, changed: [] };
const backTo = (name: string) => ({
  target: { kind: "back" } as const,
  queue: { deadLetters: undefined, name: `${name}/$DeadLetterQueue` },
});

it.for<[string, number[], Partial<typeof USUAL>]>([
  ["everything", ALL, {}],
  ["a count", [1, 2], { selection: { count: 2 } }],
  ["named messages", [1, 3], { selection: { sequences: new Set([3, 1]) } }],
  ["a growing queue", [1, 2], { lastSequence: 2 }],
  ["a cancelled request", [], { options: { signal: AbortSignal.abort() } }],
  ["more than a batch", ALL, { maxBatchMessages: 2 }],
  ["a changed record", [1, 3], { answer: (batch) => (batch.includes(2) ? undefined : 1) }],
  ["a nearly full stream", ALL, { answer: (batch) => (batch.length > 1 ? Promise.reject(new QuotaError("full")) : 1) }],
  ["dead letters", ALL, backTo("to")],
  [
    "looping messages",
    [1],
    {
      selection: looping,
      records: { 1: loop, 2: { ...loop, deliveries: MIN_LOOP_RETURNS - 1 }, 3: { ...loop, state: "moved" } },
    },
  ],
  ["a count of looping messages", [1], { selection: { ...looping, count: 1 }, records: { 1: loop, 2: loop } }],
  [
    "a looping message that changes",
    [1],
    { selection: looping, records: { 1: loop }, answer: vi.fn().mockReturnValueOnce(undefined).mockReturnValue(1) },
  ],
])("a move of %s moves %j", async ([, moved, change]) => {
  const { move, copies, removed, store } = stage(change);
  expect(await move()).toMatchObject({ moved: moved.length });
  expect(removed).toEqual(moved);
  expect(copies).toEqual(moved.map(() => ({ subject: "to" })));
  expect(store.discarded).not.toHaveBeenCalled();
});

it.for<[string, Partial<typeof USUAL>]>([
  ["scheduled", { subject: "scheduled.1" }],
  ["only dead letters", { target: { kind: "back" } }],
  ["no entity 'gone'", backTo("gone")],
  ["no entity 'other:to'", backTo("other:to")],
  ["cannot be a target", { node: { target: undefined, queue: {} } }],
  ["SendDisabled", { node: { settings: { options: { status: "SendDisabled" } } } }],
  ["too large", { into: { maxMessageSize: payload.length - 1 } }],
  ["needs a session", { into: { refuses: () => "needs a session" } }],
  ["more copies", { maxBatchMessages: 1 }],
  ["no subscription", { into: { copies: () => [] } }],
])("a move keeps what it skips: %s", async ([cause, change]) => {
  const { move, removed } = stage(change);
  expect(await move()).toMatchObject({ moved: 0, skipped: [{ cause: expect.stringContaining(cause), count: 3 }] });
  expect(removed).toEqual([]);
});

it.for([new Error("away"), new QuotaError("full")])("a move deletes nothing after %s", async (error) => {
  for (const selection of [{}, looping]) {
    const { move, removed } = stage({ selection, records: { 1: loop }, answer: () => Promise.reject(error) });
    await expect(move()).rejects.toThrow(error.message);
    expect(removed).toEqual([]);
  }
});

it("the records of a move do not expire while an original remains", async () => {
  const { move, store } = stage({});
  store.remove.mockRejectedValueOnce(new Error("away"));
  await expect(move()).rejects.toThrow("away");
  expect(store.append).toHaveBeenCalledOnce();
});

it("an interrupted move is finished without a second copy", async () => {
  const { move, copies, removed } = stage({ records: { 3: { state: "moved" } } });
  await move();
  expect([copies.length, removed.sort()]).toEqual([2, ALL]);
});

it("a discard is recorded, and announced to the holders of locks", async () => {
  const { move, copies, removed, store } = stage({ target: { kind: "discard" }, selection: { count: 1 } });
  await move();
  expect([copies, removed]).toEqual([[], [1]]);
  expect(store.discarded).toHaveBeenCalledOnce();
  expect(JSON.stringify(store.append.mock.calls)).toContain("$removed");
});

it("the target's size limit applies to the edited message", async () => {
  const { move, removed } = stage({ options: { edit: { body: new Uint8Array(100) } } });
  expect(await move()).toMatchObject({ skipped: [{ cause: expect.stringContaining("too large") }] });
  expect(removed).toEqual([]);
});

it.for<[string, Partial<typeof USUAL>]>([
  ["locked", { queue: { deadLetters: undefined, name: "from", lockedAmong: async () => new Set([2]) } }],
  ["changed", { answer: (batch) => (batch.includes(2) ? undefined : 1) }],
])("a move counts a message once that it skips as %s", async ([cause, change]) => {
  const skipped = [{ cause: expect.stringContaining(cause), count: 1 }];
  expect(await stage(change).move()).toEqual({ phase: "done", total: 2, moved: 2, skipped });
});
