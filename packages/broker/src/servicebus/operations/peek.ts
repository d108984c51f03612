// Looks at messages without locking them, in the order of their sequence numbers: active, deferred and scheduled ones.
import { encodeMessage, Message, typed, type Value } from "@amqp/codec10";
import { MessageState } from "../annotations.ts";
import { isSessionId, readMessage, SESSION_ID_TOO_LONG, toDelivered } from "../message.ts";
import type { StoredMessage } from "../nats/store.ts";
import type { Queue } from "../queue/queue.ts";
import { BadArgument, OK, type Operation } from "./operation.ts";

/** Messages of one answer. */
const MOST = 1_000;
/** Octets of one answer, more or less: a client that does not read has a hundred of them wait. */
const OCTETS = 1024 * 1024;

export const peekMessage: Operation = {
  right: "Listen",
  async run(body, entity) {
    const { queue, store } = entity;
    let from = body.number("from-sequence-number");
    const count = Math.min(body.number("message-count", 1), MOST);
    const session = body.text("session-id");
    if (!isSessionId(session ?? "")) throw new BadArgument(SESSION_ID_TOO_LONG);
    const filter = session === undefined ? queue.all : entity.sessions.subjectOf(session);
    const omitsBody = body.flag("omit-message-body");
    const messages: Value[] = [];
    let octets = 0;
    // A whole page may consist of messages that were moved: an empty answer would hide those behind it.
    while (messages.length === 0) {
      const found = await store.browse(filter, from, count);
      if (found.length === 0) return { status: 204, description: "there are no messages from that sequence number on" };
      const recorded = await queue.records.list();
      for (const stored of found) {
        from = stored.sequence + 1;
        const message = await show(queue, stored, recorded.has(stored.sequence), omitsBody);
        if (message === undefined) continue;
        messages.push(typed("map", [["message", message]]));
        octets += message.length;
        if (octets > OCTETS) break;
      }
    }
    return { ...OK, body: [["messages", messages]] };
  },
};

/** Undefined for one that is on its way elsewhere. */
async function show(
  queue: Queue,
  { subject, sequence, time, payload }: StoredMessage,
  isRecorded: boolean,
  omitsBody: boolean,
): Promise<Uint8Array | undefined> {
  const record = isRecorded ? await queue.records.read(sequence) : undefined;
  if (record?.state === "moved") return undefined;
  const isScheduled = subject.startsWith(queue.scheduled);
  const state = isScheduled
    ? MessageState.SCHEDULED
    : record?.state === "deferred"
      ? MessageState.DEFERRED
      : MessageState.ACTIVE;
  const message = readMessage(payload);
  const deliveryCount = queue.deliveriesOf(message, record);
  const facts = { sequence, time, deliveryCount, state, timeToLive: queue.options.timeToLive };
  const whole = Buffer.concat(toDelivered(message, { ...facts, changed: record?.changed }));
  if (!omitsBody) return whole;
  const head = new Message(whole).slice("header", "application-properties");
  return Buffer.concat([head, encodeMessage({ body: new Uint8Array(0) })]);
}
