// Deletes an entity with all that it holds. Its record says first that it ends, so that nobody finds it any more and clients are
// told; then its consumers go, its messages and all that is kept beside them, and the record last. Whoever finds such a record
// later, as after a gateway was killed, does the rest: an entity that is made again is empty.
import type { Store } from "../nats/store.ts";
import { pathOf, TRANSFER_SUFFIX, tokenIn, tokenOf } from "./addresses.ts";
import type { EntityRecord, EntityRecords } from "./records.ts";

/** With more entities than these, it is looked first which hold anything: a purge costs more than its line in that answer. */
const FEW = 10;

/** False where there is none; with `mayEnd` also where that is false of its record. */
export async function deleteEntity(
  path: string,
  records: EntityRecords,
  store: Store,
  mayEnd: (record: EntityRecord) => boolean = () => true,
): Promise<boolean> {
  for (;;) {
    const record = await records.read(path);
    if (record === undefined || record.isEnding === true || !mayEnd(record)) return false;
    const ending = { ...record, isEnding: true } as const;
    if (!(await records.write(ending, record))) continue;
    await finishDeletion([ending], records, store);
    return true;
  }
}

/** Deletes these, as they are known here, in as many requests as one needs, where they hold nothing. */
export async function deleteEntities(
  present: readonly EntityRecord[],
  records: EntityRecords,
  store: Store,
): Promise<void> {
  const ending = present.map((record) => ({ ...record, isEnding: true }) as const);
  const refused = new Set<EntityRecord>(await records.writeAll(ending, present));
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
  const subscriptions = paths.flatMap((path) => records.subscriptions(path));
  if (subscriptions.length > 0) await deleteEntities(subscriptions, records, store);
  const tokens = ending.flatMap(tokensOf);
  await Promise.all(tokens.map((token) => store.consumers.delete(token)));
  // What comes later belongs to whoever makes it again.
  await purge(tokens, store, (await store.state()).lastSequence + 1);
  await records.remove(paths);
}

/** Deletes what entities hold, below that sequence. */
export async function purge(tokens: readonly string[], store: Store, before?: number): Promise<void> {
  let holding = tokens;
  if (tokens.length > FEW) {
    const subjects = [...(await store.subjects(`${store.root}.>`)).keys()];
    const present = new Set(subjects.map((subject) => tokenIn(store.root, subject)));
    holding = tokens.filter((token) => present.has(token));
  }
  await Promise.all(holding.map((token) => store.purge(`${store.root}.${token}.>`, before)));
}

/** Where it keeps its messages, and what belongs to them. */
export function tokensOf({ kind, path }: EntityRecord): readonly string[] {
  const token = tokenOf(pathOf(path));
  return kind === "topic" ? [token] : [token, `${token}$dlq`, token + TRANSFER_SUFFIX];
}
