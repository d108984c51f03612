/**
 * Repairs queues after NATS has lost data, through a power cut or a restored backup.
 *
 * A stream that has lost its tail assigns those sequences again. A binding or a consumer that still points beyond the stream's
 * end would skip the new messages. Bindings are therefore moved back to the end, and a damaged consumer is rebuilt.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Interval, Queue } from "@amqp/topology";
import { isSubset } from "@amqp/translator";
import { queueLock, type ReplicaContext, retryConflicts } from "../host/context.ts";
import { type ConsumerState, STALE_LEADER_MS } from "../ports/jetstream.ts";
import { ownConsumers } from "../storage/namespace.ts";
import { anyWithin, highestSequence, intervalsOf, segmentsAbove } from "../storage/stream-search.ts";
import type { ConsumerFilters, ConsumerRestorer } from "./bindings.ts";

/** A cached stream state of this age is enough to rule damage out, because sequences only grow while the stream is open. */
const STATE_MAX_AGE_MS = 1_000;
const POLL_INTERVAL_MS = 100;

export class Repair {
  readonly #context: ReplicaContext;
  readonly #filters: ConsumerFilters;
  readonly #restorer: ConsumerRestorer;
  readonly #remove: (queue: Queue) => Promise<void>;
  /** The stream's end when a rollback was last confirmed, so that thousands of queues do not each wait for that. */
  #confirmedEnd: number | undefined;

  /** @param remove deletes a queue whose only copy is gone */
  constructor(
    context: ReplicaContext,
    filters: ConsumerFilters,
    restorer: ConsumerRestorer,
    remove: (queue: Queue) => Promise<void>,
  ) {
    this.#context = context;
    this.#filters = filters;
    this.#restorer = restorer;
    this.#remove = remove;
  }

