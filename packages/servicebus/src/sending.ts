// Checks the messages that a client sends, by a link, a schedule, a transaction or HTTP, and turns them into the copies
// to store.

import { ErrorCondition, type Message } from "@amqp/codec10";
import { natsNow } from "@amqp/jetstream/util";
import { readWhole, scheduledTime, toStored } from "./message.ts";
import type { NewMessage } from "./nats/batches.ts";
import type { Store } from "./nats/store.ts";
import type { EntityDiscard } from "./nats/store-listener.ts";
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

/** A write that a transaction stores when it commits. */
export type Write = SentMessage | StateWrite;

/**
 * The messages of one request as they are stored, or the error for the first one that the entity, or the chosen tier of
 * Azure, does not take. Sizes are those that the client has sent.
 * @throws CodecError
 */
export function accept(
  target: Target,
  encoded: readonly Uint8Array[],
  { tier }: Store,
): readonly SentMessage[] | Refusal {
  const large = encoded.find(({ length }) => length > target.maxMessageSize);
  if (large !== undefined) {
    const description = `a message of ${large.length} bytes exceeds the limit (${target.maxMessageSize} bytes)`;
    return { condition: ErrorCondition.MESSAGE_SIZE_EXCEEDED, description, size: large.length };
  }
  const messages = encoded.map((octets) => toSent(target, toStored(octets)));
  for (const { message } of messages) {
    const refused = target.refuses(message);
    if (refused !== undefined) return { condition: ErrorCondition.NOT_ALLOWED, description: refused };
  }
  return (tier && checkBatch(target, encoded.map(readWhole))) ?? messages;
}

function toSent(target: Target, message: Message): SentMessage {
  const at = scheduledTime(message);
  const isDue = at === undefined || at <= natsNow();
  return isDue ? { target, message } : { target, message, scheduled: toScheduled(target, message, at) };
}

/** The copies to store, by the rules and the forwarding that apply now. */
export function toCopies({ target, message, scheduled }: SentMessage): readonly NewMessage[] {
  return scheduled ?? copiesOf(target, message);
}

/** Like {@link toCopies}, for a message that is sent now. One that no subscription takes counts as discarded. */
export function routeSent(
  store: Store,
  sent: SentMessage,
  publisher?: EntityDiscard["publisher"],
): readonly NewMessage[] {
  const copies = toCopies(sent);
  if (copies.length === 0) store.discarded(sent.target.due, { reason: "unroutable", message: sent.message, publisher });
  return copies;
}

/** Stores a client's message or batch, or none of it if there is no room. @throws QuotaError */
export function storeSent(store: Store, copies: readonly NewMessage[], signal?: AbortSignal): Promise<unknown> {
  return store.append(copies, { kind: "send", signal });
}
