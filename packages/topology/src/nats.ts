/**
 * The topology bucket on JetStream's key-value store: created or checked, read and written.
 *
 * Writes are plain publishes to the bucket's stream: the client's `update` sets no time to live, and its `create` may read a
 * stale replica. Only this file and those of nats/ know the NATS client.
 */
import { type JetStreamManager, jetstream, type StreamInfo } from "@nats-io/jetstream";
import type { NatsConnection } from "@nats-io/nats-core";
import type { Bucket, BucketListener, Entry, LeaseCheck, Watch, Written } from "./bucket.ts";
import {
  ApiError,
  ERROR,
  isGone,
  isGoneBlock,
  type RequestLimits,
  request,
  type SendRequest,
  sendBy,
  streamApi,
} from "./nats/api.ts";
import { encodeManifest, MANIFEST_KEY, Manifest } from "./nats/manifest.ts";
import { mayHaveDeposedLeader, type StreamLeadership } from "./nats/quorum.ts";
import { takeInventory } from "./nats/sweep.ts";
import { BucketWatch, type Watched } from "./nats/watch.ts";
import { Window } from "./nats/window.ts";
import { bucketSpec, MARKER_TTL_MS } from "./provision/bucket-spec.ts";
import { Provisioner } from "./provision/provisioner.ts";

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
 * Opens the topology bucket, or creates it: file storage, one revision per key, and keys that can expire and leave a marker. An
 * existing bucket without expiry is updated in place. Rejects with an error that names the remedy if the bucket cannot be used.
 */
export async function openBucket(connection: NatsConnection, options: BucketOptions = {}): Promise<Bucket> {
  const { name = "amqp", replicas, domain, timeout = DEFAULT_TIMEOUT_MS, send = sendBy(connection) } = options;
  if (!/^[\w-]+$/.test(name)) throw new Error(`invalid bucket name: ${name}`);
  const client = jetstream(connection, { timeout, ...(domain === undefined ? {} : { domain }) });
  const manager = await client.jetstreamManager();
  if (options.provision !== false) {
    const provisioner = new Provisioner(streamApi(connection, domain, timeout));
    const spec = { ...bucketSpec(name), replicas };
    await provisioner.create(spec);
    const { allow_msg_ttl: expires, subject_delete_marker_ttl: marks } = (await provisioner.update(spec)).config;
    // An older server silently ignores settings that it does not know.
    if (!expires || !marks) {
      throw new Error("the NATS server cannot expire single keys of a bucket; use nats-server 2.12.5 or newer");
    }
  }
  return new KvBucket(connection, manager, client.apiPrefix, { name, timeout, send });
}

interface KvBucketOptions {
  readonly name: string;
  readonly timeout: number;
  readonly send: SendRequest;
}

class KvBucket implements Bucket {
  readonly #connection: NatsConnection;
  readonly #manager: JetStreamManager;
  readonly #api: string;
  readonly #options: KvBucketOptions;
  readonly #stream: string;
  /** The key prefix to which this view is limited; empty for the whole bucket. */
  readonly #within: string;
  readonly #prefix: string;
  /** Where to publish to: in another domain behind its API's prefix. */
  readonly #writePrefix: string;
  readonly #window = new Window(MAX_CONCURRENT_WRITES);
  /** The keys deleted last by this process, with the revisions of their markers. */
  readonly #deleted = new Map<string, number>();
  /** The view without a prefix, which keeps the manifest for all views. */
  readonly #whole: KvBucket;
  #manifest: Manifest = new Manifest({ value: undefined, revision: 0 });
  #manifestReadAt: number = Number.NEGATIVE_INFINITY;

  constructor(
    connection: NatsConnection,
    manager: JetStreamManager,
    api: string,
    options: KvBucketOptions,
    within = "",
    whole?: KvBucket,
  ) {
    this.#whole = whole ?? this;
    const { name } = options;
    this.#connection = connection;
    this.#manager = manager;
    this.#api = api;
    this.#options = options;
    this.#stream = `KV_${name}`;
    this.#within = within;
    this.#prefix = `$KV.${name}.${within}`;
    this.#writePrefix = api === "$JS.API" ? this.#prefix : `${api}.${this.#prefix}`;
  }

