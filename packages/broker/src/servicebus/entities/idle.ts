// Deletes entities that were unused for their AutoDeleteOnIdle. A queue is used by links, by messages forwarded to it, and while
// it has scheduled messages; a topic by its own links and those of its subscriptions; a subscription only by links, not by sends
// to its topic. A forwarding entity is always in use, and a change counts as use.
//
// Every replica checks once a minute and asks the others before it deletes, so an entity is never deleted early, and at most two
// minutes late.
import type { Log } from "../../logger.ts";
import type { Store } from "../nats/store.ts";
import { deleteEntity } from "./deletion.ts";
import type { Entities } from "./entities.ts";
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

  constructor(options: IdleOptions) {
    this.#options = options;
  }

  /** Milliseconds since the entity was last used on this replica; undefined if it never was. */
  idle(path: string): number | undefined {
    const { entities, now } = this.#options;
    const usedAt = entities.usedAt(path, now());
    return usedAt === undefined ? undefined : now() - usedAt;
  }

  async sweep(): Promise<void> {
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
        mayEnd: ({ updatedAt }) => updatedAt <= changed,
      });
      if (isDeleted)
        log.info(
          { path },
          `${record.path} was deleted: ${record.isTemporary === true ? "its client is gone" : "nobody has used it for its AutoDeleteOnIdle"}`,
        );
    }
  }

  /** Whether the entity is also idle on the other replicas, and has no scheduled messages. */
  async #isIdle(path: string, limit: number): Promise<boolean> {
    const { store, entities, now } = this.#options;
    const others = await store.idle(path);
    if (others === undefined) return false;
    const idle = Math.min(...others);
    if (idle < limit) {
      this.#since.set(path, now() - idle);
      return false;
    }
    if (this.#options.records.get(path)?.isTemporary === true) return true;
    const scheduled = entities.find(path)?.target?.scheduled;
    if (scheduled === undefined || (await store.subjects(`${scheduled}.*`)).size === 0) return true;
    this.#since.set(path, now());
    return false;
  }
}
