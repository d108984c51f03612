// Looks at messages without locking them, in the order of their sequence numbers: active, deferred and scheduled ones.
// A topic has only scheduled ones.

import { Message, typed, type Value } from "@amqp/codec10";
import type { StoredMessage } from "@amqp/jetstream";
import { MessageState } from "../annotations.ts";
import { isSessionId, readMessage, SESSION_ID_TOO_LONG, toDelivered } from "../message.ts";
import type { Queue } from "../queue/queue.ts";
import type { MessageRecord } from "../queue/records.ts";
import { BadArgument, OK, type Operation } from "./operation.ts";

/** Messages of one answer. */
const MAX_PEEK_MESSAGES = 1_000;
const MAX_TIER_PEEK_MESSAGES = 250;
/** An approximate limit, because a hundred replies can wait for a client that does not read. */
const TARGET_REPLY_BYTES = 1024 * 1024;

export const peekMessage: Operation = {
  right: "Listen",
  async run(body, entity) {
    const { store, target } = entity;
    const queue = entity.isTopic ? undefined : entity.queue;
    let from = body.number("from-sequence-number");
    const count = Math.min(body.number("message-count", 1), store.tier ? MAX_TIER_PEEK_MESSAGES : MAX_PEEK_MESSAGES);
    const session = body.text("session-id");
    if (!isSessionId(session ?? "")) throw new BadArgument(SESSION_ID_TOO_LONG);
    const filters =
      session === undefined ? [queue?.all ?? `${target?.scheduled}.*`] : entity.sessions.subjectsOf(session);
    const omitsBody = body.flag("omit-message-body");
    const messages: Value[] = [];
    let octets = 0;
    // A whole page may consist of messages that were moved: an empty answer would hide those behind it.
    while (messages.length === 0) {
      let found: readonly StoredMessage[] = [];
      for (const filter of filters) if (found.length === 0) found = await store.browse(filter, from, count);
      if (found.length === 0) return { status: 204, description: "there are no messages from that sequence number on" };
      await queue?.records.listAmong(found.map(({ sequence }) => sequence));
      for (const stored of found) {
        from = stored.sequence + 1;
        // Azure shows the time to live that was sent, until the message is delivered or dead-lettered.
        const isLetter = queue !== undefined && queue.deadLetters === undefined;
        const timeToLive = isLetter ? queue.timeToLiveAt(stored.time) : Number.POSITIVE_INFINITY;
        const record = await queue?.records.readIfKnown(stored.sequence);
        const message = show(queue, stored, record, timeToLive);
        if (message === undefined) continue;
        const shown = omitsBody ? Buffer.from(new Message(message).slice("header", "application-properties")) : message;
        messages.push(typed("map", [["message", shown]]));
        octets += shown.length;
        if (octets > TARGET_REPLY_BYTES) break;
      }
    }
    return { ...OK, body: [["messages", messages]] };
  },
};

/** Encodes a stored message for a peek. Undefined for a message that was moved and awaits deletion. */
export function show(
  queue: Queue | undefined,
  { subject, sequence, time, payload }: StoredMessage,
  record: MessageRecord | undefined,
  timeToLive: number,
): Uint8Array | undefined {
  if (record?.state === "moved") return undefined;
  const isScheduled = queue === undefined || subject.startsWith(queue.scheduled);
  const state = isScheduled
    ? MessageState.SCHEDULED
    : record?.state === "deferred"
      ? MessageState.DEFERRED
      : MessageState.ACTIVE;
  const message = readMessage(payload);
  const deliveryCount = queue?.deliveriesOf(message, record) ?? 0;
  const facts = {
    sequence,
    time,
    deliveryCount,
    state,
    timeToLive,
    isDeadLetter: queue !== undefined && queue.deadLetters === undefined,
  };
  return Buffer.concat(toDelivered(message, { ...facts, changed: record?.changed }));
}
