/**
 * Keeps the acknowledgements and rejections of this gateway's clients until the queue's owner has confirmed that NATS
 * has them. An owner can end with any number of them in no checkpoint, so each join reports them all.
 */
import type { JoinEvent, SettleEvent } from "../protocol.ts";
import type { OwnerClient } from "./owner-client.ts";

/** Fewer settlements cost less to keep than to confirm. */
const STORE_AFTER_SETTLEMENTS = 4_096;
const MAX_SETTLEMENTS = 250_000;

export class UnstoredSettlements {
  /** See `QueueCounts.acksLostAt`. */
  lostAt: number | undefined;
  /** An acknowledgement is kept as its sequence. */
  readonly #kept: (number | SettleEvent)[] = [];
  /** The number of settlements so far, and of those that need no confirmation any more. */
  #added = 0;
  #resolved = 0;
  #isAsking: boolean = false;

  add(settlement: number | SettleEvent): void {
    this.#added++;
    if (this.#kept.push(settlement) > MAX_SETTLEMENTS) this.#kept.splice(0, MAX_SETTLEMENTS / 2);
  }

  report(): Pick<JoinEvent, "acknowledged" | "settled"> {
    return {
      acknowledged: this.#kept.filter((each) => typeof each === "number"),
      settled: this.#kept.filter((each) => typeof each !== "number"),
    };
  }

  /** Records a loss if the join of a new session cannot report every unconfirmed settlement. */
  joining(): void {
    if (!this.#hasOverflowed) return;
    this.lostAt = performance.now();
    this.#resolved = this.#added - this.#kept.length;
  }

  /** Has the owner store the settlements once there are many. A later tick repeats a failed request. */
  tick(owner: OwnerClient): void {
    const isDue = this.#kept.length >= STORE_AFTER_SETTLEMENTS || this.#hasOverflowed;
    if (!isDue || this.#isAsking || owner.sessionId === undefined) return;
    this.#isAsking = true;
    void this.#store(owner)
      .catch(() => undefined)
      .then(() => {
        this.#isAsking = false;
      });
  }

  get #hasOverflowed(): boolean {
    return this.#added - this.#resolved > this.#kept.length;
  }

  async #store(owner: OwnerClient): Promise<void> {
    const upTo = this.#added;
    if (!(await owner.request("ping", "store"))) return;
    this.#resolved = Math.max(this.#resolved, upTo);
    this.#kept.splice(0, Math.max(0, this.#kept.length - (this.#added - upTo)));
  }
}