  /** Moves every sequence in the records back to the stream's end. Runs before a replica accepts publishes. */
  async records(): Promise<void> {
    const { topology, jetstream, mutex, log } = this.#context;
    const queues = [...topology.queues()].map(({ name, from, suspect = 0 }) => {
      const intervals = topology.bindingsOf(name).flatMap((binding) => binding.intervals);
      return { name, highest: Math.max(from, suspect, highestSequence(intervals)) };
    });
    const highest = queues.reduce((max, queue) => Math.max(max, queue.highest), 0);
    if (!(await this.#isBeyondEnd(highest))) return;
    const end = await jetstream.lastSequence();
    const affected = queues.filter((queue) => queue.highest > end);
    log.error(
      { lastSequence: end, knownSequence: highest, queues: affected.length },
      `the stream went back from sequence ${highest} or higher to ${end}: messages above ${end} may be missing; repairing the bindings`,
    );
    for (const { name } of affected) await mutex.run(queueLock(name), () => this.#rewind(name));
  }

  /** Checks the consumers of all queues. */
  async consumers(): Promise<void> {
    const { jetstream, topology } = this.#context;
    const states = new Map((await ownConsumers(jetstream)).map((state) => [state.queue, state]));
    for (const queue of [...topology.queues()]) {
      const state = states.get(queue.name);
      if (queue.state === "ready" && state?.isLeaderless !== true) await this.consumer(queue, state);
    }
  }

  /** Repairs the queue's consumer if needed. `listed` is its state, read without the queue's mutex. */
  async consumer(queue: Queue, listed: ConsumerState | undefined): Promise<void> {
    const { topology, jetstream, mutex } = this.#context;
    if (queue.type === "stream") return;
    if (listed !== undefined && this.#hasFilters(queue, listed) && (await this.#damageOf(queue, listed)) === undefined)
      return;
    const isGone = await mutex.run(queueLock(queue.name), async () => {
      const present = topology.queue(queue.name);
      if (present?.state !== "ready" || present.id !== queue.id) return false;
      const state = await jetstream.consumerState(queue.name, present.server !== undefined);
      return !(await this.consumerLocked(present, state));
    });
    if (isGone) await this.#remove(queue);
  }

  /**
   * Gives the queue a sound consumer with the filters of its records. The caller holds the queue's mutex. Resolves to false if the
   * consumer was a single copy and is gone: such a queue ends with its server.
   */
  async consumerLocked(queue: Queue, state: ConsumerState | undefined): Promise<boolean> {
    const { topology } = this.#context;
    const damage = state === undefined ? "was missing" : await this.#damageOf(queue, state);
    if (state !== undefined && damage === undefined) {
      this.#filters.note(queue.name, queue.id, state.filters);
      await this.#filters.write(queue, topology.filters(queue.name), topology.revision);
    } else if (queue.server !== undefined) return false;
    else if (state?.queueId === 0)
      throw new Error(`a NATS application's consumer has the name of the queue ${queue.name}: delete that consumer`);
    else await this.#restorer.restoreConsumer(queue, damage);
    return true;
  }

  /** Describes why the consumer would skip messages of its queue; undefined if it is sound. */
  async #damageOf(queue: Queue, { queueId, delivered, deliveredSequence }: ConsumerState): Promise<string | undefined> {
    const { jetstream, topology } = this.#context;
    if (queueId !== queue.id) return "belonged to an earlier queue";
    // A single copy has no files.
    if (queue.server !== undefined) return undefined;
    const { firstSequence, lastSequence } = await jetstream.streamState(STATE_MAX_AGE_MS);
    if (delivered > lastSequence && (await this.#isBeyondEnd(delivered))) return "was ahead of the stream";
    // Without its state file a consumer starts at the stream's end and reports no deliveries.
    if (deliveredSequence > 0 || delivered <= queue.from || delivered < firstSequence) return undefined;
    const segments = segmentsAbove(0, intervalsOf(topology, queue));
    return (await anyWithin(jetstream, segments, delivered)) ? "had lost its position" : undefined;
  }

  /** An older configuration file lacks the filters of later bindings. */
  #hasFilters(queue: Queue, { filters }: ConsumerState): boolean {
    const present = new Set(filters);
    const isCovered = (wanted: string): boolean => present.has(wanted) || filters.some((own) => isSubset(wanted, own));
    return this.#context.topology.filters(queue.name).every(isCovered);
  }

  async #isBeyondEnd(sequence: number): Promise<boolean> {
    const { jetstream } = this.#context;
    const deadline = performance.now() + (jetstream.isClustered ? STALE_LEADER_MS : 0);
    for (;;) {
      const end = await jetstream.lastSequence();
      if (end >= sequence) return false;
      if (performance.now() >= deadline) this.#confirmedEnd = end;
      if (end === this.#confirmedEnd) return true;
      await sleep(POLL_INTERVAL_MS);
    }
  }

  /** Runs under the queue's mutex, so that the end is not older than any valid record. */
  async #rewind(name: string): Promise<void> {
    const { topology, jetstream } = this.#context;
    const end = await jetstream.lastSequence();
    await retryConflicts(this.#context, async () => {
      const queue = topology.queue(name);
      return queue && topology.updateQueue(queue, { from: Math.min(queue.from, end), suspect: end });
    });
    const rewinds = topology.bindingsOf(name).map(({ exchange, key, arguments: args }) =>
      retryConflicts(this.#context, async () => {
        const binding = topology.binding(name, exchange, key, args);
        if (binding === undefined || highestSequence(binding.intervals) <= end) return undefined;
        return topology.writeBinding(
          binding,
          binding.intervals.map((interval) => rewound(interval, end)),
          binding,
        );
      }),
    );
    await Promise.all(rewinds);
  }
}

/** The interval keeps its messages up to `end`. Above `end` an open interval holds every message, and a closed one none. */
export function rewound(interval: Interval, end: number): Interval {
  const { from, until } = interval;
  return { ...interval, from: Math.min(from, end), ...(until !== undefined && { until: Math.min(until, end) }) };
}
