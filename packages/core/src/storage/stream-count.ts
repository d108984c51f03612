/** Counts the messages in segments of the stream, with temporary consumers. */
import { matches } from "@amqp/translator";
import type { JetStream } from "../ports/jetstream.ts";
import { anyAbove, isSame, type Segment, scan } from "./stream-search.ts";

/** A segment costs several temporary consumers, so short ones are cheaper to list. */
const SCAN_MAX_MESSAGES_PER_SEGMENT = 200;
/** Publishes falsify the difference of two counts. Up to this length, such a segment is listed instead. */
const EXACT_MAX_MESSAGES = 10_000;

export async function countByConsumers(
  jetstream: JetStream,
  consumerFilters: readonly string[],
  segments: readonly Segment[],
): Promise<number> {
  const { joined, holes } = bridgeHoles(segments);
  let count = await countSegments(jetstream, consumerFilters, joined);
  for (const { filters, above, until } of holes) if (await anyAbove(jetstream, filters, above, until)) count--;
  return Math.max(0, count);
}

/** Joins the segments around each repaired message. Looking that message up is cheaper than four temporary consumers. */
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
): Promise<number> {
  const [first] = segments;
  if (first !== undefined && segments.length === 1) return await jetstream.count(first.filters, first.above);
  const matching = new Map<number, Promise<number>>();
  /** Counts the messages on the consumer's filters above the start of that segment; 0 after the last one. */
  const above = (place: number): Promise<number> => {
    const segment = segments[place];
    if (segment === undefined) return Promise.resolve(0);
    const known = matching.get(place) ?? jetstream.count(consumerFilters, segment.above);
    matching.set(place, known);
    return known;
  };
  /** A thousand bindings make a thousand segments: ranges without messages are skipped as a whole. */
  const inside = async (from: number, to: number): Promise<number> => {
    const segment = segments[from] as Segment;
    const before = await above(from);
    if (before === 0) return 0;
    // Messages may be published between the two counts, so only a third one proves that the range is empty.
    const candidates = before - (await above(to));
    if (candidates === 0 && (await jetstream.count(consumerFilters, segment.above)) === before) return 0;
    if (candidates <= (to - from) * SCAN_MAX_MESSAGES_PER_SEGMENT)
      return await countListed(jetstream, consumerFilters, segments.slice(from, to));
    if (to - from === 1) return await countSegment(jetstream, segment);
    const middle = Math.floor((from + to) / 2);
    return (await inside(from, middle)) + (await inside(middle, to));
  };
  return await inside(0, segments.length);
}

async function countListed(
  jetstream: JetStream,
  consumerFilters: readonly string[],
  segments: readonly Segment[],
): Promise<number> {
  const end = segments.at(-1)?.until ?? (await jetstream.lastSequence());
  let count = 0;
  let place = 0;
  for await (const batch of scan(jetstream, consumerFilters, segments[0]?.above ?? end, end))
    for (const { subject, sequence } of batch) {
      while (sequence > (segments[place]?.until ?? end)) place++;
      if (segments[place]?.filters.some((filter) => matches(filter, subject))) count++;
    }
  return count;
}

/** The result for a long segment may be too high by the messages that are published meanwhile. */
async function countSegment(jetstream: JetStream, segment: Segment): Promise<number> {
  const { filters, above, until } = segment;
  const before = filters.length === 0 ? 0 : await jetstream.count(filters, above);
  if (before === 0 || until === undefined) return before;
  const later = await jetstream.count(filters, until);
  const after = await jetstream.count(filters, above);
  if (after !== before && before - later <= EXACT_MAX_MESSAGES) return await countListed(jetstream, filters, [segment]);
  // On a cluster, each count may come from another server, which may be behind.
  return Math.max(0, after - later);
}
