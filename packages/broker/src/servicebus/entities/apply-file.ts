// Takes over the file of entities when a gateway starts. Each record remembers what the file has said of its entity, so that only
// what has changed in the file since is applied: whatever administration and clients have changed meanwhile stays. An entity that
// the file names is there after a start, also where it was deleted before; one that it no longer names is not served any more,
// and keeps its messages.
import type { Log } from "../../logger.ts";
import { pathOf } from "./addresses.ts";
import { type EntityDescription, wholeProperties } from "./description.ts";
import type { EntityFile } from "./file.ts";
import type { EntityRecord, EntityRecords, FileEntry } from "./records.ts";

/** With more changes than this the log has their number only. */
const LISTED = 100;

export async function applyFile(
  { entities, warnings = [] }: EntityFile,
  records: EntityRecords,
  log: Log,
): Promise<void> {
  for (const warning of warnings) log.warn({}, `entity file: ${warning}`);
  const isFirst = records.all.length === 0;
  const changes: string[] = [];
  const fresh: EntityRecord[] = [];
  for (const entity of entities) {
    const path = pathOf(entity.path);
    const present = records.get(path);
    if (present === undefined) {
      fresh.push(toRecord(entity, undefined));
      changes.push(`${entity.path} was added`);
    } else changes.push(...(await renew(entity, present, records)));
  }
  for (const { path } of await records.writeAll(fresh)) {
    // Another gateway has made it, of its file.
    const entity = entities.find((each) => each.path === path);
    const present = await records.read(pathOf(path));
    if (entity !== undefined && present !== undefined) await renew(entity, present, records);
  }
  const named = new Set(entities.map(({ path }) => pathOf(path)));
  const unnamed = records.all.filter(({ path, file }) => file !== undefined && !named.has(pathOf(path)));
  await records.remove(unnamed.map(({ path }) => pathOf(path)));
  for (const { path } of unnamed) changes.push(`${path} was removed`);
  if (isFirst || changes.length === 0) return;
  if (changes.length > LISTED) log.info({}, `${changes.length} changes of entities since the last start`);
  else for (const change of changes) log.info({}, `since the last start ${change}`);
}

/** Applies what the file has changed of an entity, until nobody else has changed it meanwhile; says what. */
async function renew(entity: EntityDescription, present: EntityRecord, records: EntityRecords): Promise<string[]> {
  for (let record: EntityRecord | undefined = present; record !== undefined; ) {
    const changes = changesOf(entity, record);
    const isKnown = changes.length === 0 && record.file !== undefined;
    if (isKnown || (await records.write(toRecord(entity, record), record))) {
      return changes.length === 0 ? [] : [`${entity.path} was changed: ${changes.join(", ")}`];
    }
    record = await records.read(pathOf(entity.path));
  }
  return [];
}

function toRecord(entity: EntityDescription, present: EntityRecord | undefined): EntityRecord {
  const now = Date.now();
  const entry = entryOf(entity);
  // Rules that clients have changed stay until the file's own ones change.
  const keepsRules = present?.file !== undefined && textOf(present.file.rules) === textOf(entry.rules);
  return {
    ...entity,
    ...(keepsRules && { rules: present.rules }),
    authorizationRules: present?.authorizationRules,
    createdAt: present?.createdAt ?? now,
    updatedAt: now,
    file: entry,
  };
}

function entryOf({ kind, properties, rules }: EntityDescription): FileEntry {
  return { kind, properties, rules };
}

/** What the file says now, against what it said when it was applied last. */
export function changesOf(
  entity: EntityDescription,
  { kind, properties, rules, file }: EntityRecord,
): readonly string[] {
  const before = file ?? { kind, properties, rules };
  const was = wholeProperties(before);
  const is = wholeProperties(entity);
  const changes = [...new Set([...Object.keys(was), ...Object.keys(is)])]
    .filter((name) => was[name] !== is[name])
    .map((name) => `${name} from ${was[name] ?? "none"} to ${is[name] ?? "none"}`);
  if (before.kind !== entity.kind) changes.push(`from a ${before.kind} to a ${entity.kind}`);
  const [former, latter] = [textOf(before.rules), textOf(entity.rules)];
  if (former !== latter) changes.push(`rules from ${former} to ${latter}`);
  return changes;
}

/** Rules without the time when they were read. */
function textOf(rules: FileEntry["rules"]): string {
  return JSON.stringify(rules.map(({ createdAt: _, ...rule }) => rule));
}
