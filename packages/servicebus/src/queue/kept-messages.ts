// Paces the retries of a queue's kept messages: those whose dead letter or deferral does not fit into the storage. A retry precedes all
// unread messages, so with a fixed interval enough kept messages would starve those. A gateway retries at most ten a second instead.

import type { Lifetime } from "@amqp/util";

/** The sweep removes `expired` messages as soon as there is room. Only a retry can move a `refused` one. */
export type KeptCause = "expired" | "refused";

const MIN_RETRY_DELAY_MS = 10_000;
/** Each cause has its own line, so that a backlog of expired messages delays no other. */
const RETRY_SPACING_MS: Readonly<Record<KeptCause, number>> = { expired: 500, refused: 125 };
/** With a distant NATS server, retries are spaced by this multiple of their duration, so that they leave time for deliveries. */
const RETRY_PAUSE_FACTOR = 4;
const MAX_RETRY_SPACING_MS = 5_000;
/** JetStream scans all pending messages whenever one is due, so the retries of one second are due together. */
const DUE_PRECISION_MS = 1_000;

interface Reader {
  requeue(sequence: number): void;
}

export class KeptMessages {
  readonly #lifetime: () => Lifetime;
  /** The end of each line, by the monotonic clock. */
  readonly #lastDueAt: Record<KeptCause, number> = { expired: 0, refused: 0 };
  /** The held sessions in the order of their turns, each with the times from which its messages may return, by sequence. */
  readonly #sessions: Map<Reader, Map<number, number>> = new Map();
  #isRetrying = false;
  #lastKeptAt: number = Number.NEGATIVE_INFINITY;
  /** The time for which the latest kept message has held up its receiver. */
  #attemptMs = 0;

  constructor(lifetime: () => Lifetime) {
    this.#lifetime = lifetime;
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

  /** Takes the next place in a line, and returns the delay until then. JetStream stores that delay, so it outlasts the gateway. */
  nextDelayMs(cause: KeptCause): number {
    const now = performance.now();
    const dueAt = Math.max(now + MIN_RETRY_DELAY_MS, this.#lastDueAt[cause] + this.#spacingMs(cause));
    this.#lastDueAt[cause] = dueAt;
    return Math.ceil(Math.ceil(dueAt / DUE_PRECISION_MS) * DUE_PRECISION_MS - now);
  }

  /** Returns a message to its session later. An expired one needs no retry, because the sweep finds it. */
  keepInSession(reader: Reader, sequence: number, cause: KeptCause): void {
    if (cause === "expired") return;
    const kept = this.#sessions.get(reader) ?? new Map<number, number>();
    this.#sessions.set(reader, kept.set(sequence, performance.now() + MIN_RETRY_DELAY_MS));
    if (!this.#isRetrying) void this.#retryInSessions();
  }

  /** For a session that has ended. Its next holder reads all of its messages again. */
  forget(reader: Reader): void {
    this.#sessions.delete(reader);
  }

  async #retryInSessions(): Promise<void> {
    this.#isRetrying = true;
    while (this.#sessions.size > 0 && (await this.#lifetime().sleep(this.#spacingMs("refused")))) this.#retryNext();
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
