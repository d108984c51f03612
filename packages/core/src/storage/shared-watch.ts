/**
 * Feeds the virtual hosts on the shared stream from the watch of the whole bucket, so that they need no consumers of
 * their own.
 */
import { type Bucket, type BucketListener, BucketSilent, type Entry, type Watch } from "@amqp/topology";
import { deriveBucket } from "../util/derive-bucket.ts";

const TENANT_PREFIX = /^o\.[^.]+\./;

/** The first running watch of the result also serves those of `within("o.<tenant>.")`. */
export function withSharedWatch(bucket: Bucket): Bucket {
  let shared: SharedWatch | undefined;
  const watchAll = async (listener: BucketListener): Promise<Watch> => {
    if (shared?.hasEnded === false) return await bucket.watch(listener);
    shared = await SharedWatch.start(bucket, listener);
    return shared;
  };
  const within = (prefix: string): Bucket => {
    const part = bucket.within(prefix);
    if (TENANT_PREFIX.exec(prefix)?.[0] !== prefix) return part;
    return deriveBucket(part, {
      watch: (listener) => (shared?.hasEnded === false ? shared.watchTenant(prefix, listener) : part.watch(listener)),
    });
  };
  return deriveBucket(bucket, { within, watch: watchAll });
}

interface Tenant {
  /** The entries that have a value, by their keys without the prefix, in the order of their revisions. */
  readonly entries: Map<string, Entry>;
  readonly listeners: Set<BucketListener>;
}

class SharedWatch implements Watch {
  hasEnded: boolean = false;
  readonly #bucket: Bucket;
  readonly #tenants: Map<string, Tenant> = new Map();
  #watch!: Watch;

  private constructor(bucket: Bucket) {
    this.#bucket = bucket;
  }

  static async start(bucket: Bucket, listener: BucketListener): Promise<SharedWatch> {
    const shared = new SharedWatch(bucket);
    shared.#watch = await bucket.watch({
      entry: (entry) => {
        listener.entry(entry);
        shared.#pass(entry);
      },
      lost: (error) => {
        shared.hasEnded = true;
        listener.lost(error);
        for (const { listeners } of shared.#tenants.values()) for (const each of listeners) each.lost(error);
      },
    });
    return shared;
  }

  caughtUp(revision: number): Promise<void> {
    return this.#watch.caughtUp(revision);
  }

  stop(): Promise<void> {
    this.hasEnded = true;
    return this.#watch.stop();
  }

  async watchTenant(prefix: string, listener: BucketListener): Promise<Watch> {
    await this.caughtUp(await this.#bucket.lastRevision());
    const tenant = this.#tenant(prefix);
    for (const entry of tenant.entries.values()) listener.entry(entry);
    tenant.listeners.add(listener);
    const requireRunning = (): void => {
      if (!tenant.listeners.has(listener)) throw new BucketSilent("the watch of the bucket has ended");
    };
    return {
      caughtUp: async (revision) => {
        requireRunning();
        await this.caughtUp(revision);
        requireRunning();
      },
      stop: async () => {
        if (tenant.listeners.delete(listener)) this.#forgetIfUnused(prefix, tenant);
      },
    };
  }

  #pass(whole: Entry): void {
    const prefix = TENANT_PREFIX.exec(whole.key)?.[0];
    if (prefix === undefined) return;
    // A copy, because the value is a part of the buffer that it arrived in.
    const entry = { ...whole, key: whole.key.slice(prefix.length), value: whole.value && Uint8Array.from(whole.value) };
    const tenant = this.#tenant(prefix);
    tenant.entries.delete(entry.key);
    if (entry.value !== undefined) tenant.entries.set(entry.key, entry);
    this.#forgetIfUnused(prefix, tenant);
    for (const listener of tenant.listeners) listener.entry(entry);
  }

  #tenant(prefix: string): Tenant {
    return this.#tenants.getOrInsertComputed(prefix, () => ({ entries: new Map(), listeners: new Set() }));
  }

  #forgetIfUnused(prefix: string, { entries, listeners }: Tenant): void {
    if (entries.size + listeners.size === 0) this.#tenants.delete(prefix);
  }
}
