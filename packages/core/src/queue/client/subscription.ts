/** A consumer on this gateway. The owner knows its credit as of the latest report, so a delivery may find none left. */
import type { Credit, CreditWaiter } from "../../ports/credit.ts";
import type { SubscribeOptions, Subscriber } from "../../ports/virtual-host.ts";
import { remember, type Times } from "../clock.ts";
import type { ConsumerSpec, CreditEvent } from "../protocol.ts";
import { MAX_CREDIT } from "../state/pull-policy.ts";

export class LocalSubscription implements CreditWaiter {
  readonly spec: ConsumerSpec;
  /** `spec.since`, corrected for steps of NATS's clock. */
  readonly subscribedAt: () => number;
  readonly subscriber: Subscriber;
  readonly options: SubscribeOptions;
  /** See {@link CreditEvent}. */
  generation: number = 0;
  received: number = 0;
  /** Whether this subscription is the single active consumer. */
  isActive: boolean = false;
  readonly #credits: readonly Credit[];
  readonly #woken: (subscription: LocalSubscription) => void;
  readonly #clock: Times;
  /** Since when it has had credit without a break, by the monotonic clock. */
  #creditedAt: number | undefined;
  #reported: Pick<CreditEvent, "generation" | "isPaced"> & { readonly allowed: number; readonly hasEnded: boolean } =
    NOTHING_REPORTED;
  /** The capacity at the latest call of `#hasChanged`. */
  #capacity = 0;
  #isPaced: boolean = false;
  /** One of its credits has ended. */
  #hasEnded: boolean;

  /** `woken` is called whenever one of its credits is granted or ends. */
  constructor(
    spec: ConsumerSpec,
    clock: Times,
    subscriber: Subscriber,
    options: SubscribeOptions,
    woken: (subscription: LocalSubscription) => void,
  ) {
    this.spec = spec;
    this.subscribedAt = remember(clock, spec.since);
    this.#clock = clock;
    this.subscriber = subscriber;
    this.options = options;
    this.#credits = options.credits;
    this.#woken = woken;
    this.#hasEnded = this.#credits.some(({ hasEnded }) => hasEnded);
    for (const credit of this.#credits) credit.join(this);
  }

  /** Whether it can take a delivery now. */
  get hasRoom(): boolean {
    for (const credit of this.#credits) if (credit.left <= 0) return false;
    return true;
  }

  /** Whether its client is ready for a delivery. */
  get isOpen(): boolean {
    return this.#credits.every((credit) => credit.isOpen);
  }

  take(): void {
    for (const credit of this.#credits) credit.take(this);
    if (!this.hasRoom) this.#creditedAt = undefined;
  }

  credited({ isWindow }: Credit): void {
    // Thousands of subscriptions may share a socket's window. One that has credit left reports more after its next
    // delivery.
    if (isWindow && this.#reported.allowed > this.received) return;
    this.#woken(this);
  }

  creditEnded(): void {
    this.#hasEnded = true;
    this.#woken(this);
  }

  leave(): void {
    for (const credit of this.#credits) credit.leave(this);
  }

  /** A new session begins. */
  reset(): void {
    this.generation = 0;
    this.received = 0;
    this.#reported = NOTHING_REPORTED;
  }

  /**
   * Like `#hasChanged`, apart from the size of an open window, which follows the deliveries of all subscriptions on its
   * socket.
   */
  isOutdated(mayReceive: boolean): boolean {
    if (!this.#hasChanged(mayReceive)) return false;
    const { allowed, isPaced, generation } = this.#reported;
    return !(isPaced && this.#isPaced && allowed > this.received && generation === this.generation);
  }

  /** Whether the owner does not know the present credit. */
  #hasChanged(mayReceive: boolean): boolean {
    let capacity = mayReceive ? MAX_CREDIT : 0;
    let ofClient = Number.POSITIVE_INFINITY;
    for (const credit of this.#credits) {
      capacity = Math.max(0, Math.min(capacity, credit.wanted));
      if (!credit.isWindow) ofClient = Math.min(ofClient, credit.left);
    }
    this.#capacity = capacity;
    this.#isPaced = mayReceive && ofClient > capacity && this.isOpen;
    const { allowed, isPaced, generation, hasEnded } = this.#reported;
    if (this.#hasEnded !== hasEnded) return true;
    return this.received + capacity !== allowed || this.#isPaced !== isPaced || this.generation !== generation;
  }

  /** Returns the credit to send to the owner. Undefined if the owner knows the present credit. */
  report(mayReceive: boolean, now: number): CreditEvent | undefined {
    if (!this.#hasChanged(mayReceive)) return undefined;
    const { generation, received } = this;
    const capacity = this.#capacity;
    const isPaced = this.#isPaced;
    // A new owner learns how long the consumer has waited, or it would drop the messages with a time to live of 0 from
    // its takeover.
    const isFirst = this.#reported === NOTHING_REPORTED;
    const at =
      isFirst && this.#creditedAt !== undefined ? Math.floor(now - (this.#clock.elapsed() - this.#creditedAt)) : now;
    this.#creditedAt = capacity > 0 ? (this.#creditedAt ?? this.#clock.elapsed()) : undefined;
    this.#reported = { generation, allowed: received + capacity, isPaced, hasEnded: this.#hasEnded };
    const event: CreditEvent = { type: "credit", consumer: this.spec.id, generation, received, capacity, isPaced, at };
    return this.#hasEnded ? { ...event, hasEnded: true } : event;
  }
}

const NOTHING_REPORTED = { generation: 0, allowed: 0, isPaced: false, hasEnded: false };
