/** Implements the port `Gateways` on the replicas' leases and calls. */

import type { Topology } from "@amqp/topology";
import type { Gateways } from "../ports/gateways.ts";
import type { UseVerdicts } from "../ports/verdict.ts";
import type { Details } from "./questions.ts";
import type { ReplicaLease } from "./replica-lease.ts";
import type { Replicas } from "./replicas.ts";

const CALL_TIMEOUT_MS = 1_000;

type Apply = Parameters<Gateways["follow"]>[1];

export class ReplicaGateways implements Gateways {
  readonly verdicts: UseVerdicts;
  readonly #replicas: Replicas;
  readonly #lease: ReplicaLease;
  readonly #topology: Topology;
  readonly #caches: Map<string, Apply> = new Map();

  constructor(replicas: Replicas, lease: ReplicaLease, topology: Topology, verdicts: UseVerdicts) {
    this.verdicts = verdicts;
    this.#replicas = replicas;
    this.#lease = lease;
    this.#topology = topology;
  }

  get lease(): string | undefined {
    return this.#lease.held() ? this.#lease.id : undefined;
  }

  get own(): readonly string[] {
    const { self, others, departures } = this.#replicas;
    return [self, ...others, ...departures.ended].filter((id) => this.#lease.isOwn(id));
  }

  get others(): readonly string[] {
    return this.#replicas.serving.filter((id) => !this.#lease.isOwn(id) && this.#replicas.presentId(id) === id);
  }

  get lapsed(): readonly string[] {
    const replicas = this.#replicas;
    const { departures } = replicas;
    return departures.ended.filter((id) => !this.#lease.isOwn(id) && !replicas.owns(id) && !departures.wasVisitor(id));
  }

  absent(withinMs: number): readonly string[] {
    const since = performance.now() - withinMs;
    return [...this.#replicas.departures.losses].flatMap(([id, at]) =>
      at > since && !this.#lease.isOwn(id) ? id : [],
    );
  }

  lostAt(gateway: string): number {
    return this.#replicas.departures.losses.get(gateway) ?? Number.NEGATIVE_INFINITY;
  }

  get earlierLossAt(): number {
    return this.#replicas.departures.earlierLossAt;
  }

  get earlierCrashAt(): number {
    return this.#replicas.departures.earlierCrashAt;
  }

  reportLoss(at: number): void {
    this.#replicas.departures.reportLoss(at);
  }

  follow(cache: string, apply: Apply): () => void {
    this.#caches.set(cache, apply);
    return () => void (this.#caches.get(cache) === apply && this.#caches.delete(cache));
  }

  follows(gateway: string, cache: string): Promise<boolean | undefined> {
    return this.#replicas.ask(gateway, "cache", { cache }, CALL_TIMEOUT_MS).catch(() => undefined);
  }

  async barrier(cache: string, key: string | undefined): Promise<boolean> {
    // A gateway that takes its lease after this read also fills its cache after the change.
    await this.#topology.sync();
    const replicas = this.#replicas;
    const asked = replicas.others.filter((id) => !this.#lease.isOwn(id) && replicas.presentId(id) === id);
    const { unresponsive } = await replicas.callAll("cache", { cache, change: { key } }, undefined, asked);
    return unresponsive.length === 0;
  }

  /** Answers another replica's call: whether this one follows the cache. */
  async answer({ cache, change }: Details<"cache">): Promise<boolean> {
    const apply = this.#caches.get(cache);
    if (change !== undefined) await apply?.(change.key);
    return apply !== undefined;
  }
}
