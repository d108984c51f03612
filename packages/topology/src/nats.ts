import type { LeaseCheck, NatsClient } from "@amqp/jetstream";
import {
  Code,
  type Consumers,
  clientRequests,
  mayHaveDeposedLeader,
  Provisioner,
  type SendRequest,
  StreamRequests,
  unless,
  type WriteOptions,
} from "@amqp/jetstream";
import { Limiter } from "@amqp/util";
import type { Bucket, BucketListener, Entry, Watch, Written } from "./bucket.ts";
import { bucketSpec, MARKER_TTL_MS } from "./bucket-spec.ts";
import { isGone, isGoneBlock, streamApi, withBucketErrors } from "./nats/api.ts";
import { encodeManifest, MANIFEST_KEY, Manifest } from "./nats/manifest.ts";
import { takeInventory } from "./nats/sweep.ts";
import { BucketWatch, type Watched } from "./nats/watch.ts";

/** Which bucket, and how it is kept. */
export interface BucketOptions {
  /** The bucket's name: `amqp` if not given. */
  readonly name?: string;
  /** Copies in a NATS cluster; 1 for a new bucket if not given. An existing bucket is raised to it, never lowered. */
  readonly replicas?: number | undefined;
  /** The JetStream domain, where it is not the connection's own. */
  readonly domain?: string | undefined;
  /** How long a request waits for its answer once it was sent, milliseconds; 2,000 if not given. */
  readonly timeout?: number;
  /** How requests are sent; with the client's own calls if not given. */
  readonly send?: SendRequest;
  /** False: the bucket exists, and is neither checked nor changed. */
  readonly provision?: boolean;
}

const DEFAULT_TIMEOUT_MS = 2_000;
/** The timeout of a read's first attempt: the client never sends a request that is made while it is disconnected. */
const READ_ATTEMPT_TIMEOUT_MS = 400;
/** A long lease has to outlast writes that are slower than the usual timeout. */
const MAX_REFRESH_TIMEOUT_MS = 5_000;

/** How many deleted keys are remembered, so that writing them again takes one request instead of three. */
const MAX_REMEMBERED_DELETIONS = 1_000;

/** Writes in flight at once. Lease refreshes are not counted and never wait. */
const MAX_CONCURRENT_WRITES = 128;
const MAX_CONCURRENT_SWEEP_WRITES = 16;

/** Far below the life of a marker, which hides a deleted value from readers with an earlier manifest. */
const MANIFEST_MAX_AGE_MS = 60_000;
const EXPIRING_MARKER = { "KV-Operation": "PURGE", "Nats-TTL": `${MARKER_TTL_MS / 1_000}s` } as const;

/**
 * Opens the topology bucket, or creates it: file storage, one revision per key, and keys that can expire and leave a
 * marker. An existing bucket without expiry is updated in place. Rejects with an error that names the remedy if the
 * bucket cannot be used.
 */
export async function openBucket(connection: NatsClient, options: BucketOptions = {}): Promise<Bucket> {
  const { name = "amqp", replicas, domain, timeout = DEFAULT_TIMEOUT_MS, send } = options;
  if (!/^[\w-]+$/.test(name)) throw new Error(`invalid bucket name: ${name}`);
  if (options.provision !== false) {
    const provisioner = new Provisioner(streamApi(connection, domain, timeout));
    const spec = { ...bucketSpec(name), replicas };
    await provisioner.create(spec);
    const { allow_msg_ttl: expires, subject_delete_marker_ttl: marks } = (await provisioner.update(spec)).config;
    // An older server silently ignores settings that it does not know.
    if (!expires || !marks) {
      throw new Error("the NATS server cannot expire single keys of a bucket; use nats-server 2.12.9 or newer");
    }
  }
  const requests = clientRequests(connection, {
    domain,
    timeout,
    repeat: withBucketErrors,
    send,
    firstAttemptMs: READ_ATTEMPT_TIMEOUT_MS,
  });
  const { consumers } = new StreamRequests(clientRequests(connection, { domain, timeout }), `KV_${name}`);
  return new KvBucket({ name, domain, stream: new StreamRequests(requests, `KV_${name}`), consumers });
}

interface KvBucketOptions {
  readonly name: string;
  readonly domain: string | undefined;
  readonly stream: StreamRequests;
  /** The watch's own requests, which follow its subscriptions. */
  readonly consumers: Consumers;
}

