/**
 * Searching the stream itself for messages of a queue: its bindings as intervals, and whether any of them contains a
 * message.
 *
 * A consumer's numbers, and a fetch that finds nothing, may be a little behind a PubAck (measured on a busy machine: 1
 * in 30 states, 1 in 300 fetches): get, purge and count check them here.
 */

import { type Interval, MAX_FILTERED_BINDINGS, type Queue, type Topology, withoutPurged } from "@amqp/topology";
import { antichain, implicitFilter, isFault, isSubset, toFilters, toName } from "@amqp/translator";
import { sleep } from "@amqp/util";
import { JetStreamUnavailable, type StoredMessage, type StreamReader } from "../ports/jetstream.ts";
import { type Checkpoint, isInQueue, NO_CHECKPOINT } from "../ports/records/checkpoint.ts";

/** The part of the topology that knows a queue's bindings. */
export type QueueBindings = Pick<Topology, "root" | "bindingsOf" | "filters">;

/** Filters that hold for sequences above `from`, up to and including `until`. */
export interface FilterInterval {
  readonly filters: readonly string[];
  readonly from: number;
  readonly until?: number | undefined;
}

/** Sequences above `above`, up to and including `until` (absent: without end). */
export interface Segment {
  readonly above: number;
  readonly until: number | undefined;
  /** An antichain; empty where no binding holds. */
  readonly filters: readonly string[];
}

/** The intervals of all bindings of this queue, the implicit one first. */
export function intervalsOf(topology: QueueBindings, queue: Queue): FilterInterval[] {
  const intervals: FilterInterval[] = [
    { filters: [implicitFilter(toName(queue.name), topology.root)], from: queue.from },
  ];
  for (const { exchange, key, intervals: own } of topology.bindingsOf(queue.name)) {
    for (const { kind, from, until, closing, queueId } of own) {
      if (queueId !== queue.id) continue;
      const filters = toFilters(kind, toName(exchange), key, topology.root);
      // Undecided messages are counted as ready.
      if (!isFault(filters)) intervals.push({ filters, from, until: closing === true ? undefined : until });
    }
  }
  return withoutPurged(intervals, queue);
}

/**
 * The intervals of the queue that its consumer would skip with these filters, each reduced to the filters that it
 * lacks.
 */
export function uncovered(intervals: readonly FilterInterval[], filters: readonly string[]): FilterInterval[] {
  const present = new Set(filters);
  const isLacking = (wanted: string): boolean => !present.has(wanted) && !filters.some((own) => isSubset(wanted, own));
  return intervals
    .filter((each) => each.filters.some(isLacking))
    .map((each) => ({ ...each, filters: each.filters.filter(isLacking) }));
}

/**
 * Whether the queue has so many bindings that its consumer gets whole exchanges, and no search can follow each binding.
 */
export function isWidened(topology: QueueBindings, { name }: Queue): boolean {
  return topology.bindingsOf(name).length > MAX_FILTERED_BINDINGS;
}

interface Searched {
  readonly jetstream: StreamReader;
  readonly topology: Topology;
}

/** Whether the queue has a message above `above`, up to `end`. */
export async function holdsAny(searched: Searched, queue: Queue, above: number, end: number): Promise<boolean> {
  const { jetstream, topology } = searched;
  if (isWidened(topology, queue)) return (await countByScan(searched, queue, above, end, 1)) > 0;
  return await anyWithin(jetstream, segmentsAbove(above, intervalsOf(topology, queue)), end);
}

/** A backlog with at most this many sequences for each of its messages is cheaper to read without filters. */
export const DENSE_SPACING = 8;
const SCAN_BATCH_MESSAGES = 2_000;
const SCAN_MIN_BATCH_MESSAGES = 16;
const SCAN_RETRY_DELAY_MS = 20;

/**
 * Counts the messages of a widened queue by listing those on its consumer's filters. Stops once it has found `enough`.
 */
export async function countByScan(
  { jetstream, topology }: Searched,
  queue: Queue,
  start: number,
  end: number,
  enough: number = Number.POSITIVE_INFINITY,
  checkpoint: Checkpoint = NO_CHECKPOINT,
): Promise<number> {
  const { name } = queue;
  const filters = topology.filters(name);
  let found = 0;
  for (const { from, until } of withoutPurged([{ from: start, until: end }], queue))
    for await (const batch of scan(jetstream, filters, from, until)) {
      for (const message of batch) if (isInQueue(topology, name, checkpoint, message) !== "no") found++;
      if (found >= enough) return found;
    }
  return found;
}

/**
 * Lists the messages on these filters above `start`, up to `until`, in ascending batches. NATS cannot end a list at a
 * sequence, so the first batch is limited to the `expected` number of messages.
 */
