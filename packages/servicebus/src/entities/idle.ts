// Deletes entities that were unused for their AutoDeleteOnIdle. A queue is used by links, by messages forwarded to it, and while
// it has scheduled messages; a topic by its own links and those of its subscriptions; a subscription only by links, not by sends
// to its topic. A forwarding entity is always in use, and a change counts as use.
//
// Once a minute, and when it stops, every replica stores which entities it has served. Before a deletion it asks the others and reads
// the stored use. A replica that has vanished may have used any entity until its lease ended. So an entity is never deleted early.

import type { Log } from "@amqp/core/ports";
import { toNatsTime } from "@amqp/jetstream/util";
import type { Store } from "../nats/store.ts";
import { deleteEntity } from "./deletion.ts";
import type { Entities } from "./entities.ts";
import { readUse, storeUse } from "./last-use.ts";
import type { EntityRecords } from "./records.ts";

export interface IdleOptions {
  readonly entities: Entities;
  readonly records: EntityRecords;
  readonly store: Store;
  readonly log: Log;
  /** The monotonic clock. */
  readonly now: () => number;
}

export const IDLE_SWEEP_INTERVAL_MS = 60_000;

export class IdleEntities {
  readonly #options: IdleOptions;
  /** The earliest time since which each entity may be idle. Nothing is known from before this replica started. */
  readonly #since: Map<string, number> = new Map<string, number>();
  /** The latest change of each entity that a sweep has seen. */
  readonly #changes: Map<string, number> = new Map<string, number>();
  /** This replica's uses before this time are stored. */
  #storedAt: number = Number.NEGATIVE_INFINITY;

  constructor(options: IdleOptions) {
    this.#options = options;
  }

  /** Milliseconds since the entity was last used on this replica; undefined if it never was. */
  idle(path: string): number | undefined {
    const { entities, now } = this.#options;
    const usedAt = entities.usedAt(path, now());
    return usedAt === undefined ? undefined : now() - usedAt;
  }

  /** Stores this replica's uses since the last call. A temporary entity lives only by its links. */
  async storeUses(): Promise<void> {
    const { entities, records, store, now } = this.#options;
    const start = now();
    const used = [...entities.idleLimits()].filter(
      ([path]) =>
        records.get(path)?.isTemporary !== true &&
        (entities.usedAt(path, start) ?? Number.NEGATIVE_INFINITY) > this.#storedAt,
    );
    await storeUse(store, used, toNatsTime(start));
    this.#storedAt = start;
  }

  /** Also deletes if the uses cannot be stored, because that makes room on a full disk. */
  async sweep(): Promise<void> {
    try {
      await this.storeUses();
    } finally {
      await this.#deleteIdle();
    }
  }

  async #deleteIdle(): Promise<void> {
    const { entities, records, log, now } = this.#options;
    const limits = entities.idleLimits();
    for (const known of [this.#since, this.#changes])
      for (const path of known.keys()) if (!limits.has(path)) known.delete(path);
    for (const [path, limit] of limits) {
      const record = records.get(path);
      if (record === undefined) continue;
      const changes = [record, ...records.subscriptions(path)].map(({ updatedAt }) => updatedAt);
      const changed = Math.max(...changes);
      if (this.#changes.get(path) !== changed) this.#since.delete(path);
      this.#changes.set(path, changed);
      const known = Math.max(this.#since.get(path) ?? now(), entities.usedAt(path, now()) ?? 0);
      this.#since.set(path, known);
      if (now() - known < limit || !(await this.#isIdle(path, limit))) continue;
      const isDeleted = await deleteEntity(path, records, this.#options.store, {
        mayEnd: ({ updatedAt }) => updatedAt <= changed && (this.idle(path) ?? limit) >= limit,
      });
      if (isDeleted)
        log.info(
          { path },
          `${record.path} was deleted: ${record.isTemporary === true ? "its client is gone" : "nobody has used it for its AutoDeleteOnIdle"}`,
        );
    }
  }

  /** Whether the entity is certainly idle on the other replicas too, including those that have stopped. */
  async #isIdle(path: string, limit: number): Promise<boolean> {
    const { store, records, now } = this.#options;
    // Asked first, because a replica that stops has stored its uses before it is excused.
    let idle = await store.idle(path, limit);
    if (idle === undefined) return false;
    if (idle >= limit && records.get(path)?.isTemporary !== true) idle = await this.#storedIdle(path);
    if (idle < limit) this.#since.set(path, now() - idle);
    return idle >= limit;
  }

  /** The idle time by the stream. The newest message counts too, because NATS stores a due message without a gateway. */
  async #storedIdle(path: string): Promise<number> {
    const { store, entities, now } = this.#options;
    const { target, queue } = entities.find(path) ?? {};
    if (target !== undefined && (await store.subjects(`${target.scheduled}.*`)).size > 0) return 0;
    const newest = target && (await store.get({ last_by_subj: queue?.all ?? target.due }));
    return toNatsTime(now()) - Math.max(newest?.time ?? 0, await readUse(store, path));
  }
}
