// A queue or topic, as the destination of sends and of forwarding.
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
  /** The subject prefix of scheduled messages. */
  readonly scheduled: string;
  /** Where JetStream publishes them when their time has come. */
  readonly due: string;
  /**
   * The message as it is stored: once for each queue that gets it. `hops`: how often it was forwarded before; where it was, it may
   * be a duplicate here.
   */
  copies(message: Message, hops?: number): readonly NewMessage[];
  /** Returns the reason if a client may not send this message. */
  refuses(message: Message): string | undefined;
}

/** The copies to store for a message from outside, with the mark for duplicate detection. */
export function copiesOf(target: Target, message: Message, maxBatchMessages: number): readonly NewMessage[] {
  const copies = target.copies(message);
  // If the copies and two more marks exceed one batch, the message is stored as due, and due.ts makes the copies.
  const isLarge = copies.length + marksOf(copies).length > maxBatchMessages - 2;
  const stored = isLarge ? [{ subject: target.due, payload: message.octets }] : copies;
  return marked(stored, target.duplicates?.idOf(message));
}