export async function* scan(
  stream: StreamReader,
  filters: readonly string[],
  start: number,
  until: number,
  expected: number = SCAN_BATCH_MESSAGES,
): AsyncIterable<readonly StoredMessage[]> {
  let above = start;
  let count = Math.max(expected, SCAN_MIN_BATCH_MESSAGES);
  let waitedMs = 0;
  while (await anyWithin(stream, [{ above, until, filters }], until)) {
    const listed = await stream.list(filters, above, Math.min(count, until - above, SCAN_BATCH_MESSAGES));
    count += listed.length;
    yield listed.filter(({ sequence }) => sequence <= until);
    above = listed.at(-1)?.sequence ?? above;
    if (listed.length > 0) continue;
    // The server that lists is behind the stream's leader.
    await sleep(SCAN_RETRY_DELAY_MS);
    waitedMs += SCAN_RETRY_DELAY_MS;
    if (waitedMs > stream.outageTimeoutMs) throw new JetStreamUnavailable("JetStream does not list a queue's messages");
  }
}

/** The highest stream sequence that these intervals name. */
export function highestSequence(intervals: readonly Interval[]): number {
  return intervals.reduce((max, { from, until = 0 }) => Math.max(max, from, until), 0);
}

/** The segments above `start`, ascending and without gaps; the last one has no end. */
export function segmentsAbove(start: number, intervals: readonly FilterInterval[]): Segment[] {
  const edges = new Set<number>();
  for (const { from, until } of intervals) {
    if (until !== undefined && until <= from) continue;
    if (from > start) edges.add(from);
    if (until !== undefined && until > start) edges.add(until);
  }
  const ascending = [...edges].sort((a, b) => a - b);
  return [start, ...ascending].map((above, place) => {
    const filters: string[] = [];
    for (const interval of intervals) {
      const holds = interval.from <= above && (interval.until === undefined || interval.until > above);
      if (holds) filters.push(...interval.filters);
    }
    return { above, until: ascending[place], filters: antichain(filters) };
  });
}

/** Filters searched at once: a queue with a thousand bindings must not flood JetStream. */
const SEARCH_CONCURRENCY = 16;

/** Whether a message above `above`, up to `until`, matches one of these filters. */
export function anyAbove(
  stream: StreamReader,
  filters: readonly string[],
  above: number,
  until: number | undefined,
): Promise<boolean> {
  return anyWithin(stream, [{ above, until, filters }]);
}

/**
 * Whether a message up to `end` lies in one of these ascending segments and matches a filter of it. About one request a
 * filter, however many segments there are: each filter is followed from message to message, over the segments without
 * it.
 */
export async function anyWithin(
  stream: StreamReader,
  segments: readonly Segment[],
  end: number = Number.POSITIVE_INFINITY,
): Promise<boolean> {
  return (await countWithin(stream, segments, end, 1)) > 0;
}

/** Counts the messages that {@link anyWithin} looks for, with one request each, and stops at `limit`. */
export async function countWithin(
  stream: StreamReader,
  segments: readonly Segment[],
  end: number,
  limit: number,
): Promise<number> {
  const filters = [...new Set(segments.flatMap((segment) => segment.filters))];
  const start = segments[0]?.above ?? end;
  if (filters.length === 0 || start >= end) return 0;
  if (filters.length > 1 && !Number.isFinite(end) && (await stream.lastSequence()) <= start) return 0;
  const found = new Set<number>();
  const follow = async (filter: string): Promise<void> => {
    let from = 0;
    for (const { above, until = end, filters: bound } of segments) {
      if (!bound.includes(filter)) continue;
      from = Math.max(above, from);
      while (from < Math.min(until, end) && found.size < limit) {
        const sequence = await stream.nextAbove(filter, from);
        if (sequence === undefined || sequence > end) return;
        if (sequence <= until) found.add(sequence);
        // A message beyond this segment may belong to a later one.
        from = sequence <= until ? sequence : sequence - 1;
      }
    }
  };
  const searched =
    filters.length > SEARCH_CONCURRENCY ? await withoutQuietExchanges(stream, filters, start, end) : filters;
  for (let at = 0; at < searched.length && found.size < limit; at += SEARCH_CONCURRENCY)
    await Promise.all(searched.slice(at, at + SEARCH_CONCURRENCY).map(follow));
  return Math.min(found.size, limit);
}

/** One request rules out all filters on an exchange that has no message in the range. */
async function withoutQuietExchanges(
  stream: StreamReader,
  filters: readonly string[],
  above: number,
  end: number,
): Promise<readonly string[]> {
  const split = filters.map((filter) => filter.split("."));
  const shared = split[0]?.findIndex((word, index) => split.some((words) => words[index] !== word)) ?? 0;
  const widened = (words: readonly string[]): string =>
    (words.length > shared + 1 ? [...words.slice(0, shared + 1), ">"] : words).join(".");
  const kept: string[] = [];
  for (const [wide, group] of Map.groupBy(split, widened)) {
    const next = group.length > SEARCH_CONCURRENCY ? await stream.nextAbove(wide, above) : above;
    if (next !== undefined && next <= end) kept.push(...group.map((words) => words.join(".")));
  }
  return kept;
}

/** Whether two lists have the same filters, in any order. */
export function isSame(a: readonly string[], b: readonly string[]): boolean {
  if (a.length !== b.length) return false;
  const those = new Set(b);
  return a.every((filter) => those.has(filter));
}
