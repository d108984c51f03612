// Finds the sessions of a queue that have a receivable message and no holder. Only a new message can make a session
// receivable, so the queue is read once, in order and no further than needed. A session that has only deferred messages
// is forgotten. Arrivals wake the waiting clients. Nothing reports the end of another gateway's lease, so leases are
// polled while candidates are held.
import { MAX_BROWSED_BYTES } from "@amqp/jetstream/internal";
import { isLiteralSubject } from "@amqp/jetstream/util";
import { atMost } from "@amqp/util";
import type { Store } from "../nats/store.ts";
import type { Deferrals } from "./deferrals.ts";
import type { Records } from "./records.ts";

/** A shorter interval finds a session that another gateway has released sooner, and lists the leases more often. */
const POLL_INTERVAL_MS = 250;
/**
 * The messages read at once, without and with known candidates. A small page answers sooner, and a large one saves
 * requests.
 */
const FIRST_PAGE_MESSAGES = 100;
const PAGE_MESSAGES = 1_000;
/**
 * The doubtful sessions that a poll adds to the likely ones, so that they cannot starve. Each check delays a waiting
 * client.
 */
const DOUBTFUL_PER_POLL = 2;
/**
 * The bounds of the pause before the queue is read from its start again, in case a deposed leader has hidden a message.
 */
const MIN_RESCAN_INTERVAL_MS = 10_000;
const MAX_RESCAN_INTERVAL_MS = 3_600_000;
/**
 * That pause as a multiple of the scan's duration. A higher factor loads NATS less, and finds a hidden message later.
 */
const RESCAN_PAUSE_FACTOR = 100;

export interface SessionSearch {
  readonly store: Store;
  readonly records: Records;
  readonly deferrals: Deferrals;
  /** Matches the messages of all sessions. */
  readonly filter: string;
  /** The subjects of the sessions that a client of any gateway holds. */
  heldSubjects(): Promise<ReadonlySet<string>>;
}

/** Sessions are named by the subjects of their messages. */
export class FreeSessions {
  readonly #search: SessionSearch;
  /** Sessions with a message that has no record, and so is probably receivable. */
  readonly #likely: Set<string> = new Set();
  /** Sessions with a message that has a record, and so may be deferred. */
  readonly #doubtful: Set<string> = new Set();
  /** The candidates that had no holder at the last poll. */
  #free: string[] = [];
  #readUpTo = 0;
  /** Whether unread messages or unchecked sessions remain, so that the next poll is due at once. */
  #hasMore = false;
  /** This time and `polledAt` are read from the monotonic clock. */
  #scannedAt = Number.NEGATIVE_INFINITY;
  #polledAt = Number.NEGATIVE_INFINITY;
  /** The time that a rescan would take again: reading pages, and checking sessions that have only deferred messages. */
  #scanCostMs = 0;
  #polling: Promise<void> | undefined;
  /** See {@link refresh}. */
  #needsRefresh = false;
  readonly #waiting: Set<() => void> = new Set();
  readonly close: () => void;

