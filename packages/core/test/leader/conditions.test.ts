// The leader deletes a queue or a consumer only on proof, and flags the messages that a restored consumer repeats.

import { setImmediate as nextTurn } from "node:timers/promises";
import { fake, type Parts } from "@amqp/harness/fake.ts";
import type { Queue } from "@amqp/topology";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { Cleanup } from "../../src/leader/cleanup.ts";
import { Conversion } from "../../src/leader/conversion.ts";
import { DeadGateways } from "../../src/leader/dead-gateways.ts";
import { Expiry } from "../../src/leader/expiry.ts";
import { QueueDeclarations } from "../../src/leader/queue-declarations.ts";
import { QueueLifecycle } from "../../src/leader/queue-lifecycle.ts";
import { Queues } from "../../src/leader/queues.ts";
import { ConsumerRestorer, LOST_FILTER, MISSING } from "../../src/leader/repair/consumer-restorer.ts";
import { Repair } from "../../src/leader/repair/repair.ts";
import { createStream, deleteOrphanStreams } from "../../src/leader/stream-queues.ts";
import type { QueueSpec } from "../../src/ports/specs.ts";
import { ConsumerMissing } from "../../src/storage/consumer-state.ts";
import { extend, type Leader, leader, PROOF, QUEUE } from "./context.ts";

function queuesOf(context: Leader): Queues {
  const lifecycle = new QueueLifecycle(fake(context), fake({ forget: vi.fn() }), fake({}), fake({}));
  const subscriptions = { has: vi.fn(), remove: vi.fn(), removeQueue: vi.fn() };
  return new Queues(fake(context), lifecycle, fake({}), fake(subscriptions), fake({}));
}

function declarationsOf(context: Leader): QueueDeclarations {
  return new QueueDeclarations(fake(context), fake({}), queuesOf(context), fake({}), fake({}));
}

describe("a client's deletion of a queue", () => {
  const missing = ({ count }: Leader) => count.mockRejectedValue(new ConsumerMissing("no consumer"));
  const replaced = ({ count, topology }: Leader) =>
    count.mockImplementation(async () => {
      topology.queue.mockReturnValue({ ...QUEUE, id: 2 });
      return { messages: 0 };
    });

  it.for<[object, string, (context: Leader, client: AbortController) => unknown, RegExp]>([
    [{ ifEmpty: true, ifUnused: true }, "it is empty and unused", () => undefined, /deleted/],
    [{}, "its consumer is missing", missing, /deleted/],
    [{ ifEmpty: true }, "its consumer is missing", missing, /no consumer/],
    [{}, "NATS is silent", ({ count }) => count.mockRejectedValue(new Error("away")), /away/],
    [{ ifEmpty: true }, "it has a message", ({ count }) => count.mockResolvedValue({ messages: 1 }), /queue-not-empty/],
    [{ ifEmpty: true }, "it was replaced during the count", replaced, /the queue is new/],
    [
      { ifEmpty: true },
      "the count may be stale",
      ({ jetstream }) => jetstream.streamState.mockResolvedValue({ mayHaveDeposedLeader: true }),
      /deposed leader/,
    ],
    [
      { ifUnused: true },
      "another gateway has a consumer",
      ({ gateways }) => gateways.askAll.mockResolvedValue([0, 1]),
      /queue-in-use/,
    ],
    [
      { ifUnused: true },
      "it has a stream consumer",
      ({ streamQueues }) => streamQueues.consumerCount.mockReturnValue(1),
      /queue-in-use/,
    ],
    [{}, "the client has left", (_, client) => client.abort(), /aborted/],
  ])("with %j when %s", async ([options, , arrange, expected]) => {
    const [context, client] = [leader(), new AbortController()];
    arrange(context, client);
    const answer = await queuesOf(context)
      .delete(fake({ connection: "" }), "q", { ifEmpty: false, ifUnused: false, ...options }, client.signal)
      .then((result) => ("name" in result ? result.name : "deleted"), String);
    expect(answer).toMatch(expected);
    expect(context.topology.removeQueue.mock.calls.length > 0).toBe(answer === "deleted");
  });
});

