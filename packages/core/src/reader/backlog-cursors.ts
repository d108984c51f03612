/**
 * The cursors that bring the bodies of backlogs: counts those that have one queue's filters, and runs the shared ones.
 *
 * A shared cursor has no filter, and keeps its latest messages for all queues that are at about the same position. It
 * only saves reads: a feed's list decides what is delivered, and a message that is not here is read by sequence.
 */
import type { Log } from "../logger.ts";
import { type JetStream, type PulledMessage, Reader } from "../ports/jetstream.ts";
import { isCheckpointSubject } from "../storage/checkpoints.ts";
import { SMALL_BODY_BYTES } from "./body-balance.ts";
import type { Feed } from "./feed.ts";
import type { FeedIndex } from "./feed-index.ts";
import { RecentMessages } from "./recent.ts";
import type { StreamFacts } from "./stream-facts.ts";

/** Limits the cursors of both kinds. A cursor is faster than reads by sequence, but costs a consumer in NATS. */
const MAX_CURSORS = 128;
/** The read-ahead of all cursors together, and of one. Higher values save round trips and take more memory. */
const SHARED_BYTES: number = 32 * 1024 * 1024;
export const MAX_BYTES: number = 2 * 1024 * 1024;
export const MIN_SHARE_BYTES: number = SHARED_BYTES / MAX_CURSORS;
/**
 * A cursor's first read-ahead, which grows as queues take messages. It is small, so that one get does not read a
 * backlog.
 */
export const FIRST_BYTES: number = 32 * 1024;
/**
 * How long an unused cursor and its messages are kept. A longer time saves reads, and withholds the cursor from other
 * queues.
 */
export const MAX_IDLE_TICKS = 5;
/** The cost of a read by sequence, in transfers of a small message. */
const SINGLE_READ_COST = 16;
/**
 * Queues share a cursor that is at most so many transfers behind them. A higher value saves cursors, and delays those
 * queues longer.
 */
const NEAR_TRANSFERS = 8_192;
/**
 * A shared cursor closes when it has cost so many transfers more than reads by sequence would have. That is more than
 * it reads ahead, so its queues have had the chance to take their messages.
 */
const MAX_WASTE = 8_192;
/** After that, no shared cursor opens for this long. A longer pause wastes less, and reads more by sequence. */
const PAUSE_TICKS = 3;

interface SharedCursor {
  readonly reader: Reader<PulledMessage>;
  readonly recent: RecentMessages;
  /** The cursor reads a window beyond this sequence. */
  wantedUpTo: number;
  aheadBytes: number;
  waste: number;
  /** The ticks since the cursor last delivered, and since a queue last needed it. */
  silentTicks: number;
  idleTicks: number;
}

export class BacklogCursors {
  /** The number of cursors that have one queue's filters. */
  filtered: number = 0;
  readonly #jetstream: JetStream;
  readonly #facts: StreamFacts;
  readonly #index: FeedIndex;
  readonly #log: Log;
  readonly #shared: Set<SharedCursor> = new Set();
  /** The feeds that are behind and have no cursor of their own, with the stream's sequences for each message. */
  readonly #spacings: Map<Feed, number> = new Map();
  #pauseTicks = 0;

  constructor(jetstream: JetStream, facts: StreamFacts, index: FeedIndex, log: Log) {
    this.#jetstream = jetstream;
    this.#facts = facts;
    this.#index = index;
    this.#log = log;
  }

  get isFull(): boolean {
    return this.filtered + this.#shared.size >= MAX_CURSORS;
  }

  /** The number of feeds that are behind, with or without a cursor. */
  get count(): number {
    return this.filtered + this.#spacings.size;
  }

