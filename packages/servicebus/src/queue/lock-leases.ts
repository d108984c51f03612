// Nothing deletes a lease. It names the version of its message's record, so any settlement voids it. A reader must ask
// the gateways first: a stopping gateway stores its leases before it stops answering.

import { type NewMessage, toLatest } from "../nats/batches.ts";
import type { Store } from "../nats/store.ts";
import type { HeldMessage } from "./held-message.ts";
import { LEASE_MARGIN_MS } from "./leases.ts";
import type { MessageRecord, Records } from "./records.ts";

/** A lease stays this long after its lock has ended, so that the next delivery can count the failed one. */
const RETENTION_MS = 60_000;

interface LeaseFields {
  /** The lock token in hex. */
  readonly token: string;
  /** The end of the lock, by the stream's clock. */
  readonly until: number;
  readonly recordVersion: number;
}

interface Lease extends LeaseFields {
  /** The lease's own stream sequence. */
  readonly version: number;
}

/** The lock on a message that has not been settled since. */
export interface LeasedLock extends Pick<LeaseFields, "token" | "recordVersion"> {
  readonly hasExpired: boolean;
}

export class LockLeases {
  readonly #store: Store;
  readonly #subject: string;
  readonly #records: Records;

  constructor(store: Store, subject: string, records: Records) {
    this.#store = store;
    this.#subject = subject;
    this.#records = records;
  }

  /** Stores or replaces the lease of a lock that ends at `until`, by the monotonic clock. */
  async write(held: HeldMessage, until: number): Promise<void> {
    await this.#store.append([this.#toMessage(held, until)], { kind: "record", before: until });
  }

  /** Stores the leases of a stopping gateway. */
  async writeAll(locks: readonly HeldMessage[]): Promise<void> {
    await Promise.all(locks.map((held) => this.#store.append([this.#toMessage(held, held.until)], { kind: "upkeep" })));
  }

  /** Reads the message's lease; undefined if there is none, or a settlement has voided it. */
  async find(sequence: number): Promise<LeasedLock | undefined> {
    const lease = await this.#read(sequence);
    if (lease === undefined || isSettledSince(await this.#records.read(sequence), lease)) return undefined;
    const { token, recordVersion, until } = lease;
    return { token, recordVersion, hasExpired: this.#store.clock.now() >= until + LEASE_MARGIN_MS };
  }

  /** The messages among these that a lease hides. */
  async lockedAmong(sequences: readonly number[]): Promise<readonly number[]> {
    if (sequences.length === 0) return [];
    const subjects = await this.#store.subjects(`${this.#subject}.*`);
    const leased = sequences.filter((sequence) => subjects.has(`${this.#subject}.${sequence}`));
    const locks = await Promise.all(leased.map((sequence) => this.find(sequence)));
    return leased.filter((_, index) => locks[index]?.hasExpired === false);
  }

  /**
   * Whether another gateway has stored the latest lease of this lock or of a later one, and so decides when it ends.
   */
  async isTakenOver(held: HeldMessage): Promise<boolean> {
    const lease = await this.#read(held.sequence);
    if (lease === undefined || lease.version === held.leaseVersion) return false;
    return lease.token === held.token.toString("hex") || lease.recordVersion > held.recordVersion;
  }

  async #read(sequence: number): Promise<Lease | undefined> {
    const stored = await this.#store.get({ last_by_subj: `${this.#subject}.${sequence}` });
    const fields = stored && decode(stored.payload);
    return stored && fields && { ...fields, version: stored.sequence };
  }

  /** From this call on, each renewal of the lock renews its lease too. */
  #toMessage(held: HeldMessage, until: number): NewMessage {
    held.leaseVersion ??= 0;
    const text = `${held.token.toString("hex")} ${Math.ceil(this.#store.clock.at(until))} ${held.recordVersion}`;
    return {
      ...toLatest(`${this.#subject}.${held.sequence}`, Buffer.from(text), until - performance.now() + RETENTION_MS),
      onStored: (version) => {
        held.leaseVersion = version;
      },
    };
  }
}

/** Whether the record shows a settlement since the lock began. An intent is none yet. */
export function isSettledSince(record: MessageRecord | undefined, lock: Pick<LeaseFields, "recordVersion">): boolean {
  return record !== undefined && record.isIntent !== true && (record.version ?? 0) > lock.recordVersion;
}

/** Returns undefined for the message of another NATS client. */
function decode(payload: Uint8Array): LeaseFields | undefined {
  const [, token, until, recordVersion] = /^(\w+) (\d+) (\d+)/.exec(Buffer.from(payload).toString()) ?? [];
  return token === undefined ? undefined : { token, until: Number(until), recordVersion: Number(recordVersion) };
}
