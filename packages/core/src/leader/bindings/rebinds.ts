/**
 * Shortens the record of a key that is bound and unbound again and again. Each round adds a closed interval, which the
 * cleanup keeps while the queue has an older message. Here, intervals without an unsettled message are dropped, and
 * neighbours are joined.
 */
import { isDeepStrictEqual } from "node:util";
import { type Binding, type Interval, living, type Queue } from "@amqp/topology";
import { isFault, matches, toFilters, toName } from "@amqp/translator";
import type { Held } from "../../ports/jetstream.ts";
import { anyAbove } from "../../storage/stream-search.ts";
import { type LeaderContext, queueLock } from "../context.ts";

/**
 * A binding is examined after this many rounds. A lower value keeps records shorter, and interrupts the queue more
 * often.
 */
const ROUNDS_PER_EXAMINATION = 16;
/** Two intervals with more sequences between them stay apart, because each of those would have to be listed. */
const MAX_GAP_SEQUENCES = 2_000;

type Closed = Interval & { readonly until: number };

export class Rebinds {
  readonly #context: LeaderContext;
  readonly #running: Set<string> = new Set();
  /** The end of the last interval that was examined, by queue and binding. */
  readonly #examined: Map<string, Map<string, number>> = new Map();

  constructor(context: LeaderContext) {
    this.#context = context;
  }

  /**
   * Shortens the records of a queue's repeated bindings. Must run outside the queue's mutex, which its owner may need.
   */
  async shorten(name: string): Promise<void> {
    const queue = this.#context.topology.queue(name);
    if (queue?.state !== "ready" || this.#running.has(name)) return;
    this.#running.add(name);
    try {
      for (const binding of this.#context.topology.bindingsOf(name))
        if (binding.intervals.length > ROUNDS_PER_EXAMINATION) await this.#shorten(queue, binding);
    } finally {
      this.#running.delete(name);
    }
  }

  /** The queue has no closed interval any more. */
  forget(name: string): void {
    this.#examined.delete(name);
  }

  async #shorten(queue: Queue, binding: Binding): Promise<void> {
    const { topology, localQueues, mutex } = this.#context;
    const place = { queue: queue.name, exchange: binding.exchange, key: binding.key, arguments: binding.arguments };
    const examined = this.#examined.get(queue.name) ?? new Map<string, number>();
    const examinedUpTo = examined.get(JSON.stringify(place)) ?? -1;
    // The latest interval stays, and with it the consumer's filter.
    const closed = living(binding, queue).slice(0, -1);
    if (!closed.every(isClosed)) return;
    const isNew = ({ from, until }: Closed): boolean => until > examinedUpTo || from === until;
    if (closed.filter(isNew).length < ROUNDS_PER_EXAMINATION) return;
    const held = await localQueues.held(queue.name);
    if (held === undefined) return;
    const kept: Closed[] = [];
    for (const interval of closed.filter((each) => !isSettled(each, held)))
      if (isNew(interval)) await this.#append(kept, interval, binding);
      else kept.push(interval);
    await mutex.run(queueLock(queue.name), async () => {
      const present = topology.binding(place.queue, place.exchange, place.key, place.arguments);
      const intervals = living(present, queue);
      const isUnchanged =
        isDeepStrictEqual(intervals.slice(0, closed.length), closed) && intervals.length > closed.length;
      if (topology.queue(queue.name)?.id !== queue.id || !isUnchanged) return;
      if (kept.length < closed.length)
        await topology.writeBinding(place, [...kept, ...intervals.slice(closed.length)], present);
      this.#examined.set(queue.name, examined.set(JSON.stringify(place), closed.at(-1)?.until ?? 0));
    });
  }

  /** Joins the interval to the last one of `kept` if it can. Otherwise appends it, unless it has no message. */
  async #append(kept: Closed[], interval: Closed, { exchange, key }: Binding): Promise<void> {
    const { jetstream, topology } = this.#context;
    const filters = toFilters(interval.kind, toName(exchange), key, topology.root);
    if (isFault(filters)) return;
    const previous = kept.at(-1);
    if (
      previous?.exchangeId === interval.exchangeId &&
      (await this.#neverHad(filters, previous.until, interval.from))
    ) {
      kept[kept.length - 1] = { ...previous, until: interval.until };
      return;
    }
    const isUncertain = jetstream.isClustered && (await jetstream.streamState()).mayHaveDeposedLeader === true;
    if (isUncertain || (await anyAbove(jetstream, filters, interval.from, interval.until))) kept.push(interval);
  }

  /**
   * Needs to see every sequence of the gap: a deleted message may have matched, and a lagging server could still
   * deliver it.
   */
  async #neverHad(filters: readonly string[], above: number, upTo: number): Promise<boolean> {
    const length = upTo - above;
    if (length <= 0 || length > MAX_GAP_SEQUENCES) return length === 0;
    const listed = await this.#context.jetstream.list([">"], above, length);
    const isComplete = listed.length === length && listed.at(-1)?.sequence === upTo;
    return isComplete && !listed.some(({ subject }) => filters.some((filter) => matches(filter, subject)));
  }
}

function isClosed(interval: Interval): interval is Closed {
  return interval.until !== undefined && interval.closing !== true;
}

function isSettled({ from, until }: Closed, { upTo, sequences }: Held): boolean {
  return from === until || (until <= upTo && !sequences.some((sequence) => sequence > from && sequence <= until));
}
