/**
 * AMQP 0-9-1 has no reply to an acknowledgement, so the answer to a passive declare vouches for the channel's earlier
 * ones.
 */
import type { Delivery } from "@amqp/core/ports";
import { type QueueCounts, type Refusal, refuse } from "@amqp/core/ports";

const NOT_STORED =
  "NATS has no room to store the acknowledgements, so a restart may repeat their messages; connect again";
const LOST =
  "the queue's former owner had not stored the acknowledgements, so their messages may repeat; connect again";

export class AckProof {
  #firstSettledAt: number | undefined;
  /** One for each queue, since the deliveries of a queue become void together. */
  #lapsed: Map<string, Delivery> | undefined;

  /** To be called after the delivery was acknowledged or rejected. */
  settled(delivery: Delivery): void {
    this.#firstSettledAt ??= performance.now();
    if (delivery.lapse === undefined) return;
    this.#lapsed ??= new Map();
    if (this.#lapsed.get(delivery.queue)?.lapse !== "void") this.#lapsed.set(delivery.queue, delivery);
  }

  /** Returns the answer to a passive declare, or the reason why it would vouch for too much. */
  check(counts: QueueCounts): QueueCounts | Refusal {
    for (const { lapse } of this.#lapsed?.values() ?? []) if (lapse === "void") return refuse("stood-still");
    // A new consumer must be able to declare the queue that it is going to drain.
    if (this.#firstSettledAt === undefined) return counts;
    if (this.#firstSettledAt <= (counts.acksLostAt ?? -1)) return refuse("forced", { text: LOST });
    return counts.hasUnstoredAcks ? refuse("forced", { text: NOT_STORED }) : counts;
  }
}
