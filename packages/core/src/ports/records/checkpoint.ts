/**
 * A checkpoint names the settled messages of a queue that has no consumer, or whose consumer NATS may lose.
 * A settled message stays settled, so a checkpoint that is old, late or missing loses nothing.
 */
import type { Topology } from "@amqp/topology";
import type { ConsumerState } from "../jetstream.ts";

/** The sequences above the first number, up to the second. */
export type Range = readonly [above: number, until: number];

export interface Checkpoint {
  /** Ascending, and apart from each other. */
  readonly settled: readonly Range[];
  /** Clients may have received the messages up to this sequence. */
  readonly seenUpTo: number;
  /** And at most so many of the unsettled messages above it. Only a queue without a consumer states this. */
  readonly ahead?: number | undefined;
  /** The failed deliveries of unsettled messages, by sequence. */
  readonly failures: ReadonlyMap<number, number>;
}

/** The position of a queue without a consumer, as its owner knows it, in the fields of a consumer's state. */
export interface ReaderPosition
  extends Pick<
    ConsumerState,
    "queue" | "queueId" | "ackFloor" | "delivered" | "ackPending" | "pending" | "settledAbove"
  > {
  readonly root: string;
  /** Whether `pending` includes the latest messages. */
  readonly isCounted: boolean;
}

export const NO_CHECKPOINT: Checkpoint = { settled: [], seenUpTo: 0, failures: new Map() };

/** Every message up to this sequence is settled. */
export function settledUpTo({ settled: [first] }: Checkpoint): number {
  return first?.[0] === 0 ? first[1] : 0;
}

export function lastSettled({ settled }: Checkpoint): number {
  return settled.at(-1)?.[1] ?? 0;
}

export function isSettled(checkpoint: Pick<Checkpoint, "settled">, sequence: number): boolean {
  return isAnySettled(checkpoint, sequence - 1, sequence);
}

/** Whether a sequence above `above`, up to `until`, is settled. */
export function isAnySettled({ settled }: Pick<Checkpoint, "settled">, above: number, until: number): boolean {
  let low = 0;
  let high = settled.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((settled[middle] as Range)[1] <= above) low = middle + 1;
    else high = middle;
  }
  return (settled[low]?.[0] ?? until) < until;
}

/**
 * Whether a stored message is in a queue or priority level: a binding holds it, no purge has taken it, and it is not
 * settled. Whoever reads the stream beside the queue's owner asks here. `undecided`: its binding is being undone. A
 * `no` needs a current topology.
 */
export function isInQueue(
  topology: Pick<Topology, "holds" | "isUndecided">,
  queue: string,
  checkpoint: Pick<Checkpoint, "settled">,
  { subject, sequence }: { readonly subject: string; readonly sequence: number },
): "yes" | "no" | "undecided" {
  if (isSettled(checkpoint, sequence)) return "no";
  if (topology.holds(queue, subject, sequence)) return "yes";
  return topology.isUndecided(queue, subject, sequence) ? "undecided" : "no";
}

/** Sorts the ranges in place, and returns them with the overlapping and adjacent ones joined. */
export function joinRanges(ranges: Range[]): Range[] {
  const joined: Range[] = [];
  for (const range of ranges.sort((a, b) => a[0] - b[0])) {
    const last = joined.at(-1);
    if (last === undefined || range[0] > last[1]) joined.push(range);
    else if (range[1] > last[1]) joined[joined.length - 1] = [last[0], range[1]];
  }
  return joined;
}

/** All that either knows. Their ranges may be in any order. */
export function merged(one: Checkpoint, other: Checkpoint): Checkpoint {
  const settled = joinRanges(one.settled.concat(other.settled));
  const seenUpTo = Math.max(one.seenUpTo, other.seenUpTo);
  if (other.failures.size === 0) return { settled, seenUpTo, failures: one.failures };
  const failures = new Map(one.failures);
  for (const [sequence, count] of other.failures) failures.set(sequence, Math.max(count, failures.get(sequence) ?? 0));
  return { settled, seenUpTo, failures };
}
