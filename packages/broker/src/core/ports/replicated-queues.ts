/**
 * Counts and limits the queues of a deployment that cost a Raft group in NATS: the durable queues of all virtual hosts, and Service
 * Bus queues and subscriptions. It reads only this gateway's caches, so gateways that create queues at the same moment can exceed the
 * limit by those.
 */
import type { Bucket, Entry } from "@amqp/topology";
import { deriveBucket } from "../../util/derive-bucket.ts";

const QUEUE_KEY = /^(o\.[^.]+\.)?q\.[^.]+$/;

export class ReplicatedQueues {
  readonly #limit: number | undefined;
  readonly #queueKeys: Set<string> = new Set();
  readonly #entityPaths: Set<string> = new Set();
  #creating = 0;

  constructor(limit: number | undefined) {
    this.#limit = limit;
  }

  get usage(): { readonly count: number; readonly limit: number | undefined } {
    return { count: this.#queueKeys.size + this.#entityPaths.size, limit: this.#limit };
  }

  /** Counts the queues that a watch of the whole bucket reports. */
  following(bucket: Bucket): Bucket {
    return deriveBucket(bucket, {
      watch: (listener) =>
        bucket.watch({
          entry: (entry) => {
            if (QUEUE_KEY.test(entry.key)) this.#queueKeys[isReplicatedRecord(entry) ? "add" : "delete"](entry.key);
            listener.entry(entry);
          },
          lost: (error) => listener.lost(error),
        }),
    });
  }

  entityChanged(path: string, isCounted: boolean): void {
    this.#entityPaths[isCounted ? "add" : "delete"](path);
  }

  /** Runs `create` if there is room for `added` more, and otherwise `refuse` with the name and value of the limit. */
  async admit<T>(added: number, create: () => Promise<T>, refuse: (limit: string) => T): Promise<T> {
    const { count, limit = Number.POSITIVE_INFINITY } = this.usage;
    if (added > 0 && count + this.#creating + added > limit)
      return refuse(`AMQP_MAX_REPLICATED_QUEUES (${limit} durable queues and Service Bus entities)`);
    this.#creating += added;
    return await create().finally(() => {
      this.#creating -= added;
    });
  }
}

export function isReplicated({
  durable,
  exclusive,
}: {
  readonly durable: boolean;
  readonly exclusive: unknown;
}): boolean {
  return durable && !exclusive;
}

function isReplicatedRecord({ value }: Entry): boolean {
  try {
    const record = JSON.parse(Buffer.from(value ?? []).toString() || "{}");
    return record.state === "ready" && isReplicated(record);
  } catch {
    return false;
  }
}
