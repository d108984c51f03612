/**
 * Counting a queue's ready messages: what its consumer has pending and what was requeued, without what no
 * binding holds.
 */
import { isClosing } from "@amqp/topology";
import { isDisjoint } from "@amqp/translator";
import { readConsumerState } from "../consumer-state.ts";
import type { ConsumerState, JetStream } from "../jetstream.ts";
import { anyAbove, anyWithin, intervalsOf, type Segment, segmentsAbove } from "../stream-search.ts";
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
  const { sharedPull, dispatcher, settlements, jetstream, name, unacked, options, topology } = parts;
  if (!quick && (await isUntouched(parts))) return { messages: 0, segments: [] };
  // Unbinds that were confirmed before this count must be in the cache.
  if (topology.bindingsOf(name).some(isClosing)) await topology.sync();
  await sharedPull.drained();
  // A message that waits for a sync is delivered, but nobody has it yet.
  await dispatcher.dispatched();
  // First, since the other replicas wait until JetStream has processed what their clients acknowledged.
  const [unackedElsewhere] = await Promise.all([options.unackedElsewhere(name), settlements.settled()]);
  const state = await readConsumerState(parts, name);
  if (state === undefined) return { messages: 0, segments: [] };
  const requeued = Math.max(0, state.ackPending - unacked.knownAt(state.deliveredSequence) - unackedElsewhere.size);
  const queue = topology.queue(name);
  if (queue === undefined) return { messages: state.pending + requeued, segments: [] };
  const segments = segmentsAbove(state.delivered, intervalsOf(topology, queue));
  if (!quick && state.pending === 0 && !(await anyWithin(jetstream, segments))) {
    // The stream's leader says that nothing is pending: no counting consumer is needed, as for most counts.
    return { messages: requeued, segments: [] };
  }
  return { messages: (await countPending(jetstream, state, segments, quick)) + requeued, segments };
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

/**
 * Counts pending messages that a binding holds. The consumer's own number is right if its filters are exactly the
 * bindings' and do not overlap; otherwise it includes messages outside every interval, or some twice, or lacks those
 * that it had passed before a binding was made. Then the stream itself is counted.
 */
async function countPending(
  jetstream: JetStream,
  state: ConsumerState,
  segments: readonly Segment[],
  quick: boolean,
): Promise<number> {
  const [first] = segments;
  const isPlain =
    segments.length === 1 && first !== undefined && isSame(first.filters, state.filters) && isDisjoint(state.filters);
  if (quick && (isPlain || state.pending === 0)) return state.pending;
  if (isPlain) return await jetstream.count(state.filters, state.delivered);
  const matching = new Map<number, Promise<number>>();
  /** What the consumer's filters match above the start of that segment; 0 behind the last one. */
  const above = (place: number): Promise<number> => {
    const segment = segments[place];
    if (segment === undefined) return Promise.resolve(0);
    const known = matching.get(place) ?? jetstream.count(state.filters, segment.above);
    matching.set(place, known);
    return known;
  };
  /** A thousand bindings make a thousand segments: ranges without messages are skipped as a whole. */
  const inside = async (from: number, to: number): Promise<number> => {
    if ((await above(from)) === (await above(to))) return 0;
    if (to - from > 1) {
      const middle = Math.floor((from + to) / 2);
      return (await inside(from, middle)) + (await inside(middle, to));
    }
    const { filters, above: start, until } = segments[from] as Segment;
    return filters.length === 0 ? 0 : within(jetstream, filters, start, until);
  };
  return await inside(0, segments.length);
}

async function within(
  jetstream: JetStream,
  filters: readonly string[],
  above: number,
  until: number | undefined,
): Promise<number> {
  const all = await jetstream.count(filters, above);
  if (all === 0 || until === undefined) return all;
  // On a cluster, the server that made the first count may have been behind the second one's.
  return Math.max(0, all - (await jetstream.count(filters, until)));
}

function isSame(a: readonly string[], b: readonly string[]): boolean {
  if (a.length !== b.length) return false;
  const those = new Set(b);
  return a.every((filter) => those.has(filter));
}