class KvBucket implements Bucket {
  readonly #options: KvBucketOptions;
  readonly #stream: StreamRequests;
  /** The key prefix to which this view is limited; empty for the whole bucket. */
  readonly #within: string;
  readonly #prefix: string;
  /** Where to publish to: in another domain behind its API's prefix. */
  readonly #writePrefix: string;
  /**
   * Ten thousand bindings at once must not time out in the server's queue, which would leave their outcomes unknown.
   */
  readonly #window = new Limiter(MAX_CONCURRENT_WRITES);
  /** The keys deleted last by this process, with the revisions of their markers. */
  readonly #deleted = new Map<string, number>();
  /** The view without a prefix, which keeps the manifest for all views. */
  readonly #whole: KvBucket;
  #manifest: Manifest = new Manifest({ value: undefined, revision: 0 });
  #manifestReadAt: number = Number.NEGATIVE_INFINITY;

  constructor(options: KvBucketOptions, within = "", whole?: KvBucket) {
    this.#whole = whole ?? this;
    const { name, domain, stream } = options;
    this.#options = options;
    this.#stream = stream;
    this.#within = within;
    this.#prefix = `$KV.${name}.${within}`;
    this.#writePrefix = domain === undefined ? this.#prefix : stream.requests.subject(this.#prefix);
  }

