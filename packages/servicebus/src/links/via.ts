// Send-via: a client sends through an entity in order to settle that entity's messages in the same transaction. The
// message goes directly to its destination. If the destination cannot take it, it goes to the entity's transfer
// dead-letter queue, and the send succeeds.

import { marked } from "../nats/marks.ts";
import type { Queue } from "../queue/queue.ts";
import { type Target, UNLIMITED_ROUTE } from "../queue/target.ts";

/**
 * @param queue the one at `via`; undefined for a topic, which has no transfer dead-letter queue
 * @param path of the destination, with its namespace
 */
export function sentVia(via: string, queue: Queue | undefined, destination: Target, path: string): Target {
  const { name, duplicates, scheduled } = destination;
  return {
    name,
    duplicates,
    scheduled,
    via,
    get options() {
      return destination.options;
    },
    get due() {
      return destination.due;
    },
    get maxMessageSize() {
      return destination.maxMessageSize;
    },
    copies: (message, route = UNLIMITED_ROUTE) =>
      queue?.forwarding.transfer(message, path, route) ??
      marked(destination.copies(message, route), duplicates?.idOf(message)),
    refuses: (message) => (queue === undefined ? destination.refuses(message) : undefined),
  };
}
