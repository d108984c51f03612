/** A queue's bytes by RabbitMQ's names, for the management API and the commands. */
import type { QueueSize } from "@amqp/core/ports";

/** Returns a queue's sizes by RabbitMQ's field names. Empty for a queue that is not measured yet. */
export function toByteFields(size: QueueSize | undefined): Readonly<Record<string, number>> {
  if (size === undefined) return {};
  const { readyBytes, unackedBytes } = size;
  return {
    message_bytes: readyBytes + unackedBytes,
    message_bytes_ready: readyBytes,
    message_bytes_unacknowledged: unackedBytes,
  };
}
