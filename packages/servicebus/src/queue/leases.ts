// Locks that no JetStream consumer tracks: on sessions, and on deferred messages, which are received by sequence
// number. A lease is a stream message that is written only if absent, so by one gateway, and that expires with the
// lock. Its payload is a token of its holder, by which a write whose answer was lost is recognised.

import { randomBytes } from "node:crypto";
import { isUnanswered } from "@amqp/core/ports";
import type { StoredMessage } from "@amqp/jetstream";
import { TaskStatus } from "@amqp/jetstream/util";
import { backoffMs, KeyedMutex } from "@amqp/util";
import { type NewMessage, replacing, ttlHeader } from "../nats/batches.ts";
import type { Store } from "../nats/store.ts";

/**
 * A lease outlasts its lock by this margin, because the holder relies on the lock until its end. A larger margin
 * tolerates longer delays, and keeps a crashed holder's lock longer.
 */
export const LEASE_MARGIN_MS = 1_000;

const TOKEN_BYTES = 12;
/** Shorter delays free an unused lease sooner, and cost more reads. */
const CLEANUP_BACKOFF = { delayMs: 100, maxDelayMs: 2_000 } as const;

interface Lease extends Pick<StoredMessage, "sequence" | "payload"> {
  /** A write that expects this sequence was not answered. It may be stored, now or later. */
  isInDoubt?: boolean;
}

/** A write that adds these headers to a message. */
export type FencedWrite<T> = (condition: NewMessage["headers"]) => Promise<T>;

export class Leases {
  readonly #store: Store;
  readonly #subject: string;
  readonly #durationMs: () => number;
  /** The leases that are held here. */
  readonly #held: Map<string, Lease> = new Map();
  /** Serialises the writes of each lease, because each expects the sequence of the previous one. */
  readonly #writes: KeyedMutex = new KeyedMutex();

  constructor(store: Store, subject: string, durationMs: () => number) {
    this.#store = store;
    this.#subject = subject;
    this.#durationMs = durationMs;
  }

