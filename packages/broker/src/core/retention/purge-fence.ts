/**
 * Keeps a consumer's filters from growing while a purge of the compaction may be on its way to NATS. With a new filter, the consumer
 * could deliver a message that the purge then removes, after which nats-server loses its earlier unacknowledged messages.
 *
 * The two sides may run on different gateways, so each writes to the bucket before it looks for the other's write. A leader sets
 * `extendedAt` in the queue's record, and then waits for the fence. The compaction takes the fence, and then checks the records.
 */
import { type Bucket, Lease, PURGE_KEY, type Topology } from "@amqp/topology";
import { atMostUntil } from "../../util/at-most.ts";
import { ELECTION_TIMEOUT_MS, isUnanswered, JetStreamUnavailable } from "../ports/jetstream.ts";
import { uniqueId } from "../replicas/replica-lease.ts";

/** How long the fence outlasts a gateway that died with an unanswered purge. A bind can wait that long. */
const FENCE_TTL_MS = 15_000;
/** A fence around more consumers applies to all. */
const MAX_NAMED_CONSUMERS = 1_000;

export class PurgeFence {
  readonly #bucket: Bucket;
  readonly #topology: Topology;
  readonly #prefix: string;

  /** The bucket and topology are those of the virtual host that compacts the stream. */
  constructor(bucket: Bucket, topology: Topology, consumerPrefix: string = "") {
    this.#bucket = bucket;
    this.#topology = topology;
    this.#prefix = consumerPrefix;
  }

  /** The same fence, for a tenant on the stream. */
  within(consumerPrefix: string): PurgeFence {
    return new PurgeFence(this.#bucket, this.#topology, consumerPrefix);
  }

  /**
   * Runs `purge` behind a fence around these consumers, once the cache has every earlier `extendedAt`. Resolves to its result, or to
   * false if there can be no fence now.
   */
  async around(consumers: readonly string[], purge: (isHeld: () => boolean) => Promise<boolean>): Promise<boolean> {
    if (consumers.length === 0) return await purge(() => true);
    let isRenewed = true;
    const value = { id: uniqueId(), ...(consumers.length <= MAX_NAMED_CONSUMERS && { consumers }) };
    const options = { ttl: FENCE_TTL_MS, requires: () => isRenewed, lapsed: () => undefined };
    const lease = await Lease.take(this.#bucket, PURGE_KEY, value, options).catch(() => "conflict" as const);
    if (lease === "conflict") return false;
    try {
      await this.#topology.applied(lease.revision);
      return await purge(() => lease.held());
    } catch (error) {
      // The purge may still arrive, so the fence stays until it expires.
      isRenewed = !isUnanswered(error);
      throw error;
    } finally {
      if (isRenewed) await lease.release();
    }
  }

  /** Resolves when the queue's consumer may get more messages. `revision` is that of the write that set `extendedAt`. */
  async passed(queue: string, revision: number): Promise<void> {
    await this.#topology.applied(revision);
    const { id, consumers } = this.#topology.purge() ?? {};
    if (id === undefined || (Array.isArray(consumers) && !consumers.includes(this.#prefix + queue))) return;
    // A later compaction sees the record.
    const hasEnded = (): boolean => this.#topology.purge()?.id !== id;
    await atMostUntil(ELECTION_TIMEOUT_MS, hasEnded);
    if (!hasEnded()) throw new JetStreamUnavailable("a purge of the stream has not been answered");
  }
}