  constructor(search: SessionSearch) {
    this.#search = search;
    this.close = search.store.arrivals.listen(search.filter, (arrival) => {
      if (arrival === undefined || !this.#likely.has(arrival.subject)) this.#offer(arrival?.subject);
    });
  }

  /** Makes a poll due within `POLL_INTERVAL_MS`, even if no arrival is reported. */
  refresh(): void {
    this.#needsRefresh = true;
  }

  /** Resolves when {@link next} is worth another call, at the latest after the timeout. */
  async wait(timeoutMs: number): Promise<void> {
    this.#search.store.arrivals.follow();
    if (this.#hasMore || this.#free.length > 0) return;
    const { promise: woken, resolve: wake } = Promise.withResolvers<void>();
    this.#waiting.add(wake);
    await atMost(Math.max(1, Math.min(POLL_INTERVAL_MS, timeoutMs)), woken);
    this.#waiting.delete(wake);
  }

  /** Offers a session that a client of this gateway has released, if it still has a receivable message. */
  async released(subject: string): Promise<void> {
    if (await this.#check(subject)) this.#offer(subject);
  }

  /**
   * Checks again for a receivable message, after accepting the session has loaded its records. True if the check fails.
   */
  confirm(subject: string): Promise<boolean> {
    return this.#hasReceivable(subject).catch(() => true);
  }

  /** Wakes the waiting clients. If one waits, no older session is free, so it gets this session without a poll. */
  #offer(subject: string | undefined): void {
    if (subject === undefined || this.#waiting.size === 0 || this.#polling !== undefined) this.#hasMore = true;
    else {
      this.#likely.add(subject);
      this.#free.push(subject);
      // A follower can report a message just before the leader has it.
      this.refresh();
    }
    for (const wake of this.#waiting) wake();
  }

  get #isPollDue(): boolean {
    const isIdle = !this.#needsRefresh && this.#likely.size + this.#doubtful.size === 0;
    return this.#hasMore || performance.now() - this.#polledAt >= (isIdle ? MIN_RESCAN_INTERVAL_MS : POLL_INTERVAL_MS);
  }

  /**
   * Returns a free session, or undefined if there is none now or `isWanted` returns false. All waiting clients share
   * one poll.
   */
  async next(isWanted: () => boolean): Promise<string | undefined> {
    do {
      if (this.#free.length === 0 && this.#isPollDue) {
        this.#polling ??= this.#poll().finally(() => {
          this.#polling = undefined;
        });
      }
      await this.#polling;
      const subject = this.#free.shift();
      if (subject === undefined && !this.#hasMore) return undefined;
      if (subject !== undefined && (await this.#check(subject))) return subject;
    } while (isWanted());
    return undefined;
  }

  /** Whether a candidate has a receivable message. If not, it is forgotten. */
  async #check(subject: string): Promise<boolean> {
    // The subject is removed before the check, so that a poll which finds a new message during the check adds it again.
    const wasLikely = this.#likely.delete(subject);
    const wasDoubtful = this.#doubtful.delete(subject);
    const wasKnown = wasLikely || wasDoubtful;
    let isReceivable = true;
    try {
      // A foreign subject with a wildcard would find the messages of other sessions.
      isReceivable = wasKnown && isLiteralSubject(subject) && (await this.#hasReceivable(subject));
      return isReceivable;
    } finally {
      if (isReceivable) this.#likely.add(subject);
    }
  }

  async #poll(): Promise<void> {
    const now = performance.now();
    this.#polledAt = now;
    this.#hasMore = false;
    this.#needsRefresh = false;
    const pauseMs = Math.max(MIN_RESCAN_INTERVAL_MS, this.#scanCostMs * RESCAN_PAUSE_FACTOR);
    if (now - this.#scannedAt > Math.min(pauseMs, MAX_RESCAN_INTERVAL_MS)) {
      this.#readUpTo = 0;
      this.#scannedAt = now;
      this.#scanCostMs = 0;
    }
    const hasUnread = await this.#readPage();
    if (this.#likely.size + this.#doubtful.size === 0) return;
    const held = await this.#search.heldSubjects();
    const free = [...this.#likely].filter((subject) => !held.has(subject));
    const likely = free.length;
    const maxCandidates = likely + (likely > 0 || hasUnread ? DOUBTFUL_PER_POLL : FIRST_PAGE_MESSAGES);
    for (const subject of this.#doubtful) {
      if (free.length === maxCandidates) break;
      if (!held.has(subject) && !this.#likely.has(subject)) free.push(subject);
    }
    this.#free = free;
    this.#hasMore ||= hasUnread || free.length === maxCandidates;
  }

  /** Adds the sessions of the next page of messages to the candidates. Resolves to whether more messages may follow. */
  async #readPage(): Promise<boolean> {
    const { store, records, filter } = this.#search;
    // A single read is cheap, while NATS counts all matching subjects for a batch.
    const first = await store.get({ seq: this.#readUpTo + 1, next_by_subj: filter });
    if (first === undefined) return false;
    const start = performance.now();
    if (this.#readUpTo === 0) await records.list();
    const count = this.#doubtful.size + this.#likely.size > 0 ? PAGE_MESSAGES : FIRST_PAGE_MESSAGES;
    const page = [first, ...(await store.browse(filter, first.sequence + 1, count))];
    for (const { subject, sequence } of page) {
      (records.has(sequence) ? this.#doubtful : this.#likely).add(subject);
      this.#readUpTo = sequence;
    }
    this.#scanCostMs += performance.now() - start;
    return page.length > count || page.reduce((sum, { payload }) => sum + payload.length, 0) >= MAX_BROWSED_BYTES;
  }

  async #hasReceivable(subject: string): Promise<boolean> {
    const start = performance.now();
    let above = 0;
    for (;;) {
      const { message, isMoved, skippedUpTo } = await this.#search.deferrals.next(subject, above);
      if (message === undefined) {
        if (skippedUpTo > 0) this.#scanCostMs += performance.now() - start;
        return false;
      }
      if (!isMoved) return true;
      above = message.sequence;
    }
  }
}
