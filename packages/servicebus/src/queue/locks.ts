// The message locks of one queue on this gateway, by token. A lock that is not renewed expires, and is then reported as
// lost.
import { sequenceOf, TOKEN_BYTES } from "../nats/lock-tokens.ts";

export const LOCK_LOST = "com.microsoft:message-lock-lost";
export const SESSION_LOST = "com.microsoft:session-lock-lost";
/** Azure's wording, which programs match. */
export const LOCK_LOST_TEXT =
  "The lock supplied is invalid. Either the lock expired, or the message has already been removed from the queue.";

interface Entry<Held> {
  readonly held: Held;
  /** The time at which the lock expires, by the monotonic clock. */
  deadline: number;
}

export class Locks<Held extends { readonly token: Uint8Array }> {
  #durationMs: number;
  readonly #expired: (held: Held, lateMs: number) => void;
  /** The locks in order of expiry, unless the lock duration was changed. */
  readonly #entries: Map<number, Entry<Held>> = new Map<number, Entry<Held>>();
  #hasMixedDurations: boolean = false;
  #timer: NodeJS.Timeout | undefined;
  /** When the timer fires, by the monotonic clock. */
  #nextDeadline: number = Number.POSITIVE_INFINITY;

  /**
   * @param duration in milliseconds; infinite if the locks end with their session
   * @param expired receives the delay of the call, which is long after the process was paused
   */
  constructor(duration: number, expired: (held: Held, lateMs: number) => void) {
    this.#durationMs = duration;
    this.#expired = expired;
  }

  /** Applies to locks taken or renewed from now on. */
  set duration(milliseconds: number) {
    if (this.#durationMs === Number.POSITIVE_INFINITY) return;
    this.#durationMs = milliseconds;
    this.#hasMixedDurations = this.#entries.size > 0;
  }

  get size(): number {
    return this.#entries.size;
  }

  get all(): readonly Held[] {
    return [...this.#entries.values()].map(({ held }) => held);
  }

  find(token: Uint8Array): Held | undefined {
    const entry = token.length === TOKEN_BYTES ? this.#entries.get(sequenceOf(token)) : undefined;
    if (entry === undefined || entry.deadline <= performance.now()) return undefined;
    return Buffer.compare(token, entry.held.token) === 0 ? entry.held : undefined;
  }

  /** Restarts a lock; false if it has already ended. */
  renew(held: Held, since: number): boolean {
    if (!this.take(held)) return false;
    this.add(held, since);
    return true;
  }

  /** Removes a lock; false if it has already ended. */
  take(held: Held): boolean {
    const number = sequenceOf(held.token);
    const entry = this.#entries.get(number);
    if (entry?.held !== held || entry.deadline <= performance.now()) return false;
    this.#entries.delete(number);
    return true;
  }

  /** Removes all locks and returns the unexpired ones. */
  close(): readonly Held[] {
    clearTimeout(this.#timer);
    this.#nextDeadline = Number.POSITIVE_INFINITY;
    const now = performance.now();
    const left = [...this.#entries.values()].filter(({ deadline }) => deadline > now);
    this.#entries.clear();
    return left.map(({ held }) => held);
  }

  /** @param since a time no later than the start of JetStream's ack wait, by the monotonic clock */
  add(held: Held, since: number = performance.now()): void {
    const deadline = since + this.#durationMs;
    // An expired lock on the same message would keep its place in the order.
    this.#entries.delete(sequenceOf(held.token));
    this.#entries.set(sequenceOf(held.token), { held, deadline });
    if (deadline < this.#nextDeadline) this.#wakeAt(deadline);
  }

  #wakeAt(deadline: number): void {
    clearTimeout(this.#timer);
    this.#nextDeadline = deadline;
    if (deadline === Number.POSITIVE_INFINITY) return;
    this.#timer = setTimeout(() => this.#expire(), Math.max(1, deadline - performance.now())).unref();
  }

  #expire(): void {
    const now = performance.now();
    let next = Number.POSITIVE_INFINITY;
    for (const [number, { held, deadline }] of this.#entries) {
      if (deadline <= now) {
        this.#entries.delete(number);
        this.#expired(held, now - deadline);
        continue;
      }
      next = Math.min(next, deadline);
      if (!this.#hasMixedDurations) break;
    }
    if (this.#entries.size === 0) this.#hasMixedDurations = false;
    this.#wakeAt(next);
  }
}