  within(prefix: string): Bucket {
    return new KvBucket(this.#options, this.#within + prefix, this.#whole);
  }

  create(key: string, value: Uint8Array, leaseCheck?: LeaseCheck): Promise<Written> {
    return this.#window.run(() => this.#put(key, value, 0, {}, { leaseCheck }));
  }

  update(key: string, value: Uint8Array, revision: number, leaseCheck?: LeaseCheck): Promise<Written> {
    return this.#window.run(() => this.#write(key, value, revision, {}, { leaseCheck }));
  }

  remove(key: string, revision: number, leaseCheck?: LeaseCheck): Promise<Written> {
    return this.#mark("DEL", key, revision, leaseCheck);
  }

  expire(key: string, revision: number): Promise<Written> {
    return this.#mark("PURGE", key, revision);
  }

  #mark(operation: "DEL" | "PURGE", key: string, revision: number, leaseCheck?: LeaseCheck): Promise<Written> {
    const marker = { "KV-Operation": operation };
    const limits = { leaseCheck };
    return this.#window.run(async () => {
      const written = await this.#write(key, new Uint8Array(), revision, marker, limits);
      if (written !== "conflict") this.#remember(key, written);
      return written;
    });
  }

  #remember(key: string, marker: number): void {
    this.#deleted.set(key, marker);
    const [oldest] = this.#deleted.keys();
    if (this.#deleted.size > MAX_REMEMBERED_DELETIONS && oldest !== undefined) this.#deleted.delete(oldest);
  }

  refresh(key: string, value: Uint8Array, revision: number, ttl: number): Promise<Written> {
    // The server counts whole seconds and cuts the rest off: 1500ms expires after one (measured on 2.15.1).
    const fields = { "Nats-TTL": `${Math.ceil(ttl / 1_000)}s` };
    return this.#put(key, value, revision, fields, { timeout: Math.min(MAX_REFRESH_TIMEOUT_MS, ttl / 4) });
  }

  async sweep(minAgeMs: number): Promise<void> {
    if (this.#whole !== this) return await this.#whole.sweep(minAgeMs);
    const previous = await this.#readManifest();
    if (Math.abs(Date.now() - previous.writtenAt) < minAgeMs) return;
    const { upTo, live, obsolete } = await takeInventory(this.#watched(), previous, () => this.#stream.info());
    if ((await this.update(MANIFEST_KEY, encodeManifest(upTo, live, Date.now()), previous.revision)) === "conflict")
      return;
    for (let at = 0; at < obsolete.length; at += MAX_CONCURRENT_SWEEP_WRITES) {
      const some = obsolete.slice(at, at + MAX_CONCURRENT_SWEEP_WRITES);
      // A key that was written after its revision was read is a conflict, and stays.
      await Promise.all(
        some.map(({ key, revision }) => this.#write(key, new Uint8Array(), revision, EXPIRING_MARKER, {})),
      );
    }
  }

  async #readManifest(): Promise<Manifest> {
    const entry = await this.#readStored(MANIFEST_KEY);
    // Rejects after a purge, while the former manifest still shows it.
    if (entry.revision === 0 && this.#manifest.revision > 0) await this.lastRevision();
    this.#manifestReadAt = performance.now();
    if (entry.revision !== this.#manifest.revision) this.#manifest = new Manifest(entry);
    return this.#manifest;
  }

  async read(key: string): Promise<Entry> {
    const whole = this.#whole;
    const entry = await this.#readStored(key);
    if (entry.value === undefined) return entry;
    if (performance.now() - whole.#manifestReadAt > MANIFEST_MAX_AGE_MS) await whole.#readManifest();
    if (!whole.#manifest.hides(entry.revision)) return entry;
    // The value may also have been replaced between the read and the manifest.
    const again = await this.#readStored(key);
    return again.revision === entry.revision ? { ...entry, value: undefined } : again;
  }

  async #readStored(key: string): Promise<Entry> {
    const found = await this.#stream.get({ last_by_subj: this.#prefix + key });
    if (found === undefined) return { key, value: undefined, revision: 0 };
    const gone = isGoneBlock(found.head.toString("latin1"));
    return { key, value: gone ? undefined : found.payload, revision: found.sequence };
  }

  /**
   * Reads the bucket's last revision.
   * Rejects if the bucket was purged, so that no reader takes its queues for deleted. Only a purge removes the
   * manifest.
   */
  async lastRevision(): Promise<number> {
    const whole = this.#whole;
    const { state } = await this.#stream.info();
    const { revision } = whole.#manifest;
    if (revision > 0 && revision < state.first_seq && (await whole.#readStored(MANIFEST_KEY)).revision === 0)
      throw new Error(
        `the bucket ${this.#options.name} was purged, which removed the records of all queues: ` +
          "copy their messages out of the stream, then restore a backup or restart the gateways",
      );
    return state.last_seq;
  }

  async #holdsAbove(revision: number): Promise<boolean> {
    // Read before the search: a deposed leader may step down right after it has answered.
    const info = await this.#stream.info();
    const found = await this.#stream.nextAbove(`${this.#prefix}>`, revision);
    return found !== undefined || (info.state.last_seq > revision && mayHaveDeposedLeader(info));
  }

  watch(listener: BucketListener): Promise<Watch> {
    return new BucketWatch(this.#watched(), listener).start();
  }

  #watched(): Watched {
    const whole = this.#whole;
    return {
      connection: this.#stream.requests.connection.client,
      consumers: this.#options.consumers,
      prefix: this.#prefix,
      created: async () => (await this.#stream.info()).created,
      lastRevision: () => this.lastRevision(),
      holdsAbove: (revision: number) => this.#holdsAbove(revision),
      prepare: () => whole.#readManifest(),
      accepts: (key, revision, { headers, data: value }) => {
        if (whole === this && key === MANIFEST_KEY && revision > this.#manifest.revision)
          this.#manifest = new Manifest({ value, revision });
        return !whole.#manifest.hides(revision) || isGone(headers);
      },
    };
  }

  /** With `revision` 0, also writes over the marker of a deleted or expired key. */
  async #put(
    key: string,
    value: Uint8Array,
    revision: number,
    fields: Readonly<Record<string, string>>,
    limits: WriteOptions,
  ): Promise<Written> {
    const marker = this.#deleted.get(key) ?? 0;
    this.#deleted.delete(key);
    const written = await this.#write(key, value, revision === 0 ? marker : revision, fields, limits);
    if (written !== "conflict" || revision > 0) return written;
    // A sweep may replace the marker in between, once.
    for (let attempt = 0; attempt < 2; attempt++) {
      const present = await this.read(key);
      if (present.value !== undefined) break;
      const again = await this.#write(key, value, present.revision, fields, limits);
      if (again !== "conflict") return again;
    }
    return "conflict";
  }

  async #write(
    key: string,
    value: Uint8Array,
    revision: number,
    fields: Readonly<Record<string, string>>,
    limits: WriteOptions,
  ): Promise<Written> {
    const headers = { "Nats-Expected-Last-Subject-Sequence": String(revision), ...fields };
    const writing = this.#stream.requests.publish(this.#writePrefix + key, value, { ...limits, headers });
    return (await unless(writing, Code.wrongSequence)) ?? "conflict";
  }
}