describe("the broker's deletion of a queue", () => {
  const owned = { exclusive: { connection: "owner", replica: "" } };
  const consumed = { autoDelete: true, consumed: true };

  it.for<[string, boolean, Parts<Queue>, (queues: Queues) => Promise<void>]>([
    ["its owner has left", true, owned, (queues) => queues.deleteOwned("owner", ["q"])],
    ["a former owner of its name has left", false, owned, (queues) => queues.deleteOwned("former", ["q"])],
    ["it has expired", true, {}, (queues) => queues.expire(fake(QUEUE), () => PROOF)],
    ["its predecessor has expired", false, { id: 2 }, (queues) => queues.expire(fake(QUEUE), () => PROOF)],
    ["it was used during its expiry", false, {}, (queues) => queues.expire(fake(QUEUE), () => undefined)],
    ["the verdict has lapsed", false, {}, (queues) => queues.expire(fake(QUEUE), () => fake({ holds: () => false }))],
    ["its last consumer has left", true, consumed, (queues) => queues.unsubscribe("gateway", "q", 1)],
    [
      "its predecessor's consumer has left",
      false,
      { ...consumed, id: 2 },
      (queues) => queues.unsubscribe("gateway", "q", 1),
    ],
    ["it has had no consumer", false, { autoDelete: true }, (queues) => queues.unsubscribe("gateway", "q", 1)],
  ])("when %s: %s", async ([, isDeleted, fields, act]) => {
    const context = leader(fields);
    await act(queuesOf(context));
    expect(context.topology.removeQueue.mock.calls.length > 0).toBe(isDeleted);
  });
});

describe("a closed connection's exclusive queues", () => {
  const exclusive = { connection: "owner", replica: "self" };

  it("end without a count", async () => {
    const context = leader({ exclusive });
    await queuesOf(context).deleteOwned("owner", ["q"]);
    expect(context.topology.removeQueue).toHaveBeenCalled();
    for (const asked of [context.count, context.jetstream.nextAbove]) expect(asked).not.toHaveBeenCalled();
  });

  it.for([false, true])("give way to a declaration unless the connection is open (%s)", async (isOpen) => {
    const context = { ...leader({ exclusive }), isConnected: () => isOpen, profile: {} };
    extend(context, "gateways", { presentId: () => "self", isAlive: () => true });
    const spec = fake<QueueSpec>({ name: "q", type: "classic", exclusive: true, durable: false, autoDelete: false });
    await declarationsOf(context).declare({ connection: "next", replica: "self" }, spec);
    expect(context.topology.removeQueue.mock.calls.length > 0).toBe(!isOpen);
  });
});

it.for([
  [{}, false, false],
  [{}, true, true],
  [{ isInMemory: true }, false, true],
  [{ isInMemory: true, isDurable: true }, false, false],
  [{ queueId: 0 }, true, false],
] as const)(
  "a consumer %j with messages, whose queue is known as deleted (%s), is deleted: %s",
  async ([state, wasDeleted, isDeleted]) => {
    const context = leader();
    context.topology.queue.mockReturnValue(undefined);
    context.topology.wasDeleted.mockResolvedValue(wasDeleted);
    context.jetstream.consumerState.mockResolvedValue({
      queueId: 1,
      ackPending: 1,
      isInMemory: undefined,
      pending: 0,
      isDurable: undefined,
      ...state,
    });
    new Cleanup(fake(context), fake({}), fake({}), fake({}), fake({}), vi.fn()).schedule("q");
    context.lifetime.after.mock.lastCall?.[1]();
    await nextTurn();
    expect(context.jetstream.deleteConsumer).toHaveBeenCalledTimes(Number(isDeleted));
  },
);

