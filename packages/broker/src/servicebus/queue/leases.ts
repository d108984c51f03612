// Locks that no consumer keeps: on deferred messages, which are received by their sequence numbers, and on sessions. A lease is a
// message of its own in the stream, which only one replica can write while there is none, and which expires with the lock.
import { ttlHeader } from "../nats/batches.ts";
import type { Store } from "../nats/store.ts";

/** A lease ends later than the lock by this, since its holder relies on the lock. Milliseconds. */
export const LEASE_MARGIN = 1_000;

export class Leases {
  readonly #store: Store;
  readonly #subject: string;
  readonly #duration: () => number;
  /** The sequence of each lease that is held here. */
  readonly #held: Map<string, number> = new Map<string, number>();

  constructor(store: Store, subject: string, duration: () => number) {
    this.#store = store;
    this.#subject = subject;
    this.#duration = duration;
  }

  /** False where another client has it. */
  async take(of: string | number): Promise<boolean> {
    return await this.#write(`${of}`, 0);
  }

  /** False where it has ended. */
  async renew(of: string | number): Promise<boolean> {
    const last = this.#held.get(`${of}`);
    return last !== undefined && (await this.#write(`${of}`, last));
  }

  /** What is held now, here or elsewhere. */
  async list(): Promise<ReadonlySet<string>> {
    const subjects = await this.#store.subjects(`${this.#subject}.*`);
    return new Set([...subjects.keys()].map((subject) => subject.slice(this.#subject.length + 1)));
  }

  async end(of: string | number): Promise<void> {
    const last = this.#held.get(`${of}`);
    if (last === undefined) return;
    this.#held.delete(`${of}`);
    // It may have expired, and be another replica's by now.
    await this.#store.purge(`${this.#subject}.${of}`, last + 1);
  }

  async #write(of: string, last: number): Promise<boolean> {
    const headers = {
      "Nats-Expected-Last-Subject-Sequence": String(last),
      "Nats-TTL": ttlHeader(this.#duration() + LEASE_MARGIN),
    };
    const payload = new Uint8Array(0);
    const written = await this.#store.append([{ subject: `${this.#subject}.${of}`, headers, payload }]);
    if (written === undefined) return false;
    this.#held.set(of, written);
    return true;
  }
}
