// The records of all entities: one stream message each, written by both the entity file and administration. Every
// gateway caches all records and is notified of changes. A write succeeds only if the record is still the one that its
// writer read, so only one of several concurrent writers wins.

import { isUnanswered, type ReplicatedQueues } from "@amqp/core/ports";
import { JetStreamError, type StoredMessage } from "@amqp/jetstream";
import type { Subscription } from "@amqp/protocols/shared";
import { compileSelector } from "@amqp/selector";
import { atMost, KeyedMutex } from "@amqp/util";
import { namespaceOf, pathFromToken, pathOf, splitSubscription, tokenIn, tokenOf } from "../descriptions/addresses.ts";
import type { AuthorizationRule } from "../descriptions/authorization-rules.ts";
import { type EntityDescription, readOptions } from "../descriptions/description.ts";
import { TooManyEntities } from "../descriptions/description-error.ts";
import type { Described } from "../descriptions/forwarding.ts";
import { compileRule } from "../descriptions/rule.ts";
import { MAX_BATCH_MESSAGES, type NewMessage, replacing } from "../nats/batches.ts";
import type { Store } from "../nats/store.ts";
import type { LongerLife } from "./time-to-live.ts";

/** One entity, as the entity file describes it. */
export type FileEntry = Omit<EntityDescription, "path">;

export interface EntityRecord extends EntityDescription {
  /** Milliseconds since the epoch. */
  readonly createdAt: number;
  readonly updatedAt: number;
  readonly authorizationRules?: readonly AuthorizationRule[] | undefined;
  /** The file's entry as it was last applied; absent if only administration has created the entity. */
  readonly file?: FileEntry;
  /** Locks that began before `until` may last so long, though new ones are shorter. */
  readonly longerLocks?: { readonly duration: number; readonly until: number };
  readonly longerLives?: readonly LongerLife[] | undefined;
  /** It is deleted when no link keeps it: see keepers.ts. */
  readonly isTemporary?: boolean;
  /** Set for a subscription that a JMS client has created. `key` stands for its name, client id and durability. */
  readonly jms?: { readonly key: string; readonly subscription: Subscription };
  /** It is being deleted: nobody finds it any more, and its messages are on their way out. */
  readonly isEnding?: true;
}

/** A failure is reported after this time, although its write may still arrive. */
const FENCE_TIMEOUT_MS = 2_500;

interface CachedRecord {
  readonly record: EntityRecord;
  readonly sequence: number;
}

export class EntityRecords implements Described {
  readonly #store: Store;
  readonly #replicated: ReplicatedQueues | undefined;
  readonly #subject: string;
  readonly #changed: (path: string) => void;
  readonly #byPath: Map<string, CachedRecord> = new Map<string, CachedRecord>();
  /** The paths of each topic's subscriptions. */
  readonly #byTopic: Map<string, Set<string>> = new Map<string, Set<string>>();
  #version = 0;
  readonly #turns: KeyedMutex = new KeyedMutex();
  /** Counts the writes and announcements that failed, and so may have left a record that other gateways do not know. */
  #failures = 0;
  #announcedFailures = 0;
  /** The stream's first sequence at the latest check for a purge. */
  #checkedFirst = 0;

  /** `changed` gets the lower-case path of each entity that was created, changed or deleted, on any gateway. */
  constructor(store: Store, changed: (path: string) => void, replicated?: ReplicatedQueues) {
    this.#changed = changed;
    this.#replicated = replicated;
    this.#store = store;
    this.#subject = `${store.root}.$entity`;
  }

