/** Spares a feed that is far behind the reading of other queues' backlogs, where NATS can find its next message cheaply. */
import type { JetStream, StreamState } from "../ports/jetstream.ts";
import { HeaderScan } from "../storage/header-scan.ts";
import type { Feed } from "./feed.ts";

const MAX_SEARCHED_FILTERS = 16;

export function isCheapToSearch(stream: StreamState, filters: readonly string[]): boolean {
  return filters.length <= MAX_SEARCHED_FILTERS && !filters.some((filter) => HeaderScan.reads(stream, filter));
}

/** The sequence up to which the feed would list nothing more. `stream` was read before, so later bindings begin above its end. */
export async function seek(jetstream: JetStream, stream: StreamState, { owner, position }: Feed): Promise<number> {
  const [, above = position] =
    owner.checkpoint().settled.find(([from, until]) => from <= position && position < until) ?? [];
  const filters = owner.topology.filters(owner.name);
  if (!isCheapToSearch(stream, filters) || stream.mayHaveDeposedLeader === true) return above;
  const searches = filters.map(async (filter) => {
    if ((await jetstream.subjectsOn(filter)).length === 0) return stream.lastSequence;
    const next = await jetstream.nextAbove(filter, above);
    if (next !== undefined) return next - 1;
    // The server also finds no message when it cannot read a block.
    const last = await jetstream.lastOn(filter);
    return last !== undefined && last.sequence <= above ? stream.lastSequence : above;
  });
  return Math.min(stream.lastSequence, ...(await Promise.all(searches)));
}
