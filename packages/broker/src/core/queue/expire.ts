/**
 * Removing expired messages, and those over a length limit, from the head of a queue.
 *
 * They are fetched like any others. The caller knows how many are due: a message that is not goes back, and every fetch makes
 * JetStream count a delivery.
 */

import type { PulledMessage } from "../ports/jetstream.ts";
import { Fetch } from "../storage/fetch.ts";
import type { Mutex, QueueParts } from "./operation.ts";

/** How many had expired, and what was fetched with them and went back. */
export interface Expired {
  readonly expired: number;
  readonly returned: readonly PulledMessage[];
}

const NONE: Expired = { expired: 0, returned: [] };

/** Removes those of the first `count` messages that have expired. */
export async function expire(parts: QueueParts, mutex: Mutex, isGone: () => boolean, count: number): Promise<Expired> {
  const result = await removeFromHead(parts, mutex, isGone, count);
  // The next ones wait for this: what is held here is limited. Other operations do not: in a full stream they make room.
  await parts.dispatcher.lettersSent();
  return result;
}

/** From the fetched messages, ascending: the sequence up to which they are over the length limit. */
type FindEdge = (fetched: readonly PulledMessage[]) => number;

export function removeFromHead(
  parts: QueueParts,
  mutex: Mutex,
  isGone: () => boolean,
  count: number,
  findEdge?: FindEdge,
): Promise<Expired> {
  const { sharedPull, settlements } = parts;
  return mutex.run(async () => {
    if (isGone()) return NONE;
    await sharedPull.pause();
    try {
      await settlements.settled();
      return await takeExpired(parts, count, findEdge);
    } finally {
      sharedPull.resume();
    }
  });
}

async function takeExpired(parts: QueueParts, count: number, findEdge: FindEdge | undefined): Promise<Expired> {
  const { jetstream, name, unacked, settlements, redelivered, dispatcher, options } = parts;
  const fetch = new Fetch(
    (sink) => jetstream.openPull(name, sink),
    (stray) => settlements.requeue(stray),
  );
  /** The first that has not expired, and all behind it. */
  const back: PulledMessage[] = [];
  let expired = 0;
  try {
    const messages = (await fetch.request(count)).messages.filter((message) => !unacked.renew(message));
    const edge = findEdge?.(messages.sort((a, b) => a.sequence - b.sequence)) ?? 0;
    for (const message of messages) {
      const isInside = back.length === 0 && (await dispatcher.bindingFilter.decide(message));
      // Without the lease this process may acknowledge nothing: the next recovery requeues it.
      if (!options.holdsLease()) return { expired, returned: [] };
      if (isInside === false && back.length === 0) settlements.ack(message);
      else if (isInside === true && dispatcher.passes(message, Date.now(), edge)) expired++;
      else back.push(message);
    }
    return { expired, returned: back };
  } finally {
    await Promise.allSettled([fetch.close(), shareUnseen(parts, back)]);
    for (const message of back) {
      redelivered.returned(message.sequence, message.attempts);
      settlements.requeue(message);
    }
    await settlements.settled();
  }
}

/** Otherwise another replica would flag these messages as redelivered. */
async function shareUnseen(
  { name, options, redelivered }: QueueParts,
  messages: readonly PulledMessage[],
): Promise<void> {
  const unseen = messages
    .map(({ sequence, attempts }) => [sequence, attempts] as const)
    .filter((each) => !redelivered.isRedelivered(...each));
  if (unseen.length > 0 && !options.isAlone()) await options.discountElsewhere(name, [], unseen);
}
