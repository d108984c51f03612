/**
 * Lets NATS search for the messages of a feed that is far behind, so that the gateway need not read other queues'
 * backlogs.
 */
import { FilterIndex } from "@amqp/translator";
import type { JetStream, StreamState } from "../ports/jetstream.ts";
import { HeaderScan } from "../storage/header-scan.ts";
import { DENSE_SPACING } from "../storage/stream-search.ts";
import type { Feed } from "./feed.ts";

/** A search costs a request for each filter, so a queue with more filters uses a lane. */
const MAX_SEARCHED_FILTERS = 16;
/**
 * The messages that a first search lists, and a further one. A longer list saves requests, and delays its first
 * delivery.
 */
const FIRST_LIST_MESSAGES = 64;
const LIST_MESSAGES = 2_000;

export function isCheapToSearch(stream: StreamState, filters: readonly string[]): boolean {
  return filters.length <= MAX_SEARCHED_FILTERS && !filters.some((filter) => HeaderScan.reads(stream, filter));
}

/**
 * Lists the next messages of a feed that has no lane, and resolves to whether another search is worth its cost.
 * `stream` must be read before the call, so that later bindings begin above its end.
 */
export async function seek(jetstream: JetStream, stream: StreamState, feed: Feed): Promise<boolean> {
  const { owner, position: start, hasBacklog } = feed;
  feed.hasBacklog = false;
  const filters = owner.topology.filters(owner.name);
  if (!isCheapToSearch(stream, filters) || stream.mayHaveDeposedLeader === true) return false;
  const skipEmpty = async (): Promise<number> => {
    const { position } = feed;
    const found = await Promise.all(filters.map((filter) => emptyUpTo(jetstream, filter, position)));
    feed.moveTo(Math.min(stream.lastSequence, ...found));
    return feed.position;
  };
  const above = await skipEmpty();
  if (above >= stream.lastSequence) return above > start;
  const count = hasBacklog ? LIST_MESSAGES : FIRST_LIST_MESSAGES;
  const listed = (await jetstream.list(filters, above, count)).filter(
    ({ sequence }) => sequence <= stream.lastSequence,
  );
  for (const message of listed) feed.offer(message);
  feed.moveTo(listed.at(-1)?.sequence ?? 0);
  feed.hasBacklog = listed.length === count;
  // The server that lists may lag.
  if (listed.length < count) await skipEmpty();
  return feed.position - above > listed.length * DENSE_SPACING;
}

/** Returns the filters on which the stream has any message. The trim leaves none on those of an idle queue. */
export async function occupiedAmong(jetstream: JetStream, filters: readonly string[]): Promise<readonly string[]> {
  const index = new FilterIndex<string>();
  for (const filter of filters) index.add(filter, filter);
  const occupied = new Set<string>();
  for (const subject of await jetstream.subjectsOn(">")) index.collect(subject, occupied);
  return [...occupied];
}

/**
 * Returns the sequence before the filter's next message after `above`: infinity if there is none, and `above` if in
 * doubt.
 */
export async function emptyUpTo(jetstream: JetStream, filter: string, above: number): Promise<number> {
  const next = await jetstream.nextAbove(filter, above);
  if (next !== undefined) return next - 1;
  // The server also finds no message when it cannot read a block.
  const last = await jetstream.lastOn(filter);
  const isEmpty = last === undefined ? (await jetstream.subjectsOn(filter)).length === 0 : last.sequence <= above;
  return isEmpty ? Number.POSITIVE_INFINITY : above;
}
