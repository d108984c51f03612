// Deletes entities that were unused for their AutoDeleteOnIdle. A queue is used by links, by messages forwarded to it,
// and while it has scheduled messages; a topic by its own links and those of its subscriptions; a subscription only by
// links, not by sends to its topic. A forwarding entity is always in use, and a change counts as use.
//
// Once a minute, and when it stops, every gateway stores which entities it has served. Before a deletion it asks the
// others and reads the stored use. Core's verdicts decide how much of the time since the last use counts.

import type { UseVerdicts, Verdict } from "@amqp/core/ports";
import type { Store } from "../nats/store.ts";
import { deleteEntity } from "./deletion.ts";
import type { Entities } from "./entities.ts";
import { readUse, storeUse } from "./last-use.ts";
import type { EntityRecords } from "./records.ts";

export interface IdleOptions {
  readonly entities: Entities;
  readonly records: EntityRecords;
  readonly store: Store;
  readonly verdicts: UseVerdicts;
  /** Reads the monotonic clock. */
  readonly now: () => number;
}

export const IDLE_SWEEP_INTERVAL_MS = 60_000;
/** A smaller change of NATS's clock between two sweeps may be drift or a slow answer. */
const CLOCK_STEP_MS = 5_000;

export class IdleEntities {
  readonly #options: IdleOptions;
  /** The earliest time since which each entity may be idle. Nothing is known from before this gateway started. */
  readonly #since: Map<string, number> = new Map<string, number>();
  /**
   * The times at which each entity and its subscriptions were changed, as of the last sweep. After a step of the clock,
   * a new one may be the lowest.
   */
  readonly #changes: Map<string, ReadonlySet<number>> = new Map();
  /** This gateway's uses before this time are stored. */
  #storedAt: number = Number.NEGATIVE_INFINITY;
  /** NATS's clock minus the monotonic one, when they were last compared. */
  #clockOffsetMs: number = Number.POSITIVE_INFINITY;

  constructor(options: IdleOptions) {
    this.#options = options;
  }

  /** The entity's idle time on this gateway in milliseconds; undefined if it was never used here. */
  idle(path: string): number | undefined {
    const { entities, verdicts, now } = this.#options;
    const usedAt = entities.usedAt(path, now());
    return usedAt === undefined ? undefined : verdicts.idleMs(usedAt);
  }

  /**
   * Deletes a temporary entity whose link has ended, unless another link keeps it. A later sweep decides if that is
   * unknown.
   */
  async deleteUnless(path: string, isKept: () => Promise<boolean>): Promise<void> {
    const { records, store, verdicts } = this.#options;
    const verdict = await verdicts.unused(isKept);
    if (verdict !== undefined) await deleteEntity(path, records, store, { verdict });
  }

  /** Stores this gateway's uses since the last call. A temporary entity lives only by its links. */
  async storeUses(): Promise<void> {
    const { entities, records, store, now } = this.#options;
    const start = now();
    const used = [...entities.idleLimits()].filter(
      ([path]) =>
        records.get(path)?.isTemporary !== true &&
        (entities.usedAt(path, start) ?? Number.NEGATIVE_INFINITY) > this.#storedAt,
    );
    await storeUse(store, used, store.clock.at(start));
    this.#storedAt = start;
  }

  /**
   * Stores the last uses, and deletes the idle entities. Also deletes if the uses cannot be stored, because that makes
   * room on a full disk.
   */
  async sweep(): Promise<void> {
    try {
      await this.storeUses();
    } finally {
      await this.#deleteIdle();
    }
  }

  async #deleteIdle(): Promise<void> {
    const { entities, records, store, now } = this.#options;
    const limits = entities.idleLimits();
    this.#restartAfterClockStep();
    for (const known of [this.#since, this.#changes])
      for (const path of known.keys()) if (!limits.has(path)) known.delete(path);
    for (const [path, limit] of limits) {
      const record = records.get(path);
      if (record === undefined) continue;
      const changes = [record, ...records.subscriptions(path)].map(({ updatedAt }) => updatedAt);
      const seen = this.#changes.get(path);
      if (seen === undefined || changes.some((at) => !seen.has(at)) || Math.max(...seen) !== Math.max(...changes))
        this.#since.delete(path);
      this.#changes.set(path, new Set(changes));
      const known = Math.max(this.#since.get(path) ?? now(), entities.usedAt(path, now()) ?? 0);
      this.#since.set(path, known);
      const verdict = await this.#judge(path, limit);
      if (verdict === undefined) continue;
      const isDeleted = await deleteEntity(path, records, store, {
        verdict,
        mayEnd: ({ updatedAt }) => changes.includes(updatedAt) && (this.idle(path) ?? limit) >= limit,
      });
      if (isDeleted)
        store.log.info(
          { path },
          `${record.path} was deleted: ${record.isTemporary === true ? "its client is gone" : "nobody has used it for its AutoDeleteOnIdle"}`,
        );
    }
  }

  /** Resolves to a verdict if the entity is idle here and on the other gateways, including those that have stopped. */
  async #judge(path: string, limit: number): Promise<Verdict | undefined> {
    const { store, records, verdicts, now } = this.#options;
    const since = (): number => this.#since.get(path) ?? now();
    if (verdicts.idle(since(), limit) === undefined) return undefined;
    // Asked first, because a gateway that stops has stored its uses before it is excused.
    let idle = await store.announcements?.idle(path, limit);
    if (idle === undefined) return undefined;
    if (idle >= limit && records.get(path)?.isTemporary !== true) idle = Math.min(idle, await this.#storedIdle(path));
    this.#since.set(path, Math.max(since(), now() - idle));
    return verdicts.idle(since(), limit);
  }

  /**
   * The idle time by the stream. The newest message counts too, because NATS stores a due message without a gateway.
   */
  async #storedIdle(path: string): Promise<number> {
    const { store, entities, now } = this.#options;
    const { target, queue } = entities.find(path) ?? {};
    if (target !== undefined && (await store.subjects(`${target.scheduled}.*`)).size > 0) return 0;
    const newest = target && (await store.get({ last_by_subj: queue?.all ?? target.due }));
    const usedAt = Math.max(newest?.time ?? 0, await readUse(store, path));
    // The answer has the present time of the stream's leader.
    await store.state();
    this.#restartAfterClockStep();
    return store.clock.at(now()) - usedAt;
  }

  /**
   * Restarts all idle times if NATS's clock has stepped forward, because the stored uses then look older or have
   * expired.
   */
  #restartAfterClockStep(): void {
    const offsetMs = this.#options.store.clock.at(0);
    if (offsetMs > this.#clockOffsetMs + CLOCK_STEP_MS) this.#since.clear();
    this.#clockOffsetMs = offsetMs;
  }
}
