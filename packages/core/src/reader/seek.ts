/**
 * Lets NATS search for the messages of a feed that is far behind, so that the gateway need not read other queues'
 * backlogs.
 */
import { isLiteralSubject } from "@amqp/jetstream/util";
import { FilterIndex } from "@amqp/translator";
import type { JetStream, StreamState } from "../ports/jetstream.ts";
import { HeaderScan } from "../storage/header-scan.ts";
import { DENSE_SPACING } from "../storage/stream-search.ts";
import type { Feed } from "./feed.ts";

/** A search costs a request for each filter, so a queue with more filters uses a lane. */
const MAX_SEARCHED_FILTERS = 16;
/** The messages that a search lists. A cursor or a lane goes on from there. */
const LIST_MESSAGES = 64;
/**
 * The messages that all waiting searches list together. For each, NATS passes over those of the other backlogs, and a
 * queue gets its first message only after the searches before its own.
 */
const SHARED_LIST_MESSAGES = 2_048;
/**
 * For each message that it delivers through a wildcard, NATS may visit all subjects of a block. Up to so many, that
 * costs about as much as the delivery.
 */
const FEW_SUBJECTS = 64;

export function isCheapToSearch(stream: StreamState, filters: readonly string[]): boolean {
  return filters.length <= MAX_SEARCHED_FILTERS && !filters.some((filter) => HeaderScan.reads(stream, filter));
}

/** Estimates how many subjects NATS visits for each message of a backlog that it delivers through these filters. */
export function visitedSubjects({ subjects }: StreamState, filters: readonly string[]): number {
  return filters.every(isLiteralSubject) ? 0 : Math.max(0, subjects - FEW_SUBJECTS);
}

/**
 * Lists the next messages of a feed that has no lane, and resolves to whether another search is worth its cost.
 * `stream` must be read before the call, so that later bindings begin above its end. `searches` counts those that wait
 * or run, with this one.
 */
export async function seek(jetstream: JetStream, stream: StreamState, feed: Feed, searches: number): Promise<boolean> {
  const { owner, position: start } = feed;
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
  const count = Math.min(LIST_MESSAGES, Math.ceil(SHARED_LIST_MESSAGES / searches));
  const listed = (await jetstream.list(filters, above, count)).filter(
    ({ sequence }) => sequence <= stream.lastSequence,
  );
  for (const message of listed) feed.offer(message);
  feed.moveTo(listed.at(-1)?.sequence ?? 0);
  if (listed.length === count) return false;
  // The server that lists may lag.
  await skipEmpty();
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
