/**
 * queue.purge: removing all ready messages, but not the unacknowledged ones.
 *
 * It ends at the stream's last sequence at its start. The leader skips a long backlog (leader/skip.ts); the rest is fetched and
 * acknowledged.
 */

import { JetStreamUnavailable, type PulledMessage } from "../ports/jetstream.ts";
import { Fetch } from "../storage/fetch.ts";
import { isExpired } from "./dispatcher.ts";
import { ATTEMPTS, ConsumerLag, hasUndelivered, type Mutex, type QueueParts, untilAvailable } from "./operation.ts";

const BATCH = 1_000;
/** Fewer messages are fetched faster than a cluster replaces a consumer. */
const SKIP_MIN_MESSAGES = 10_000;
/** How often it is tried again while other pulls may have messages. */
const LOOKS = 10;

/** `lost`: recovery must requeue what was on its way. */
interface Purged {
  /** Ready messages that were removed; expired ones do not count. */
  readonly messages: number;
  readonly lost: boolean;
  /** More is unacknowledged than clients have: a trim may have made JetStream forget naks, until a recovery. */
  readonly isForgotten?: boolean;
}

/**
 * Resolves to the number of messages that were ready at the start and are removed. Throws {@link JetStreamUnavailable}.
 */
export async function purge(parts: QueueParts, mutex: Mutex, isGone: () => boolean): Promise<number> {
  await untilAvailable(parts);
  const last = await mutex.run(async () => (isGone() ? undefined : await purgeEnd(parts)));
  if (last === undefined) return 0;
  let messages = await skipBacklog(parts, last);
  let hasReminded = false;
  for (let tries = 0; ; tries++) {
    await untilAvailable(parts);
    if (tries > 0) await parts.options.recover(parts.name);
    const purged = await mutex.run(async () => {
      if (isGone()) return { messages: 0, lost: false };
      return purgeOnce(parts, last);
    });
    messages += purged.messages;
    if (!purged.lost) {
      if (purged.isForgotten !== true || hasReminded) return messages;
      hasReminded = true;
      continue;
    }
    if (tries === ATTEMPTS)
      throw new JetStreamUnavailable(`queue '${parts.name}' could not be purged: JetStream lost the requests`);
  }
}

/** Resolves to the number of skipped messages. */
async function skipBacklog({ name, jetstream, topology, options }: QueueParts, last: number): Promise<number> {
  const queue = topology.queue(name);
  // A single copy is tied to its server.
  if (queue === undefined || queue.server !== undefined || last - queue.from < SKIP_MIN_MESSAGES) return 0;
  // The probe makes NATS check that this login may acknowledge.
  const [state, stream] = await Promise.all([
    jetstream.consumerState(name),
    jetstream.streamState(),
    jetstream.settled(name),
  ]);
  // Servers that purge exactly can also reset a consumer.
  if (!stream.canPurge || (state?.pending ?? 0) < SKIP_MIN_MESSAGES) return 0;
  return (await options.skip?.(name, last)) ?? 0;
}

/** The last sequence that is purged. */
async function purgeEnd({ jetstream, topology, settlements }: QueueParts): Promise<number> {
  await settlements.settled();
  const last = await jetstream.lastSequence();
  // Once is enough: what is purged was published before, so every binding that holds it is in the cache after this.
  await topology.sync();
  return last;
}

/** Fetches and acknowledges what is ready up to `last`. */
async function purgeOnce(parts: QueueParts, last: number): Promise<Purged> {
  const { sharedPull, settlements } = parts;
  await sharedPull.pause();
  try {
    parts.dispatcher.purgeExpired(last);
    await settlements.settled();
    const purged = await takeAll(parts, last);
    await settlements.settled();
    return purged;
  } finally {
    sharedPull.resume();
  }
}

async function takeAll(parts: QueueParts, last: number): Promise<Purged> {
  const { jetstream, name, unacked, settlements, redelivered, dispatcher, options } = parts;
  const fetch = new Fetch(
    (sink) => jetstream.openPull(name, sink),
    (stray) => settlements.requeue(stray),
  );
  /** Newer than the purge: kept until its end, since they would be fetched again and again. */
  const younger: PulledMessage[] = [];
  let purged = 0;
  const ttl = parts.topology.queue(name)?.policy?.ttl;
  const lag = new ConsumerLag(jetstream, last);
  let looks = 0;
  try {
    for (;;) {
      const { messages, reason } = await fetch.request(BATCH);
      let past = false;
      for (const message of messages) {
        if (unacked.renew(message)) continue;
        if (message.sequence > last) {
          younger.push(message);
          // Requeued messages come first, in any order; new ones come in ascending order.
          if (message.attempts === 1) past = true;
          continue;
        }
        // Without the lease this process may acknowledge nothing.
        if (!options.holdsLease()) return { messages: purged, lost: true };
        settlements.ack(message);
        parts.givenBack.arrived(message);
        // An undecided message is removed for good: it was in the queue.
        const wasInside = dispatcher.bindingFilter.holds(message) || dispatcher.bindingFilter.isUndecided(message);
        if (wasInside && !isExpired(message, options, redelivered, 0, ttl)) purged++;
      }
      if (reason === "gone") return { messages: purged, lost: false };
      if (reason === "lost") return { messages: purged, lost: true };
      if (reason === undefined && !past) continue;
      const left = await isLeft(parts, lag, younger.length);
      if (past || left === "no" || (left === "maybe" && (reason === "empty" || ++looks > LOOKS)))
        return { messages: purged, lost: false, isForgotten: left === "maybe" };
    }
  } finally {
    await fetch.close().catch(() => undefined);
    for (const message of younger) {
      redelivered.returned(message.sequence, message.attempts);
      settlements.requeue(message);
    }
  }
}

/** The consumer may be behind the stream, and its numbers do not tell what waits for other pulls or was forgotten. */
async function isLeft(parts: QueueParts, lag: ConsumerLag, younger: number): Promise<"yes" | "maybe" | "no"> {
  const { jetstream, name, unacked, settlements, options } = parts;
  await settlements.settled();
  const state = await jetstream.consumerState(name);
  if (state === undefined) return "no";
  if (await lag.isBehind((until) => hasUndelivered(parts, state, until))) return "yes";
  if (state.ackPending <= unacked.size + younger) return "no";
  const unackedElsewhere = (await options.unackedElsewhere(name)).size;
  return state.ackPending > unacked.size + younger + unackedElsewhere ? "maybe" : "no";
}
