/**
 * The operations whose answers depend on messages that have not arrived: get, drain, count and purge. Publishes bypass the owner, so
 * each of them first makes sure of the stream up to its end at that time.
 */
import { isClosing } from "@amqp/topology";
import { type ConsumerState, JetStreamUnavailable } from "../../ports/jetstream.ts";
import { ownLifetime } from "../../ports/message.ts";
import { shownName } from "../../ports/shown-name.ts";
import { ConsumerLag } from "../../storage/consumer-lag.ts";
import { readConsumerState } from "../../storage/consumer-state.ts";
import { MAX_CREDIT } from "../state/pull-policy.ts";
import type { Consumer, Entry, Gateway } from "../state/view.ts";
import type { QueueParts, Reader } from "./reader.ts";

/** How long a message that JetStream has announced is awaited before the stream is searched. */
const ARRIVAL_MS = 20;
const MAX_PAUSE_MS = 320;
/** The head of a queue with more filters is not checked for its own time to live before a count. */
const MAX_HEAD_FILTERS = 16;
/** Clients compare the count of a short queue exactly, so the count that comes with a message is used only for longer ones. */
const MIN_ANNOUNCED_MESSAGES = 16;
const MAX_ANNOUNCEMENT_AGE_MS = 50;

/** The stream's last sequence for one operation. It is read when it is first needed. */
export class StreamEnd {
  /** Infinite until it has been read. */
  known: number;
  readonly #parts: QueueParts;
  #reading: Promise<number> | undefined;

  constructor(parts: QueueParts, known: number = Number.POSITIVE_INFINITY) {
    this.#parts = parts;
    this.known = known;
  }

  read(): Promise<number> {
    const { jetstream, topology, peers } = this.#parts;
    // The bindings of all confirmed messages are in the cache after a sync, and always if there is no other replica.
    this.#reading ??= Promise.all([
      Number.isFinite(this.known) ? this.known : jetstream.lastSequence(),
      peers.others.length > 0 ? topology.sync() : undefined,
    ]).then(([last]) => {
      this.known = last;
      return last;
    });
    return this.#reading;
  }
}

export interface Taker {
  readonly gateway: Gateway;
  readonly consumer: Consumer | undefined;
  readonly request: number;
  isWanted(): boolean;
}

export class Reads {
  readonly #parts: QueueParts;
  readonly #heads: Map<Reader, { readonly above: number; readonly expiresAt: number }> = new Map();
  readonly #probing: Set<Reader> = new Set();

  constructor(parts: QueueParts) {
    this.#parts = parts;
  }

  /**
   * Pulls until the level has `count` ready messages. Resolves to true as soon as `isEnough`, and to false if all messages up to
   * `end` have arrived before that.
   */
  async reach(reader: Reader, end: StreamEnd, count: number, isEnough: () => boolean): Promise<boolean> {
    const { conditions, clock, jetstream } = this.#parts;
    const { level } = reader;
    level.ask(count);
    try {
      for (let pauseMs = ARRIVAL_MS, since = clock.elapsed(); ; ) {
        await this.#parts.serving();
        if (isEnough()) return true;
        if (level.position >= end.known) return false;
        const { arrivals, faults } = reader;
        const hasChanged = (): boolean => arrivals !== reader.arrivals || faults !== reader.faults || isEnough();
        if (level.pending === 0 || pauseMs > ARRIVAL_MS) {
          const last = await end.read();
          if (!hasChanged() && !(await reader.membership.hasUnread(last)) && !hasChanged()) return false;
        }
        const isChanged = await conditions.until(hasChanged, pauseMs);
        if (arrivals !== reader.arrivals || isEnough()) since = clock.elapsed();
        if (clock.elapsed() - since > jetstream.outageTimeoutMs)
          throw new JetStreamUnavailable(
            `queue '${shownName(level.name)}' cannot be read: its consumer delivers nothing`,
          );
        if (isChanged) pauseMs = ARRIVAL_MS;
        else if (pauseMs < MAX_PAUSE_MS) pauseMs *= 2;
        else await reader.audit();
      }
    } finally {
      level.ask(-count);
    }
  }

