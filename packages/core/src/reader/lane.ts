/**
 * One cursor, and the feeds that share it. It reads while any of them wants more, so the slow ones delay nobody.
 *
 * The cursor has no filter, unless most messages are for other gateways. A filter is dropped as soon as it could hide a
 * message from a feed. A filtered cursor does not show the stream's end, so the lane gets there by a search, or drops
 * its filters if reading is cheaper. While the lane mostly lists large messages, it reads only their headers.
 */

import type { Log } from "../logger.ts";
import { type JetStream, type PulledMessage, Reader } from "../ports/jetstream.ts";
import { isCheckpointSubject } from "../storage/checkpoints.ts";
import { BodyBalance } from "./body-balance.ts";
import { RecentMessages, toPulled } from "./recent.ts";

/** How far a lane reads ahead. A larger window saves round trips and takes more memory. */
const WINDOW_BYTES: number = 4 * 1024 * 1024;
/**
 * A lane keeps at least this many of its windows in memory. A queue that is further behind has to read the bodies
 * again.
 */
const KEPT_WINDOWS = 4;
/**
 * Reading this many bytes costs as much as one more message. A lower value avoids other queues' large messages sooner.
 */
const BYTES_PER_MESSAGE = 4_096;
/**
 * The lane considers filters after this many unneeded messages. A lower value saves traffic, and replaces more cursors.
 */
const FILTER_COST_MESSAGES = 2_000;
/**
 * If the feeds need a larger share of the messages, filters save too little traffic to be worth the matching in NATS.
 */
const MAX_FILTERED_SHARE = 0.6;
/** Dropped filters stay off this long. The pause costs traffic, but each change of the filters costs a new cursor. */
const FILTER_PAUSE_TICKS = 3;

/** The cost of reading, in small messages. */
export function workOf(messages: number, bytes: number): number {
  return messages + bytes / BYTES_PER_MESSAGE;
}

/**
 * Resolves to a sequence up to which no message after `above` matches the filters. `above` itself if a search does not
 * pay.
 */
export type GapSearch = (filters: readonly string[], above: number) => Promise<number>;

export class Lane<Member> {
  readonly feeds: Set<Member> = new Set();
  readonly wanting: Set<Member> = new Set();
  readonly recent: RecentMessages;
  readonly bodies: BodyBalance = new BodyBalance();
  readonly reader: Reader<PulledMessage>;
  /** Its feeds have been offered every message up to this sequence. */
  position: number;
  /** The cost of the reads since the stream reader last reviewed the lane, in small messages. */
  work: number = 0;
  /** The position at that review. */
  reviewedAt: number;
  /** The ticks since a feed last wanted more. */
  idleTicks: number = 0;
  #latest: PulledMessage | undefined;
  #filters: readonly string[] | undefined;
  #filteredUpTo = 0;
  #filterPauseTicks = 0;
  /** The cost of the recent messages that a feed has listed, and of those that no feed needed. */
  #useful = 0;
  #wasted = 0;
  #skipping: Promise<void> | undefined;
  #positionAtTick: number | undefined;

