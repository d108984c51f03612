// Locks that no JetStream consumer tracks: on sessions, and on deferred messages, which are received by sequence number. A
// lease is a stream message that is written only if absent, so by one replica, and that expires with the lock.
import { ttlHeader } from "../nats/batches.ts";
import type { Store } from "../nats/store.ts";

/** A lease outlasts its lock by this margin, because the holder relies on the lock until its end. */
export const LEASE_MARGIN_MS = 1_000;

export class Leases {
  readonly #store: Store;
  readonly #subject: string;
  readonly #durationMs: () => number;
  /** The sequence of each lease that is held here. */
  readonly #held: Map<string, number> = new Map<string, number>();

  constructor(store: Store, subject: string, durationMs: () => number) {
    this.#store = store;
    this.#subject = subject;
    this.#durationMs = durationMs;
  }

  /** False if another client holds the lease. */
  async take(key: string | number): Promise<boolean> {
    return await this.#write(`${key}`, 0);
  }

  /** False if the lease has ended. */
  async renew(key: string | number): Promise<boolean> {
    const last = this.#held.get(`${key}`);
    return last !== undefined && (await this.#write(`${key}`, last));
  }

  /** The keys of the current leases of all replicas. */
  async list(): Promise<ReadonlySet<string>> {
    const subjects = await this.#store.subjects(`${this.#subject}.*`);
    return new Set([...subjects.keys()].map((subject) => subject.slice(this.#subject.length + 1)));
  }

  async end(key: string | number): Promise<void> {
    const last = this.#held.get(`${key}`);
    if (last === undefined) return;
    this.#held.delete(`${key}`);
    // Purge only up to this replica's write: the lease may have expired and been taken by another replica.
    await this.#store.purge(`${this.#subject}.${key}`, last + 1);
  }

  async #write(key: string, last: number): Promise<boolean> {
    const headers = {
      "Nats-Expected-Last-Subject-Sequence": String(last),
      "Nats-TTL": ttlHeader(this.#durationMs() + LEASE_MARGIN_MS),
    };
    const payload = new Uint8Array(0);
    const written = await this.#store.append([{ subject: `${this.#subject}.${key}`, headers, payload }]);
    if (written === undefined) return false;
    this.#held.set(key, written);
    return true;
  }
}
