/**
 * Cleans up after a queue's operations: removes filters that no binding needs any more, and finishes interrupted
 * deletions and unbinds.
 *
 * A filter is removed only when every message of its closed interval is acknowledged.
 */

import { TaskStatus, untilDone } from "@amqp/jetstream/util";
import { type Binding, type Interval, living, type Queue } from "@amqp/topology";
import { isFault, isWord, toFilters, toName } from "@amqp/translator";
import { serves } from "../ports/behaviours.ts";
import { type ConsumerState, ELECTION_TIMEOUT_MS } from "../ports/jetstream.ts";
import { storageOf } from "../ports/records/queue-storage.ts";
import { shownName } from "../ports/records/shown-name.ts";
import { anyAbove } from "../storage/stream-search.ts";
import type { IntervalCloser } from "./bindings/bindings.ts";
import { Rebinds } from "./bindings/rebinds.ts";
import { type ConsumerFilters, MAX_FILTERS_IN_BURST } from "./consumer-filters.ts";
import { type LeaderContext, leaderTask, queueLock, retryConflicts } from "./context.ts";
import type { QueueLifecycle } from "./queue-lifecycle.ts";
import type { Repair } from "./repair/repair.ts";
import { deleteOrphanStreams } from "./stream-queues.ts";

/** The first and the longest delay before a queue is checked again. */
const FIRST_DELAY_MS = 250;
const MAX_DELAY_MS = 8000;

export class Cleanup {
  readonly #context: LeaderContext;
  readonly #filters: ConsumerFilters;
  readonly #lifecycle: QueueLifecycle;
  readonly #repair: Repair;
  readonly #closer: IntervalCloser;
  readonly #rebinds: Rebinds;
  /** Called for an exchange that lost a binding here. */
  readonly #unbound: (exchange: string) => void;
  /** The functions that cancel the scheduled cleanups. */
  readonly #timers: Map<string, () => void> = new Map();
  /** The consumers without a queue that are not to be deleted. */
  readonly #kept: Set<string> = new Set();
  #cancelSearch: (() => void) | undefined;

  constructor(
    context: LeaderContext,
    filters: ConsumerFilters,
    lifecycle: QueueLifecycle,
    repair: Repair,
    closing: IntervalCloser,
    unbound: (exchange: string) => void,
  ) {
    this.#context = context;
    this.#filters = filters;
    this.#lifecycle = lifecycle;
    this.#repair = repair;
    this.#closer = closing;
    this.#rebinds = new Rebinds(context);
    this.#unbound = unbound;
  }

  /** A queue has a closed interval, or an interrupted deletion: clean it up now, and again until it is done. */
  schedule(queue: string): void {
    this.#timers.get(queue)?.();
    this.#schedule(queue, 0, FIRST_DELAY_MS);
  }