describe("a restored consumer", () => {
  /** Returns how the consumer starts, and the queue's record at that moment. */
  async function restored(context: Leader, damage: string): Promise<object> {
    let start = {};
    const create = async (_: object, made: object) => {
      start = { ...made, ...context.queue };
      return { made, server: undefined };
    };
    const filters = { announceExtension: vi.fn(), forget: vi.fn(), create };
    await new ConsumerRestorer(fake(context), fake(filters), fake({ takes: vi.fn() })).restore(
      fake(context.queue),
      damage,
    );
    return start;
  }

  it.for([
    [MISSING, undefined],
    [LOST_FILTER, "epoch"],
  ] as const)("that %s delivers all messages as redelivered", async ([damage, epoch]) => {
    expect(await restored(leader({ epoch }), damage)).toMatchObject({
      deliversAll: true,
      suspect: 20,
      restoredAt: 5,
      epoch: undefined,
    });
  });

  it.for([
    [undefined, 3],
    [{ queueId: 1, settledUpTo: 9 }, 9],
    [{ queueId: 2, settledUpTo: 9 }, 3],
    [{ queueId: 1, settledUpTo: 30 }, 20],
  ] as const)(
    "of a transient queue, with the reported position %j, starts above %i",
    async ([position, startsAbove]) => {
      const context = leader({ durable: false, from: 3 });
      context.localQueues.position.mockReturnValue(position);
      expect(await restored(context, MISSING)).toMatchObject({ startsAbove, suspect: 20 });
    },
  );
});

it.for([false, true])(
  "a gateway's expired lease starts a recovery unless it has returned (%s)",
  async (hasReturned) => {
    const context = leader();
    context.gateways.owns.mockReturnValueOnce(false).mockReturnValue(hasReturned);
    const queues = { flagRedelivered: vi.fn(), deleteAbandoned: vi.fn() };
    await new DeadGateways(fake(context), fake(queues)).expired("gateway", /* isReleased */ false);
    expect(queues.flagRedelivered.mock.calls).toEqual(hasReturned ? [] : [[QUEUE, 20]]);
    expect(queues.deleteAbandoned).toHaveBeenCalledTimes(hasReturned ? 0 : 1);
  },
);

it.for([
  ["is old and unused", {}, true],
  ["has had messages", { wasUsed: true }, false],
  ["is new", { id: Number.MAX_SAFE_INTEGER }, false],
  ["is being declared", { declaring: [2] }, false],
  ["gets its record meanwhile", { recordedId: 2 }, false],
] as const)("the stream of a stream queue without a record that %s", async ([, change, isDeleted]) => {
  const { id, wasUsed, declaring, recordedId } = { id: 2, wasUsed: false, declaring: [], recordedId: 1, ...change };
  const context = leader();
  const sideStreams = {
    queueIds: async () => [id],
    delete: vi.fn(),
    wasUsed: async () => {
      context.queue.id = recordedId;
      return wasUsed;
    },
  };
  await deleteOrphanStreams(fake({ ...context, jetstream: { sideStreams } }), new Set(declaring));
  expect(sideStreams.delete).toHaveBeenCalledTimes(Number(isDeleted));
});

it.for([
  [1, true, true],
  [1, false, false],
  [0, true, false],
] as const)(
  "a new stream queue deletes only a deleted queue's consumer (queue id: %i, deleted: %s)",
  async ([queueId, wasDeleted, isDeleted]) => {
    const context = leader();
    context.jetstream.consumerState.mockResolvedValue({ queueId });
    context.topology.wasDeleted.mockResolvedValue(wasDeleted);
    extend(context, "jetstream", { sideStreams: { ofQueue: () => ({ provision: vi.fn() }) } });
    await createStream(fake(context), fake(QUEUE));
    expect(context.jetstream.deleteConsumer).toHaveBeenCalledTimes(Number(isDeleted));
  },
);

