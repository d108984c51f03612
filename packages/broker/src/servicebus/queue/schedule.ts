// Messages for later: JetStream keeps them on subjects of their own, and publishes each to its entity when its time has come, as
// a new message. Until then its sequence number is good for cancelling it.
import { randomUUID } from "node:crypto";
import type { Message } from "@amqp/codec10";
import type { Target } from "../entities/target.ts";
import type { NewMessage } from "../nats/batches.ts";
import { marked } from "../nats/marks.ts";

/** What is stored of a message that a client sends for later, as `copiesOf` for now. `at`: milliseconds since the epoch. */
export function toScheduled(target: Target, message: Message, at: number): readonly NewMessage[] {
  const { scheduled, due, duplicates } = target;
  const headers = { "Nats-Schedule": `@at ${new Date(at).toISOString()}`, "Nats-Schedule-Target": due };
  const stored = { subject: `${scheduled}.${randomUUID()}`, headers, payload: message.octets };
  return marked([stored], duplicates?.idOf(message));
}
