// Deletes the oldest messages of a queue without delivering them. They are pulled from its consumer like a client's, so
// locked, deferred and scheduled messages stay.

import type { Delivery } from "@amqp/jetstream/internal";
import { Fetch } from "@amqp/jetstream/internal";
import type { Queue } from "../queue/queue.ts";
import { OK, type Operation } from "./operation.ts";
import { LOST } from "./sessions.ts";

/** Messages of one request, in every tier: SDKs that ask for this many end a purge at the first smaller answer. */
const MAX_DELETE_MESSAGES = 4_000;
/** Messages that are taken at once. */
const MAX_FETCH_MESSAGES = 100;

export const batchDeleteMessages: Operation = {
  right: "Listen",
  moves: "Listen",
  isFinal: true,
  async run(body, { receivedFrom, signal, store }) {
    const most = Math.min(body.number("message-count", 1), MAX_DELETE_MESSAGES);
    const latest = body.has("enqueued-time-utc") ? body.number("enqueued-time-utc") : Number.POSITIVE_INFINITY;
    const queue = receivedFrom(body.text("session-id"));
    if (queue === undefined) return LOST;
    await queue.open();
    const count = await deleteOldest(queue, most, latest, signal);
    store.discarded(queue.active, { reason: "purged", messages: count });
    if (count === 0) return { status: 204, description: "there are no messages that can be deleted" };
    return { ...OK, body: [["message-count", count]] };
  },
};

/**
 * Returns the number of deleted messages.
 *
 * @param latest only messages stored until then are deleted, in milliseconds since the epoch
 */
async function deleteOldest(
  queue: Queue,
  most: number,
  latest: number,
  signal: AbortSignal | undefined,
): Promise<number> {
  const fetch = new Fetch<Delivery>(
    (sink) => queue.pull(sink),
    (stray) => queue.settlement.requeue(stray),
  );
  let count = 0;
  try {
    while (count < most) {
      const { messages, reason } = await fetch.request(Math.min(MAX_FETCH_MESSAGES, most - count));
      // After an outage, the pull brings messages that were sent since the client left.
      if (signal?.aborted === true) await queue.requeueAll(messages);
      signal?.throwIfAborted();
      const old = messages.filter(({ time }) => time <= latest);
      for (const message of messages) if (message.time > latest) queue.settlement.requeue(message);
      const deleted = await Promise.all(old.map((message) => remove(queue, message)));
      count += deleted.filter(Boolean).length;
      if (reason === "gone" || reason === "lost")
        throw new Error(`the pull is ${reason}: some messages may be deleted`);
      if (reason !== undefined || old.length < messages.length) break;
    }
  } finally {
    await fetch.close();
  }
  return count;
}

/** Deletes one message. False if the message could not be received, because it has expired or was moved. */
async function remove(queue: Queue, message: Delivery): Promise<boolean> {
  const taken = await queue.take(message);
  return taken !== undefined && (await queue.settlement.complete(taken.held));
}
