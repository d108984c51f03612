/**
 * Browsing: reading what a queue holds without taking any of it.
 *
 * The stream is read beside the queue, by a cursor of its own. What the queue's consumer has not delivered yet is ready. Of
 * what it has delivered, JetStream tells how many messages are unacknowledged, but not which: those are ready again that no
 * client has, and that no replica has acknowledged lately.
 */
import { fromSubject } from "@amqp/translator";
import type { ConsumerState, PulledMessage, StreamCursor } from "../ports/jetstream.ts";
import type { Delivery } from "../ports/message.ts";
import type { Browser } from "../ports/virtual-host.ts";
import { readConsumerState } from "../storage/consumer-state.ts";
import { Fetch } from "../storage/fetch.ts";
import { anyAbove } from "../storage/stream-search.ts";
import { readCommitted } from "../storage/transaction.ts";
import { isExpired } from "./dispatcher.ts";
import { ConsumerLag, type QueueParts } from "./operation.ts";
import { UnackedDelivery } from "./unacked.ts";

/** A cursor, and what it reads. */
interface Reading {
  readonly cursor: StreamCursor;
  readonly fetch: Fetch;
  readonly filters: readonly string[];
}

export class QueueBrowser implements Browser {
  readonly #parts: QueueParts;
  readonly #isDeleted: () => boolean;
  #reading: Reading | undefined;
  /** Where the next cursor begins; undefined before the first. */
  #last: number | undefined;
  /** Acknowledged in transactions, as by a move. Their records outlive the replica that committed them. */
  #committed: ReadonlySet<number> | undefined;
  #isWaiting: boolean = false;
  /** What came while it waited. */
  #ahead: readonly PulledMessage[] = [];
  #isClosed: boolean = false;
  /** The cursor's filters may be out of date. */
  #isStale: boolean = false;
  #wake: () => void = () => undefined;
  readonly #closed: (browser: QueueBrowser) => void;

  constructor(parts: QueueParts, isDeleted: () => boolean, closed: (browser: QueueBrowser) => void) {
    this.#closed = closed;
    this.#parts = parts;
    this.#isDeleted = isDeleted;
  }

