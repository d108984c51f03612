/**
 * Finds exactly which delivered messages a queue still needs, which proves that all others are settled.
 *
 * JetStream tells how many deliveries are unacknowledged, not which. If as many are held by clients, or were requeued and
 * wait, there are no others. The queue is paused for that, for milliseconds. The argument is in docs/contributors/design-notes.md, "Above a
 * message that a client holds".
 */
import type { Topology } from "@amqp/topology";
import { type ReplicaContext, readyQueue } from "../host/context.ts";
import type { ConsumerState, Held } from "../ports/jetstream.ts";
import type { Holding } from "../replicas/rpc.ts";

/** How long the queue may be paused while its consumers still acknowledge what they have, milliseconds. */
const MAX_QUEUE_PAUSE_MS = 500;
const REPLICA_TIMEOUT_MS = 1_000;
/** How many requeued messages are fetched at most. */
const MAX_REQUEUED_MESSAGES = 1_000;

/**
 * Resolves to undefined if the held messages cannot be determined now. Must not be called during the queue's recovery.
 * Calls `recover` if deliveries were lost in transit.
 */
export async function readHeld(context: ReplicaContext, name: string, recover: () => void): Promise<Held | undefined> {
  const { topology, replicas, jetstream, localQueues } = context;
  // A replica that is not in this cache yet may have deliveries too.
  await topology.sync();
  const queue = await readyQueue(context, name);
  if (queue === undefined) return undefined;
  const localQueue = localQueues.of(queue);
  const { promise: resumed, resolve: resume } = Promise.withResolvers<void>();

  /** The sequences held by clients of all replicas; undefined if a replica cannot report them. */
  async function holdings(question: "pause" | "holding"): Promise<ReadonlySet<number> | undefined> {
    const [own, { answers, unresponsive }] = await Promise.all([
      question === "pause" ? localQueue.pause(resumed) : localQueue.unacked(),
      replicas.callAll<Holding>(question, { queue: name, id: replicas.self }, REPLICA_TIMEOUT_MS),
    ]);
    const all = [...answers.values()];
    if (unresponsive.length > 0 || (question === "holding" && !all.every(({ isCurrent }) => isCurrent === true)))
      return undefined;
    return new Set([...own, ...all.flatMap(({ held }) => held)]);
  }

  try {
    const end = performance.now() + MAX_QUEUE_PAUSE_MS;
    for (let before = await holdings("pause"); before !== undefined; ) {
      const state = await jetstream.consumerState(name);
      const after = await holdings("holding");
      if (state === undefined || after === undefined) return undefined;
      const held = heldAt(state, before, after);
      // If no client has acknowledged anything meanwhile, the other deliveries were requeued or lost in transit.
      const isStable = after.size === before.size;
      const missing = state.ackPending - held.length;
      const areRead = isStable && missing > 0 && missing <= MAX_REQUEUED_MESSAGES;
      const requeued = areRead ? await localQueue.requeued(missing) : [];
      const sequences = new Set([...held, ...requeued.filter((sequence) => sequence <= state.delivered)]);
      if (sequences.size === state.ackPending)
        return (await areCertain(topology, state, held))
          ? { upTo: state.delivered, sequences: [...sequences] }
          : undefined;
      if (areRead) recover();
      if (isStable || performance.now() > end) return undefined;
      before = after;
    }
    return undefined;
  } finally {
    resume();
    void replicas.callAll("resume", { queue: name }).catch(() => undefined);
  }
}

/** Sequences held both before and after `state` was read, and therefore at that moment. */
function heldAt(state: ConsumerState, before: ReadonlySet<number>, after: ReadonlySet<number>): readonly number[] {
  return [...after].filter((at) => before.has(at) && at > state.ackFloor && at <= state.delivered);
}

/**
 * A single server that was restarted may have forgotten such a delivery, and another client may have settled the message
 * since. Then the queue's record names it.
 */
async function areCertain(topology: Topology, state: ConsumerState, held: readonly number[]): Promise<boolean> {
  if (state.isReplicated === true) return true;
  await topology.sync();
  const suspect = topology.queue(state.queue)?.suspect ?? 0;
  return held.every((sequence) => sequence > suspect);
}
