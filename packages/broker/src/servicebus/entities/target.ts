// What clients can send to, and entities forward to: a queue or a topic.
import type { Message } from "@amqp/codec10";
import type { NewMessage } from "../nats/batches.ts";
import { marked, marksOf } from "../nats/marks.ts";
import type { Duplicates } from "../queue/duplicates.ts";

export interface Target {
  readonly name: string;
  /** Octets of the largest message that a client may send there. */
  readonly maxMessageSize: number;
  /** Undefined where a message may come twice. */
  readonly duplicates: Duplicates | undefined;
  /** Where messages lie that are scheduled, each below it. */
  readonly scheduled: string;
  /** Where JetStream publishes them when their time has come. */
  readonly due: string;
  /**
   * The message as it is stored: once for each queue that gets it. `hops`: how often it was forwarded before; where it was, it may
   * be a duplicate here.
   */
  copies(message: Message, hops?: number): readonly NewMessage[];
  /** A sentence where a client may not send that message. */
  refuses(message: Message): string | undefined;
}

/** What is stored of a message that comes to a target from outside, with the id by which duplicates are detected. */
export function copiesOf(target: Target, message: Message, maxBatchMessages: number): readonly NewMessage[] {
  const copies = target.copies(message);
  // Too many for one batch, with two marks more: they are made as if the message had been scheduled.
  const isLarge = copies.length + marksOf(copies).length > maxBatchMessages - 2;
  const stored = isLarge ? [{ subject: target.due, payload: message.octets }] : copies;
  return marked(stored, target.duplicates?.idOf(message));
}