  /** Resolves when each level has its first message in memory, or has none. */
  async readHeads(end: StreamEnd): Promise<void> {
    await Promise.all(this.#parts.readers().map((reader) => this.#readHead(reader, end)));
  }

  /** Finds out whether a level that holds up the lower ones is empty. */
  probe(reader: Reader): void {
    if (this.#probing.has(reader)) return;
    this.#probing.add(reader);
    void this.#readHead(reader, new StreamEnd(this.#parts), reader.level.ready.length)
      .catch(() => undefined)
      .then(() => {
        this.#probing.delete(reader);
        this.#parts.changed();
      });
  }

  /** Delivers up to `count` ready messages; resolves to their number. */
  async take(taker: Taker, count: number, end: StreamEnd): Promise<number> {
    if (this.#parts.state.levels.length > 1) await this.readHeads(end);
    let taken = 0;
    for (const reader of this.#parts.readers()) taken += await this.#takeFrom(reader, taker, count - taken, end);
    return taken;
  }

  /** `isQuick`: the count may miss the last milliseconds. */
  async count(end: StreamEnd, isQuick: boolean = false): Promise<number> {
    const counts = await Promise.all(this.#parts.readers().map((reader) => this.countLevel(reader, end, isQuick)));
    return counts.reduce((sum, each) => sum + each, 0);
  }

  async countLevel(reader: Reader, end: StreamEnd, isQuick: boolean = false): Promise<number> {
    const { jetstream, topology, state: queueState } = this.#parts;
    const { level, membership, pendingCount } = reader;
    // Unbinds that were confirmed before this count must be in the cache.
    if (topology.bindingsOf(level.name).some(isClosing)) await topology.sync();
    if (queueState.isWatched && !isQuick) await this.#readHead(reader, end);
    for (const lag = new ConsumerLag(jetstream); ; ) {
      await this.#parts.serving();
      const { faults } = reader;
      const mayBeEmpty = level.pending === 0 && !pendingCount.hadMessages && !isQuick;
      // The stream's leader says that all messages have arrived: no counting consumer is needed, as for most counts.
      const isRead = mayBeEmpty && !(await membership.hasUnread(await end.read()));
      const read = (): Promise<ConsumerState | undefined> =>
        readConsumerState(this.#parts, level.name, (name) => this.#parts.peers.repair(name));
      const confirming = isRead ? undefined : reader.confirm(read);
      const [state] = await Promise.all([confirming, isQuick ? undefined : end.read()]);
      await this.#untilDecided(reader);
      const queue = topology.queue(level.name);
      if (faults !== reader.faults || (state === undefined && !isRead)) continue;
      if (state === undefined || queue === undefined) return level.ready.length;
      const { messages: unread, above } = await pendingCount.read(state, queue, isQuick ? undefined : end.known);
      const pending = Math.max(0, unread - level.repeatsAbove(above));
      const arrived = (): number => level.ready.countUpTo(above);
      if (isQuick) return arrived() + pending;
      // The server that counts may be behind the stream's leader.
      const hasUncounted = (): Promise<boolean> => membership.hasAbove(above, end.known);
      if (unread === 0 && (await lag.isBehindOrFail(level.name, hasUncounted))) continue;
      if (arrived() > 0 || pending === 0 || !(await this.#hasExpiredHead(reader, state.filters)))
        return arrived() + pending;
      await this.#readHead(reader, end);
    }
  }

  /** The count after a get, if the latest arrival tells it. */
  announcedCount(): number | undefined {
    const [reader, other] = this.#parts.readers();
    if (reader === undefined || other !== undefined || !reader.pendingCount.isPlain) return undefined;
    const { ready, position } = reader.level;
    const pending = reader.level.pending - reader.level.repeatsAbove(position);
    const isFresh = this.#parts.clock.elapsed() - reader.pendingAt < MAX_ANNOUNCEMENT_AGE_MS;
    return isFresh && pending >= MIN_ANNOUNCED_MESSAGES ? ready.length + pending : undefined;
  }

  /** Resolves when every message up to `end` has arrived and is decided, or as soon as `isEnough`. */
  async readAll(reader: Reader, end: StreamEnd, isEnough: () => boolean = () => false): Promise<void> {
    await end.read();
    await this.reach(reader, end, 0, isEnough);
    await this.#untilDecided(reader);
  }

  async #untilDecided({ membership }: Reader): Promise<void> {
    await this.#parts.conditions.until(() => !membership.isDeciding, this.#parts.jetstream.outageTimeoutMs);
    await this.#parts.serving();
  }

  async #takeFrom(reader: Reader, taker: Taker, count: number, end: StreamEnd): Promise<number> {
    const { state, clock } = this.#parts;
    const { gateway, consumer, request, isWanted } = taker;
    const { level } = reader;
    // The consumers were first with the credit that they have now.
    const owedUpTo = state.delivered + state.consumers.turns.wanted(MAX_CREDIT);
    let [taken, reserved] = [0, 0];
    const reserve = (messages: number): void => {
      level.reserve(messages - reserved);
      reserved = messages;
      this.#parts.changed();
    };
    try {
      for (let isExhausted = false; taken < count; ) {
        await this.#parts.serving();
        if (!isWanted()) break;
        const result = state.take(level, gateway, consumer, { count: count - taken, request, now: clock.now() });
        taken += result.taken;
        if (taken === count || result.isSpent || (isExhausted && result.blocker === undefined)) break;
        const skipped = level.ready.length;
        if (state.delivered >= owedUpTo) reserve(skipped + count - taken);
        const isDue = (): boolean => level.ready.length > skipped || (reserved === 0 && state.delivered >= owedUpTo);
        if (result.blocker !== undefined) await this.#untilUnblocked(result.blocker);
        else isExhausted = !(await this.reach(reader, end, skipped * 2 + count - taken, isDue));
      }
    } finally {
      reserve(0);
    }
    return taken;
  }

  /** `skipped`: the ready messages that no consumer takes. */
  async #readHead(reader: Reader, end: StreamEnd, skipped: number = 0): Promise<void> {
    const { level, membership, arrivals } = reader;
    const { highestDelivered } = level;
    // Consumers with credit take each head as it arrives.
    const hasHead = (): boolean =>
      (level.ready.length > skipped || level.highestDelivered > highestDelivered) && !membership.isDeciding;
    // A request that stays open behind the head shows that nothing follows it, so lower levels need not wait.
    const count = skipped + Math.min(2, this.#parts.state.levels.length);
    if ((await this.reach(reader, end, count, hasHead)) || arrivals !== reader.arrivals) return;
    level.announced(0, true);
  }

  async #untilUnblocked(entry: Entry): Promise<void> {
    const { conditions, state, jetstream } = this.#parts;
    const { level } = entry;
    const isOver = (): boolean => entry.isDeliverable || !entry.isReady || !state.ledger.has(entry);
    if (!(await conditions.until(() => isOver() || this.#parts.hasEnded(), jetstream.outageTimeoutMs)))
      throw new JetStreamUnavailable(
        `queue '${shownName(level.name)}' cannot be read: a binding of it is being undone`,
      );
  }

  /** Reads the first message without taking it from JetStream. */
  async #hasExpiredHead(reader: Reader, filters: readonly string[]): Promise<boolean> {
    const { jetstream, codec, clock } = this.#parts;
    const { position: above, ready } = reader.level;
    if (filters.length > MAX_HEAD_FILTERS || ready.length > 0) return false;
    if (this.#heads.get(reader)?.above !== above) {
      const found = await Promise.all(filters.map((filter) => jetstream.messageAbove(filter, above)));
      const [head] = found.filter((message) => message !== undefined).sort((a, b) => a.sequence - b.sequence);
      if (head === undefined) return false;
      this.#heads.set(reader, { above, expiresAt: head.time + (ownLifetime(head, codec) ?? Number.POSITIVE_INFINITY) });
    }
    const head = this.#heads.get(reader);
    if (head === undefined || head.expiresAt >= clock.now()) return false;
    // Once for each head: it may be outside the bindings, and never arrive.
    this.#heads.set(reader, { above, expiresAt: Number.POSITIVE_INFINITY });
    return true;
  }
}
