// Deletes entities that nobody has used for as long as their AutoDeleteOnIdle says. A queue is used by links, by messages that
// are forwarded to it, and while it has scheduled ones; a topic by its own links and those of its subscriptions; a subscription by
// links alone, not by what is sent to its topic. What forwards its messages is always used, and a change counts as use. Every
// replica looks once a minute, and asks the others before it deletes anything: so an entity is never deleted early, and at most
// two minutes late.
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
  /** Milliseconds since the epoch. */
  readonly now: () => number;
}

export const IDLE_SWEEP_INTERVAL_MS = 60_000;

export class IdleEntities {
  readonly #options: IdleOptions;
  /** Since when each may be idle: from before this replica came nothing is known. */
  readonly #since: Map<string, number> = new Map<string, number>();

  constructor(options: IdleOptions) {
    this.#options = options;
  }

  /** How long an entity was not used here; undefined for always. */
  idle(path: string): number | undefined {
    const { entities, now } = this.#options;
    const usedAt = entities.usedAt(path, now());
    return usedAt === undefined ? undefined : now() - usedAt;
  }

  async sweep(): Promise<void> {
    const { entities, records, log, now } = this.#options;
    const limits = entities.idleLimits();
    for (const path of this.#since.keys()) if (!limits.has(path)) this.#since.delete(path);
    for (const [path, limit] of limits) {
      const record = records.get(path);
      if (record === undefined) continue;
      const changes = [record, ...records.subscriptions(path)].map(({ updatedAt }) => updatedAt);
      const known = Math.max(this.#since.get(path) ?? now(), ...changes, entities.usedAt(path, now()) ?? 0);
      this.#since.set(path, known);
      if (now() - known < limit || !(await this.#isIdle(path, limit))) continue;
      const isDeleted = await deleteEntity(path, records, this.#options.store, ({ updatedAt }) => updatedAt <= known);
      if (isDeleted) log.info({ path }, `${record.path} was deleted: nobody has used it for its AutoDeleteOnIdle`);
    }
  }

  /** What the others say, and what is still to come. */
  async #isIdle(path: string, limit: number): Promise<boolean> {
    const { store, entities, now } = this.#options;
    const others = await store.idle(path);
    if (others === undefined) return false;
    const idle = Math.min(...others);
    if (idle < limit) {
      this.#since.set(path, now() - idle);
      return false;
    }
    const scheduled = entities.find(path)?.target?.scheduled;
    if (scheduled === undefined || (await store.subjects(`${scheduled}.*`)).size === 0) return true;
    this.#since.set(path, now());
    return false;
  }
}
