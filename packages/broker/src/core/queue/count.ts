/**
 * Counting a queue's ready messages: what its consumer has pending and what was requeued, without what no
 * binding holds.
 */
import { isClosing } from "@amqp/topology";
import { readConsumerState } from "../storage/consumer-state.ts";
import { anyAbove, anyWithin, intervalsOf, type Segment, segmentsAbove } from "../storage/stream-search.ts";
import { ConsumerLag, type QueueParts } from "./operation.ts";

/**
 * Resolves to the number of ready messages. A consumer's own numbers may be milliseconds behind a PubAck (measured: 2–4
 * % of reads on a busy machine): `quick` uses them as they are, otherwise the stream is searched too.
 */
export async function countReady(parts: QueueParts, quick: boolean): Promise<number> {
  const lag = new ConsumerLag(parts.jetstream);
  for (;;) {
    const { segments, messages } = await countOnce(parts, quick);
    // The server that counts may be behind the stream's leader.
    const isTold = quick || messages > 0 || segments.length === 0;
    if (isTold || !(await lag.isBehindOrFail(parts.name, (until) => anyWithin(parts.jetstream, segments, until))))
      return messages;
  }
}

/** `segments`: where in the stream pending messages are; empty if they were not searched for. */
async function countOnce(
  parts: QueueParts,
  quick: boolean,
): Promise<{ readonly messages: number; readonly segments: readonly Segment[] }> {
  const { sharedPull, dispatcher, settlements, jetstream, name, unacked, options, topology, pendingCount, emptyMark } =
    parts;
  const hadMessages = pendingCount.hadMessages;
  if (!quick && ((await emptyMark.holds()) || (!hadMessages && (await isUntouched(parts)))))
    return { messages: 0, segments: [] };
  // Unbinds that were confirmed before this count must be in the cache.
  if (topology.bindingsOf(name).some(isClosing)) await topology.sync();
  await sharedPull.drained();
  await parts.readAhead.fetched;
  // A message that waits for a sync is delivered, but nobody has it yet.
  await dispatcher.dispatched();
  // First, since the other replicas wait until JetStream has processed what their clients acknowledged.
  const [unackedElsewhere] = await Promise.all([options.unackedElsewhere(name), settlements.settled()]);
  const needsEnd = !quick && (hadMessages || topology.bindingsOf(name).length > 0);
  const [state, end] = await Promise.all([
    readConsumerState(parts, name),
    needsEnd ? jetstream.lastSequence() : undefined,
  ]);
  if (state === undefined) return { messages: 0, segments: [] };
  const requeued = Math.max(0, state.ackPending - unacked.knownAt(state.deliveredSequence) - unackedElsewhere.size);
  const queue = topology.queue(name);
  if (queue === undefined) return { messages: state.pending + requeued, segments: [] };
  const segments = quick ? [] : segmentsAbove(state.delivered, intervalsOf(topology, queue));
  if (!quick && state.pending === 0 && !(await anyWithin(jetstream, segments, end))) {
    // The stream's leader says that nothing is pending: no counting consumer is needed, as for most counts.
    pendingCount.forget();
    emptyMark.set(state);
    return { messages: requeued, segments: [] };
  }
  return { messages: (await pendingCount.read(state, queue, quick, end)) + requeued, segments };
}

/**
 * Whether a queue without bindings never had a message: one request, and true for most queues that are deleted or
 * redeclared soon after their declaration.
 */
async function isUntouched({ name, jetstream, topology, redelivered }: QueueParts): Promise<boolean> {
  const queue = topology.queue(name);
  if (queue === undefined || redelivered.highestDelivered > 0) return false;
  const [implicit, ...others] = intervalsOf(topology, queue);
  return (
    others.length === 0 &&
    implicit !== undefined &&
    !(await anyAbove(jetstream, implicit.filters, implicit.from, undefined))
  );
}
