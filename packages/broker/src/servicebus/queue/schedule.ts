// Scheduled messages. JetStream keeps each on its own subject and, when due, publishes it to the entity as a new message.
// Until then a client can cancel it by its sequence number.
import { randomUUID } from "node:crypto";
import type { Message } from "@amqp/codec10";
import type { Target } from "../entities/target.ts";
import type { NewMessage } from "../nats/batches.ts";
import { marked } from "../nats/marks.ts";

/** The counterpart of `copiesOf` for a scheduled message. `at` is in milliseconds since the epoch. */
export function toScheduled(target: Target, message: Message, at: number): readonly NewMessage[] {
  const { scheduled, due, duplicates } = target;
  const headers = { "Nats-Schedule": `@at ${new Date(at).toISOString()}`, "Nats-Schedule-Target": due };
  const stored = { subject: `${scheduled}.${randomUUID()}`, headers, payload: message.octets };
  return marked([stored], duplicates?.idOf(message));
}