  async read(count: number): Promise<readonly Delivery[] | undefined> {
    // What the waiting request would still bring is read again.
    if (this.#isWaiting || this.#isStale) this.#leave();
    const found = await this.#ready(this.#ahead);
    this.#ahead = [];
    const lag = new ConsumerLag(this.#parts.jetstream);
    while (found.length < count) {
      const reading = await this.#open();
      if (reading === undefined) return undefined;
      const { messages, reason } = await reading.fetch.request(count - found.length);
      found.push(...(await this.#ready(messages)));
      if (reason === "gone" || reason === "lost") this.#leave();
      else if (reason !== undefined && !(await this.#isBehind(reading, lag))) break;
    }
    return found;
  }

  async more(): Promise<void> {
    const reading = await this.#open();
    if (reading === undefined) return;
    this.#isWaiting = true;
    const changed = new Promise<undefined>((resolve) => {
      this.#wake = () => resolve(undefined);
    });
    const batch = await Promise.race([reading.fetch.request(1, true), changed]);
    if (batch === undefined || reading !== this.#reading) return;
    const { messages, reason } = batch;
    this.#isWaiting = false;
    this.#ahead = messages;
    if (reason === "gone" || reason === "lost") this.#leave();
  }

  close(): void {
    this.#isClosed = true;
    this.#leave();
    this.#closed(this);
  }

  /** The queue was deleted, or its consumer may have other filters. */
  changed(): void {
    this.#isStale = true;
    this.#wake();
  }

  /** Gives up the cursor: the next one begins behind what was read. */
  #leave(): void {
    const reading = this.#reading;
    this.#reading = undefined;
    this.#isWaiting = false;
    if (reading !== undefined) void reading.fetch.close().finally(() => reading.cursor.close());
  }

  /** Undefined if the queue is deleted, or this browser closed. */
  async #open(): Promise<Reading | undefined> {
    if (this.#isDeleted() || this.#isClosed) return undefined;
    if (this.#reading !== undefined) return this.#reading;
    const { jetstream, name } = this.#parts;
    this.#isStale = false;
    const state = await readConsumerState(this.#parts, name);
    if (state === undefined) return undefined;
    this.#last ??= (await this.#taken(state)) === undefined ? state.delivered : state.ackFloor;
    const { filters } = state;
    const cursor = await jetstream.openCursor(filters, this.#last);
    if (this.#reading !== undefined || this.#isClosed) {
      cursor.close();
      return this.#reading;
    }
    const fetch = new Fetch(
      (sink) => cursor.openPull(sink),
      () => undefined,
    );
    this.#reading = { cursor, fetch, filters };
    return this.#reading;
  }

  /** Which of these messages are in the queue and nobody has. */
  async #ready(messages: readonly PulledMessage[]): Promise<Delivery[]> {
    const ready: Delivery[] = [];
    if (messages.length === 0) return ready;
    const { name, topology, dispatcher, options, redelivered, readAhead } = this.#parts;
    const state = await readConsumerState(this.#parts, name);
    if (state === undefined) return ready;
    const ttl = topology.queue(name)?.policy?.ttl;
    const hasDelivered = messages.some(({ sequence }) => sequence <= state.delivered);
    const taken = hasDelivered ? await this.#taken(state) : undefined;
    for (const message of messages) {
      const { sequence } = message;
      this.#last = sequence;
      const wasDelivered = sequence <= state.delivered;
      if (wasDelivered && (taken === undefined || sequence <= state.ackFloor || taken.has(sequence))) continue;
      if (wasDelivered) this.#committed ??= await readCommitted(this.#parts.jetstream, topology.root, name);
      if (wasDelivered && this.#committed?.has(sequence) === true) continue;
      if (!(await dispatcher.bindingFilter.decide(message))) continue;
      if (isExpired(message, options, redelivered, Number.POSITIVE_INFINITY, ttl)) continue;
      const address = fromSubject(message.routed?.origin ?? message.subject, topology.root);
      if (address === undefined) continue;
      const amended = options.amendments.apply(name, message);
      const wasSeen = wasDelivered && !readAhead.holds(sequence) && !redelivered.isInUnseenRange(sequence);
      ready.push(new UnackedDelivery(name, amended, address.exchange, address.routingKey, wasSeen, 0, undefined));
    }
    return ready;
  }

  /**
   * What was delivered and is not ready: clients have it, or have acknowledged it. Undefined if that is all that was
   * delivered.
   */
  async #taken(state: ConsumerState): Promise<ReadonlySet<number> | undefined> {
    const { name, unacked, settlements, options } = this.#parts;
    const held = unacked.knownAt(state.deliveredSequence);
    if (state.ackPending <= held) return undefined;
    const unackedElsewhere = await options.unackedElsewhere(name);
    if (state.ackPending <= held + unackedElsewhere.size) return undefined;
    const acknowledgedElsewhere = await options.acknowledgedElsewhere(name, state.ackFloor);
    const own = unacked.ascending().map(({ sequence }) => sequence);
    return new Set([
      ...own,
      ...unackedElsewhere,
      ...settlements.acknowledgedAbove(state.ackFloor),
      ...acknowledgedElsewhere,
    ]);
  }

  /** The cursor found nothing: its server may be behind the stream's leader. */
  async #isBehind({ filters }: Reading, lag: ConsumerLag): Promise<boolean> {
    const last = this.#last ?? 0;
    return await lag.isBehindOrFail(this.#parts.name, (until) => anyAbove(this.#parts.jetstream, filters, last, until));
  }
}

/** Browses the priority levels of a queue, the highest first. `levels` may grow meanwhile. */
export function browseLevels<T>(levels: () => readonly T[], open: (level: T) => Browser): Browser {
  const browsers = new Map<T, Browser>();
  let isClosed = false;
  return {
    read: async (count) => {
      const found: Delivery[] = [];
      for (const level of levels()) {
        if (isClosed) return undefined;
        if (!browsers.has(level)) browsers.set(level, open(level));
        const read = await browsers.get(level)?.read(count - found.length);
        if (read === undefined) return undefined;
        if (found.push(...read) >= count) break;
      }
      return found;
    },
    more: async () => {
      if (browsers.size > 0) await Promise.race([...browsers.values()].map((browser) => browser.more()));
    },
    close: () => {
      isClosed = true;
      for (const browser of browsers.values()) browser.close();
    },
  };
}
