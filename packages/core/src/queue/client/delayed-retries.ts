/** Holds back the returned messages of a quorum queue that has a delayed retry, as RabbitMQ 4.3 does. */

import { natsNow } from "@amqp/jetstream/util";
import type { QueuePolicy } from "@amqp/topology";
import type { Outcome } from "../../ports/message.ts";
import type { QueueContext } from "../queue-context.ts";
import type { UnackedDeliveries, UnackedDelivery } from "./unacked.ts";

export class DelayedRetries {
  readonly #context: QueueContext;
  readonly #queue: string;
  readonly #unacked: UnackedDeliveries;
  readonly #end: (delivery: UnackedDelivery, outcome: Outcome) => void;
  readonly #storing: Set<Promise<void>> = new Set();

  /** `end` tells the queue's owner how a delivery ended. */
  constructor(
    context: QueueContext,
    queue: string,
    unacked: UnackedDeliveries,
    end: (delivery: UnackedDelivery, outcome: Outcome) => void,
  ) {
    this.#context = context;
    this.#queue = queue;
    this.#unacked = unacked;
    this.#end = end;
  }

  get isOn(): boolean {
    return (this.#policy?.retryType ?? "disabled") !== "disabled";
  }

  /**
   * Delays the return of a delivery. False if the delivery returns at once. Otherwise it stays unacknowledged until its
   * delayed copy is stored.
   */
  delay(delivery: UnackedDelivery, outcome: "requeue" | "release"): boolean {
    const { retryLater } = this.#context;
    const delayMs = delayOf(this.#policy, outcome, delivery.deliveryCount);
    if (delayMs === undefined || !delivery.hasContent) return false;
    const unacked = this.#unacked;
    const held = {
      ...delivery,
      get isPending(): boolean {
        return unacked.holds(delivery);
      },
      settle: (ended: Outcome): void => this.#end(delivery, ended),
    };
    const storing = retryLater(held, { outcome, dueAt: natsNow() + delayMs })
      .catch(() => this.#end(delivery, outcome))
      .finally(() => this.#storing.delete(storing));
    this.#storing.add(storing);
    return true;
  }

  /** Resolves when the deliveries that return in this tick, and the earlier ones, have ended. */
  async stored(): Promise<void> {
    await undefined;
    await Promise.all(this.#storing);
  }

  get #policy(): QueuePolicy | undefined {
    return this.#context.topology.queue(this.#queue)?.policy;
  }
}

/** The delay grows with each failure. `failures` are those before this outcome. */
export function delayOf(
  policy: QueuePolicy | undefined,
  outcome: "requeue" | "release",
  failures: number,
): number | undefined {
  const { retryType, retryMinMs, retryMaxMs } = policy ?? {};
  const hasFailed = outcome === "requeue";
  if (retryMinMs === undefined || (retryType !== "all" && retryType !== (hasFailed ? "failed" : "returned")))
    return undefined;
  return Math.min(retryMinMs * Math.max(1, failures + Number(hasFailed)), retryMaxMs ?? retryMinMs);
}