  within(prefix: string): Bucket {
    const inner = this.#within + prefix;
    return new KvBucket(this.#connection, this.#manager, this.#api, this.#options, inner, this.#whole);
  }

  create(key: string, value: Uint8Array, leaseCheck?: LeaseCheck): Promise<Written> {
    return this.#window.run(() => this.#put(key, value, 0, {}, { ...this.#options, leaseCheck }));
  }

  update(key: string, value: Uint8Array, revision: number, leaseCheck?: LeaseCheck): Promise<Written> {
    return this.#window.run(() => this.#write(key, value, revision, {}, { ...this.#options, leaseCheck }));
  }

  remove(key: string, revision: number, leaseCheck?: LeaseCheck): Promise<Written> {
    return this.#mark("DEL", key, revision, leaseCheck);
  }

  expire(key: string, revision: number): Promise<Written> {
    return this.#mark("PURGE", key, revision);
  }

  #mark(operation: "DEL" | "PURGE", key: string, revision: number, leaseCheck?: LeaseCheck): Promise<Written> {
    const marker = { "KV-Operation": operation };
    const limits = { ...this.#options, leaseCheck };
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
    const { upTo, live, obsolete } = await takeInventory(this.#watched(), previous, () => this.#info());
    if ((await this.update(MANIFEST_KEY, encodeManifest(upTo, live, Date.now()), previous.revision)) === "conflict")
      return;
    for (let at = 0; at < obsolete.length; at += MAX_CONCURRENT_SWEEP_WRITES) {
      const some = obsolete.slice(at, at + MAX_CONCURRENT_SWEEP_WRITES);
      // A key that was written meanwhile is a conflict, and stays.
      await Promise.all(
        some.map(({ key, revision }) => this.#write(key, new Uint8Array(), revision, EXPIRING_MARKER, this.#options)),
      );
    }
  }

  async #readManifest(): Promise<Manifest> {
    const entry = await this.#readStored(MANIFEST_KEY);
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
    const found = await this.#message({ last_by_subj: this.#prefix + key });
    if (found === undefined) return { key, value: undefined, revision: 0 };
    const gone = isGoneBlock(Buffer.from(found.hdrs ?? "", "base64").toString("latin1"));
    return { key, value: gone ? undefined : Buffer.from(found.data ?? "", "base64"), revision: found.seq };
  }

  async lastRevision(): Promise<number> {
    return (await this.#info()).state.last_seq;
  }

  async #holdsAbove(revision: number): Promise<boolean> {
    // Read before the search: a deposed leader may step down right after it has answered.
    const info = await this.#info();
    const found = await this.#message({ seq: revision + 1, next_by_subj: `${this.#prefix}>` });
    return found !== undefined || (info.state.last_seq > revision && mayHaveDeposedLeader(info));
  }

  async #info(): Promise<StreamInfo & StreamLeadership> {
    const subject = `${this.#api}.STREAM.INFO.${this.#stream}`;
    return await request<StreamInfo & StreamLeadership>(this.#options.send, subject, "", {
      ...this.#options,
      isRead: true,
    });
  }

  watch(listener: BucketListener): Promise<Watch> {
    return new BucketWatch(this.#watched(), listener).start();
  }

  #watched(): Watched {
    const whole = this.#whole;
    return {
      connection: this.#connection,
      manager: this.#manager,
      stream: this.#stream,
      prefix: this.#prefix,
      created: async () => (await this.#info()).created,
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
    limits: RequestLimits,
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
    limits: RequestLimits,
  ): Promise<Written> {
    const headers = { "Nats-Expected-Last-Subject-Sequence": String(revision), ...fields };
    try {
      const options = { ...limits, headers };
      return (await request<{ seq: number }>(this.#options.send, this.#writePrefix + key, value, options)).seq;
    } catch (error) {
      if (error instanceof ApiError && CONFLICTS.has(error.code)) return "conflict";
      throw error;
    }
  }

  /** A stored message as the stream's leader has it; direct gets would ask any replica. */
  async #message(what: object): Promise<{ seq: number; hdrs?: string; data?: string } | undefined> {
    const subject = `${this.#api}.STREAM.MSG.GET.${this.#stream}`;
    try {
      const options = { ...this.#options, isRead: true };
      const answer = await request<{ message: { seq: number; hdrs?: string; data?: string } }>(
        this.#options.send,
        subject,
        JSON.stringify(what),
        options,
      );
      return answer.message;
    } catch (error) {
      if (error instanceof ApiError && error.code === ERROR.noMessage) return undefined;
      throw error;
    }
  }
}

const CONFLICTS: ReadonlySet<number> = new Set([ERROR.wrongLastSequence, ERROR.wrongLastSequenceUnknown]);
