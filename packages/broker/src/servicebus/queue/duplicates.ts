// Duplicate detection: a message whose id came to the entity before is dropped, and its sender is told that it is stored.
// The id of each message is kept as a message of its own, which expires with the window. It is stored in one atomic batch with
// the message, and only where there is none: so two replicas cannot take the same message twice, nor lose it.
import { createHash } from "node:crypto";
import type { Message } from "@amqp/codec10";
import type { NewMessage } from "../nats/batches.ts";
import { toMark } from "../nats/marks.ts";

export class Duplicates {
  readonly #subject: string;
  readonly #window: () => number;

  /** @param window milliseconds for which an id is remembered */
  constructor(subject: string, window: () => number) {
    this.#subject = subject;
    this.#window = window;
  }

  /** What is stored with the copies of a message. */
  idOf(message: Message): NewMessage {
    const id = message.properties?.messageId;
    const text = typeof id === "object" && "type" in id ? `${id.type}:${id.value}` : id;
    const hash = createHash("sha256").update(text ?? "");
    return toMark(`${this.#subject}.${hash.digest("base64url").slice(0, 22)}`, this.#window());
  }
}
