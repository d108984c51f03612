/** AMQP 0-9-1 has no reply to an acknowledgement, so the answer to a passive declare vouches for the channel's earlier ones. */
import type { Delivery } from "../../core/ports/message.ts";
import type { QueueCounts } from "../../core/ports/virtual-host.ts";
import { type Refusal, refuse } from "../../refusals.ts";

const NOT_STORED =
  "NATS has no room to store the acknowledgements, so a restart may repeat their messages; connect again";

export class AckProof {
  #hasSettled: boolean = false;
  /** One for each queue, since the deliveries of a queue become void together. */
  #lapsed: Map<string, Delivery> | undefined;

  /** To be called after the delivery was acknowledged or rejected. */
  settled(delivery: Delivery): void {
    this.#hasSettled = true;
    if (delivery.lapse === undefined) return;
    this.#lapsed ??= new Map();
    if (this.#lapsed.get(delivery.queue)?.lapse !== "void") this.#lapsed.set(delivery.queue, delivery);
  }

  /** Returns the answer to a passive declare, or the reason why it would vouch for too much. */
  check(counts: QueueCounts): QueueCounts | Refusal {
    for (const { lapse } of this.#lapsed?.values() ?? []) if (lapse === "void") return refuse("stood-still");
    // A new consumer must be able to declare the queue that it is going to drain.
    return this.#hasSettled && counts.hasUnstoredAcks ? refuse("forced", { text: NOT_STORED }) : counts;
  }
}
