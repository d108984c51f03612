/**
 * Recovery of a queue, as the leader does it while all replicas pause: what JetStream has delivered and no client has is requeued.
 *
 * A server that was killed does not know its latest deliveries: it ignores what clients acknowledge of them, and would deliver them
 * again. So they are first delivered once more, to nobody.
 */

import { antichain } from "@amqp/translator";
import type { ConsumerState } from "../ports/jetstream.ts";
import { Fetch } from "../storage/fetch.ts";
import { anyAbove, intervalsOf } from "../storage/stream-search.ts";
import { readCommitted } from "../storage/transaction.ts";
import { ConsumerLag, type QueueParts, tellDiscounts } from "./operation.ts";
import { recoveryRanges } from "./recovery-ranges.ts";

/** Naks after which JetStream's answer is waited for. */
const STRIDE = 5_000;

/**
 * Requeues what was delivered and no client has; what a transaction has acknowledged is acknowledged again. If there is any,
 * `mayRequeue` is asked first. False if that says so, or if JetStream had forgotten deliveries: then all replicas are to be
 * asked again, which repeats the acknowledgements that it ignored.
 */
export async function recover(
  parts: QueueParts,
  unackedElsewhere: () => Promise<ReadonlySet<number>>,
  mayRequeue: () => Promise<boolean>,
  received: number,
): Promise<boolean> {
  const { sharedPull, settlements, jetstream, topology, name, unacked, options } = parts;
  await sharedPull.pause();
  try {
    await settlements.settled();
    const state = await jetstream.consumerState(name);
    if (state === undefined) return true;
    // Of several servers one may only be behind.
    const isForgotten = state.isReplicated !== true && received > state.delivered;
    if (isForgotten && (await deliverAgain(parts, state, received))) return false;
    if (state.ackPending === 0) return true;
    // Asked after JetStream was: what clients acknowledge in between must not stand for what nobody has.
    const held = new Set(await unackedElsewhere());
    for (const { sequence } of unacked.ascending()) held.add(sequence);
    // Only clients' deliveries are unacknowledged: the common case, which spares the walk through the stream.
    const orphans = state.ackPending - countWithin(held, state);
    if (orphans <= 0) return true;
    parts.requeueOrder.recovering(orphans, state.delivered);
    const queue = topology.queue(name);
    const bound = queue === undefined ? [] : intervalsOf(topology, queue).flatMap(({ filters }) => filters);
    const ranges = await recoveryRanges(jetstream, state, antichain([...state.filters, ...bound]));
    if (!(await mayRequeue())) return false;
    // Some acks may have been lost. Sent again, they arrive before the naks, which then do nothing.
    settlements.resendAcks(state.ackFloor);
    const done = await readCommitted(jetstream, topology.root, name);
    let sent = 0;
    for (const { above, until } of ranges) {
      for (let sequence = above + 1; sequence <= until; sequence++) {
        if (held.has(sequence)) continue;
        if (!options.holdsLease()) return true;
        if (done.has(sequence)) jetstream.ackOrphan(name, sequence, state.deliveredSequence);
        else jetstream.nakOrphan(name, sequence, state.deliveredSequence);
        if (++sent % STRIDE === 0) await jetstream.settled(name);
      }
    }
    await jetstream.settled(name);
    return true;
  } finally {
    sharedPull.resume();
  }
}

/** How many of these sequences JetStream may count as unacknowledged. */
function countWithin(held: ReadonlySet<number>, { ackFloor, delivered }: ConsumerState): number {
  let count = 0;
  for (const sequence of held) if (sequence > ackFloor && sequence <= delivered) count++;
  return count;
}

/** Messages that are delivered again at once. */
const BATCH = 1_000;

/**
 * Has JetStream deliver everything up to the sequence that a client received; false if there was nothing. Whoever holds such a
 * message keeps it.
 */
async function deliverAgain(parts: QueueParts, state: ConsumerState, received: number): Promise<boolean> {
  const { jetstream, name, unacked, redelivered, settlements } = parts;
  const fetch = new Fetch(
    (sink) => jetstream.openPull(name, sink),
    (stray) => settlements.requeue(stray),
  );
  const lag = new ConsumerLag(jetstream, received);
  let { delivered } = state;
  try {
    while (await lag.isBehind((until) => anyAbove(jetstream, state.filters, delivered, until))) {
      const { messages, reason } = await fetch.request(Math.min(received - delivered, BATCH));
      for (const message of messages) {
        delivered = Math.max(delivered, message.sequence);
        if (!unacked.renew(message)) redelivered.returned(message.sequence, message.attempts);
      }
      if (reason === "lost" || reason === "gone") break;
    }
    await tellDiscounts(parts);
  } finally {
    await fetch.close();
  }
  return delivered > state.delivered;
}
