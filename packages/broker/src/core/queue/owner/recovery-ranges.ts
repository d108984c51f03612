/**
 * The stream sequences that a recovery has to nak. JetStream reports only the span in which a consumer's unacknowledged messages
 * lie, and in a quiet queue that span consists of other queues' messages.
 */
import type { ConsumerState, StreamReader } from "../../ports/jetstream.ts";

/** Sequences above `above`, up to and including `until`. */
export interface SequenceRange {
  readonly above: number;
  readonly until: number;
}

/** One search costs about as much as naks for this many sequences. */
const SEARCH_COST_SEQUENCES = 32;
/** The same on a busy server, where each search waits behind other requests. */
const SLOW_SEARCH_COST_SEQUENCES = 512;
const MAX_RANGE_SEQUENCES = 4_096;
/** Each reply contains a whole message, so few are requested at once. */
const SEARCH_CONCURRENCY = 4;

/**
 * Ascending, disjoint ranges that contain every message on the filters between the ack floor and the last delivery. Once the search
 * `isSlow` and has cost more than naks for all of them, it gives up.
 */
export async function recoveryRanges(
  stream: Pick<StreamReader, "nextAbove">,
  { ackFloor, delivered, ackPending }: Pick<ConsumerState, "ackFloor" | "delivered" | "ackPending">,
  filters: readonly string[],
  isSlow: () => boolean = () => false,
): Promise<readonly SequenceRange[]> {
  const whole = [{ above: ackFloor, until: delivered }];
  const span = delivered - ackFloor;
  if (span <= (ackPending + filters.length * SEARCH_CONCURRENCY) * SEARCH_COST_SEQUENCES) return whole;
  const found: SequenceRange[] = [];
  let searches = 0;
  const isWasteful = (): boolean => searches * SLOW_SEARCH_COST_SEQUENCES > span && isSlow();
  const search = async (filter: string, start: number, end: number): Promise<void> => {
    for (let above = start, length = 1; above < end && !isWasteful(); ) {
      searches++;
      const next = await stream.nextAbove(filter, above);
      if (next === undefined || next > end) return;
      // Ranges grow where the queue's messages are dense.
      length = next - above <= SEARCH_COST_SEQUENCES ? Math.min(length * 2, MAX_RANGE_SEQUENCES) : 1;
      above = Math.min(next - 1 + length, end);
      found.push({ above: next - 1, until: above });
    }
  };
  const edge = (part: number): number => ackFloor + Math.floor((span * part) / SEARCH_CONCURRENCY);
  for (const filter of filters)
    await Promise.all(Array.from({ length: SEARCH_CONCURRENCY }, (_, at) => search(filter, edge(at), edge(at + 1))));
  if (isWasteful()) return whole;
  const ranges = withoutOverlaps(found);
  // A delivery is missing if its message was deleted, or matched a filter that the consumer no longer has.
  return ranges.reduce((sum, { above, until }) => sum + until - above, 0) < ackPending ? whole : ranges;
}

function withoutOverlaps(ranges: SequenceRange[]): SequenceRange[] {
  const disjoint: SequenceRange[] = [];
  for (const { above, until } of ranges.sort((a, b) => a.above - b.above)) {
    const covered = disjoint.at(-1)?.until ?? 0;
    if (until > covered) disjoint.push({ above: Math.max(above, covered), until });
  }
  return disjoint;
}
