// Applies the entity file to one namespace. Each record keeps the file's last entry for it, so only changes to the file
// are applied, and changes made at run time stay. An entity in the file exists afterwards, even if it was deleted
// before. An entity removed from the file is no longer served, but keeps its messages.

import { natsNow } from "@amqp/jetstream/util";
import { pathOf, splitSubscription, tokenOf } from "../descriptions/addresses.ts";
import { type EntityDescription, readOptions, wholeProperties } from "../descriptions/description.ts";
import type { EntityRecord, EntityRecords, FileEntry } from "./records.ts";
import { longerLivesAfter } from "./time-to-live.ts";

/** An entry of the file under which no receiver would get some of the stored messages. */
export interface Conflict {
  readonly path: string;
  readonly reason: string;
}

/**
 * The numbers of stored messages by entity token, and then by the token after `m`: `active`, `session`, `scheduled`,
 * `due`.
 */
export type StoredCounts = ReadonlyMap<string, ReadonlyMap<string, number>>;

export function findConflicts(
  entities: readonly EntityDescription[],
  records: EntityRecords,
  stored: StoredCounts,
): readonly Conflict[] {
  return entities.flatMap((entity) => {
    const path = pathOf(entity.path);
    const present = records.get(path);
    const shape = shapeOf(entity);
    if (present !== undefined && (shapeOf(present) === shape || changesOf(entity, present).length === 0)) return [];
    const count = (suffix: string, form?: string): number => {
      const forms = [...(stored.get(tokenOf(path) + suffix) ?? [])];
      return forms.reduce((sum, [each, messages]) => sum + (form === undefined || each === form ? messages : 0), 0);
    };
    // An entity that returns to the file has no record, so only the subjects show what it was.
    const [own, foreign] = readOptions(entity).requiresSession ? ["session", "active"] : ["active", "session"];
    const stranded =
      (present === undefined ? count("", foreign) : count("")) +
      (entity.kind === "topic" ? count("$dlq") + (present === undefined ? count("", own) : 0) : 0);
    if (stranded === 0) return [];
    const reason = `${entity.path} cannot become a ${shape}, because no receiver would get ${stranded} of its messages`;
    return [{ path, reason }];
  });
}

/** The properties that decide on which subjects an entity stores its messages. */
export function shapeOf(entity: EntityDescription): string {
  if (entity.kind === "topic") return "topic";
  return `${entity.kind} ${readOptions(entity).requiresSession ? "with" : "without"} RequiresSession`;
}

/**
 * Returns the changes for the log. The paths of `entities` include the namespace. The entities in `conflicts` stay as
 * they are.
 */
export async function applyFile(
  namespace: string,
  entities: readonly EntityDescription[],
  records: EntityRecords,
  conflicts: readonly Conflict[],
): Promise<readonly string[]> {
  const kept = new Set(conflicts.map(({ path }) => path));
  const isKept = (path: string): boolean => kept.has(path) || kept.has(splitSubscription(path)?.[0] ?? "");
  const changes: string[] = [];
  const fresh: EntityRecord[] = [];
  for (const entity of entities) {
    const path = pathOf(entity.path);
    if (isKept(path)) continue;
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
  const unnamed = records
    .within(namespace)
    .filter(({ path, file }) => file !== undefined && !named.has(pathOf(path)) && !isKept(pathOf(path)));
  await records.remove(unnamed.map(({ path }) => pathOf(path)));
  return [...changes, ...unnamed.map(({ path }) => `${path} was removed`)];
}

/** Applies the file's changes to an entity, retrying after concurrent writes. Returns the changes for the log. */
async function renew(entity: EntityDescription, present: EntityRecord, records: EntityRecords): Promise<string[]> {
  let record: EntityRecord | undefined = present;
  while (record !== undefined) {
    const changes = changesOf(entity, record);
    const isKnown = changes.length === 0 && record.file !== undefined;
    if (isKnown || (await records.write(toRecord(entity, record), record))) {
      return changes.length === 0 ? [] : [`${entity.path} was changed: ${changes.join(", ")}`];
    }
    record = await records.read(pathOf(entity.path));
  }
  return [];
}

export function toRecord(entity: EntityDescription, present: EntityRecord | undefined): EntityRecord {
  const now = natsNow();
  const entry = entryOf(entity);
  // Rules that clients have changed stay until the file's own ones change.
  const keepsRules = present?.file !== undefined && textOf(present.file.rules) === textOf(entry.rules);
  return {
    ...entity,
    ...(keepsRules && { rules: present.rules }),
    authorizationRules: present?.authorizationRules,
    longerLives: present && longerLivesAfter(present, entity, now),
    createdAt: present?.createdAt ?? now,
    updatedAt: now,
    file: entry,
  };
}

export function entryOf({ kind, properties, rules }: EntityDescription): FileEntry {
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
  const former = textOf(before.rules);
  const latter = textOf(entity.rules);
  if (former !== latter) changes.push(`rules from ${former} to ${latter}`);
  return changes;
}

/** Rules without the time when they were read. */
function textOf(rules: FileEntry["rules"]): string {
  return JSON.stringify(rules.map(({ createdAt: _, ...rule }) => rule));
}
