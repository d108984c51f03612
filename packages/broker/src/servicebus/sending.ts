// Turns the messages that a client sends, over AMQP or HTTP, into the copies to store.
import type { Message } from "@amqp/codec10";
import { copiesOf, type Target } from "./entities/target.ts";
import { scheduledTime, toStored } from "./message.ts";
import type { NewMessage } from "./nats/batches.ts";
import { marksOf } from "./nats/marks.ts";
import { toScheduled } from "./queue/schedule.ts";

/** A client's message and its stored copies, one per destination queue. */
export interface SentMessage {
  readonly message: Message;
  readonly copies: readonly NewMessage[];
}

/** @throws CodecError */
export function toSent(target: Target, octets: Uint8Array, maxBatchMessages: number): SentMessage {
  const message = toStored(octets);
  const at = scheduledTime(message);
  const isDue = at === undefined || at <= Date.now();
  return { message, copies: isDue ? copiesOf(target, message, maxBatchMessages) : toScheduled(target, message, at) };
}

/** Splits the copies into atomic batches, keeping those of one message together. */
export function toBatches(
  messages: readonly SentMessage[],
  maxBatchMessages: number,
): readonly (readonly NewMessage[])[] {
  const parts: (readonly NewMessage[])[] = [];
  let part: NewMessage[] = [];
  let size = 0;
  for (const { copies } of messages) {
    const count = copies.length + marksOf(copies).length;
    if (size + count > maxBatchMessages) {
      parts.push(part);
      [part, size] = [[], 0];
    }
    part.push(...copies);
    size += count;
  }
  return [...parts, part];
}
