/**
 * Closes channels whose client holds a delivery for too long (`consumer_timeout` in RabbitMQ).
 *
 * Deliveries have no timers. Each poll records the channel's latest delivery tag, and a delivery is late if it is still
 * unacknowledged one timeout after a poll saw it.
 */
import { type Refusal, refuse } from "../../refusals.ts";

/** A timeout is noticed at most 1/POLLS_PER_TIMEOUT of its duration late. */
const POLLS_PER_TIMEOUT = 10;

/** A channel with its deliveries. */
export interface AckingChannel {
  readonly number: number;
  readonly unacked: { readonly oldestTag: number | undefined; readonly lastTag: number };
  fail(refusal: Refusal): void;
}

export class AckTimeout {
  readonly #timer: NodeJS.Timeout;

  /** `milliseconds`: how long a client may take. */
  constructor(milliseconds: number, channels: () => Iterable<AckingChannel>) {
    /** Each channel's latest delivery tag at the recent polls, oldest poll first. */
    let polls: WeakMap<AckingChannel, number>[] = [];
    this.#timer = setInterval(() => {
      const then = polls.length === POLLS_PER_TIMEOUT ? polls[0] : undefined;
      const now = new WeakMap<AckingChannel, number>();
      for (const channel of [...channels()]) {
        const { oldestTag, lastTag } = channel.unacked;
        now.set(channel, lastTag);
        if (oldestTag !== undefined && oldestTag <= (then?.get(channel) ?? 0))
          channel.fail(refuse("ack-timeout", { tag: channel.number, present: `${milliseconds}` }));
      }
      polls = [...polls.slice(1 - POLLS_PER_TIMEOUT), now];
    }, milliseconds / POLLS_PER_TIMEOUT);
    this.#timer.unref();
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}
