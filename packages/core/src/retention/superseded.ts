/**
 * Removes the checkpoints that later ones have superseded, and those of deleted queues, above a message that holds the
 * trim. They are deleted singly, because a purge or a rollup makes every consumer with a backlog count it again.
 */

import { forEachConcurrently } from "@amqp/util";
import type { TrimmedStream } from "../ports/jetstream.ts";
import { neededBy } from "./settled.ts";
import type { RetentionView } from "./view.ts";

/** Longer listings and more concurrent reads shorten a compaction, and delay other requests to NATS. */
const BATCH_MESSAGES = 2_000;
const READ_CONCURRENCY = 16;

/** `filters` match the checkpoints. Resolves to the number of removed ones. */
export async function removeSuperseded(
  stream: TrimmedStream,
  view: RetentionView,
  filters: readonly string[],
): Promise<number> {
  const { lastSequence } = view.stream;
  const isNeeded = neededBy(view.consumers, new Map(), (state) => view.wantedBy(state));
  const inUse = new Map(view.consumers.map((state) => [view.checkpointSubject(state.queue), state]));
  const found = new Map<string, number[]>();
  let above = 0;
  while (filters.length > 0 && above < lastSequence) {
    const messages = await stream.list(filters, above, BATCH_MESSAGES);
    for (const { subject, sequence } of messages.filter((message) => message.sequence <= lastSequence))
      found.getOrInsert(subject, []).push(sequence);
    above = messages.length < BATCH_MESSAGES ? lastSequence : (messages.at(-1)?.sequence ?? lastSequence);
  }
  await forEachConcurrently(found, READ_CONCURRENCY, async ([subject, sequences]) => {
    const state = inUse.get(subject);
    if (state === undefined) return;
    let kept = sequences.pop();
    while (sequences.length > 0 && !(await view.supersedes(state, kept as number))) kept = sequences.pop();
  });
  const unneeded = [...found].flatMap(([subject, sequences]) =>
    sequences.filter((sequence) => !isNeeded({ subject, sequence })),
  );
  await view.remove(unneeded.sort((a, b) => a - b));
  return unneeded.length;
}
