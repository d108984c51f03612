// Deletes an entity and its contents. Its record is first marked as ending, which hides it and ends its links. Then its
// consumers, messages and related state are deleted, and the record last. Whoever finds an ending record, for example
// after a gateway was killed, finishes the deletion, so a recreated entity is empty.

import { REQUESTED, type Verdict } from "@amqp/core/ports";
import { forEachConcurrently } from "@amqp/util";
import { pathOf, TRANSFER_SUFFIX, tokenIn, tokenOf } from "../descriptions/addresses.ts";
import { noteRemoval } from "../nats/removal-notice.ts";
import type { Store } from "../nats/store.ts";
import { USED } from "./last-use.ts";
import type { EntityRecord, EntityRecords } from "./records.ts";

/**
 * For more tokens than this, the subjects are listed first and empty ones skipped: a purge costs more than an entry in
 * that list.
 */
const MAX_BLIND_PURGES = 10;
/**
 * A purge visits every message between its first and its last match. These are the costs of other work, counted in such
 * visits.
 */
const DELETION_COST = 400;
const LISTING_COST = 50;
/** Requests of other entities wait behind at most this many. */
const CONCURRENT_PURGES = 8;
const CONCURRENT_DELETIONS = 200;
const MAX_EMPTYING_PASSES = 3;

