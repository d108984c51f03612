/**
 * Purges a long queue by moving its start, without fetching its messages.
 *
 * The write of the queue's record is the purge. Replacing the consumer only spares it the messages that the queue's owner would
 * discard. The new consumer starts at the beginning of the stream and is then reset, so no failure makes it miss a later message.
 * It knows no deliveries, so the queue's owner asks for this while it pauses and has no unsettled message.
 */
import type { Queue } from "@amqp/topology";
import { queueLock, type ReplicaContext } from "../host/context.ts";
import { type ConsumerState, isRejection } from "../ports/jetstream.ts";
import { shownName } from "../ports/shown-name.ts";
import type { LeaderOperations } from "../replicas/rpc.ts";
import { countByConsumers } from "../storage/stream-count.ts";
import { intervalsOf, segmentsAbove } from "../storage/stream-search.ts";
import type { QueueLifecycle } from "./queues.ts";

type Request = Parameters<LeaderOperations["skip"]>[0];

/** Below the time after which the owner gives its call up, and delivers again. */
const MAX_PAUSE_MS = 5_000;

export class BacklogSkip {
  readonly #context: ReplicaContext;
  readonly #lifecycle: QueueLifecycle;

  constructor(context: ReplicaContext, lifecycle: QueueLifecycle) {
    this.#context = context;
    this.#lifecycle = lifecycle;
  }

  async skip(request: Request): Promise<number> {
    const { topology, jetstream, mutex } = this.#context;
    const deadline = performance.now() + MAX_PAUSE_MS;
    await topology.sync();
    return await mutex.run(queueLock(request.queue), async () => {
      const queue = topology.queue(request.queue);
      if (queue?.state !== "ready") return 0;
      if (queue.from >= request.upTo) return queue.purged?.at === request.at ? queue.purged.messages : 0;
      const state = await jetstream.consumerState(queue.name);
      if (state === undefined || state.ackPending > 0 || state.delivered >= request.upTo) return 0;
      const messages = await this.#count(queue, state, request.upTo).catch((error: unknown) => {
        // There is no spare consumer to count with.
        if (isRejection(error)) return 0;
        throw error;
      });
      return messages > 0 && performance.now() < deadline ? await this.#moveStart(queue, request, messages) : 0;
    });
  }

  /** Too high by the messages that are published between its two counts. */
  async #count(queue: Queue, { filters, delivered }: ConsumerState, upTo: number): Promise<number> {
    const { jetstream, topology } = this.#context;
    const above = (sequence: number): Promise<number> =>
      countByConsumers(jetstream, filters, segmentsAbove(sequence, intervalsOf(topology, queue)));
    const later = await above(upTo);
    return (await above(delivered)) - later;
  }

  async #moveStart(queue: Queue, { upTo, at }: Request, messages: number): Promise<number> {
    const { topology, jetstream, election, replicas, log } = this.#context;
    const moved = await topology.updateQueue(queue, { from: upTo, purged: { at, messages } });
    if (moved === "conflict") return 0;
    await replicas.barrier(topology.revision);
    try {
      await this.#lifecycle.replaceConsumer(moved);
      await jetstream.resetConsumer?.(queue.name, upTo, election.leaseCheck);
    } catch (error) {
      // The owner has a missing consumer rebuilt.
      log.warn({ queue: shownName(queue), err: error }, "the consumer of a purged queue could not be replaced");
    }
    return messages;
  }
}
