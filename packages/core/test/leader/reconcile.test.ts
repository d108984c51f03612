// What a new leader deletes, repairs and leaves alone.

import { setImmediate as nextTurn } from "node:timers/promises";
import { fake, type Parts } from "@amqp/harness/fake.ts";
import type { Queue } from "@amqp/topology";
import { expect, it, vi } from "vitest";
import { reconcile } from "../../src/leader/repair/reconcile.ts";
import { JetStreamUnavailable } from "../../src/ports/jetstream.ts";
import { extend, leaderWith, PROOF } from "./context.ts";

const STATE = { queue: "q", queueId: 1, pending: 0, ackPending: 0, server: undefined, isLeaderless: undefined };
const LAPSED = fake<typeof PROOF>({ holds: () => false });

interface Scene {
  readonly queue?: Parts<Queue>;
  /** Null if the queue has no consumer. */
  readonly state?: object | null;
  readonly stored?: readonly number[];
  readonly restart?: typeof PROOF;
  readonly exchange?: object;
  readonly intervals?: readonly object[];
}

function stage({ queue, state = {}, stored = [], restart, exchange, intervals }: Scene) {
  const context = leaderWith(stored, queue);
  const listed = state === null ? [] : [{ ...STATE, ...state }];
  const bindings = () => (intervals === undefined ? [] : [{ queue: "q", intervals }]);
  extend(context, "jetstream", { queueConsumers: async () => listed });
  extend(context, "topology", {
    routed: { all: () => [] },
    exchanges: () =>
      exchange === undefined ? [] : [{ name: "x", state: "ready" as const, durable: true, ...exchange }],
    bindingsFrom: bindings,
    bindingsOf: bindings,
  });
  const uses = (name: string) => ({ subscribed: [{ queue: name, exclusive: true }], owned: [{ queue: name }] });
  extend(context, "localQueues", { report: () => uses("here") });
  extend(context, "gateways", {
    self: "a",
    isAlive: ({ replica: gateway }: { replica: string }) => gateway === "alive",
    callAll: async () => ({ answers: new Map([["b", uses("there")]]), unresponsive: [] }),
  });
  extend(context, "verdicts", { dead: (gateway: string) => (gateway === "dead" ? PROOF : undefined) });
  const parts = {
    context,
    filters: { forgetAll: vi.fn() },
    repair: { records: vi.fn(), stateOf: vi.fn(async () => listed[0]), consumerLocked: vi.fn() },
    memoryConsumers: { offline: vi.fn() },
    subscriptions: { clear: vi.fn(), add: vi.fn() },
    owners: { clear: vi.fn(), claim: vi.fn() },
    lifecycle: {
      beginDeletion: async (ending: object, verdict: typeof PROOF) => (verdict.holds() ? ending : undefined),
      finishDeletion: vi.fn(async () => ["x"]),
    },
    closer: { finish: vi.fn(async () => []) },
    cleanup: { schedule: vi.fn() },
    exchanges: { finishDeletion: vi.fn(), delete: vi.fn(), bindingsRemoved: vi.fn() },
  };
  return { ...parts, run: () => reconcile(fake(parts), restart) };
}

const level = { queue: "parent", queueId: 9 };

it.for<[string, boolean, Scene]>([
  ["a durable queue after a restart", false, { restart: PROOF }],
  ["a transient queue", false, { queue: { durable: false } }],
  ["a transient queue after a restart", true, { queue: { durable: false }, restart: PROOF }],
  ["a transient queue after a lapsed verdict", false, { queue: { durable: false }, restart: LAPSED }],
  ["a half-deleted queue", true, { queue: { state: "deleting" } }],
  ["a half-created queue", true, { queue: { state: "making" } }],
  ["a half-deleted stream queue", true, { queue: { type: "stream", state: "deleting" } }],
  ["a dead gateway's queue", true, { queue: { exclusive: { replica: "dead" } } }],
  [
    "a dead gateway's queue after a lapsed verdict",
    true,
    { queue: { exclusive: { replica: "dead" } }, restart: LAPSED },
  ],
  ["a silent gateway's queue", false, { queue: { exclusive: { replica: "silent" } } }],
  ["a silent gateway's queue after a restart", true, { queue: { exclusive: { replica: "silent" } }, restart: PROOF }],
  ["a live gateway's queue after a restart", false, { queue: { exclusive: { replica: "alive" } }, restart: PROOF }],
  ["an empty level of a queue", false, { queue: { level: { ...level, queueId: 1 } } }],
  ["an empty stray level", true, { queue: { level } }],
  ["a stray level without a consumer", true, { queue: { level }, state: null }],
  ["a stray level with another's consumer", true, { queue: { level }, state: { queueId: 2, pending: 1 } }],
  ["a stray level with a ready message", false, { queue: { level }, state: { pending: 1 } }],
  ["a stray level with an unacknowledged message", false, { queue: { level }, state: { ackPending: 1 } }],
  ["an empty stray level of the reader", true, { queue: { level, reader: "" } }],
  ["a stray level with the stream's first message", false, { queue: { level, reader: "" }, stored: [1] }],
  ["a stray level with the stream's last message", false, { queue: { level, reader: "" }, stored: [20] }],
])("deletes %s: %s", async ([, isDeleted, scene]) => {
  const { run, lifecycle, closer } = stage(scene);
  await run();
  expect(lifecycle.finishDeletion).toHaveBeenCalledTimes(isDeleted ? 1 : 0);
  expect(closer.finish).toHaveBeenCalledTimes(isDeleted ? 0 : 1);
});