interface Deletion {
  readonly verdict: Verdict;
  mayEnd?(record: EntityRecord): boolean;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Deletes an entity. Resolves to false if it does not exist, the verdict no longer holds, or `mayEnd` rejects its
 * record.
 */
export function deleteEntity(
  path: string,
  records: EntityRecords,
  store: Store,
  { verdict, mayEnd, signal }: Deletion,
): Promise<boolean> {
  return records.inTurn(path, async () => {
    for (;;) {
      const record = await records.read(path);
      if (record === undefined || record.isEnding === true) return false;
      if (!verdict.holds() || mayEnd?.(record) === false) return false;
      const ending = { ...record, isEnding: true } as const;
      if (!(await records.write(ending, record, signal))) continue;
      listDeleted(path, store);
      await finishDeletion([ending], records, store);
      return true;
    }
  });
}

/**
 * Deletes many entities from their cached records. If they are empty, this takes no more requests than deleting one.
 */
export async function deleteEntities(
  present: readonly EntityRecord[],
  records: EntityRecords,
  store: Store,
  { verdict, signal }: Omit<Deletion, "mayEnd">,
): Promise<void> {
  if (!verdict.holds()) return;
  const ending = present.map((record) => ({ ...record, isEnding: true }) as const);
  const refused = new Set<EntityRecord>(await records.writeAll(ending, present, signal));
  const ended = ending.filter((record) => !refused.has(record));
  for (const { path } of ended) listDeleted(pathOf(path), store);
  await finishDeletion(ended, records, store);
  // These records were changed between their read and the write above, so their deletion starts again.
  for (const { path } of refused) await deleteEntity(pathOf(path), records, store, { verdict });
}

function listDeleted(path: string, store: Store): void {
  store.discarded(`${store.root}.${tokenOf(path)}`, { reason: "deleted", messages: null });
}

export async function finishDeletion(
  ending: readonly EntityRecord[],
  records: EntityRecords,
  store: Store,
): Promise<void> {
  const paths = ending.map(({ path }) => pathOf(path));
  await store.catchUp();
  const subscriptions = paths.flatMap((path) => records.subscriptions(path));
  if (subscriptions.length > 0) await deleteEntities(subscriptions, records, store, { verdict: REQUESTED });
  const tokens = ending.flatMap(tokensOf);
  await store.consumers.deleteAll(tokens);
  // Later messages belong to a recreated entity.
  const before = (await store.state()).lastSequence + 1;
  // Somebody else may have finished the deletion and created the entity again.
  await records.follow(paths.length === 1 ? paths[0] : undefined);
  const isDeleted = (path: string): boolean => records.get(pathOf(path)) === undefined;
  await purge(ending.filter(({ path }) => isDeleted(path)).flatMap(tokensOf), store, before);
  await records.remove(paths.filter(isDeleted));
}

/**
 * Deletes the contents of entities that stay in use, except for their last use and session locks. A settlement that has
 * read its message can store a dead letter after the first pass. The second pass deletes the record that such a write
 * expects, and the third its copy.
 */
export async function empty(isWanted: (token: string) => boolean, store: Store, signal?: AbortSignal): Promise<void> {
  for (let pass = 0; pass < MAX_EMPTYING_PASSES; pass++) {
    const below = (await store.state()).lastSequence + 1;
    const subjects = [...(await store.subjects(`${store.root}.>`))].filter(([subject]) => {
      const [token = "", part] = partsOf(subject, store);
      return isWanted(token) && part !== "s" && part !== USED;
    });
    if (pass === 0) signal?.throwIfAborted();
    // After an outage, a further pass would delete what was sent since the client left.
    if (subjects.length === 0 || signal?.aborted === true) return;
    const filters = new Set<string>();
    for (const subject of await deleteScattered(new Map(subjects), store, below)) {
      const [token, part, rest] = partsOf(subject, store);
      filters.add(rest === undefined ? subject : `${store.root}.${token}.${part}.>`);
    }
    // Messages first: one that outlived its record would be delivered again.
    const messages = [...filters].filter((filter) => filter.endsWith(".m.>"));
    const others = [...filters].filter((filter) => !filter.endsWith(".m.>"));
    for (const some of [messages, others])
      await forEachConcurrently(some, CONCURRENT_PURGES, (filter) => store.purge(filter, below));
    countPurged(subjects, store);
    await noteRemoval(store);
  }
}

/** Records one discard for each queue, from the numbers of messages on its subjects. */
function countPurged(subjects: readonly (readonly [subject: string, count: number])[], store: Store): void {
  const queued = subjects.filter(([subject]) => partsOf(subject, store)[1] === "m");
  for (const [token, own] of Map.groupBy(queued, ([subject]) => tokenIn(store.root, subject))) {
    const messages = own.reduce((sum, [, count]) => sum + count, 0);
    store.discarded(`${store.root}.${token}`, { reason: "purged", messages });
  }
}

/** Deletes the contents of entities below a sequence. */
async function purge(tokens: readonly string[], store: Store, below: number): Promise<void> {
  let holding = new Set(tokens);
  if (tokens.length > MAX_BLIND_PURGES) {
    const all = await store.subjects(`${store.root}.>`);
    const own = new Map([...all].filter(([subject]) => holding.has(tokenIn(store.root, subject))));
    holding = new Set((await deleteScattered(own, store, below)).map((subject) => tokenIn(store.root, subject)));
  }
  await forEachConcurrently(holding, CONCURRENT_PURGES, (token) => store.purge(`${store.root}.${token}.>`, below));
}

/**
 * Deletes messages singly where purges would cost more. The copies for a topic's subscriptions alternate in the stream,
 * so each subscription's purge would visit them all. Resolves to the subjects that still need a purge.
 * @param subjects the number of messages on each subject that is to be emptied
 */
async function deleteScattered(
  subjects: ReadonlyMap<string, number>,
  store: Store,
  below: number,
): Promise<readonly string[]> {
  const { root } = store;
  const queued = [...subjects].filter(([subject]) => partsOf(subject, store)[1] === "m");
  const queues = new Set(queued.map(([subject]) => tokenIn(root, subject))).size;
  const messages = queued.reduce((sum, [, count]) => sum + count, 0);
  const largest = queued.reduce((most, [, count]) => Math.max(most, count), 0);
  // One large backlog among small ones is not scattered.
  const saved = queues * (messages - largest) - messages * DELETION_COST;
  if (saved <= 0 || saved < (await store.state()).messages * LISTING_COST) return [...subjects.keys()];
  for await (const page of store.list(`${root}.*.m.>`, { above: 0, upTo: below - 1 })) {
    const own = page.filter(({ subject }) => subjects.has(subject));
    await forEachConcurrently(own, CONCURRENT_DELETIONS, ({ sequence }) => store.remove(sequence));
  }
  return [...(await store.subjects(`${root}.>`)).keys()].filter((subject) => subjects.has(subject));
}

/** The entity's token and the next two of a subject. */
function partsOf(subject: string, { root }: Store): readonly string[] {
  return subject.slice(root.length + 1).split(".", 3);
}

/** The subject tokens of an entity and its dead-letter queues. */
export function tokensOf({ kind, path }: Pick<EntityRecord, "kind" | "path">): readonly string[] {
  const token = tokenOf(pathOf(path));
  return kind === "topic" ? [token] : [token, `${token}$dlq`, token + TRANSFER_SUFFIX];
}
