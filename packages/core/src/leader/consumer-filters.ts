/**
 * Updates the consumers of queues, and remembers their configurations. An update replaces the whole configuration and
 * has no compare-and-set, so only the leader sends one, under the queue's mutex.
 */

import type { Queue } from "@amqp/topology";
import { sleep } from "@amqp/util";
import { type ConsumerSpec, type ConsumerState, type CreatedConsumer, isTimeout } from "../ports/jetstream.ts";
import { findConsumer, type ServerWatch } from "../storage/consumer-state.ts";
import { isSame, uncovered } from "../storage/stream-search.ts";
import { type LeaderContext, queueLock, retryConflicts } from "./context.ts";

/** Above this many filters, a consumer is widened to the whole exchange during a burst of binds. */
export const MAX_FILTERS_IN_BURST = 100;
/** How long a consumer stays widened after the last bind. */
export const WIDENED_DURATION_MS = 2_000;
/** JetStream checks its deliveries this long after the ack wait has changed, so all earlier ones are due. */
const BRIEF_ACK_WAIT_MS = 100;
const REDELIVERY_MS = 130;
/** How long an owner may take to pull the requeued messages. */
const REDELIVERY_PULL_MS = 2_000;

export class ConsumerFilters {
  readonly #context: LeaderContext;
  readonly #servers: ServerWatch;
  /** The configurations that are known. An entry is removed before its consumer is updated. */
  readonly #written: Map<string, ConsumerSpec> = new Map();
  readonly #boundAt: Map<string, number> = new Map();
  /** The consumer sequences that {@link read} has found, until the update that follows it is answered. */
  readonly #readAt: Map<string, number> = new Map();
  #redeliveredAt: number = Number.NEGATIVE_INFINITY;

  constructor(context: LeaderContext, servers: ServerWatch) {
    this.#context = context;
    this.#servers = servers;
  }

  get isRedelivering(): boolean {
    return performance.now() - this.#redeliveredAt < REDELIVERY_PULL_MS;
  }

  async create(
    { name: queue, id: queueId, durable, exclusive }: Pick<Queue, "name" | "id" | "durable" | "exclusive">,
    options: Omit<ConsumerSpec, "queue" | "queueId" | "revision">,
    revision: number = this.#context.topology.revision,
  ): Promise<CreatedConsumer> {
    const { jetstream, election } = this.#context;
    const spec = { ...options, queue, queueId, revision, isDurable: durable && exclusive === null };
    const created = await jetstream.createConsumer(spec, election.leaseCheck);
    this.note(queue, created.made);
    return created;
  }

  /** A consumer's configuration, as it was created or read. */
  note(queue: string, spec: ConsumerSpec): void {
    this.#written.set(queue, { ...spec, queue });
  }

  forget(queue: string): void {
    this.#written.delete(queue);
    this.#boundAt.delete(queue);
    this.#readAt.delete(queue);
  }

  /** Forgets the consumers' filters, which another gateway may have changed while it was the leader. */
  forgetAll(): void {
    this.#written.clear();
    this.#boundAt.clear();
    this.#readAt.clear();
  }

  /** Whether the consumer is known to have exactly these filters, and no interrupted change has left a trace. */
  match(queue: Queue, filters: readonly string[]): boolean {
    const written = this.#written.get(queue.name);
    if (written?.queueId !== queue.id || written.ackWaitMs !== undefined) return false;
    return written.revision > (queue.extendedAt ?? -1) && isSame(written.filters, filters);
  }

  /** Whether the consumer's filters are known to cover these filters. */
  cover(queue: Queue, filters: readonly string[]): boolean {
    const written = this.#written.get(queue.name);
    return written?.queueId === queue.id && uncovered([{ filters, from: 0 }], written.filters).length === 0;
  }

  /** Records a bind, and returns whether it continues a burst. */
  bound(queue: Queue): boolean {
    const isInBurst = this.isInBurst(queue);
    this.#boundAt.set(queue.name, performance.now());
    return isInBurst;
  }

  isInBurst({ name }: Queue): boolean {
    return performance.now() - (this.#boundAt.get(name) ?? Number.NEGATIVE_INFINITY) < WIDENED_DURATION_MS;
  }

  /**
   * Sets the consumer's filters to exactly these (an antichain). False if there is no such consumer. Messages that no
   * filter matches are lost to the queue: the caller has checked that none is needed.
   */
  async write(queue: Queue, filters: readonly string[]): Promise<boolean> {
    if (this.match(queue, filters)) return true;
    const known = this.#written.get(queue.name);
    const present = known?.queueId === queue.id ? known : await this.read(queue);
    if (present?.queueId !== queue.id) return false;
    if (!this.cover(queue, filters)) await this.announceExtension(queue);
    return await this.#update({ ...present, filters, ackWaitMs: undefined });
  }

  /** Precedes every change that lets a consumer deliver further stored messages. See `retention/purge-fence.ts`. */
  async announceExtension({ name }: Queue): Promise<void> {
    const { topology, purgeFence } = this.#context;
    await retryConflicts(this.#context, async () => {
      const queue = topology.queue(name);
      return queue && topology.updateQueue(queue, { extendedAt: topology.revision });
    });
    await purgeFence.passed(name, topology.revision);
  }

  /**
   * Has JetStream requeue the unacknowledged messages, by a brief ack wait. If this fails, the next {@link write}
   * restores it.
   */
  async redeliver(queue: Queue, attempt: number): Promise<boolean> {
    const present = await this.read(queue);
    if (present?.queueId !== queue.id || !(await this.#update({ ...present, ackWaitMs: BRIEF_ACK_WAIT_MS })))
      return false;
    this.#redeliveredAt = performance.now();
    await sleep(REDELIVERY_MS * (attempt + 1));
    return await this.#update({ ...((await this.read(queue)) ?? present), ackWaitMs: undefined });
  }

  /** Asks NATS, because a former leader's late update can have replaced the known configuration. */
  async read(queue: Queue): Promise<ConsumerState | undefined> {
    const { name, id } = queue;
    const state = await findConsumer(this.#context, name, this.#servers);
    if (state?.queueId !== id) return state;
    this.note(name, state);
    this.#readAt.set(name, state.deliveredSequence);
    return state;
  }

  /**
   * Whether another update, which has left that state, may have come between this leader's read and its own update. At
   * any other time the next read finds it, or only its answer was late.
   */
  mayHide({ queue, deliveredSequence }: ConsumerState): boolean {
    const readAt = this.#readAt.get(queue);
    return readAt !== undefined && deliveredSequence >= readAt && this.#context.mutex.isHeld(queueLock(queue));
  }

  async #update(wanted: ConsumerSpec): Promise<boolean> {
    const { jetstream, election, topology } = this.#context;
    const spec = { ...wanted, revision: topology.revision };
    this.#written.delete(spec.queue);
    const update = (): Promise<boolean> => jetstream.updateConsumer(spec, election.leaseCheck);
    const isUpdated = await update().catch(async (error: unknown) => {
      if (!isTimeout(error)) throw error;
      // The outcome is unknown, and an update of many filters is too slow to repeat needlessly.
      const state = await jetstream.consumerState(spec.queue, spec.isInMemory);
      if (state === undefined) return false;
      const isDone =
        state.revision === spec.revision && state.ackWaitMs === spec.ackWaitMs && isSame(state.filters, spec.filters);
      return isDone || (await update());
    });
    this.#readAt.delete(spec.queue);
    if (isUpdated) this.note(spec.queue, spec);
    return isUpdated;
  }
}
