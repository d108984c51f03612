// Continues a message's lock on this gateway, when its client presents a token that another gateway has issued.

import type { Message } from "@amqp/codec10";
import { KeyedMutex } from "@amqp/util";
import { readMessage } from "../message.ts";
import { UNTIL_LEASE_ENDS } from "../nats/announcements.ts";
import { silentHolder, unconfirmedRenewal } from "../nats/holders.ts";
import { hasStamp, sequenceOf, stampOf } from "../nats/lock-tokens.ts";
import type { Store } from "../nats/store.ts";
import { HeldMessage, type SourceQueue } from "./held-message.ts";
import type { LeasedLock } from "./lock-leases.ts";
import type { MessageRecord } from "./records.ts";
import type { PlannedQueue } from "./settlement-plans.ts";

/** The members of `Queue` that an adoption uses. */
interface AdoptingQueue extends PlannedQueue, SourceQueue {
  open(): Promise<void>;
  find(token: Uint8Array): HeldMessage | undefined;
  hold(held: HeldMessage, since: number): void;
  mayBeHeld(sequences: readonly number[]): Promise<ReadonlySet<number>>;
  isExpired(message: Message, time: number): boolean;
  deliveriesOf(message: Message, record: MessageRecord | undefined): number;
}

/** The private state of a queue that an adoption needs. */
interface QueueParts {
  readonly consumer: string;
  readonly holders: Map<number, HeldMessage>;
  holds(sequence: number, otherDelivery: number, recordVersion: number): boolean;
  findLeasedLock(sequence: number): Promise<LeasedLock | undefined>;
}

type Handover = { readonly isHandedOver?: boolean };

export class Adoptions {
  readonly #queue: AdoptingQueue;
  readonly #store: Store;
  readonly #parts: QueueParts;
  readonly #turns: KeyedMutex = new KeyedMutex();

  constructor(queue: AdoptingQueue, store: Store, parts: QueueParts) {
    this.#queue = queue;
    this.#store = store;
    this.#parts = parts;
  }

  /**
   * Continues a lock whose gateway has ended or handed it over, for another lock duration. Undefined if the message was
   * settled or abandoned since, a settlement with this token has failed, or another client holds the message.
   */
  adopt(token: Buffer, handover: Handover = {}): Promise<HeldMessage | undefined> {
    return this.#turns.run(
      `${sequenceOf(token)}`,
      async () => this.#queue.find(token) ?? (await this.#adopt(token, handover)),
    );
  }

  /** Finds a lock of this gateway. An adoption that is under way already keeps the others off, so it is awaited. */
  find(token: Buffer): Promise<HeldMessage | undefined> {
    return this.#turns.run(`${sequenceOf(token)}`, async () => this.#queue.find(token));
  }

  async #adopt(token: Buffer, { isHandedOver }: Handover): Promise<HeldMessage | undefined> {
    const queue = this.#queue;
    const sequence = sequenceOf(token);
    const stored = sequence === 0 ? undefined : await this.#store.get({ seq: sequence });
    if (stored?.subject !== queue.active) return undefined;
    const record = await queue.records.read(sequence);
    const isDeferred = record?.state === "deferred";
    const state = await this.#store.voidedTokens.stateOf(token);
    if (state === "void") return undefined;
    const isDoubtful = state === "doubtful" && !isDeferred && !isHandedOver;
    // A refused commit leaves its intent, but may end no lock. Only the lease still knows the version that the token
    // names.
    const needsLease = isDoubtful || (record?.isIntent === true && !isDeferred);
    const leased = needsLease ? await queue.lockLeases.find(sequence) : undefined;
    const isLeased = leased?.hasExpired === false && leased.token === token.toString("hex");
    if (isDoubtful && !isLeased) return undefined;
    const version = isLeased ? leased.recordVersion : (record?.version ?? 0);
    if (record?.state === "moved" || !hasStamp(token, isDeferred ? 0 : stampOf(stored.time, version))) return undefined;
    const message = readMessage(stored.payload);
    const isExpired = !isDeferred && queue.isExpired(message, stored.time);
    // Once its lock has ended, a sweep may be removing an expired message.
    if (isExpired && !isHandedOver && !(await queue.mayBeHeld([sequence])).has(sequence)) return undefined;
    const since = performance.now();
    const deliveryCount = queue.deliveriesOf(message, record);
    const held = new HeldMessage(queue, sequence, deliveryCount, undefined, since, token);
    held.recordVersion = version;
    let isAdopted = false;
    try {
      isAdopted =
        (await (isDeferred ? queue.leases.adopt(sequence, token) : this.#claim(held))) &&
        // Another holder may have settled the message since the first reads.
        (await queue.records.read(sequence))?.version === record?.version &&
        (await this.#store.get({ seq: sequence })) !== undefined &&
        (await this.#store.voidedTokens.stateOf(token)) !== "void" &&
        held.run === queue.run;
    } finally {
      if (isAdopted) queue.hold(held, since);
      else if (this.#parts.holders.get(sequence) === held) this.#parts.holders.delete(sequence);
    }
    return isAdopted ? held : undefined;
  }

  /**
   * Registers as the holder of a pending delivery before it asks the other gateways, so that at most one of them
   * succeeds.
   */
  async #claim(held: HeldMessage): Promise<boolean> {
    const queue = this.#queue;
    const { consumers, holders } = this.#store;
    const { sequence, recordVersion } = held;
    await queue.open();
    const { first, last, ackSubjectOf } = await consumers.pendingRange(this.#parts.consumer);
    if (sequence < first || sequence > last || this.#parts.holds(sequence, 0, recordVersion)) return false;
    held.ackSubject = ackSubjectOf(sequence);
    this.#parts.holders.set(sequence, held);
    const elsewhere = await holders.heldByOthers(queue.subject, [sequence], UNTIL_LEASE_ENDS, recordVersion);
    if (elsewhere === undefined) throw silentHolder();
    if (elsewhere.size > 0) return false;
    const leased = await this.#parts.findLeasedLock(sequence);
    if (leased?.hasExpired === false && leased.token !== held.token.toString("hex")) return false;
    if (!(await consumers.renew(held.ackSubject))) throw unconfirmedRenewal();
    await queue.lockLeases.write(held, held.until);
    return true;
  }
}
