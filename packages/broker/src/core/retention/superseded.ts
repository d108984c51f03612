/**
 * Removes the checkpoints that later ones have superseded, and those of deleted queues, above a message that holds the trim.
 * They are deleted singly, because a purge or a rollup makes every consumer with a backlog count it again.
 */
import type { TrimmedStream } from "../ports/jetstream.ts";
import { neededBy } from "./settled.ts";
import type { RetentionView } from "./view.ts";

const BATCH_MESSAGES = 2_000;

/** `filters` match the checkpoints. Resolves to the number of removed ones. */
export async function removeSuperseded(
  stream: TrimmedStream,
  view: RetentionView,
  filters: readonly string[],
): Promise<number> {
  const { lastSequence } = view.stream;
  const isNeeded = neededBy(view.consumers, new Map(), (state) => view.wantedBy(state));
  const inUse = new Set(view.consumers.map(({ queue }) => view.checkpointSubject(queue)));
  const latest = new Map<string, number>();
  let removed = 0;
  for (let above = 0; filters.length > 0 && above < lastSequence; ) {
    const messages = await stream.list(filters, above, BATCH_MESSAGES);
    const sequences: number[] = [];
    for (const { subject, sequence } of messages) {
      if (sequence > lastSequence) break;
      const older = inUse.has(subject) ? latest.get(subject) : sequence;
      if (older !== undefined && !isNeeded({ subject, sequence: older })) sequences.push(older);
      latest.set(subject, sequence);
    }
    await view.remove(sequences.sort((a, b) => a - b));
    removed += sequences.length;
    above = messages.length < BATCH_MESSAGES ? lastSequence : (messages.at(-1)?.sequence ?? lastSequence);
  }
  return removed;
}