  /**
   * `sort` offers a message to the feeds, and records its use in {@link bodies}. It returns whether a feed has listed
   * it.
   */
  constructor(jetstream: JetStream, above: number, sort: (message: PulledMessage) => boolean, log: Log) {
    this.position = above;
    this.reviewedAt = above;
    this.recent = new RecentMessages(above);
    this.reader = new Reader<PulledMessage>(
      {
        openCursor: (position) =>
          jetstream.openCursor(this.#filters ?? [">"], position, /* isReplaced */ true, this.bodies.readsBodies),
        // `skipOthers` notices a filtered cursor that has fallen silent.
        nextAbove: async (position) =>
          this.#filters === undefined ? await jetstream.nextAbove(">", position) : undefined,
        read: (sequence) => jetstream.readMessage(sequence).then((message) => message && toPulled(message)),
      },
      above,
      {
        room: () => (this.wanting.size > 0 ? WINDOW_BYTES * this.#windows : 0),
        message: (message) => {
          const { readsBodies } = this.bodies;
          // A feed that has missed only checkpoints can join at once, as thousands do after a gateway's crash.
          const isCheckpoint = isCheckpointSubject(message.subject);
          if (!isCheckpoint) this.recent.add(message, readsBodies);
          const work = workOf(1, message.omittedBytes ?? message.body.length);
          this.work += work;
          this.#latest = message;
          if (this.#filters !== undefined) this.#filteredUpTo = message.sequence;
          if (sort(message)) this.#useful += work;
          else if (!isCheckpoint) this.#wasted += work;
          this.position = message.sequence;
          if (readsBodies !== this.bodies.readsBodies) this.#replaceCursor();
        },
      },
      log,
    );
  }

  /** The number of messages that were behind the latest one when NATS sent it. */
  get lag(): number | undefined {
    return this.#latest?.pending;
  }

  /** About so many of the latest messages fit in memory with their bodies. */
  get keptMessages(): number {
    return (this.reader.window * KEPT_WINDOWS) / this.#windows;
  }

  /**
   * Whether the lane has read enough for a feed that has taken the messages up to that sequence. Reading a whole window
   * for each of many interleaved queues would push their bodies out of memory before they are taken.
   */
  isFarAheadOf(sequence: number): boolean {
    return this.bodies.readsBodies && this.recent.countAbove(sequence) >= 2 * this.reader.window;
  }

  get filters(): readonly string[] | undefined {
    return this.#filters;
  }

  /** A shared lane requests more headers than bodies at once, so that it overtakes the cursors of single queues. */
  get #windows(): number {
    return this.bodies.readsBodies || this.wanting.size <= 1 ? 1 : KEPT_WINDOWS;
  }

  /** Whether no message followed the latest one, and an open request would tell of a new one. */
  get isAtEnd(): boolean {
    return this.lag === 0 && this.reader.isListening;
  }

  /** Whether the lane has read the whole stream, and gets each new message at once. */
  get followsEnd(): boolean {
    return this.isAtEnd && this.#filters === undefined;
  }

  /**
   * Whether the lane has filters, and no message has moved it since it last skipped. Waiting for its cursor is then
   * futile.
   */
  get isQuiet(): boolean {
    return this.#filters !== undefined && this.position > (this.#latest?.sequence ?? 0);
  }

  /** The lowest position from which a feed can join. The lane still has every message above it. */
  get start(): number {
    return Math.max(this.recent.above, this.#filteredUpTo);
  }

  /**
   * Filters the cursor if that saves enough traffic. `choose` returns the filters, or undefined if NATS would match
   * them slowly.
   */
  considerFilters(choose: (lane: this) => readonly string[] | undefined): void {
    if (this.#wasted < FILTER_COST_MESSAGES) return;
    const share = this.#useful / (this.#useful + this.#wasted);
    this.#useful = 0;
    this.#wasted = 0;
    if (this.#filters !== undefined || this.#filterPauseTicks > 0) return;
    if (share <= MAX_FILTERED_SHARE) this.#setFilters(choose(this));
  }

  dropFilters(): void {
    if (this.#filters !== undefined) this.#filterPauseTicks = FILTER_PAUSE_TICKS;
    this.#setFilters(undefined);
  }

  /** Moves a filtered lane past the messages of other gateways. If the search does not move it, the lane reads them. */
  async skipOthers(search: GapSearch): Promise<void> {
    if (this.#filters === undefined) return;
    this.#skipping ??= this.#skip(this.#filters, search).finally(() => {
      this.#skipping = undefined;
    });
    await this.#skipping;
  }

  /** Runs once a second. If the lane stands still, checks its cursor. */
  tick(search: GapSearch): void {
    this.idleTicks = this.wanting.size > 0 ? 0 : this.idleTicks + 1;
    this.#filterPauseTicks--;
    if (this.position === this.#positionAtTick) {
      void this.skipOthers(search);
      this.reader.check();
    }
    this.#positionAtTick = this.position;
    this.recent.tick(this.position);
  }

  close(): void {
    this.reader.close();
    this.recent.dropUpTo(this.position);
  }

  async #skip(filters: readonly string[], search: GapSearch): Promise<void> {
    const above = this.position;
    const upTo = await search(filters, above).catch(() => above);
    // A binding or a feed that was added during the search may have messages in the gap.
    if (filters !== this.#filters) return;
    if (upTo > this.position) {
      this.position = upTo;
      this.reader.position = upTo;
      this.#filteredUpTo = upTo;
    } else if (this.position === above) this.#setFilters(undefined);
  }

  #setFilters(filters: readonly string[] | undefined): void {
    if (filters === this.#filters) return;
    this.#filters = filters;
    this.#replaceCursor();
  }

  #replaceCursor(): void {
    this.reader.leave();
    this.reader.resume();
  }
}
