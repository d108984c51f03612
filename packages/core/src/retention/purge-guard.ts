/**
 * Checks a purge against the messages that are still wanted, with its filter read as NATS will read it. The planners
 * build their filters from stored subjects, which any NATS client can choose. The guard shares no code with them, so a
 * wrong plan deletes nothing.
 */
import { purgedBy, reportRefusedPurge } from "@amqp/jetstream/util";
import { intersects } from "@amqp/translator";
import type { Log } from "../logger.ts";
import type { FirstWanted, Removable } from "./removable.ts";

export type Purge = Pick<Removable, "filter" | "below">;

export class PurgeGuard {
  readonly #wanted: readonly FirstWanted[];
  readonly #log: Log;
  /** The highest end that each filter was allowed. A long purge is sent in steps. */
  readonly #allowed: Map<string, number> = new Map();

  constructor(wanted: readonly FirstWanted[], log: Log) {
    this.#wanted = wanted;
    this.#log = log;
  }

  /** A refusal is logged as a bug, and counted. */
  allows({ filter, below }: Purge): boolean {
    if (below <= (this.#allowed.get(filter) ?? 0)) return true;
    const purged = purgedBy(filter);
    const wanted = this.#wanted.find((each) => each.first < below && intersects(each.filter, purged));
    if (wanted === undefined) this.#allowed.set(filter, below);
    else reportRefusedPurge(this.#log, { filter, below, wanted });
    return wanted === undefined;
  }
}
