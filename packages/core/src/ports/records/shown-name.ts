/** Queues and exchanges are stored under escaped names. Logs and errors use the names that clients declared. */
import type { Queue } from "@amqp/topology";
import { toName } from "@amqp/translator";
import { splitConsumerName } from "../jetstream.ts";

/** A priority level is shown as its queue. Without its record, only the name of its consumer is known. */
export function shownName(stored: string | Pick<Queue, "name" | "level">): string {
  const word = typeof stored === "string" ? stored : (stored.level?.queue ?? stored.name);
  const name = toName(word);
  return /\p{Cc}/u.test(name) ? word : name;
}

/** The log fields for a consumer of the stream. */
export function consumerFields(consumer: string): { readonly queue: string; readonly vhost?: string } {
  const { queue, tenant } = splitConsumerName(consumer);
  return { ...(tenant !== undefined && { vhost: toName(tenant) }), queue: shownName(queue) };
}
