/**
 * Delayed retry: a delivery is stored as a delayed message for its queue alone, and then acknowledged. A delayed nak
 * would not do, since every takeover of the queue requeues what no client holds.
 */

import { natsNow } from "@amqp/jetstream/util";
import type { Topology } from "@amqp/topology";
import { isFault, toName, toSubject } from "@amqp/translator";
import { sleep } from "@amqp/util";
import type { Delivery } from "../ports/message.ts";
import type { Retry } from "../ports/virtual-host.ts";
import type { Routing } from "../routing/routing.ts";

const STORE_RETRY_MS = 1_000;

/**
 * Resolves when the delivery is settled. While the copy cannot be stored, the delivery is held, at most until it is
 * due.
 */
export async function retryLater(
  topology: Topology,
  routing: Routing,
  delivery: Delivery,
  retry: Retry,
): Promise<void> {
  const { outcome, dueAt, properties = delivery.properties } = retry;
  const held = topology.queue(delivery.queue);
  const queue = held?.level === undefined ? held : topology.queue(held.level.queue);
  const origin = toSubject(delivery.exchange, delivery.routingKey, topology.root);
  const failures = delivery.deliveryCount + (outcome === "requeue" ? 1 : 0);
  const isSpent = outcome === "requeue" && failures > (queue?.policy?.deliveryLimit ?? Number.POSITIVE_INFINITY);
  if (queue !== undefined && !isFault(origin) && !isSpent && delivery.isRetained !== true) {
    const releases = (queue.type === "quorum" && (delivery.releases ?? 0) + Number(outcome === "release")) || undefined;
    const address = {
      dueAt,
      exchange: "",
      keys: [toName(queue.name)],
      origin,
      retry: { queueId: queue.id, failures, releases, formerFailures: delivery.formerFailures },
      hiddenKeys: delivery.hiddenKeys,
      isDeadLetter: delivery.isDeadLetter || undefined,
    };
    const content = { properties, body: [delivery.body], format: delivery.format };
    const deadline = performance.now() + (dueAt - natsNow());
    while (delivery.isPending && performance.now() < deadline) {
      if ((await routing.delay({ address, content })) === "stored") return delivery.settle("complete");
      await sleep(Math.max(0, Math.min(STORE_RETRY_MS, deadline - performance.now())), undefined, { ref: false });
    }
  }
  delivery.settle(outcome, retry.properties);
}