  /**
   * Schedules the queue's cleanup after a pause, unless it is scheduled already. The operation may still finish by
   * itself.
   */
  scheduleLater(queue: string, pause: number = FIRST_DELAY_MS): void {
    if (!this.#timers.has(queue)) this.#schedule(queue, pause, FIRST_DELAY_MS);
  }

  /**
   * Searches for consumers without a queue, on a cluster again and again. NATS servers without a leader execute
   * requests late, and deny that a consumer exists, so neither a deletion nor one search is final.
   */
  searchOrphansLater({ isRepeat = false }: { isRepeat?: boolean } = {}): void {
    this.#cancelSearch?.();
    const task = leaderTask(this.#context, "orphans", "looking for consumers without a queue failed");
    const search = async (): Promise<void> => {
      await untilDone({ ...task, delayMs: ELECTION_TIMEOUT_MS }, () => this.#searchOrphans(isRepeat));
      const isLatest = this.#cancelSearch === cancel && this.#context.election.mayWrite;
      if (isLatest && this.#context.jetstream.isClustered) this.searchOrphansLater({ isRepeat: true });
    };
    const cancel = this.#context.lifetime.after(ELECTION_TIMEOUT_MS, () => void search());
    this.#cancelSearch = cancel;
  }

  async #searchOrphans(isRepeat: boolean): Promise<void> {
    const { jetstream, topology } = this.#context;
    const names = new Set(
      (await jetstream.consumerNames()).filter((name) => isWord("queue", name) && topology.queue(name) === undefined),
    );
    for (const name of this.#kept) if (!names.delete(name)) this.#kept.delete(name);
    for (const name of names) this.scheduleLater(name);
    if (!isRepeat && serves(this.#context.profile, "stream-queues"))
      await deleteOrphanStreams(this.#context, this.#lifecycle.unrecordedStreams);
  }

  #schedule(queue: string, delay: number, next: number, earlier?: TaskStatus): void {
    const status =
      earlier ?? new TaskStatus(leaderTask(this.#context, "cleanup", "cleaning up a queue failed", { queue }));
    const cancel = this.#context.lifetime.after(delay, () => {
      this.#timers.delete(queue);
      void this.#context.mutex
        .run(queueLock(queue), () => this.#cleanUp(queue))
        .then(async (isDone) => {
          if (isDone) this.#rebinds.forget(queue);
          else await this.#rebinds.shorten(queue);
          status.succeeded();
          return isDone;
        })
        .catch((error: unknown) => {
          status.failed(error);
          return false;
        })
        .then((done) => {
          if (!done && !this.#timers.has(queue)) this.#schedule(queue, next, Math.min(next * 2, MAX_DELAY_MS), status);
        });
    });
    this.#timers.set(queue, cancel);
  }

  /** Resolves to whether nothing is left to do. */
  async #cleanUp(name: string): Promise<boolean> {
    // The next leader finds the remaining work when it reconciles.
    if (this.#context.lifetime.hasEnded || !this.#context.election.mayWrite) return true;
    let queue = this.#context.topology.queue(name);
    if (queue === undefined) {
      await this.#context.topology.sync();
      queue = this.#context.topology.queue(name);
    }
    if (queue === undefined) {
      await this.#deleteOrphan(name);
      return true;
    }
    if (queue.state === "ready") {
      if (queue.type === "stream") return true;
      for (const exchange of await this.#closer.finish(queue)) this.#unbound(exchange);
      return this.#narrow(queue);
    }
    for (const exchange of await this.#lifecycle.finishDeletion(queue)) this.#unbound(exchange);
    return true;
  }

  /**
   * Deletes the consumer of an interrupted deletion or declaration. A durable queue's consumer with messages is deleted
   * only if the bucket proves that its queue was deleted: the record may have been lost instead.
   */
  async #deleteOrphan(name: string): Promise<void> {
    const { jetstream, topology, election, log } = this.#context;
    // It may be a consumer in memory on a silent server, and a declaration of that name waits for this.
    const state = await jetstream.consumerState(name, /* isInMemory */ true);
    if (state === undefined) return;
    const isNative = state.queueId === 0;
    const isEmpty = async (): Promise<boolean> =>
      state.ackPending === 0 && !(await anyAbove(jetstream, state.filters, state.delivered, undefined));
    const endsWithBroker = state.isInMemory === true && state.isDurable !== true;
    if (!isNative && (endsWithBroker || (await isEmpty()) || (await topology.wasDeleted(name)))) {
      await jetstream.deleteConsumer(name, election.leaseCheck);
      return;
    }
    this.#kept.add(name);
    if (!isNative)
      log.warn(
        { queue: shownName(name), messages: state.pending + state.ackPending },
        "a consumer has messages but its queue has no record; they are kept until the bucket is restored, or the consumer is deleted or replaced by declaring the queue",
      );
  }

  /**
   * Removes the closed intervals of which the queue has no message any more, then the filters that no binding needs.
   * The consumer's state is read under the mutex, so after the end of each interval was written.
   */
  async #narrow(queue: Queue): Promise<boolean> {
    const { topology } = this.#context;
    const closed = topology
      .bindingsOf(queue.name)
      .filter((binding) => binding.intervals.length > 0 && isSpent(binding, queue));
    switch (storageOf(queue).kind) {
      case "reader":
        return (
          closed.length === 0 ||
          (await this.#removeEmptied(queue, closed, await this.#context.readerStates.of(topology, queue)))
        );
      case "memory":
        return await this.#narrowConsumer(queue, closed, { awaitsRebuild: true });
      case "replicated":
        return await this.#narrowConsumer(queue, closed, { awaitsRebuild: false });
    }
  }

  /** `awaitsRebuild`: a missing consumer is about to be rebuilt, so the cleanup is not done yet. */
  async #narrowConsumer(
    queue: Queue,
    closed: readonly Binding[],
    { awaitsRebuild }: { awaitsRebuild: boolean },
  ): Promise<boolean> {
    const { topology } = this.#context;
    // An earlier removal of filters may have failed, though no record asks for it any more.
    if (closed.length === 0 && this.#filters.match(queue, topology.filters(queue.name))) return true;
    const state = await this.#filters.read(queue);
    if (state?.queueId !== queue.id) return !awaitsRebuild;
    if (await this.#repair.restoreFilters(queue, state)) return false;
    const isDone = await this.#removeEmptied(queue, closed, state);
    const filters = topology.filters(queue.name);
    // The next bind would widen the consumer again.
    if (filters.length > MAX_FILTERS_IN_BURST && this.#filters.isInBurst(queue)) return false;
    await this.#filters.write(queue, filters);
    return isDone;
  }

  /** Resolves to whether no closed interval is left. */
  async #removeEmptied(queue: Queue, closed: readonly Binding[], state: ConsumerState): Promise<boolean> {
    const { topology } = this.#context;
    let left = false;
    for (const { exchange, key, arguments: args } of closed) {
      await retryConflicts(this.#context, async () => {
        const binding = topology.binding(queue.name, exchange, key, args);
        if (binding === undefined) return undefined;
        const kept: Interval[] = [];
        for (const interval of living(binding, queue))
          if (!(await this.#isEmptied(state, interval, binding))) kept.push(interval);
        left ||= kept.some(({ until }) => until !== undefined);
        if (kept.length === 0) return topology.removeBinding(binding);
        return kept.length === binding.intervals.length
          ? undefined
          : topology.writeBinding({ queue: queue.name, exchange, key, arguments: args }, kept, binding);
      });
    }

    return !left;
  }

  /**
   * Whether no message of a closed interval is ready, unacknowledged or nak'd: the ack floor has passed it, or the
   * queue is empty (an idle queue's ack floor never moves). The stream itself is searched too, since the consumer's
   * leader may be behind it (measured on three servers: 10 of 150 reads right after the PubAck said 0).
   */
  async #isEmptied(
    state: ConsumerState,
    { from, until, closing, kind }: Interval,
    { exchange, key }: Binding,
  ): Promise<boolean> {
    if (until === undefined || closing === true) return false;
    if (state.ackFloor >= until) return true;
    if (state.pending > 0 || state.ackPending > 0) return false;
    if (state.delivered >= until) return true;
    const { jetstream, topology } = this.#context;
    const filters = toFilters(kind, toName(exchange), key, topology.root);
    if (isFault(filters)) return true;
    if (jetstream.isClustered && (await jetstream.streamState()).mayHaveDeposedLeader === true) return false;
    return !(await anyAbove(jetstream, filters, Math.max(from, state.delivered), until));
  }
}

/** Whether the binding has a closed interval, or one of a deleted queue of that name. */
function isSpent(
  binding: { readonly intervals: readonly { readonly until?: number; readonly queueId: number }[] },
  queue: Queue,
): boolean {
  return binding.intervals.some((interval) => interval.until !== undefined || interval.queueId !== queue.id);
}
