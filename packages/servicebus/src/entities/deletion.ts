// Deletes an entity and its contents. Its record is first marked as ending, which hides it and ends its links. Then its
// consumers, messages and related state are deleted, and the record last. Whoever finds an ending record, for example after a
// gateway was killed, finishes the deletion, so a recreated entity is empty.

import { pathOf, TRANSFER_SUFFIX, tokenIn, tokenOf } from "../descriptions/addresses.ts";
import type { Store } from "../nats/store.ts";
import { USED } from "./last-use.ts";
import type { EntityRecord, EntityRecords } from "./records.ts";

/**
 * For more tokens than this, the subjects are listed first and empty ones skipped: a purge costs more than an entry in that list.
 */
const MAX_BLIND_PURGES = 10;
const MAX_EMPTYING_PASSES = 3;

/** Returns false if the entity does not exist, or `mayEnd` rejects its record. */
export function deleteEntity(
  path: string,
  records: EntityRecords,
  store: Store,
  { mayEnd, signal }: { mayEnd?(record: EntityRecord): boolean; readonly signal?: AbortSignal | undefined } = {},
): Promise<boolean> {
  return records.inTurn(path, async () => {
    for (;;) {
      const record = await records.read(path);
      if (record === undefined || record.isEnding === true || mayEnd?.(record) === false) return false;
      const ending = { ...record, isEnding: true } as const;
      if (!(await records.write(ending, record, signal))) continue;
      store.discarded(`${store.root}.${tokenOf(path)}`, { reason: "deleted", messages: null });
      await finishDeletion([ending], records, store);
      return true;
    }
  });
}

/** Deletes many entities from their cached records. If they are empty, this takes no more requests than deleting one. */
export async function deleteEntities(
  present: readonly EntityRecord[],
  records: EntityRecords,
  store: Store,
  signal?: AbortSignal,
): Promise<void> {
  const ending = present.map((record) => ({ ...record, isEnding: true }) as const);
  const refused = new Set<EntityRecord>(await records.writeAll(ending, present, signal));
  await finishDeletion(
    ending.filter((record) => !refused.has(record)),
    records,
    store,
  );
  // Somebody has changed them meanwhile.
  for (const { path } of refused) await deleteEntity(pathOf(path), records, store);
}

export async function finishDeletion(
  ending: readonly EntityRecord[],
  records: EntityRecords,
  store: Store,
): Promise<void> {
  const paths = ending.map(({ path }) => pathOf(path));
  await store.catchUp();
  const subscriptions = paths.flatMap((path) => records.subscriptions(path));
  if (subscriptions.length > 0) await deleteEntities(subscriptions, records, store);
  const tokens = ending.flatMap(tokensOf);
  await Promise.all(tokens.map((token) => store.consumers.delete(token)));
  // Later messages belong to a recreated entity.
  const before = (await store.state()).lastSequence + 1;
  // Somebody else may have finished the deletion and created the entity again.
  await records.follow(paths.length === 1 ? paths[0] : undefined);
  const isDeleted = (path: string): boolean => records.get(pathOf(path)) === undefined;
  await purge(ending.filter(({ path }) => isDeleted(path)).flatMap(tokensOf), store, before);
  await records.remove(paths.filter(isDeleted));
}

/**
 * Deletes the contents of entities that stay in use, except for their last use and session locks. A settlement that has read its message
 * can store a dead letter after the first pass. The second pass deletes the record that such a write expects, and the third its copy.
 */
export async function empty(isWanted: (token: string) => boolean, store: Store, signal?: AbortSignal): Promise<void> {
  for (let pass = 0; pass < MAX_EMPTYING_PASSES; pass++) {
    const below = (await store.state()).lastSequence + 1;
    const filters = new Set<string>();
    for (const subject of (await store.subjects(`${store.root}.>`)).keys()) {
      const [token = "", part, rest] = subject.slice(store.root.length + 1).split(".", 3);
      if (isWanted(token) && part !== "s" && part !== USED)
        filters.add(rest === undefined ? subject : `${store.root}.${token}.${part}.>`);
    }
    if (pass === 0) signal?.throwIfAborted();
    // After an outage, a further pass would delete what was sent since the client left.
    if (filters.size === 0 || signal?.aborted === true) return;
    // Messages first: one that outlived its record would be delivered again.
    const messages = [...filters].filter((filter) => filter.endsWith(".m.>"));
    const others = [...filters].filter((filter) => !filter.endsWith(".m.>"));
    for (const some of [messages, others]) await Promise.all(some.map((filter) => store.purge(filter, below)));
  }
}

/** Deletes the contents of entities below a sequence. */
async function purge(tokens: readonly string[], store: Store, below: number): Promise<void> {
  let holding = tokens;
  if (tokens.length > MAX_BLIND_PURGES) {
    const subjects = [...(await store.subjects(`${store.root}.>`)).keys()];
    const present = new Set(subjects.map((subject) => tokenIn(store.root, subject)));
    holding = tokens.filter((token) => present.has(token));
  }
  await Promise.all(holding.map((token) => store.purge(`${store.root}.${token}.>`, below)));
}

/** The subject tokens of an entity and its dead-letter queues. */
export function tokensOf({ kind, path }: EntityRecord): readonly string[] {
  const token = tokenOf(pathOf(path));
  return kind === "topic" ? [token] : [token, `${token}$dlq`, token + TRANSFER_SUFFIX];
}