it.for<[string, boolean, (expiry: Expiry) => void]>([
  ["nothing happens", true, () => undefined],
  ["it is used", false, (expiry) => expiry.used("q")],
  ["a gateway ends", false, (expiry) => expiry.gatewayEnded()],
  ["its x-expires is removed", false, (expiry) => expiry.queueChanged("q", fake(QUEUE))],
])("a queue whose expiry has begun is deleted if %s: %s", ([, isDeleted, interfere]) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const context = {
    ...leader({ policy: { expires: 1 } }),
    jetstream: { isConnected: true },
    verdicts: { idle: () => PROOF },
  };
  const remove = vi.fn().mockResolvedValue(undefined);
  const expiry = new Expiry(fake(context), fake({ has: () => false }), fake({}), remove);
  expiry.begin();
  vi.advanceTimersByTime(2);
  context.lifetime.every.mock.lastCall?.[1]();
  interfere(expiry);
  expect(remove.mock.lastCall?.[1]()).toBe(isDeleted ? PROOF : undefined);
});

describe("the repair", () => {
  function repairOf(context: Leader) {
    context.jetstream.isClustered = false;
    context.jetstream.streamState.mockResolvedValue({ firstSequence: 1, lastSequence: 20 });
    const restore = vi.fn();
    return {
      restore,
      repair: new Repair(fake(context), fake({ forget: vi.fn() }), fake({ restore }), fake({})),
    };
  }

  it.for([
    [MISSING, undefined],
    ["belonged to an earlier queue", { queueId: 2, delivered: 0, deliveredSequence: 0, startsAbove: undefined }],
    ["was ahead of the stream", { queueId: 1, delivered: 21, deliveredSequence: 0, startsAbove: undefined }],
  ] as const)("restores a consumer that %s", async ([damage, state]) => {
    const { repair, restore } = repairOf(leader());
    await repair.consumerLocked(fake(QUEUE), fake(state));
    expect(restore).toHaveBeenCalledWith(QUEUE, damage);
  });

  it.for([{}, { reader: "" }])("leaves a NATS application's consumer alone for a queue with %j", async (fields) => {
    const context = leader(fields);
    const { repair, restore } = repairOf(context);
    await Promise.allSettled([repair.consumerLocked(fake(context.queue), fake({ queueId: 0 }))]);
    for (const change of [restore, context.jetstream.deleteConsumer]) expect(change).not.toHaveBeenCalled();
  });

  it.for([
    [{ from: 30 }, { from: 20 }],
    [
      {
        purged: {
          gaps: [
            [5, 25],
            [26, 30],
          ],
        },
      },
      { purged: { gaps: [[5, 20]] } },
    ],
    [{ formerTtls: [{ upTo: 30 }] }, { formerTtls: [{ upTo: 20 }] }],
  ] as const)("rewinds %j to the stream's end, so that it covers no new message", async ([fields, rewound]) => {
    const context = leader(fields);
    const handovers = [{ levels: [["q", 1, 30]], deaths: [[20], [21]] }];
    const writeFleet = vi.fn();
    extend(context, "topology", {
      fleet: () => ({ suspect: 30, handovers, unbounded: undefined, revision: 0 }),
      writeFleet,
    });
    await repairOf(context).repair.records();
    expect(context.queue).toMatchObject({ ...rewound, suspect: 20 });
    expect(writeFleet.mock.lastCall?.[0]).toMatchObject({
      suspect: 20,
      handovers: [{ levels: [["q", 1, 20]], deaths: [[20]] }],
    });
  });
});

it.for([
  ["nothing interferes", true, false, { epoch: undefined, suspect: 9 }],
  ["the new consumer is behind", false, false, { epoch: "own" }],
  ["the consumer needed a repair", true, true, { epoch: "own" }],
] as const)(
  "a conversion gives up the checkpoints only when the consumer replaces them: %s",
  async ([, isCaughtUp, isRepaired, record]) => {
    const context = {
      ...leader({ epoch: "own" }),
      localQueues: { checkpoint: async () => ({ seenUpTo: 9, isCaughtUp }) },
    };
    extend(context, "gateways", { wantReader: () => false });
    const memoryConsumers = { takes: () => false, wantsCheckpoints: () => false };
    const repair = { stateOf: vi.fn(), restoreFilters: async () => isRepaired };
    new Conversion(fake(context), fake(memoryConsumers), fake({}), fake(repair)).start();
    await context.lifetime.every.mock.lastCall?.[1]();
    expect(context.queue).toMatchObject({ ...record, isConverting: record.epoch && true });
  },
);
