// Paces the retries of a queue's kept messages: those whose dead letter or deferral does not fit into the storage. A
// retry precedes all unread messages, so with a fixed interval enough kept messages would starve those. A gateway
// retries at most ten a second instead. When the storage has room again, it recalls the refused ones at once, or they
// could expire while they wait for their turns.

import type { Lifetime } from "@amqp/util";

/** The sweep removes `expired` messages as soon as there is room. Only a retry can move a `refused` one. */
export type KeptCause = "expired" | "refused";

const MIN_RETRY_DELAY_MS = 10_000;
/** Each cause has its own line, so that a backlog of expired messages delays no other. */
const RETRY_SPACING_MS: Readonly<Record<KeptCause, number>> = { expired: 500, refused: 125 };
/**
 * With a distant NATS server, retries are spaced by this multiple of their duration, so that they leave time for
 * deliveries.
 */
const RETRY_PAUSE_FACTOR = 4;
const MAX_RETRY_SPACING_MS = 5_000;
/** JetStream scans all pending messages whenever one is due, so the retries of one second are due together. */
const DUE_PRECISION_MS = 1_000;

const ROOM_POLL_INTERVAL_MS = 2_000;

interface KeepingQueue {
  lifetime(): Lifetime;
  /** Reads whether the storage takes new messages. Never rejects. */
  readRoom(): Promise<boolean>;
  /** Requests the redelivery of those among these messages that nobody holds. */
  recall(sequences: readonly number[]): void;
}

interface Reader {
  requeue(sequence: number): void;
}

export class KeptMessages {
  readonly #queue: KeepingQueue;
  /** The end of each line, by the monotonic clock. */
  readonly #lastDueAt: Record<KeptCause, number> = { expired: 0, refused: 0 };
  /**
   * The held sessions in the order of their turns, each with the times from which its messages may return, by sequence.
   */
  readonly #sessions: Map<Reader, Map<number, number>> = new Map();
  /** The refused messages outside of sessions, in the order of their line, each with the time of its turn. */
  readonly #refused: Map<number, number> = new Map();
  #isRetrying = false;
  #isWatching = false;
  #lastKeptAt: number = Number.NEGATIVE_INFINITY;
  /** The time for which the latest kept message has held up its receiver. */
  #attemptMs = 0;

  constructor(queue: KeepingQueue) {
    this.#queue = queue;
  }

  /** Records that a message is kept after an attempt that began at `since`. Concurrent attempts share their time. */
  recordAttempt(since: number): void {
    const now = performance.now();
    this.#attemptMs = now - Math.max(since, this.#lastKeptAt);
    this.#lastKeptAt = now;
  }

  #spacingMs(cause: KeptCause): number {
    return Math.max(RETRY_SPACING_MS[cause], Math.min(this.#attemptMs * RETRY_PAUSE_FACTOR, MAX_RETRY_SPACING_MS));
  }

  /**
   * Takes the next place in a line, and returns the delay until then. JetStream stores that delay, so it outlasts the
   * gateway.
   */
  nextDelayMs(cause: KeptCause, sequence: number): number {
    const now = performance.now();
    const dueAt = Math.max(now + MIN_RETRY_DELAY_MS, this.#lastDueAt[cause] + this.#spacingMs(cause));
    this.#lastDueAt[cause] = dueAt;
    if (cause === "refused") {
      this.#refused.delete(sequence);
      this.#refused.set(sequence, dueAt);
      void this.#watchRoom();
    }
    return Math.ceil(Math.ceil(dueAt / DUE_PRECISION_MS) * DUE_PRECISION_MS - now);
  }

  /** Returns a message to its session later. An expired one needs no retry, because the sweep finds it. */
  keepInSession(reader: Reader, sequence: number, cause: KeptCause): void {
    if (cause === "expired") return;
    const kept = this.#sessions.get(reader) ?? new Map<number, number>();
    this.#sessions.set(reader, kept.set(sequence, performance.now() + MIN_RETRY_DELAY_MS));
    if (!this.#isRetrying) void this.#retryInSessions();
    void this.#watchRoom();
  }

  /** Forgets the messages of a session that has ended. Its next holder reads all of its messages again. */
  forget(reader: Reader): void {
    this.#sessions.delete(reader);
  }

  /** Recalls only after a reading without room. If another limit causes the refusals, recalls would undo the pacing. */
  async #watchRoom(): Promise<void> {
    if (this.#isWatching) return;
    this.#isWatching = true;
    let wasFull = false;
    do {
      const hasRoom = await this.#queue.readRoom();
      for (const [sequence, dueAt] of this.#refused) {
        if (dueAt > performance.now() + ROOM_POLL_INTERVAL_MS) break;
        this.#refused.delete(sequence);
      }
      if (wasFull && hasRoom) this.#recall();
      wasFull = !hasRoom;
    } while (
      this.#refused.size + this.#sessions.size > 0 &&
      (await this.#queue.lifetime().sleep(ROOM_POLL_INTERVAL_MS))
    );
    this.#isWatching = false;
  }

  #recall(): void {
    if (this.#refused.size > 0) this.#queue.recall([...this.#refused.keys()]);
    this.#refused.clear();
    this.#lastDueAt.refused = 0;
    for (const [reader, kept] of this.#sessions) for (const sequence of kept.keys()) reader.requeue(sequence);
    this.#sessions.clear();
  }

  async #retryInSessions(): Promise<void> {
    this.#isRetrying = true;
    while (this.#sessions.size > 0 && (await this.#queue.lifetime().sleep(this.#spacingMs("refused"))))
      this.#retryNext();
    this.#isRetrying = false;
  }

  #retryNext(): void {
    for (const [reader, kept] of this.#sessions) {
      const [[sequence, dueAt] = [0, 0]] = kept;
      if (dueAt > performance.now()) continue;
      kept.delete(sequence);
      this.#sessions.delete(reader);
      if (kept.size > 0) this.#sessions.set(reader, kept);
      reader.requeue(sequence);
      return;
    }
  }
}
