// Duplicate detection: a message whose id the entity has already seen is confirmed to its sender and dropped. Each id is
// stored as a mark that expires after the detection period. The mark is written in one atomic batch with the message, and
// only if absent, so two replicas can neither store the message twice nor lose it.
import { createHash } from "node:crypto";
import type { Message } from "@amqp/codec10";
import type { NewMessage } from "../nats/batches.ts";
import { toMark } from "../nats/marks.ts";

export class Duplicates {
  readonly #subject: string;
  readonly #windowMs: () => number;

  constructor(subject: string, windowMs: () => number) {
    this.#subject = subject;
    this.#windowMs = windowMs;
  }

  /** The mark to store with the copies of a message. */
  idOf(message: Message): NewMessage {
    const id = message.properties?.messageId;
    const text = typeof id === "object" && "type" in id ? `${id.type}:${id.value}` : id;
    const hash = createHash("sha256").update(text ?? "");
    return toMark(`${this.#subject}.${hash.digest("base64url").slice(0, 22)}`, this.#windowMs());
  }
}
