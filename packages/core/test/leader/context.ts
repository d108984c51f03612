// The context of a topology leader, for tests of single decisions.
import { KeyedMutex } from "@amqp/util";
import { vi } from "vitest";

export const QUEUE = { name: "q", id: 1, state: "ready", type: "classic", durable: true, exclusive: null, from: 0 };
export const PROOF = { holds: () => true };

/** Returns the context of a leader with one empty, unused queue in a stream of 20 messages. */
export function leader(fields: object = {}) {
  const queue = { ...QUEUE, ...fields };
  const count = vi.fn().mockResolvedValue({ messages: 0 });
  return {
    queue,
    count,
    log: { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() },
    mutex: new KeyedMutex(),
    lifetime: { after: vi.fn(), every: vi.fn() },
    election: { requireLease: vi.fn(), mayWrite: true, isLeader: true },
    purgeFence: { passed: vi.fn() },
    topology: {
      root: "amqp",
      revision: 5,
      queue: vi.fn().mockReturnValue(queue),
      queues: () => [queue],
      sync: vi.fn(),
      wasDeleted: vi.fn(),
      updateQueue: (_: object, change: object) => Object.assign(queue, change),
      removeQueue: vi.fn(),
      levelsOf: () => [],
      bindingsOf: () => [],
      filters: () => [],
      routed: { to: () => [] },
    },
    jetstream: {
      isClustered: true,
      streamState: vi.fn().mockResolvedValue({}),
      lastSequence: async () => 20,
      consumerState: vi.fn(),
      deleteConsumer: vi.fn(),
    },
    replicas: {
      areCurrent: true,
      hasLostCounts: true,
      others: [],
      owns: vi.fn().mockReturnValue(true),
      untilReturned: vi.fn(),
      wasVisitor: vi.fn(),
      barrier: vi.fn(),
      askAll: vi.fn().mockResolvedValue([0]),
      callAll: async () => ({ answers: [] }),
    },
    verdicts: {
      hasDoubt: vi.fn(),
      unused: async (isUsed: () => Promise<boolean>) => ((await isUsed()) ? undefined : PROOF),
    },
    localQueues: {
      find: () => ({}),
      of: () => ({ count }),
      useCount: vi.fn(),
      position: vi.fn(),
      consumerChanged: vi.fn(),
    },
    streamQueues: { consumerCount: vi.fn() },
  };
}
export type Leader = ReturnType<typeof leader>;

/** Returns a leader on a single server, whose queue has its messages at these sequences. */
export function leaderWith(sequences: readonly number[], fields: object = {}): Leader {
  const context = leader(fields);
  Object.assign(context.jetstream, {
    isClustered: false,
    lastOn: async () => undefined,
    nextAbove: async (_: string, above: number) => sequences.find((sequence) => sequence > above),
  });
  context.jetstream.streamState.mockResolvedValue({ firstSequence: 1, lastSequence: 20 });
  return context;
}
