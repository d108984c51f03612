/**
 * Where each unsettled message of a queue is: ready, held by a gateway, or becoming a dead letter. These are the only transitions
 * of an entry; `queue-state.ts` decides which to make.
 */
import type { Settlement } from "../../ports/jetstream.ts";
import type { DeathReason } from "../../ports/message.ts";
import { bytesOf, type Message } from "../protocol.ts";
import type { Consumers } from "./consumers.ts";
import type { Consumer, Entry, Gateway } from "./entities.ts";
import type { RecentAcks } from "./recent-acks.ts";

/** Above this size, a queue keeps only the sequences of further messages, and reads them again when they are due. */
const MAX_CACHED_BYTES: number = 32 * 1024 * 1024;
/** The objects of one message. */
const MESSAGE_OVERHEAD_BYTES = 512;

export interface StorageEffects {
  settle(entry: Entry, how: Settlement): void;
  /** To be followed by {@link Ledger.remove} when the dead letter is stored. */
  deadLetter(entry: Entry, reason: DeathReason): void;
}

export class Ledger {
  readonly entries: Map<number, Entry> = new Map();
  /** Entries whose dead letters are not stored yet. */
  dying: number = 0;
  removed: number = 0;
  /** Some message has not fitted the memory budget. */
  hasEvicted: boolean = false;
  readonly #consumers: Consumers;
  readonly #acks: RecentAcks;
  readonly #effects: StorageEffects;
  #cachedBytes = 0;

  constructor(consumers: Consumers, acks: RecentAcks, effects: StorageEffects) {
    this.#consumers = consumers;
    this.#acks = acks;
    this.#effects = effects;
  }

  /** A new entry is ready. */
  add(entry: Entry): void {
    this.entries.set(entry.sequence, entry);
    entry.level.ready.add(entry);
  }

  has(entry: Entry): boolean {
    return this.entries.get(entry.sequence) === entry;
  }

  /** Keeps the message if the budget allows it, or if it `isDue`. */
  cache(entry: Entry, message: Message, isDue: boolean = false): void {
    // The client of a local gateway has the same bytes, which count against that gateway's budget.
    const bytes = entry.holder?.isRemote === false ? 0 : bytesOf(message) + MESSAGE_OVERHEAD_BYTES;
    this.#cachedBytes -= entry.cachedBytes;
    const fits = isDue || bytes === 0 || this.#cachedBytes + bytes <= MAX_CACHED_BYTES;
    this.hasEvicted ||= !fits;
    entry.message = fits ? message : undefined;
    entry.cachedBytes = fits ? bytes : 0;
    this.#cachedBytes += entry.cachedBytes;
  }

  /** The entry has left the ready list. */
  hold(entry: Entry, gateway: Gateway, consumer: Consumer | undefined): void {
    entry.holder = gateway;
    entry.consumer = consumer;
    gateway.held++;
    if (consumer !== undefined) this.#consumers.delivered(consumer, entry);
    if (entry.message !== undefined) this.cache(entry, entry.message);
  }

  /** Takes the entry from its holder or from the ready list. */
  withdraw(entry: Entry): void {
    const { holder, consumer } = entry;
    if (entry.isReady) entry.level.ready.remove(entry);
    if (holder !== undefined) holder.held--;
    if (consumer !== undefined) this.#consumers.settled(consumer, entry);
    entry.holder = undefined;
    entry.consumer = undefined;
  }

  /** A held entry returns to its position. */
  restore(entry: Entry): void {
    this.withdraw(entry);
    entry.isReturned = true;
    if (entry.message !== undefined) this.cache(entry, entry.message);
    entry.level.ready.add(entry);
  }

  /** A withdrawn entry is removed when its dead letter is stored. One that has not arrived may have been removed already. */
  kill(entry: Entry, reason: DeathReason): void {
    entry.death = reason;
    this.dying++;
    if (entry.ackSubject !== undefined) this.#effects.deadLetter(entry, reason);
  }

  /** Removes a withdrawn or dying entry from the queue. */
  remove(entry: Entry, how: "ack" | "term"): void {
    this.forget(entry);
    this.removed++;
    this.#acks.add(entry.sequence, this.entries.size);
    if (entry.level.isSynced) this.#effects.settle(entry, how);
    else entry.level.deferred.push({ entry, how });
  }

  /** A withdrawn or dying entry that JetStream does not have any more. */
  forget(entry: Entry): void {
    this.entries.delete(entry.sequence);
    if (entry.death !== undefined) this.dying--;
    this.#cachedBytes -= entry.cachedBytes;
    entry.message = undefined;
    entry.cachedBytes = 0;
  }
}
