/**
 * Closes channels whose client holds a delivery for too long (`consumer_timeout` in RabbitMQ).
 *
 * Deliveries have no timers. The first poll that sees a delivery unacknowledged gives it a deadline, counted in polls.
 */
import { type Refusal, refuse } from "@amqp/core/ports";
import type { UnackedDelivery } from "./consumer.ts";
import type { Unacked } from "./unacked.ts";

/** The default timeout is noticed at most 1/POLLS_PER_TIMEOUT of its duration late. */
const POLLS_PER_TIMEOUT = 10;
/** The interval where queues and consumers can have their own timeouts. */
const MAX_POLL_INTERVAL_MS = 1_000;

/** A channel with its deliveries. */
export interface AckingChannel {
  readonly number: number;
  readonly unacked: Unacked<UnackedDelivery>;
  fail(refusal: Refusal): void;
}

export interface AckTimeoutOptions {
  /** The default timeout; 0 for none. */
  readonly defaultMs: number;
  /** Absent where queues and consumers have no timeouts of their own. */
  readonly ofQueue?: ((queue: string) => number | undefined) | undefined;
  channels(): Iterable<AckingChannel>;
}

interface Deadline {
  readonly poll: number;
  readonly timeoutMs: number;
}

interface Watched {
  /** The latest tag at the previous poll. */
  seenTag: number;
  /** No deadline of the channel is earlier. */
  nextPoll: number;
}

export class AckTimeout {
  readonly #options: AckTimeoutOptions;
  readonly #intervalMs: number;
  readonly #timer: NodeJS.Timeout;
  readonly #watched: WeakMap<AckingChannel, Watched> = new WeakMap();
  readonly #deadlines: WeakMap<UnackedDelivery, Deadline> = new WeakMap();
  #polls = 0;

  constructor(options: AckTimeoutOptions) {
    const { defaultMs, ofQueue, channels } = options;
    this.#options = options;
    const ofDefault = defaultMs / POLLS_PER_TIMEOUT || MAX_POLL_INTERVAL_MS;
    this.#intervalMs = ofQueue === undefined ? ofDefault : Math.min(ofDefault, MAX_POLL_INTERVAL_MS);
    this.#timer = setInterval(() => {
      this.#polls++;
      for (const channel of [...channels()]) if (channel.unacked.size > 0) this.#poll(channel);
    }, this.#intervalMs);
    this.#timer.unref();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #poll(channel: AckingChannel): void {
    const { defaultMs, ofQueue } = this.#options;
    const watched = this.#watched.get(channel) ?? { seenTag: 0, nextPoll: Number.POSITIVE_INFINITY };
    this.#watched.set(channel, watched);
    for (const held of channel.unacked.above(watched.seenTag)) {
      const { consumer, queue = consumer?.queue ?? "" } = held;
      const timeoutMs = consumer?.timeoutMs ?? ofQueue?.(queue) ?? defaultMs;
      if (timeoutMs === 0) continue;
      const poll = this.#polls + Math.ceil(timeoutMs / this.#intervalMs);
      this.#deadlines.set(held, { poll, timeoutMs });
      watched.nextPoll = Math.min(watched.nextPoll, poll);
    }
    watched.seenTag = channel.unacked.lastTag;
    if (watched.nextPoll > this.#polls) return;
    watched.nextPoll = Number.POSITIVE_INFINITY;
    for (const held of channel.unacked.above(0)) {
      const { poll = Number.POSITIVE_INFINITY, timeoutMs } = this.#deadlines.get(held) ?? {};
      if (poll <= this.#polls) {
        for (const { delivery } of channel.unacked.above(0)) delivery.returnCause = "timeout";
        channel.fail(refuse("ack-timeout", { tag: channel.number, present: `${timeoutMs}` }));
        return;
      }
      watched.nextPoll = Math.min(watched.nextPoll, poll);
    }
  }
}
