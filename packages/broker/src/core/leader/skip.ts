/**
 * Purges a long queue by moving its start, without fetching its messages.
 *
 * The write of the queue's record is the purge. Replacing the consumer only spares it the messages that the binding filter would
 * discard. The new consumer starts at the beginning of the stream and is then reset, so no failure makes it miss a later message.
 * It knows no deliveries, so the queue must have no unacknowledged or requeued message.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Queue } from "@amqp/topology";
import { queueLock, type ReplicaContext } from "../host/context.ts";
import { type ConsumerState, isRejection } from "../ports/jetstream.ts";
import type { LeaderOperations } from "../replicas/rpc.ts";
import { countByConsumers } from "../storage/stream-count.ts";
import { intervalsOf, segmentsAbove } from "../storage/stream-search.ts";
import type { QueueLifecycle } from "./queues.ts";
import type { Recovery } from "./recovery.ts";

type Request = Parameters<LeaderOperations["skip"]>[0];

const REPLICA_TIMEOUT_MS = 1_000;
/** Workers get about a quarter of the time that fetching would take to acknowledge what they hold. */
const ACK_WAIT_PER_MESSAGE_MS = 0.002;
const MAX_ACK_WAIT_MS = 2_000;
/** Well below the time after which a replica ends its pause by itself. */
const MAX_PAUSE_MS = 5_000;
const POLL_INTERVAL_MS = 10;

export class BacklogSkip {
  readonly #context: ReplicaContext;
  readonly #lifecycle: QueueLifecycle;
  readonly #recovery: Recovery;

  constructor(context: ReplicaContext, lifecycle: QueueLifecycle, recovery: Recovery) {
    this.#context = context;
    this.#lifecycle = lifecycle;
    this.#recovery = recovery;
  }

  async skip(request: Request): Promise<number> {
    const { topology } = this.#context;
    await this.#recovery.finished(request.queue);
    await topology.sync();
    const queue = topology.queue(request.queue);
    if (queue?.state !== "ready") return 0;
    if (queue.from >= request.upTo) return queue.purged?.at === request.at ? queue.purged.messages : 0;
    return (await this.#recovery.unlessRecovering(queue.name, () => this.#whilePaused(queue, request))) ?? 0;
  }

  async #whilePaused(queue: Queue, request: Request): Promise<number> {
    const { replicas, localQueues, mutex } = this.#context;
    const { promise: resumed, resolve: resume } = Promise.withResolvers<void>();
    try {
      const [{ answers }] = await Promise.all([
        replicas.callAll("freeze", { queue: queue.name, id: replicas.self }, REPLICA_TIMEOUT_MS),
        localQueues.of(queue).pause(resumed),
      ]);
      const deadline = performance.now() + MAX_PAUSE_MS;
      return await mutex.run(queueLock(queue.name), async () => {
        const state = await this.#settledState(queue.name);
        if (state === undefined || state.delivered >= request.upTo) return 0;
        const messages = await this.#count(queue, state, request.upTo);
        const isPaused = replicas.others.every((id) => answers.has(id)) && performance.now() < deadline;
        return isPaused && messages > 0 ? await this.#moveStart(queue, request, messages) : 0;
      });
    } catch (error) {
      // There is no spare consumer to count with.
      if (isRejection(error)) return 0;
      throw error;
    } finally {
      resume();
      void replicas.callAll("resume", { queue: queue.name }).catch(() => undefined);
    }
  }

  /** Undefined if deliveries stay unacknowledged. */
  async #settledState(name: string): Promise<ConsumerState | undefined> {
    for (const began = performance.now(); ; await sleep(POLL_INTERVAL_MS)) {
      const state = await this.#context.jetstream.consumerState(name);
      if (state === undefined || state.ackPending === 0) return state;
      if (performance.now() - began > Math.min(state.pending * ACK_WAIT_PER_MESSAGE_MS, MAX_ACK_WAIT_MS))
        return undefined;
    }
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
      log.warn({ queue: queue.name, err: error }, "the consumer of a purged queue could not be replaced");
      // Rebuilds a missing consumer.
      void this.#recovery.recover(queue.name).catch(() => undefined);
    }
    return messages;
  }
}
