// Turns the messages that a client sends, over AMQP or HTTP, into the copies to store.
import { ErrorCondition, type Message, textOf } from "@amqp/codec10";
import { copiesOf, type Target } from "./entities/target.ts";
import { Topic } from "./entities/topic.ts";
import { scheduledTime, toStored } from "./message.ts";
import type { NewMessage } from "./nats/batches.ts";
import { marksOf } from "./nats/marks.ts";
import type { Store } from "./nats/store.ts";
import { toScheduled } from "./queue/schedule.ts";

/** Azure's quota for all properties of a message. */
const MAX_TIER_PROPERTY_BYTES = 65_536;

/** A message that a client sends to a queue or topic. */
export interface SentMessage {
  readonly target: Target;
  readonly message: Message;
  /** Set if it is enqueued later: the message as it is stored until then. */
  readonly scheduled?: readonly NewMessage[];
}

/** @throws CodecError */
export function toSent(target: Target, octets: Uint8Array): SentMessage {
  const message = toStored(octets);
  const at = scheduledTime(message);
  const isDue = at === undefined || at <= Date.now();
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
): { readonly condition: string; readonly description: string } | undefined {
  for (const { message } of messages) {
    const refused = target.refuses(message);
    if (refused !== undefined) return { condition: ErrorCondition.NOT_ALLOWED, description: refused };
    const description = tier && checkProperties(target, message);
    // Azure reports an unsupported type with this condition too.
    if (description !== undefined) return { condition: ErrorCondition.MESSAGE_SIZE_EXCEEDED, description };
  }
  return undefined;
}

function checkProperties(target: Target, message: Message): string | undefined {
  const { length } = message.slice("header", "application-properties");
  if (length > MAX_TIER_PROPERTY_BYTES)
    return `the properties have ${length} bytes, and Azure allows ${MAX_TIER_PROPERTY_BYTES}: move data into the body`;
  const binary =
    target instanceof Topic
      ? message.applicationProperties?.find(([, value]) => value instanceof Uint8Array)
      : undefined;
  return binary && `Azure's topics take no binary property: send '${textOf(binary[0])}' as a string`;
}

/** Splits the copies of each message into atomic writes, keeping those of one message together. */
export function toBatches(
  messages: readonly (readonly NewMessage[])[],
  maxBatchMessages: number,
): readonly (readonly NewMessage[])[] {
  const parts: (readonly NewMessage[])[] = [];
  let part: NewMessage[] = [];
  let size = 0;
  for (const copies of messages) {
    const count = copies.length + marksOf(copies).length;
    if (size + count > maxBatchMessages) {
      parts.push(part);
      [part, size] = [[], 0];
    }
    for (const copy of copies) part.push(copy);
    size += count;
  }
  return [...parts, part].filter(({ length }) => length > 0);
}
