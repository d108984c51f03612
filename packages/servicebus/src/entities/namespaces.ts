// Keeps the namespaces of one stream in line with the entity file: at a start, at a namespace's first use, and on a
// reset. A marker in the stream says that a namespace has been filled, so that no gateway restores entities that a
// client has deleted.

import { REQUESTED } from "@amqp/core/ports";
import { BootError } from "@amqp/util";
import { inNamespace, namespaceOf, pathOf, tokenOf } from "../descriptions/addresses.ts";
import type { EntityDescription } from "../descriptions/description.ts";
import { toLatest } from "../nats/batches.ts";
import type { Store } from "../nats/store.ts";
import {
  applyFile,
  type Conflict,
  changesOf,
  entryOf,
  findConflicts,
  type StoredCounts,
  shapeOf,
  toRecord,
} from "./apply-file.ts";
import { deleteEntities, empty, finishDeletion } from "./deletion.ts";
import type { EntityFile } from "./file.ts";
import type { EntityRecord, EntityRecords } from "./records.ts";

/** Beyond this, only the number of changes is logged. */
const MAX_LOGGED_CHANGES = 100;
/** Ends the name of a namespace in an entity's token. */
const ENCODED_COLON = tokenOf(":");

export class Namespaces {
  readonly #records: EntityRecords;
  readonly #store: Store;
  readonly #file: EntityFile | undefined;
  readonly #filling: Map<string, Promise<void>> = new Map<string, Promise<void>>();

  constructor(records: EntityRecords, store: Store, file: EntityFile | undefined) {
    this.#records = records;
    this.#store = store;
    this.#file = file;
  }

