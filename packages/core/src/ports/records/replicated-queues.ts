/**
 * Counts and limits the queues of a deployment that cost a Raft group in NATS: the durable queues without checkpoints
 * of all virtual hosts, and Service Bus queues and subscriptions. It reads only this gateway's caches, so gateways that
 * create queues at the same moment can exceed the limit by those.
 */
import type { Bucket, Entry } from "@amqp/topology";
import { deriveBucket } from "../../util/derive-bucket.ts";
import { countsAsReplicated } from "./queue-storage.ts";

const QUEUE_KEY = /^(o\.[^.]+\.)?q\.[^.]+$/;

export class ReplicatedQueues {
  readonly #limit: number | undefined;
  /** The bucket keys of queues, and the record subjects of entities. */
  readonly #existing: Set<string> = new Set();
  /** The queues that are being created, until they exist. A record can arrive long before its write is answered. */
  readonly #reserved: Set<string> = new Set();

  constructor(limit: number | undefined) {
    this.#limit = limit;
  }

  get usage(): { readonly count: number; readonly limit: number | undefined } {
    return { count: this.#existing.size, limit: this.#limit };
  }

  /** Counts the queues that a watch of the whole bucket reports. */
  following(bucket: Bucket): Bucket {
    return deriveBucket(bucket, {
      watch: (listener) =>
        bucket.watch({
          entry: (entry) => {
            if (QUEUE_KEY.test(entry.key)) this.changed(entry.key, isReplicatedRecord(entry));
            listener.entry(entry);
          },
          lost: (error) => listener.lost(error),
        }),
    });
  }

  changed(key: string, isCounted: boolean): void {
    this.#existing[isCounted ? "add" : "delete"](key);
    if (isCounted) this.#reserved.delete(key);
  }

  /**
   * Runs `create` if there is room for those of `keys` that are new, and otherwise `refuse` with the name and value of
   * the limit.
   */
  async admit<T>(keys: readonly string[], create: () => Promise<T>, refuse: (limit: string) => T): Promise<T> {
    const { count, limit = Number.POSITIVE_INFINITY } = this.usage;
    const added = keys.filter((key) => !this.#existing.has(key) && !this.#reserved.has(key));
    if (added.length > 0 && count + this.#reserved.size + added.length > limit)
      return refuse(`AMQP_MAX_REPLICATED_QUEUES (${limit} replicated queues and Service Bus entities)`);
    for (const key of added) this.#reserved.add(key);
    return await create().finally(() => {
      for (const key of added) this.#reserved.delete(key);
    });
  }
}

function isReplicatedRecord({ value }: Entry): boolean {
  try {
    const record = JSON.parse(Buffer.from(value ?? []).toString() || "{}");
    return record.state === "ready" && countsAsReplicated(record);
  } catch {
    return false;
  }
}