  /**
   * Takes a lease, or resolves to false if another client holds it. With `token`, another gateway can {@link adopt} it.
   */
  take(key: string | number, token: Uint8Array = randomBytes(TOKEN_BYTES)): Promise<boolean> {
    const lease: Lease = { sequence: 0, payload: token };
    return this.#writes.run(`${key}`, async () => {
      try {
        return await this.#write(`${key}`, lease);
      } finally {
        if (lease.isInDoubt === true) void this.#cleanUp(`${key}`, token);
      }
    });
  }

  /** Continues a lease of another gateway; false if it has ended, or was taken with another token. */
  async adopt(key: number, token: Uint8Array): Promise<boolean> {
    const lease = await this.#read(`${key}`, token);
    return lease !== undefined && (await this.#write(`${key}`, lease));
  }

  /** Forgets a held lease if another gateway has written it since, and resolves to whether that is so. */
  async yieldIfTakenOver(key: number): Promise<boolean> {
    const lease = this.#held.get(`${key}`);
    const stored = await this.#store.get({ last_by_subj: `${this.#subject}.${key}` });
    if (stored === undefined || stored.sequence === lease?.sequence) return false;
    if (this.#held.get(`${key}`) === lease) this.#held.delete(`${key}`);
    return true;
  }

  /** Extends a lease, or resolves to false if it has ended. Concurrent renewals share a write. */
  renew(key: string | number): Promise<boolean> {
    return this.#writes.batch(`${key}`, `${key}`, this.#renew);
  }

  readonly #renew = async (keys: readonly string[]): Promise<readonly boolean[]> => {
    const [key = ""] = keys;
    const isRenewed = await this.#extend(key);
    return keys.map(() => isRenewed);
  };

  /** Writes a held lease again. Afterwards its sequence is known, and no earlier write can be stored. */
  async #extend(key: string): Promise<boolean> {
    const lease = this.#held.get(key);
    if (lease === undefined) return false;
    if (await this.#write(key, lease)) return true;
    // An unanswered write was stored, or the client has renewed through another gateway.
    const stored = await this.#read(key, lease.payload);
    return stored !== undefined && (await this.#write(key, stored));
  }

  /**
   * Runs a write with the headers that make NATS refuse it once the lease has ended, however late it arrives. Renewals
   * wait for it, because they change the lease's sequence. Undefined if the lease has already ended.
   */
  fence<T>(key: string, write: FencedWrite<T>): Promise<T | undefined> {
    return this.#writes.run(key, async () => {
      if (this.#held.get(key)?.isInDoubt === true && !(await this.#extend(key))) return undefined;
      const lease = this.#held.get(key);
      if (lease === undefined) return undefined;
      return await write({
        "Nats-Expected-Last-Subject-Sequence": String(lease.sequence),
        "Nats-Expected-Last-Subject-Sequence-Subject": `${this.#subject}.${key}`,
      });
    });
  }

  /** The keys of the current leases of all gateways. */
  async list(): Promise<ReadonlySet<string>> {
    const subjects = await this.#store.subjects(`${this.#subject}.*`);
    return new Set(subjects.keys().map((subject) => subject.slice(this.#subject.length + 1)));
  }

  end(key: string | number): Promise<void> {
    return this.#writes.run(`${key}`, async () => {
      const lease = this.#held.get(`${key}`);
      if (lease === undefined) return;
      this.#held.delete(`${key}`);
      try {
        // Purges the known write first, so that NATS refuses a renewal that is still in flight.
        await this.#purge(`${key}`, lease);
        if (lease.isInDoubt === true) await this.#purgeIfOwn(`${key}`, lease.payload);
      } catch (error) {
        void this.#cleanUp(`${key}`, lease.payload);
        throw error;
      }
    });
  }

  /**
   * Removes a lease that no client holds. Its write may still arrive, so this looks for it during one lock duration.
   * Never rejects.
   */
  async #cleanUp(key: string, token: Uint8Array): Promise<void> {
    const { lifetime, log } = this.#store;
    const status = new TaskStatus({ name: "servicebus-lease", failure: "an unused lock could not be removed", log });
    const deadline = performance.now() + this.#durationMs();
    for (let attempts = 1; !lifetime.hasEnded && performance.now() < deadline; attempts++) {
      try {
        // Holds the mutex, so that the client's next attempt finds the lease removed.
        if (await this.#writes.run(key, () => this.#purgeIfOwn(key, token))) return;
      } catch (error) {
        status.failed(error);
      }
      await lifetime.sleep(backoffMs(CLEANUP_BACKOFF, attempts));
    }
  }

  async #purgeIfOwn(key: string, token: Uint8Array): Promise<boolean> {
    const stored = await this.#read(key, token);
    if (stored !== undefined) await this.#purge(key, stored);
    return stored !== undefined;
  }

  /** Purges only up to this write: the lease may have expired and been taken by another gateway. */
  #purge(key: string, { sequence }: Lease): Promise<void> {
    return this.#store.purge(`${this.#subject}.${key}`, sequence + 1);
  }

  /** The stored lease, if it has this token. */
  async #read(key: string, token: Uint8Array): Promise<Lease | undefined> {
    const stored = await this.#store.get({ last_by_subj: `${this.#subject}.${key}` });
    return stored !== undefined && Buffer.compare(stored.payload, token) === 0
      ? { sequence: stored.sequence, payload: token }
      : undefined;
  }

  async #write(key: string, lease: Lease): Promise<boolean> {
    const { sequence, payload } = lease;
    const headers = { ...replacing(sequence), "Nats-TTL": ttlHeader(this.#durationMs() + LEASE_MARGIN_MS) };
    const written = await this.#store
      .append([{ subject: `${this.#subject}.${key}`, headers, payload }], { kind: "record" })
      .catch((error: unknown) => {
        if (isUnanswered(error)) lease.isInDoubt = true;
        throw error;
      });
    if (written === undefined) return false;
    this.#held.set(key, { sequence: written, payload });
    return true;
  }
}
