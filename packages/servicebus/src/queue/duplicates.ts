// Duplicate detection: a message whose id the entity has already seen is confirmed to its sender and dropped. Each id
// is stored as a mark that expires after the detection period. The mark is written in one atomic batch with the
// message, and only if absent, so two gateways can neither store the message twice nor lose it.
import { createHash } from "node:crypto";
import type { Message } from "@amqp/codec10";
import type { EntityOptions } from "../descriptions/description.ts";
import { partitionKeyOf } from "../message.ts";
import type { NewMessage } from "../nats/batches.ts";
import { toMark } from "../nats/marks.ts";

export class Duplicates {
  readonly #subject: string;
  readonly #settings: { readonly options: EntityOptions };

  /** The options in `settings` may be replaced at any time. */
  constructor(subject: string, settings: { readonly options: EntityOptions }) {
    this.#subject = subject;
    this.#settings = settings;
  }

  /** The mark to store with the copies of a message. */
  idOf(message: Message): NewMessage {
    const id = message.properties?.messageId;
    const text = typeof id === "object" && "type" in id ? `${id.type}:${id.value}` : id;
    const hash = createHash("sha256").update(text ?? "");
    const { duplicateWindow = 0, isPartitioned } = this.#settings.options;
    // As in Azure, a session id is the partition key.
    const partition = isPartitioned === true ? (message.properties?.groupId ?? partitionKeyOf(message)) : undefined;
    // A digest has a fixed length, so no other id and key give the same input.
    const digest = (
      partition === undefined ? hash : createHash("sha256").update(hash.digest()).update(partition)
    ).digest("base64url");
    return { ...toMark(`${this.#subject}.${digest.slice(0, 22)}`, duplicateWindow), markOf: message };
  }
}
