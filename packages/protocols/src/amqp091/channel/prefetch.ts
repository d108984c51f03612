/**
 * Limits the unacknowledged deliveries of a consumer or a channel. The limit starts closed, since nothing may be
 * delivered before consume-ok, and may change while deliveries are out (basic.qos with `global`). Invariant: out + left
 * = limit, in any order of calls.
 */
import { Credit } from "@amqp/core/ports";

/**
 * Stands for no limit, leaving only the socket's credit. Far above any real count, far below the largest safe integer.
 */
const UNLIMITED = 2 ** 50;

export class Prefetch {
  readonly credit: Credit = new Credit(0);
  #limit = 0;
  #out = 0;

  /** Sets the limit and with it opens the window; 0 = unlimited (AMQP basic.qos). */
  limit(count: number): void {
    this.#limit = count === 0 ? UNLIMITED : count;
    this.#align();
  }

  /** The prefetch count as it was set; 0 means unlimited. */
  get count(): number {
    return this.#limit === UNLIMITED ? 0 : this.#limit;
  }

  get out(): number {
    return this.#out;
  }

  /** Counts a delivery, for which the queue has taken one credit. */
  delivered(): void {
    this.#out++;
  }

  /** Counts `count` settled deliveries. */
  settled(count: number): void {
    this.#out -= count;
    // Unlimited credit is not given back one by one: it would wake every subscription for nothing.
    if (this.#limit > 0 && this.#limit < UNLIMITED) this.#align();
  }

  #align(): void {
    const change = this.#limit - this.#out - this.credit.left;
    if (change !== 0) this.credit.grant(change);
  }
}
