/**
 * Counts the connections and channels of users over all gateways, for their limits `max-connections` and
 * `max-channels`.
 */

import { uniqueId } from "@amqp/core";
import type { Inspector } from "@amqp/core/ports";
import { type ConnectionLimits, type Refusal, refuse, SharedTopic, type TrafficCounts } from "@amqp/core/ports";
import type { User } from "./user.ts";

const TOPIC: SharedTopic<SharedUse> = new SharedTopic("user-usage");
/** Opening a channel cannot wait for the other gateways. It starts a new count if the latest is older than this. */
const MAX_COUNT_AGE_MS = 1_000;

interface Use {
  readonly connections: number;
  readonly channels: number;
}

interface SharedUse extends Use {
  readonly source: string;
  readonly user: string;
}

const NO_USE: Use = { connections: 0, channels: 0 };

/** Reads the uses of all gateways. `inspector` is that of `/`. */
export async function readUses(inspector: Inspector): Promise<readonly SharedUse[]> {
  return (await TOPIC.read(inspector))?.items ?? [];
}

export class Usage {
  readonly #source: string = uniqueId();
  readonly #inspector: Inspector;
  readonly #open: Map<string, Set<TrafficCounts>> = new Map();
  #elsewhere: readonly SharedUse[] = [];
  #countedAt = Number.NEGATIVE_INFINITY;

  /** `inspector` is that of `/`, which every gateway has open. */
  constructor(inspector: Inspector) {
    this.#inspector = inspector;
    TOPIC.share(inspector, () =>
      [...this.#open.keys()].map((user) => ({ source: this.#source, user, ...this.#here(user) })),
    );
  }

  /** Counts a connection until the returned function is called. */
  add(user: string, traffic: TrafficCounts): () => void {
    const open = this.#open.getOrInsertComputed(user, () => new Set()).add(traffic);
    return () => {
      if (open.delete(traffic) && open.size === 0) this.#open.delete(user);
    };
  }

  /** Adds the limits of a user to those of its virtual host. `current` returns the user's latest record. */
  limitsOf(current: () => User, ofHost: ConnectionLimits): ConnectionLimits {
    return {
      countElsewhere: () =>
        current().limits === undefined
          ? ofHost.countElsewhere()
          : Promise.all([ofHost.countElsewhere(), this.#count()]),
      checkConnection: () => ofHost.checkConnection() ?? this.#check(current(), "connections"),
      checkChannel: () => {
        const user = current();
        if (user.limits?.["max-channels"] !== undefined && performance.now() - this.#countedAt > MAX_COUNT_AGE_MS)
          this.#count().catch(() => undefined);
        return this.#check(user, "channels");
      },
    };
  }

  #check({ name, limits }: User, kind: keyof Use): Refusal | undefined {
    const limit = limits?.[`max-${kind}`];
    if (limit === undefined) return undefined;
    const uses = [this.#here(name), ...this.#elsewhere.filter(({ user }) => user === name)];
    if (uses.reduce((sum, use) => sum + use[kind], 0) < limit) return undefined;
    return refuse(kind === "channels" ? "too-many-channels" : "too-many-of-user", {
      wanted: name,
      present: `${limit}`,
    });
  }

  #here(user: string): Use {
    const open = this.#open.get(user);
    if (open === undefined) return NO_USE;
    return { connections: open.size, channels: [...open].reduce((sum, { channels }) => sum + channels, 0) };
  }

  async #count(): Promise<void> {
    this.#countedAt = performance.now();
    this.#elsewhere = (await readUses(this.#inspector)).filter(({ source }) => source !== this.#source);
  }
}