  /** The bytes that each cursor may read ahead. */
  get shareBytes(): number {
    return SHARED_BYTES / (this.filtered + this.#shared.size);
  }

  /** Returns a message that a shared cursor has in memory. */
  take(sequence: number): PulledMessage | undefined {
    for (const cursor of this.#shared) {
      const message = cursor.recent.take(sequence);
      if (message === undefined) continue;
      cursor.waste = Math.max(0, cursor.waste - SINGLE_READ_COST * transfersOf(message.body.length));
      cursor.aheadBytes = Math.min(MAX_BYTES, cursor.aheadBytes + 2 * (message.body.length + SMALL_BODY_BYTES));
      this.#want(cursor, sequence);
      return message;
    }
    return undefined;
  }

  /**
   * Records that the feed lacks its first message, and returns whether a shared cursor is about to bring it. The cursor
   * then calls `FeedOwner.grew`.
   */
  join(feed: Feed, sequence: number, spacing: number): boolean {
    this.#spacings.set(feed, spacing);
    const cursor = this.#shared
      .values()
      .find(({ reader: { position } }) => position < sequence && sequence <= position + this.#nearSequences);
    if (cursor === undefined) return false;
    this.#want(cursor, sequence);
    return cursor.silentTicks <= 1;
  }

  leave(feed: Feed): void {
    this.#spacings.delete(feed);
  }

  /** Opens a shared cursor at that message, if enough of the following ones are for feeds that have tried to join. */
  open(sequence: number): boolean {
    // A cursor that is stuck there or has passed over the message shows that another one would not bring it either.
    const isTried = ({ recent, reader }: SharedCursor): boolean =>
      recent.above < sequence && sequence <= reader.position + this.#nearSequences;
    if (this.isFull || this.#pauseTicks > 0 || this.#shared.values().some(isTried)) return false;
    let needed = 0;
    for (const [{ sequences }, spacing] of this.#spacings) {
      const { first = 0 } = sequences;
      if (first >= sequence && first <= sequence + this.#nearSequences) needed += 1 / spacing;
    }
    if ((1 - needed) * transfersOf(this.#facts.averageBytes) > needed * SINGLE_READ_COST) return false;
    this.#want(this.#open(sequence - 1), sequence);
    return true;
  }

  /** Runs once a second. */
  tick(): void {
    this.#pauseTicks--;
    for (const cursor of this.#shared) {
      if (cursor.reader.position < cursor.wantedUpTo) cursor.silentTicks++;
      if (++cursor.idleTicks > MAX_IDLE_TICKS || cursor.silentTicks > MAX_IDLE_TICKS) this.#close(cursor);
      else cursor.recent.tick(cursor.reader.position);
    }
  }

  close(): void {
    for (const cursor of this.#shared) this.#close(cursor);
  }

  get #nearSequences(): number {
    return NEAR_TRANSFERS / transfersOf(this.#facts.averageBytes);
  }

  #open(above: number): SharedCursor {
    const reader: Reader<PulledMessage> = new Reader<PulledMessage>(
      {
        openCursor: (position) => this.#jetstream.openCursor([">"], position, /* isReplaced */ true),
        averageBytes: this.#facts.averageBytes,
        // A silent cursor is closed, and not replaced.
        nextAbove: async () => undefined,
      },
      above,
      {
        room: () =>
          reader.position < cursor.wantedUpTo + reader.window ? Math.min(cursor.aheadBytes, this.shareBytes) : 0,
        message: (message) => this.#received(cursor, message),
      },
      this.#log,
    );
    const recent = new RecentMessages(above);
    const cursor = { reader, recent, wantedUpTo: 0, aheadBytes: FIRST_BYTES, waste: 0, silentTicks: 0, idleTicks: 0 };
    this.#shared.add(cursor);
    return cursor;
  }

  #want(cursor: SharedCursor, sequence: number): void {
    cursor.idleTicks = 0;
    cursor.wantedUpTo = Math.max(cursor.wantedUpTo, sequence);
    cursor.reader.resume();
  }

  #received(cursor: SharedCursor, message: PulledMessage): void {
    cursor.silentTicks = 0;
    cursor.waste += transfersOf(message.body.length);
    if (cursor.waste > MAX_WASTE) {
      this.#pauseTicks = PAUSE_TICKS;
      this.#close(cursor);
      return;
    }
    if (isCheckpointSubject(message.subject)) return;
    cursor.recent.add(message);
    for (const feed of this.#index.matching(message)) {
      if (!this.#spacings.has(feed)) continue;
      cursor.recent.expect(message.sequence);
      feed.owner.grew();
    }
  }

  /** The feeds that were waiting for the cursor look for another way. */
  #close(cursor: SharedCursor): void {
    this.#shared.delete(cursor);
    cursor.reader.close();
    cursor.recent.dropUpTo(cursor.reader.position);
    for (const { owner } of this.#spacings.keys()) owner.grew();
  }
}

/** The cost of transferring a body, in small messages. */
function transfersOf(bodyBytes: number): number {
  return Math.max(1, bodyBytes / SMALL_BODY_BYTES);
}
