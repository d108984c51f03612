/**
 * A consumer on a channel. One synchronous call tags a delivery, records it as unacknowledged and appends it to the
 * outbox, so tags rise in the order of writing (HIP §3).
 *
 * The prefetch starts closed, so nothing is delivered before consume-ok. The consumer outlives its subscription: its
 * deliveries stay unacknowledged after basic.cancel.
 */

import { encodeShortstr } from "@amqp/codec";
import type { ConsumerReport, Credit, Delivery, Flow, Subscriber, Subscription, Traffic } from "@amqp/core/ports";
import type { Outbox } from "../outbox.ts";
import { Prefetch } from "./prefetch.ts";
import type { Unacked } from "./unacked.ts";

/** A delivery that its client has to settle; `consumer` is undefined for one of basic.get. */
export interface UnackedDelivery {
  readonly delivery: Delivery;
  readonly consumer: Consumer | undefined;
  /** The queue of a basic.get. */
  readonly queue?: string;
}

export type Holder = NonNullable<Delivery["holder"]>;

/** The channel that a consumer is on. */
export interface ConsumerChannel {
  readonly number: number;
  readonly outbox: Outbox;
  readonly traffic: Traffic;
  readonly flow: Flow;
  readonly holder: Holder;
  readonly unacked: Unacked<UnackedDelivery>;
  /** Shared by the channel's consumers. */
  readonly prefetch: Prefetch;
  /** Its queue is deleted, or lost its owner. */
  cancelled(consumer: Consumer): void;
}

export interface ConsumerOptions extends Pick<ConsumerReport, "arguments"> {
  readonly tag: string;
  readonly queue: string;
  readonly acknowledge: boolean;
  readonly exclusive: boolean;
  /** The prefetch of this consumer; 0 means unlimited. */
  readonly prefetchCount: number;
  /** Its own time limit for acknowledgements. */
  readonly timeoutMs?: number | undefined;
}

export class Consumer implements Subscriber {
  readonly tag: string;
  readonly prefetch: Prefetch = new Prefetch();
  readonly #channel: ConsumerChannel;
  readonly #options: ConsumerOptions;
  readonly #encodedTag: Buffer;
  readonly #holder: Holder;
  #subscription: Subscription | undefined;
  #isCancelled: boolean = false;

  constructor(channel: ConsumerChannel, options: ConsumerOptions) {
    this.tag = options.tag;
    this.#channel = channel;
    this.#options = options;
    this.#holder = { ...channel.holder, tag: options.tag };
    this.#encodedTag = encodeShortstr(options.tag);
  }

  get queue(): string {
    return this.#options.queue;
  }

  get timeoutMs(): number | undefined {
    return this.#options.timeoutMs;
  }

  /** A consumer without acknowledgement has nothing outstanding that prefetch could count (HIP §3). */
  get credits(): readonly Credit[] {
    const { outbox, prefetch } = this.#channel;
    const own = this.prefetch.credit;
    return this.#options.acknowledge ? [outbox.credit, own, prefetch.credit] : [outbox.credit, own];
  }

  /** The consumer's options and activity, for the management API. */
  describe(): ConsumerOptions & Pick<ConsumerReport, "prefetch" | "unacked" | "activity"> {
    const { count: prefetch, out: unacked } = this.prefetch;
    return { ...this.#options, prefetch, unacked, activity: this.#subscription?.activity?.() };
  }

  /** Its queue no longer exists: nothing more comes. */
  get isCancelled(): boolean {
    return this.#isCancelled;
  }

  /** consume-ok is written: deliveries may follow it. */
  start(subscription: Subscription): void {
    this.#subscription = subscription;
    if (!this.#isCancelled) this.prefetch.limit(this.#options.acknowledge ? this.#options.prefetchCount : 0);
  }

  deliver(delivery: Delivery): void {
    const { number, outbox, traffic, flow, unacked, prefetch } = this.#channel;
    flow.delivered.add();
    const tag = unacked.allocate();
    if (this.#options.acknowledge) {
      delivery.holder = this.#holder;
      unacked.book(tag, { delivery, consumer: this });
      this.prefetch.delivered();
      prefetch.delivered();
      traffic.deliveredConsumeManualAck++;
    } else traffic.deliveredConsumeAutoAck++;
    if (delivery.redelivered) traffic.redelivered++;
    outbox.deliver(number, this.#encodedTag, tag, delivery);
  }

  cancelled(): void {
    this.#isCancelled = true;
    if (this.#subscription !== undefined) this.#channel.cancelled(this);
  }

  /** No delivery after this call; resolves when an auto-delete queue that went with it is deleted. */
  async cancel(): Promise<void> {
    const subscription = this.#subscription;
    this.#subscription = undefined;
    if (!this.#isCancelled) await subscription?.cancel();
  }
}