  /**
   * Applies the file to every namespace that has entities. Only the default namespace can stop the start.
   * @throws BootError
   */
  async start(hasDefault: boolean): Promise<void> {
    if (this.#file === undefined) return;
    const { log } = this.#store;
    const isFirst = this.#records.all.length === 0;
    let counting: Promise<StoredCounts> | undefined;
    const stored = (): Promise<StoredCounts> => {
      counting ??= this.#countMessages();
      return counting;
    };
    const changes: string[] = [];
    if (hasDefault) {
      for (const warning of this.#file.warnings ?? []) log.warn({}, `entity file: ${warning}`);
      changes.push(...(await this.#apply("", stored)));
    }
    const unused = new Set((await this.#store.subjects(`${this.#store.root}.$namespace.*`)).keys());
    for (const namespace of new Set(this.#records.all.map(({ path }) => namespaceOf(pathOf(path))))) {
      if (namespace === "") continue;
      const isMarked = unused.delete(this.#markerOf(namespace));
      try {
        if (!isMarked) await this.#adopt(namespace);
        changes.push(...(await this.#apply(namespace, stored)));
      } catch (err) {
        log.warn({ err, namespace }, "the entity file could not be applied to a namespace: reset or clear it");
      }
    }
    for (const marker of unused) await this.#store.purge(marker);
    if (isFirst) return;
    if (changes.length > MAX_LOGGED_CHANGES) log.info({}, `${changes.length} changes of entities since the last start`);
    else for (const change of changes) log.info({}, `since the last start ${change}`);
  }

  /** Creates a namespace's configured entities if it is new. Must be called before the namespace is used. */
  async open(namespace: string): Promise<void> {
    if (namespace === "" || this.#file === undefined) return;
    if (!this.#filling.has(namespace) && !this.has(namespace)) {
      const filling = this.#fill(namespace).finally(() => this.#filling.delete(namespace));
      this.#filling.set(namespace, filling);
    }
    await this.#filling.get(namespace);
  }

  has(namespace: string): boolean {
    return this.#records.within(namespace).length > 0;
  }

  /** Deletes all entities. A named namespace starts from the file again at its next use. */
  async clear(namespace: string, signal?: AbortSignal): Promise<void> {
    await this.#store.catchUp();
    await deleteEntities(this.#records.within(namespace), this.#records, this.#store, { verdict: REQUESTED, signal });
    if (namespace !== "") await this.#store.purge(this.#markerOf(namespace));
  }

  /**
   * Leaves exactly the file's entities, without messages. Their links stay open, unless a client had replaced the
   * entity.
   */
  async reset(namespace: string, signal?: AbortSignal): Promise<void> {
    const records = this.#records;
    const store = this.#store;
    await store.catchUp();
    // First, to make room in a full stream. By subject, because an entity that has left the file has messages but no
    // record.
    await empty((token) => isTokenOf(namespace, token), store, signal);
    const wanted = new Map(this.#entitiesOf(namespace).map((entity) => [pathOf(entity.path), entity]));
    for (;;) {
      const ending = records.ending.filter(({ path }) => wanted.has(pathOf(path)));
      if (ending.length > 0) await finishDeletion(ending, records, store);
      const foreign = records.within(namespace).filter((record) => {
        const entity = wanted.get(pathOf(record.path));
        return entity === undefined || shapeOf(entity) !== shapeOf(record);
      });
      if (foreign.length > 0) await deleteEntities(foreign, records, store, { verdict: REQUESTED });
      const changed = [...wanted].filter(([path, entity]) => !isAsInFile(entity, records.get(path)));
      const refused = await records.writeAll(
        changed.map(([, entity]) => toRecord(entity, undefined)),
        changed.map(([path]) => records.get(path)),
      );
      if (refused.length === 0) return;
      await records.follow(undefined);
    }
  }

  /** The stored records of a named namespace may lack the file's entries. What its clients have changed must stay. */
  async #adopt(namespace: string): Promise<void> {
    const adopted = this.#entitiesOf(namespace).flatMap((entity) => {
      const present = this.#records.get(pathOf(entity.path));
      return present === undefined || present.file !== undefined ? [] : { present, file: entryOf(entity) };
    });
    await this.#records.writeAll(
      adopted.map(({ present, file }) => ({ ...present, file })),
      adopted.map(({ present }) => present),
    );
    await this.#mark(namespace);
  }

  async #fill(namespace: string): Promise<void> {
    if ((await this.#store.get({ last_by_subj: this.#markerOf(namespace) })) !== undefined) return;
    await this.#apply(namespace, () => this.#countMessages());
    await this.#mark(namespace);
  }

  async #apply(namespace: string, stored: () => Promise<StoredCounts>): Promise<readonly string[]> {
    const entities = this.#entitiesOf(namespace);
    const reshaped = entities.filter((entity) => {
      const present = this.#records.get(pathOf(entity.path));
      return present === undefined || shapeOf(present) !== shapeOf(entity);
    });
    const conflicts = reshaped.length === 0 ? [] : findConflicts(reshaped, this.#records, await stored());
    for (const conflict of conflicts) this.#report(namespace, conflict);
    return await applyFile(namespace, entities, this.#records, conflicts);
  }

  /** Neither a test run's leftovers nor an entity that a client has created may stop the start. @throws BootError */
  #report(namespace: string, { path, reason }: Conflict): void {
    const present = this.#records.get(path);
    if (namespace === "" && (present === undefined || present.file !== undefined))
      throw new BootError(
        `the entity file cannot be applied: ${reason}: undo the edit and empty the entity first, or give it another name`,
      );
    this.#store.log.warn({ namespace }, `entity file: ${reason}; it stays as it is until the namespace is reset`);
  }

  /**
   * The file's namespace `billing` describes the namespaces `billing` and `billing.*`. Its first one describes all
   * others.
   */
  #entitiesOf(namespace: string): readonly EntityDescription[] {
    const [name] = namespace.split(".", 1);
    const described = this.#file?.otherNamespaces?.find((each) => each.name.toLowerCase() === name) ?? this.#file;
    return (described?.entities ?? []).map((entity) => ({ ...entity, path: inNamespace(namespace, entity.path) }));
  }

  async #countMessages(): Promise<StoredCounts> {
    const { root } = this.#store;
    const counts = new Map<string, Map<string, number>>();
    for (const [subject, messages] of await this.#store.subjects(`${root}.*.m.>`)) {
      const [token = "", , form = ""] = subject.slice(root.length + 1).split(".");
      const forms = counts.get(token) ?? new Map<string, number>();
      counts.set(token, forms.set(form, (forms.get(form) ?? 0) + messages));
    }
    return counts;
  }

  async #mark(namespace: string): Promise<void> {
    await this.#store.append([toLatest(this.#markerOf(namespace))], { kind: "upkeep" });
  }

  #markerOf(namespace: string): string {
    return `${this.#store.root}.$namespace.${tokenOf(namespace)}`;
  }
}

function isAsInFile(entity: EntityDescription, record: EntityRecord | undefined): boolean {
  if (record?.file === undefined || record.authorizationRules?.length) return false;
  const { file: _, ...current } = record;
  return changesOf(entity, record).length === 0 && changesOf(entity, current).length === 0;
}

/** The gateway's own subjects start with `$`, and belong to no namespace. */
function isTokenOf(namespace: string, token: string): boolean {
  const [entity = ""] = token.split("$", 1);
  if (namespace !== "") return entity.startsWith(tokenOf(namespace) + ENCODED_COLON);
  return entity !== "" && !entity.includes(ENCODED_COLON);
}
