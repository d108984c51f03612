/** Counts the messages in segments of the stream, with temporary consumers. */
import type { JetStream } from "../ports/jetstream.ts";
import type { Segment } from "./stream-search.ts";

export async function countByConsumers(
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
