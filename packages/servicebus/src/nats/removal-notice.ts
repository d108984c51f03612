// Tells all gateways that an operator or a reset has deleted messages, which may have been locked. NATS cannot say
// whether a message exists without sending its body, so a renewal reads its message only after a new notice.

import { EMPTY, toLatest } from "./batches.ts";
import type { Store } from "./store.ts";

/** Longer than any lock. */
const NOTICE_TTL_MS = 360_000;

/**
 * Stores a notice, after the deletions. Never rejects: without it, the holder learns of the removal when it settles.
 */
export async function noteRemoval(store: Store): Promise<void> {
  await store.append([toLatest(subjectIn(store), EMPTY, NOTICE_TTL_MS)], { kind: "record" }).catch(() => undefined);
}

/** The stream sequence of the latest notice; 0 if there is none. */
export async function latestRemoval(store: Store): Promise<number> {
  return (await store.get({ last_by_subj: subjectIn(store) }))?.sequence ?? 0;
}

function subjectIn({ root }: Store): string {
  return `${root}.$removed`;
}
