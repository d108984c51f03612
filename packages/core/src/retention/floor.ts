/** Finds the floor: the sequence up to which the head of the stream can be removed. */
import { isLiteralSubject } from "@amqp/jetstream/util";
import { FilterIndex } from "@amqp/translator";
import type { ConsumerState, TrimmedStream } from "../ports/jetstream.ts";
import { HeaderScan } from "../storage/header-scan.ts";
import { markerFilters } from "../storage/transaction.ts";
import type { RetentionContext } from "./context.ts";
import type { WantedInterval } from "./removable.ts";
import { IncompleteView, type RetentionView } from "./view.ts";

/** Listing this many subjects costs about as much as searching for one filter. */
export const MAX_SUBJECTS_PER_FILTER = 10;

/** An interval and the consumer that needs it. */
export interface WantedBy extends WantedInterval {
  readonly by: ConsumerState;
}

/** The highest sequence up to which no consumer needs a message. */
export interface Floor {
  readonly sequence: number;
  /** The consumer that needs the next message; undefined if none does. */
  readonly holder: ConsumerState | undefined;
  /** The intervals that a compaction has to spare. */
  readonly wanted: readonly WantedBy[];
  /** The records of transactions stay from this sequence on, to refuse late commits. */
  readonly marker?: number;
}

/**
 * Finds the sequence up to which no consumer needs a message. A consumer's own numbers may lag behind the stream, so
 * the stream is searched for the first message of each filter, from the position of the consumer that is furthest
 * behind.
 */
export async function findFloor(
  context: RetentionContext,
  jetstream: TrimmedStream,
  view: RetentionView,
): Promise<Floor> {
  const { stream } = view;
  const all = new Map<string, WantedBy>();
  for (const by of view.consumers) {
    for (const wanted of view.sparedFor(by)) {
      const key = `${wanted.filter} ${wanted.until} ${wanted.isOutside}`;
      const least = all.get(key);
      if (wanted.above < Math.min(least?.above ?? stream.lastSequence, stream.lastSequence))
        all.set(key, { ...wanted, by });
    }
  }
  let left = [...all.values()].sort((a, b) => a.above - b.above);
  const areListed = stream.subjects < left.length * MAX_SUBJECTS_PER_FILTER;
  const subjects = areListed ? [...(await jetstream.subjects()).keys()] : [];
  const literal = matched(left, subjects.filter(isLiteralSubject));
  // Keeps the filters of stored subjects that contain a wildcard. They are not in `literal`, because NATS's search may
  // miss them.
  const present = subjects.every(isLiteralSubject) ? literal : matched(left, subjects);
  if (areListed) left = left.filter(({ filter }) => present.has(filter));
  let floor: Floor = { sequence: stream.lastSequence, holder: undefined, wanted: left };
  const { headerScan, lifetime } = context;
  const lower = async ({ filter, above, until = stream.lastSequence, by }: WantedBy): Promise<void> => {
    const end = (): number => (lifetime.hasEnded ? 0 : Math.min(until, floor.sequence));
    const first = await headerScan.next(stream, filter, above, end);
    if (first !== undefined && first <= end()) floor = { ...floor, sequence: first - 1, holder: by };
    // The server also answers "no message found" when it cannot read a block.
    if (
      first === undefined &&
      literal.has(filter) &&
      !HeaderScan.reads(stream, filter) &&
      above < Math.min(stream.firstSequence, end())
    )
      throw new IncompleteView(`JetStream lists messages on ${filter} but cannot read them`);
  };
  await Promise.all(left.filter(({ isOutside }) => isOutside !== true).map(lower));
  lifetime.signal.throwIfAborted();
  return floor;
}

/** Lowers the floor below the first marker of a transaction above that sequence. See `storage/transaction.ts`. */
export async function belowMarkers(
  context: RetentionContext,
  jetstream: TrimmedStream,
  floor: Floor,
  above: number,
): Promise<Floor> {
  const filters = markerFilters(context.topology.root);
  const found = await Promise.all(filters.map((filter) => jetstream.nextAbove(filter, above)));
  const marker = Math.min(...found.filter((sequence) => sequence !== undefined));
  if (!Number.isFinite(marker)) return floor;
  return marker > floor.sequence ? { ...floor, marker } : { ...floor, marker, sequence: marker - 1, holder: undefined };
}

/** The filters among these that match one of the subjects. */
function matched(all: readonly WantedBy[], subjects: readonly string[]): ReadonlySet<string> {
  if (subjects.length === 0) return new Set();
  const index = new FilterIndex<string>();
  for (const { filter } of all) index.add(filter, filter);
  const found = new Set<string>();
  for (const subject of subjects) index.collect(subject, found);
  return found;
}
