/**
 * Credit: how many deliveries may still be sent. The only flow control of core/.
 *
 * A consumer's prefetch, a channel's shared prefetch, a full socket and AMQP 1.0's link credit are all credits. One
 * credit may limit several subscriptions.
 */
import { Count } from "@amqp/util";

/** Told when a credit that was used up is granted again. */
export interface CreditWaiter {
  credited(credit: Credit): void;
  /** See {@link Credit.end}. */
  creditEnded?(): void;
}

/** More than is ever granted. */
const UNREACHABLE_CREDIT = 2 ** 52;

/** Counts the deliveries that a consumer may still receive. */
export class Credit {
  #left: number;
  #paused: boolean = false;
  #hasEnded: boolean = false;
  readonly #waiters: Set<CreditWaiter> = new Set<CreditWaiter>();
  readonly #joined: Count = new Count("credit waiters");

  readonly isWindow: boolean;

  /** @param isWindow it only paces deliveries, and is granted again without the client unless it is paused */
  constructor(initial: number, isWindow: boolean = false) {
    this.isWindow = isWindow;
    this.#left = initial;
  }

  /** Deliveries that may be sent now; negative after a grant was reduced below what is unacknowledged. */
  get left(): number {
    return this.#left;
  }

  /** Deliveries to request now: {@link left}, or none while it is paused. */
  get wanted(): number {
    return this.#paused ? 0 : this.#left;
  }

  /** Whether the client is ready for a delivery. */
  get isOpen(): boolean {
    return !this.#paused && this.#left >= (this.isWindow ? 0 : 1);
  }

  /** Whether {@link end} was called. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Stops further requests. Messages requested before may still be delivered, as far as there is credit. */
  pause(): void {
    this.#paused = true;
  }

  /** Ends {@link pause}, if it was called, and grants `count`. */
  resume(count: number): void {
    this.#paused = false;
    this.grant(count);
  }

  /**
   * No delivery is sent any more, whatever is granted later. A single active consumer passes to its standby once it has
   * settled its deliveries.
   */
  end(): void {
    this.#left -= UNREACHABLE_CREDIT;
    this.#hasEnded = true;
    for (const waiter of this.#waiters) waiter.creditEnded?.();
  }

  /** One delivery is sent. The caller has checked `left > 0` in this tick. Its `waiter` is woken last next time. */
  take(waiter?: CreditWaiter): void {
    this.#left--;
    if (waiter !== undefined && this.#waiters.size > 1 && this.#waiters.delete(waiter)) this.#waiters.add(waiter);
  }

  /** Allows `count` more deliveries, or fewer if negative. Wakes the subscriptions that it limits. */
  grant(count: number): void {
    this.#left += count;
    if (count >= 0 && this.wanted > 0) for (const waiter of this.#waiters) waiter.credited(this);
  }

  join(waiter: CreditWaiter): void {
    if (!this.#waiters.has(waiter)) this.#joined.add(1);
    this.#waiters.add(waiter);
  }

  leave(waiter: CreditWaiter): void {
    if (this.#waiters.delete(waiter)) this.#joined.add(-1);
  }
}
