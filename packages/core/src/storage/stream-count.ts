/**
 * Counts the messages in segments of the stream, with temporary consumers.
 *
 * NATS counts only up to the stream's end, so the count of a closed segment is the difference of two counts, which a
 * publish between them falsifies. A list is exact, but expensive: with several filters, nats-server may visit all
 * subjects of a block for each message.
 */
import { matches } from "@amqp/translator";
import type { JetStream, StoredMessage } from "../ports/jetstream.ts";
import { anyAbove, DENSE_SPACING, isSame, type Segment, scan } from "./stream-search.ts";

/** A segment costs several temporary consumers, so many short ones are cheaper to list. */
const SCAN_MIN_SEGMENTS = 8;
const SCAN_MAX_MESSAGES_PER_SEGMENT = 200;
/** The most that one count may list in order to be exact, measured in messages of a list without filters. */
const LIST_BUDGET_MESSAGES = 2_000;
const QUICK_LIST_BUDGET_MESSAGES = 200;

/**
 * The segments have no gaps, and the last one has no end. Beyond the budget for lists, the count may be too high by the
 * messages that are published during the count. With `isQuick`, that budget is small enough for every get.
 */
export async function countByConsumers(
  jetstream: JetStream,
  consumerFilters: readonly string[],
  segments: readonly Segment[],
  { isQuick = false }: { readonly isQuick?: boolean } = {},
): Promise<number> {
  const { joined, holes } = bridgeHoles(segments);
  const budget = isQuick ? QUICK_LIST_BUDGET_MESSAGES : LIST_BUDGET_MESSAGES;
  let count = await countSegments(jetstream, consumerFilters, joined, budget);
  for (const { filters, above, until } of holes) if (await anyAbove(jetstream, filters, above, until)) count--;
  return Math.max(0, count);
}

/**
 * Joins the segments around each repaired message. Looking that message up is cheaper than four temporary consumers.
 */
function bridgeHoles(segments: readonly Segment[]): { readonly joined: Segment[]; readonly holes: Segment[] } {
  const joined: Segment[] = [];
  const holes: Segment[] = [];
  for (const segment of segments) {
    const last = joined.at(-1);
    const isHole = segment.filters.length === 0 && segment.until === segment.above + 1;
    if (last !== undefined && (isHole || isSame(last.filters, segment.filters))) {
      if (isHole) holes.push({ ...segment, filters: last.filters });
      joined[joined.length - 1] = { ...last, until: segment.until };
    } else joined.push(segment);
  }
  return { joined, holes };
}

async function countSegments(
  jetstream: JetStream,
  consumerFilters: readonly string[],
  segments: readonly Segment[],
  listBudget: number,
): Promise<number> {
  let budget = listBudget;
  const at = (place: number): Segment => segments[place] as Segment;
  const matching = new Map<number, Promise<number>>();
  /** Counts the messages on the consumer's filters above the start of that segment. */
  const above = (place: number): Promise<number> =>
    matching.getOrInsertComputed(place, () => jetstream.count(consumerFilters, at(place).above));
  /** A thousand bindings make a thousand segments: ranges without messages are skipped as a whole. */
  const inside = async (from: number, to: number): Promise<number> => {
    const before = await above(from);
    if (before === 0) return 0;
    const start = at(from).above;
    const end = at(to).above;
    const candidates = before - (await above(to));
    // Messages may be published between the two counts, so only a third one proves that the range is empty.
    if (candidates === 0 && (await jetstream.count(consumerFilters, start)) === before) return 0;
    const filteredCost = Math.max(1, candidates) * DENSE_SPACING;
    const cost = Math.min(end - start, filteredCost);
    const areManyShort = to - from >= SCAN_MIN_SEGMENTS && candidates <= (to - from) * SCAN_MAX_MESSAGES_PER_SEGMENT;
    if (areManyShort || cost <= budget) {
      budget -= cost;
      const batches =
        end - start <= filteredCost
          ? scan(jetstream, [">"], start, end)
          : scan(jetstream, consumerFilters, start, end, candidates);
      return await countListed(batches, segments.slice(from, to));
    }
    if (to - from === 1) return await countBetween(jetstream, at(from).filters, start, end);
    const middle = Math.floor((from + to) / 2);
    return (await inside(from, middle)) + (await inside(middle, to));
  };
  const last = segments.length - 1;
  const closed = last > 0 ? await inside(0, last) : 0;
  return closed + (await jetstream.count(at(last).filters, at(last).above));
}

async function countListed(
  batches: AsyncIterable<readonly StoredMessage[]>,
  segments: readonly Segment[],
): Promise<number> {
  let count = 0;
  let place = 0;
  for await (const batch of batches)
    for (const { subject, sequence } of batch) {
      while (sequence > (segments[place]?.until ?? sequence)) place++;
      if (segments[place]?.filters.some((filter) => matches(filter, subject))) count++;
    }
  return count;
}

async function countBetween(
  jetstream: JetStream,
  filters: readonly string[],
  start: number,
  end: number,
): Promise<number> {
  // The later range is counted first, so that a publish between the counts raises the result. A low result could pass
  // for an empty queue.
  const later = await jetstream.count(filters, end);
  // On a cluster, each count may come from another server, which may be behind.
  return Math.max(0, (await jetstream.count(filters, start)) - later);
}
