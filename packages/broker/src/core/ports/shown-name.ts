/** Queues and exchanges are stored under escaped names. Logs and errors use the names that clients declared. */
import type { Queue } from "@amqp/topology";
import { toName } from "@amqp/translator";
import { namesLevel } from "./jetstream.ts";

/** A priority level is shown as its queue. Without its record, only the name of its consumer is known. */
export function shownName(stored: string | Pick<Queue, "name" | "level">): string {
  const word = typeof stored === "string" ? stored : (stored.level?.queue ?? stored.name);
  return namesLevel(word) ? word : toName(word);
}

/** The log fields for a consumer of the stream. On the shared stream, its name starts with its virtual host. */
export function consumerFields(consumer: string): { readonly queue: string; readonly vhost?: string } {
  const at = consumer.indexOf("@");
  const queue = shownName(consumer.slice(at + 1));
  return at < 0 ? { queue } : { vhost: toName(consumer.slice(0, at)), queue };
}
