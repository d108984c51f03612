/**
 * Keeps a consumer's filters from growing while a purge of the compaction may be on its way to NATS. With a new filter,
 * the consumer could deliver a message that the purge then removes, after which nats-server loses its earlier
 * unacknowledged messages.
 *
 * The two sides may run on different gateways, so each writes to the bucket before it looks for the other's write. A
 * leader sets `extendedAt` in the queue's record, and then looks for the fence. The compaction writes the fence, checks
 * the records, and adds its purges to the fence. Anybody may lift the fence after repeating those purges: the originals
 * then remove nothing, however late.
 *
 * The rebuild of a consumer in memory writes no record. The old consumer is gone before it looks for the fence, so the
 * compaction reads such consumers again behind the fence.
 */

import { type Bucket, PURGE_KEY, type Topology } from "@amqp/topology";
import { atMostUntil } from "@amqp/util";
import { JetStreamUnavailable, type TrimmedStream } from "../ports/jetstream.ts";
import type { Purge } from "./purge-guard.ts";

/**
 * How long a bind waits for the compaction before it repeats the purges itself. A longer wait saves purges and delays
 * the bind.
 */
const GRACE_MS = 1_000;
/** A fence around more consumers applies to all. That keeps its record small, but makes every bind wait. */
const MAX_NAMED_CONSUMERS = 1_000;

export interface FencedPurges {
  readonly consumers: readonly string[];
  readonly purges: readonly Purge[];
  /** The server's time of the stream's last message when the purges were planned. */
  readonly newest: number;
}

export class PurgeFence {
  readonly #bucket: Bucket;
  readonly #topology: Topology;
  readonly #stream: TrimmedStream | undefined;
  readonly #prefix: string;

  /** The bucket and topology are those of the virtual host that compacts the stream. */
  constructor(bucket: Bucket, topology: Topology, stream: TrimmedStream | undefined, consumerPrefix: string = "") {
    this.#bucket = bucket;
    this.#topology = topology;
    this.#stream = stream;
    this.#prefix = consumerPrefix;
  }

  /** Returns this fence as a tenant on the stream uses it. */
  within(consumerPrefix: string): PurgeFence {
    return new PurgeFence(this.#bucket, this.#topology, this.#stream, consumerPrefix);
  }

  /**
   * Runs `purge` behind a fence, and resolves to its result, or to false if there can be no fence now. `mayBeExtended`
   * is asked once the cache has every earlier `extendedAt`. If `purge` rejects, the fence stays.
   */
  async around(
    { consumers, purges, newest }: FencedPurges,
    mayBeExtended: () => boolean,
    purge: () => Promise<boolean>,
  ): Promise<boolean> {
    if (consumers.length === 0) return await purge();
    const encode = (more?: object): Uint8Array =>
      Buffer.from(JSON.stringify({ ...(consumers.length <= MAX_NAMED_CONSUMERS && { consumers }), ...more }));
    const created = await this.#bucket.create(PURGE_KEY, encode()).catch(() => "conflict" as const);
    if (created === "conflict") return false;
    await this.#topology.applied(created);
    if (mayBeExtended()) {
      await this.#bucket.remove(PURGE_KEY, created);
      return false;
    }
    const planned = encode({ newest, purges: purges.map(({ filter, below }) => ({ filter, below })) });
    const armed = await this.#bucket.update(PURGE_KEY, planned, created).catch(() => "conflict" as const);
    if (armed === "conflict") return false;
    const isDone = await purge();
    await this.#bucket.remove(PURGE_KEY, armed);
    return isDone;
  }

  /**
   * Resolves when the queue's consumer may get more messages. `revision` is that of the write that set `extendedAt`.
   */
  async passed(queue: string, revision: number): Promise<void> {
    await this.#topology.applied(revision);
    const isOpen = (): boolean => {
      const fence = this.#topology.purge()?.value;
      return fence === undefined || (Array.isArray(fence.consumers) && !fence.consumers.includes(this.#prefix + queue));
    };
    if (isOpen()) return;
    await atMostUntil(GRACE_MS, isOpen);
    while (!isOpen() && !(await this.lift())) await this.#topology.sync();
  }

  /**
   * Repeats the purges of a fence that was left behind, and removes it. False if the fence has changed before its
   * removal.
   */
  async lift(): Promise<boolean> {
    const fence = this.#topology.purge();
    if (fence === undefined) return true;
    const { purges, newest } = fence.value;
    if (Array.isArray(purges) && typeof newest === "number") await this.#repeat(purges.filter(isPurge), newest);
    return (await this.#bucket.remove(PURGE_KEY, fence.revision)) !== "conflict";
  }

  async #repeat(purges: FencedPurges["purges"], newest: number): Promise<void> {
    const stream = this.#stream;
    if (stream === undefined) throw new JetStreamUnavailable("a purge of the stream has not been answered");
    // A stream that was restored or has lost its tail gives the same sequences to newer messages.
    const { lastSequence } = await stream.streamState();
    const end = (await stream.firstSince(newest + 1)) ?? lastSequence + 1;
    if (end > 1)
      for (const { filter, below } of purges) await stream.purge(filter, Math.min(below, end), () => undefined);
  }
}

function isPurge(value: Partial<Purge> | null): boolean {
  return typeof value?.filter === "string" && Number.isSafeInteger(value.below) && Number(value.below) > 1;
}