it.for<[Scene, string]>([
  [{}, "at once"],
  [{ state: null }, "at once"],
  [{ state: null, queue: { epoch: "e" } }, "later"],
  [{ state: { server: "b" }, queue: { server: { name: "a" } } }, "later"],
  [{ queue: { reader: "" } }, "later"],
  [{ queue: { reader: "" }, state: null }, "never"],
  [{ queue: { type: "stream" }, state: null }, "never"],
])("checks the consumer of %j %s", async ([scene, when]) => {
  const { run, repair } = stage(scene);
  expect(await run()).toHaveLength(when === "later" ? 1 : 0);
  expect(repair.consumerLocked).toHaveBeenCalledTimes(when === "at once" ? 1 : 0);
});

it.for<[Scene, string[]]>([
  [{ exchange: {}, restart: PROOF }, []],
  [{ exchange: { durable: false } }, []],
  [{ exchange: { durable: false }, restart: PROOF }, ["delete"]],
  [{ exchange: { state: "deleting" } }, ["finishDeletion"]],
  [{ exchange: {}, queue: { state: "deleting" } }, ["bindingsRemoved"]],
  [{ exchange: {}, intervals: [{ queueId: 1, until: undefined }] }, []],
  [{ exchange: {}, intervals: [{ queueId: 1, until: 3 }] }, ["bindingsRemoved"]],
])("treats the exchange of %j with %j", async ([scene, expected]) => {
  const { run, exchanges } = stage(scene);
  await run();
  expect(Object.entries(exchanges).flatMap(([name, step]) => step.mock.calls.map(() => name))).toEqual(expected);
  for (const call of exchanges.delete.mock.calls) expect(call).toEqual(["x", PROOF, { ifUnused: false }]);
});

it.for<[Scene, boolean]>([
  [{}, true],
  [{ restart: LAPSED }, true],
  [{ restart: PROOF }, false],
])("forgets that a queue was consumed only after a restart (%#)", async ([scene, consumed]) => {
  const { run, context } = stage({ ...scene, queue: { consumed: true } });
  await run();
  expect(context.queue).toMatchObject({ consumed });
});

it("repairs the records, learns every gateway's uses, and resumes the cleanup", async () => {
  const { run, repair, filters, subscriptions, owners, cleanup } = stage({ intervals: [{ until: 3 }] });
  await run();
  for (const step of [repair.records, filters.forgetAll, subscriptions.clear, owners.clear, cleanup.schedule])
    expect(step).toHaveBeenCalledOnce();
  expect(subscriptions.add.mock.calls).toEqual([
    ["here", "a", true],
    ["there", "b", true],
  ]);
  expect(owners.claim.mock.calls).toEqual([
    ["a", { queue: "here" }],
    ["b", { queue: "there" }],
  ]);
});

it.for([{}, { isLeaderless: true }])("spares a queue that was declared again, with the consumer %j", async (state) => {
  const { run, context, lifecycle } = stage({ queue: { durable: false }, state, restart: PROOF });
  context.topology.queue.mockReturnValue({ ...context.queue, id: 2 });
  await run();
  await nextTurn();
  expect(lifecycle.finishDeletion).not.toHaveBeenCalled();
});

it.for([null, { queueId: 2 }, { isLeaderless: true }])(
  "reads a consumer again that was listed as %j",
  async (state) => {
    const { run, context, repair } = stage({ state });
    repair.stateOf.mockResolvedValue(STATE);
    await run();
    await nextTurn();
    expect(repair.consumerLocked.mock.calls).toEqual([[context.queue, STATE]]);
  },
);

it.for([
  [new Error("refused"), true, "fulfilled", 2],
  [new Error("refused"), false, "rejected", 1],
  [new JetStreamUnavailable("silent"), true, "rejected", 1],
] as const)("after %s, with the lease %s, is %s", async ([error, mayWrite, status, attempts]) => {
  const { run, context, repair } = stage({});
  context.election.mayWrite = mayWrite;
  repair.consumerLocked.mockRejectedValueOnce(error);
  expect(await Promise.allSettled([run()])).toMatchObject([{ status }]);
  await nextTurn();
  expect(repair.consumerLocked).toHaveBeenCalledTimes(attempts);
});
