// Turns the messages that a client sends, over AMQP or HTTP, into the copies to store.

import { ErrorCondition, type Message } from "@amqp/codec10";
import { natsNow } from "@amqp/jetstream/util";
import { scheduledTime, toStored } from "./message.ts";
import type { NewMessage } from "./nats/batches.ts";
import type { Store } from "./nats/store.ts";
import { toScheduled } from "./queue/schedule.ts";
import type { Session } from "./queue/sessions.ts";
import { copiesOf, type Target } from "./queue/target.ts";
import { checkBatch, type Refusal } from "./tier.ts";

/** A message that a client sends to a queue or topic. */
export interface SentMessage {
  readonly target: Target;
  readonly message: Message;
  /** Set if it is enqueued later: the message as it is stored until then. */
  readonly scheduled?: readonly NewMessage[];
}

/** A session's state, or the cancellation of a scheduled message. */
export interface StateWrite extends NewMessage {
  /** Set for a session's state: the client must still hold the session at the commit. */
  readonly session?: Session;
}

/** What a transaction stores when it commits. */
export type Write = SentMessage | StateWrite;

/** @throws CodecError */
export function toSent(target: Target, octets: Uint8Array): SentMessage {
  const message = toStored(octets);
  const at = scheduledTime(message);
  const isDue = at === undefined || at <= natsNow();
  return isDue ? { target, message } : { target, message, scheduled: toScheduled(target, message, at) };
}

/** The copies to store, by the rules and the forwarding that apply now. */
export function toCopies({ target, message, scheduled }: SentMessage): readonly NewMessage[] {
  return scheduled ?? copiesOf(target, message);
}

/** The error for the first message that the entity, or the chosen tier of Azure, does not take. */
export function refusalOf(
  target: Target,
  messages: readonly Pick<SentMessage, "message">[],
  { tier }: Store,
): Refusal | undefined {
  const all = messages.map(({ message }) => message);
  for (const message of all) {
    const refused = target.refuses(message);
    if (refused !== undefined) return { condition: ErrorCondition.NOT_ALLOWED, description: refused };
  }
  return tier && checkBatch(target, all);
}

/** Stores a client's message or batch, or none of it if there is no room. @throws QuotaError */
export function storeSent(store: Store, copies: readonly NewMessage[], signal?: AbortSignal): Promise<unknown> {
  return store.append(copies, { mayWait: true, isSend: true, signal });
}
