/** Finds the messages above the floor that a compaction has to spare. */
import { forEachConcurrently } from "@amqp/util";
import type { ConsumerState, StreamState } from "../ports/jetstream.ts";
import { recordFilter } from "../storage/transaction.ts";
import type { RetentionContext } from "./context.ts";
import type { WantedBy } from "./floor.ts";
import { type FirstWanted, settledTo } from "./removable.ts";
import type { RetentionView } from "./view.ts";

/** More concurrent reads of checkpoints shorten a compaction, and delay other requests to NATS. */
const SEARCH_CONCURRENCY = 16;

/** Finds the first stored message of each interval. */
export async function messagesWanted(
  { headerScan, lifetime }: RetentionContext,
  stream: StreamState,
  wanted: readonly WantedBy[],
): Promise<readonly FirstWanted[]> {
  const outside: FirstWanted[] = [];
  const wants: FirstWanted[] = [];
  const find = async ({ filter, above, until = stream.lastSequence, by, isOutside }: WantedBy): Promise<void> => {
    const first = await headerScan.next(stream, filter, above, () => (lifetime.hasEnded ? 0 : until));
    if (first === undefined || first > Math.min(until, stream.lastSequence)) return;
    if (isOutside === true) outside.push({ filter, first, by: undefined });
    else wants.push({ filter, first, by: by.queue });
  };
  await Promise.all(wanted.map(find));
  lifetime.signal.throwIfAborted();
  return [...outside, ...wants];
}

/**
 * Keeps purges off the filters of the consumers that have unacknowledged messages at the stream's head. After a kill of
 * the server, one of those may be deleted, and any purge on the filters then moves the ack floor as `outsideOf`
 * describes.
 */
export function headsWanted(
  states: readonly ConsumerState[],
  wants: readonly FirstWanted[],
  floor: number,
): FirstWanted[] {
  const wantedBy = new Map(wants.map(({ filter, by }) => [filter, by]));
  return states
    .filter(({ ackPending, ackFloor }) => ackPending > 0 && ackFloor <= floor)
    .flatMap(({ filters }) => filters.map((filter) => ({ filter, first: floor + 1, by: wantedBy.get(filter) })));
}

/**
 * Finds the transaction records that each queue needs: those above its ack floor, which name its acknowledged messages.
 */
export async function recordsWanted(
  root: string,
  view: RetentionView,
  subjects: ReadonlyMap<string, number>,
  marker: number = Number.POSITIVE_INFINITY,
): Promise<FirstWanted[]> {
  const hasAny = subjects.has(`${root}.$txn.>`);
  const wants: FirstWanted[] = [];
  await forEachConcurrently(view.consumers, SEARCH_CONCURRENCY, async (state) => {
    const filter = recordFilter(root, state.queue);
    const settled = hasAny || subjects.has(filter) ? await view.safelySettledTo(state) : settledTo(state);
    wants.push({ filter, first: Math.min(settled + 1, marker), by: marker <= settled ? undefined : state.queue });
  });
  return wants;
}
