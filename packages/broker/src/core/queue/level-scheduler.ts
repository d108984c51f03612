/**
 * Spends the credit of a queue's subscriptions on its priority levels, from the top, with one request at a time. Empty levels are
 * skipped until their probes end, so nothing is fetched ahead of the credit.
 *
 * A sweep returns to the top only when the credit that it began with is spent. Otherwise a trickle of urgent messages would take
 * every round trip, and leave credit unused.
 */
import type { PullHandler, PullScheduler, SharedPull } from "./pull.ts";
import { MAX_OUTSTANDING } from "./pull.ts";

export class LevelScheduler implements PullScheduler {
  readonly #queue: Pick<PullHandler, "capacity" | "credited" | "hasCredit">;
  readonly #requested: () => void;
  #pulls: readonly SharedPull[] = [];
  /** The sweep's next level, and its unspent credit. */
  #next = 0;
  #credit = 0;
  /** Since when the subscriptions have had credit without a break; milliseconds since the epoch. */
  #creditSince: number | undefined;
  #isScheduled: boolean = false;

  constructor(queue: Pick<PullHandler, "capacity" | "credited" | "hasCredit">, requested: () => void) {
    this.#queue = queue;
    this.#requested = requested;
  }

  /** The highest priority first. */
  setLevels(pulls: readonly SharedPull[]): void {
    for (const pull of pulls) if (!this.#pulls.includes(pull)) pull.scheduleBy(this);
    this.#pulls = pulls;
    this.#credit = 0;
  }

  arrived(): void {
    this.#credit--;
  }

  wanted(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    process.nextTick(() => {
      this.#isScheduled = false;
      this.#request();
    });
  }

  #request(): void {
    const capacity = Math.min(this.#queue.capacity, MAX_OUTSTANDING);
    this.#credit = Math.min(this.#credit, capacity);
    if (capacity === 0) {
      if (this.#queue.hasCredit !== true) this.#creditSince = undefined;
      return;
    }
    if (this.#creditSince === undefined) this.#queue.credited?.();
    this.#creditSince ??= Date.now();
    if (this.#pulls.some((pull) => pull.isAwaitingMessages) || this.#sweep(this.#creditSince)) return;
    this.#next = 0;
    this.#credit = capacity;
    if (!this.#sweep(this.#creditSince)) this.#credit = 0;
  }

  /** Whether a request was sent. A level that cannot be read now holds up the lower ones. */
  #sweep(creditSince: number): boolean {
    while (this.#pulls[this.#next]?.isEmpty === true) this.#next++;
    if (this.#credit <= 0 || this.#pulls[this.#next]?.take(this.#credit, creditSince) !== true) return false;
    this.#requested();
    return true;
  }
}