  /** Loads all records from the stream. */
  async open(): Promise<void> {
    const subjects = await this.#store.subjects(`${this.#subject}.>`);
    const paths = new Set([...subjects.keys()].flatMap((subject) => this.#pathIn(subject) ?? []));
    const missing = new Set(paths);
    let next = 1;
    while (missing.size > 0) {
      const stored = await this.#store.browse(`${this.#subject}.>`, next, MAX_BATCH_MESSAGES);
      for (const message of stored) {
        const { sequence } = message;
        next = sequence + 1;
        const record = this.#parse(message);
        if (record === undefined) continue;
        const path = pathOf(record.path);
        missing.delete(path);
        if ((this.#byPath.get(path)?.sequence ?? 0) >= sequence) continue;
        this.#keep({ record, sequence });
        this.#changed(path);
      }
      if (stored.length === 0) break;
    }
    // Reads singly the records that a lagging follower did not return, and those that were deleted.
    for (const path of missing) await this.#read(path);
    for (const path of this.#byPath.keys()) if (!paths.has(path)) await this.#read(path);
  }

  /** Rises with every change that is known here. */
  get version(): number {
    return this.#version;
  }

  /** @param path in lower case */
  get(path: string): EntityRecord | undefined {
    const record = this.#byPath.get(path)?.record;
    return record?.isEnding === true ? undefined : record;
  }

  /** The subscriptions are sorted by name. */
  subscriptions(topic: string): readonly EntityRecord[] {
    return [...(this.#byTopic.get(topic) ?? [])].sort().flatMap((path) => this.get(path) ?? []);
  }

  /** The records of the entities that are not being deleted, sorted by path. */
  get all(): readonly EntityRecord[] {
    const records = [...this.#byPath.values()].map(({ record }) => record).filter(({ isEnding }) => isEnding !== true);
    return records.sort((one, other) => (pathOf(one.path) < pathOf(other.path) ? -1 : 1));
  }

  /** The entities of one namespace, in no order. */
  within(namespace: string): readonly EntityRecord[] {
    const found: EntityRecord[] = [];
    for (const [path, { record }] of this.#byPath)
      if (path.startsWith(namespace) && namespaceOf(path) === namespace && record.isEnding !== true) found.push(record);
    return found;
  }

  /** The records of entities whose deletion may be unfinished. */
  get ending(): readonly EntityRecord[] {
    return [...this.#byPath.values()].flatMap(({ record }) => (record.isEnding === true ? record : []));
  }

  /**
   * Reads a record as the stream has it now, also a record that is being deleted. A client may rely on the answer, so a
   * record that is new here is announced: its writer may have died before it could do so.
   */
  async read(path: string): Promise<EntityRecord | undefined> {
    await this.announceUnconfirmed();
    const before = this.#byPath.get(path)?.record;
    if ((await this.#read(path, this.#store.catchUp() === undefined)) !== before) await this.#announce(path);
    return this.#byPath.get(path)?.record;
  }

  /** Warns if the stream now starts behind a cached record that nothing has replaced. The cache must be up to date. */
  async checkForPurge(): Promise<void> {
    const { firstSequence } = this.#store;
    const from = this.#checkedFirst;
    if (firstSequence === from) return;
    for (const [path, kept] of this.#byPath) {
      if (kept.sequence < from || kept.sequence >= firstSequence || kept.record.isEnding === true) continue;
      const stored = await this.#store.get({ last_by_subj: this.#subjectOf(path) });
      if (stored !== undefined || this.#byPath.get(path) !== kept) continue;
      this.#warnOfPurge(path);
      break;
    }
    this.#checkedFirst = firstSequence;
  }

  #warnOfPurge(entity: string): void {
    const { log, stream } = this.#store;
    log.warn(
      { entity },
      `the stream ${stream} was purged, which deleted Service Bus entities: create them again, or restart the gateway for those of the entity file`,
    );
  }

  /** After a failed change, has all gateways read the records again. */
  async announceUnconfirmed(): Promise<void> {
    const failures = this.#failures;
    if (failures === this.#announcedFailures) return;
    await this.open();
    await this.#store.announcements?.announce(undefined);
    this.#announcedFailures = failures;
  }

  /** Runs a change of a record after this gateway's earlier ones, with which it would only conflict. */
  inTurn<T>(path: string, change: () => Promise<T>): Promise<T> {
    return this.#turns.run(path, change);
  }

  async #announce(path: string | undefined): Promise<void> {
    try {
      await this.#store.announcements?.announce(path);
    } catch (error) {
      this.#failures++;
      throw error;
    }
  }

  async #read(path: string, isCacheCurrent = false): Promise<EntityRecord | undefined> {
    for (;;) {
      const before = this.#byPath.get(path)?.sequence;
      const stored = await this.#store.get({ last_by_subj: this.#subjectOf(path) });
      // If the cached record changed during the read, the result may be outdated and is read again.
      if (this.#byPath.get(path)?.sequence !== before) continue;
      if (stored?.sequence === before) return this.#byPath.get(path)?.record;
      // A gateway would have announced the deletion first.
      if (stored === undefined && isCacheCurrent && this.get(path) !== undefined) this.#warnOfPurge(path);
      const record = stored && (this.#parse(stored) ?? this.#byPath.get(path)?.record);
      if (stored === undefined || record === undefined) this.#forget(path);
      else this.#keep({ record, sequence: stored.sequence });
      this.#changed(path);
      return this.#byPath.get(path)?.record;
    }
  }

  /** Reads a record again after another gateway has announced its change. Without a path, all records are read. */
  async follow(path: string | undefined): Promise<void> {
    await (path === undefined ? this.open() : this.#read(path));
  }

  /** Replaces the record `before`. Returns false if that is no longer current: read it again. */
  async write(record: EntityRecord, before: EntityRecord | undefined, signal?: AbortSignal): Promise<boolean> {
    const path = pathOf(record.path);
    const kept = this.#byPath.get(path);
    if (kept?.record !== before) return false;
    const sequence = await this.#append([record], [this.#toMessage(record, kept?.sequence ?? 0)], signal);
    if (sequence === undefined) return false;
    this.#keep({ record, sequence });
    this.#changed(path);
    await this.#announce(path);
    return true;
  }

  /**
   * Like {@link write} for many records; returns those that were not written. `before` has the same order; without it
   * they are new.
   */
  async writeAll(
    records: readonly EntityRecord[],
    before: readonly (EntityRecord | undefined)[] = [],
    signal?: AbortSignal,
  ): Promise<readonly EntityRecord[]> {
    const refused: EntityRecord[] = [];
    for (let from = 0, size = this.#store.maxBatchMessages; from < records.length; from += size) {
      const some = records.slice(from, from + size);
      const messages = some.map((record, index) => {
        const kept = this.#byPath.get(pathOf(record.path));
        return this.#toMessage(record, kept !== undefined && kept.record === before[from + index] ? kept.sequence : 0);
      });
      const last = await this.#append(some, messages, from === 0 ? signal : undefined);
      if (last === undefined) {
        for (const [index, record] of some.entries()) {
          if (!(await this.write(record, before[from + index]))) refused.push(record);
        }
        continue;
      }
      for (const [index, record] of some.entries()) this.#keep({ record, sequence: last - some.length + 1 + index });
      for (const { path } of some) this.#changed(pathOf(path));
    }
    if (records.length > 0) await this.#announce(undefined);
    return refused;
  }

  /** Removes the records as they are known here. */
  async remove(paths: readonly string[]): Promise<void> {
    const removed = await Promise.all(
      paths.map(async (path) => {
        const kept = this.#byPath.get(path);
        if (kept === undefined) return [];
        await this.#store.remove(kept.sequence);
        if (this.#byPath.get(path) !== kept) return [];
        this.#forget(path);
        this.#changed(path);
        return [path];
      }),
    );
    const [path, ...others] = removed.flat();
    if (path !== undefined) await this.#announce(others.length === 0 ? path : undefined);
  }

  /** @param last the sequence of the record that it replaces, 0 for none */
  #toMessage(record: EntityRecord, last: number): NewMessage {
    const payload = Buffer.from(JSON.stringify(record));
    return { subject: this.#subjectOf(pathOf(record.path)), headers: replacing(last), payload };
  }

  #subjectOf(path: string): string {
    return `${this.#subject}.${tokenOf(path)}`;
  }

  /** Returns the entity path in a record's subject. Undefined for a subject that no gateway writes. */
  #pathIn(subject: string): string | undefined {
    try {
      return pathFromToken(tokenIn(this.#subject, subject));
    } catch {
      return undefined;
    }
  }

  /** Decodes an entity's record. Undefined for a message of another NATS client that is not a record. */
  #parse({ subject, sequence, payload }: StoredMessage): EntityRecord | undefined {
    try {
      const record = JSON.parse(payload.toString()) as EntityRecord;
      if (subject !== this.#subjectOf(pathOf(record.path))) throw new Error("it describes another entity");
      readOptions(record);
      record.rules.forEach(compileRule);
      compileSelector(record.jms?.subscription.selector ?? "");
      return record;
    } catch (err) {
      this.#store.log.warn(
        { err, subject, sequence },
        "a malformed entity record was ignored: delete it from the stream",
      );
      return undefined;
    }
  }

  /** @throws TooManyEntities */
  #append(
    records: readonly EntityRecord[],
    messages: NewMessage[],
    signal: AbortSignal | undefined,
  ): Promise<number | undefined> {
    const counted = records.filter(({ kind }) => kind !== "topic").map(({ path }) => this.#subjectOf(pathOf(path)));
    const replaced = records.flatMap(({ path }) => this.#byPath.get(pathOf(path)) ?? []);
    // The write is conditional and relies on no lock, so it may wait for NATS.
    const append = (): Promise<number | undefined> =>
      this.#store.append(messages, { kind: "upkeep", signal }).catch(async (error: unknown) => {
        if (error instanceof JetStreamError && error.timeout) await atMost(FENCE_TIMEOUT_MS, this.#fence(replaced));
        if (isUnanswered(error)) this.#failures++;
        throw error;
      });
    const refuse = (limit: string): never => {
      throw new TooManyEntities(`the limit ${limit} is reached: raise it, or delete some`);
    };
    return this.#replicated?.admit(counted, append, refuse) ?? append();
  }

  /**
   * Stores one of the records again, so that NATS refuses an unanswered batch that replaces them, should it still
   * arrive.
   */
  async #fence([kept]: readonly CachedRecord[]): Promise<void> {
    if (kept === undefined) return;
    await this.#store.append([this.#toMessage(kept.record, kept.sequence)], { kind: "upkeep" });
  }

  #keep(kept: CachedRecord): void {
    const path = pathOf(kept.record.path);
    this.#byPath.set(path, kept);
    this.#replicated?.changed(this.#subjectOf(path), kept.record.kind !== "topic");
    this.#version++;
    const [topic] = splitSubscription(path) ?? [];
    if (topic === undefined) return;
    this.#byTopic.getOrInsertComputed(topic, () => new Set()).add(path);
  }

  #forget(path: string): void {
    this.#replicated?.changed(this.#subjectOf(path), /* isCounted */ false);
    this.#byPath.delete(path);
    this.#version++;
    const [topic] = splitSubscription(path) ?? [];
    if (topic !== undefined) this.#byTopic.get(topic)?.delete(path);
  }
}
