// Send-via: a client sends through a queue in order to settle that queue's messages in the same transaction. The message goes directly
// to its destination. If the destination cannot take it, it goes to the queue's transfer dead-letter queue, and the send succeeds.
import { type Target, UNLIMITED_ROUTE } from "../entities/target.ts";
import type { Queue } from "../queue/queue.ts";

/** @param path of the destination, with its namespace */
export function sentVia(queue: Queue, destination: Target, path: string): Target {
  const { name, duplicates, scheduled } = destination;
  return {
    name,
    duplicates,
    scheduled,
    via: queue.name,
    get options() {
      return destination.options;
    },
    get due() {
      return destination.due;
    },
    get maxMessageSize() {
      return destination.maxMessageSize;
    },
    copies: (message, route = UNLIMITED_ROUTE) => queue.forwarding.transfer(message, path, route),
    refuses: () => undefined,
  };
}
