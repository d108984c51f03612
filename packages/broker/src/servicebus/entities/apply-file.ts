// Applies the entity file when a gateway starts. Each record keeps the file's last entry for it, so only changes to the file are
// applied, and changes made at run time stay. An entity in the file exists after a start, even if it was deleted before. An
// entity removed from the file is no longer served, but keeps its messages.
import type { Log } from "../../logger.ts";
import { pathOf } from "./addresses.ts";
import { type EntityDescription, wholeProperties } from "./description.ts";
import type { EntityFile } from "./file.ts";
import type { EntityRecord, EntityRecords, FileEntry } from "./records.ts";

/** Beyond this, only the number of changes is logged. */
const MAX_LOGGED_CHANGES = 100;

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
    // Another gateway has created it from its own file.
    const entity = entities.find((each) => each.path === path);
    const present = await records.read(pathOf(path));
    if (entity !== undefined && present !== undefined) await renew(entity, present, records);
  }
  const named = new Set(entities.map(({ path }) => pathOf(path)));
  const unnamed = records.all.filter(({ path, file }) => file !== undefined && !named.has(pathOf(path)));
  await records.remove(unnamed.map(({ path }) => pathOf(path)));
  for (const { path } of unnamed) changes.push(`${path} was removed`);
  if (isFirst || changes.length === 0) return;
  if (changes.length > MAX_LOGGED_CHANGES) log.info({}, `${changes.length} changes of entities since the last start`);
  else for (const change of changes) log.info({}, `since the last start ${change}`);
}

/** Applies the file's changes to an entity, retrying after concurrent writes. Returns the changes for the log. */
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

/** The differences between the file's entry and the one that was last applied. */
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
