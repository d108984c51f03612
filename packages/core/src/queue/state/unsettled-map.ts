/**
 * Where each unsettled message of a queue is: ready, held by a gateway, or becoming a dead letter. These are the only
 * transitions of an entry; `queue-state.ts` decides which to make.
 */
import { Count } from "@amqp/util";
import type { Settlement } from "../../ports/jetstream.ts";
import type { DeathReason, Properties } from "../../ports/message.ts";
import { NewMessages } from "../../util/own-bytes.ts";
import { bytesOf, type Message } from "../protocol.ts";
import type { Consumers } from "./consumers.ts";
import type { Consumer, Entry, Gateway, Level } from "./entities.ts";
import type { RecentAcks } from "./recent-acks.ts";

/** Above this size, a queue keeps only the sequences of further messages, and reads them again when they are due. */
const MAX_CACHED_BYTES: number = 32 * 1024 * 1024;
/** The cache limit for all queues of a process together. Each queue also has a minimum that keeps it flowing. */
const MAX_SHARED_BYTES: number = 256 * 1024 * 1024;
const MIN_CACHED_BYTES: number = 1024 * 1024;
/** Above this size, the oldest amended properties are forgotten. */
const MAX_AMENDED_BYTES: number = 8 * 1024 * 1024;
/** The objects of one message. */
const MESSAGE_OVERHEAD_BYTES = 512;

export interface StorageEffects {
  settle(entry: Entry, how: Settlement): void;
  /** To be followed by {@link UnsettledMap.remove} when the dead letter is stored. */
  deadLetter(entry: Entry, reason: DeathReason): void;
}

/** The cached bytes of several queues. */
export interface SharedCache {
  bytes: number;
}

export class UnsettledMap {
  readonly entries: Map<number, Entry> = new Map();
  readonly newMessages: NewMessages<Entry> = new NewMessages(this.entries, ({ message }) => message);
  /** Entries whose dead letters are not stored yet. */
  dying: number = 0;
  removed: number = 0;
  /** The queue has more than one priority level. */
  hasLevels: boolean = false;
  /** Some message has not fitted the memory budget. */
  hasEvicted: boolean = false;
  readonly #consumers: Consumers;
  readonly #acks: RecentAcks;
  readonly #effects: StorageEffects;
  readonly #amended: Set<Entry> = new Set();
  #held = 0;
  #amendedBytes = 0;
  #cachedBytes = 0;
  #shared: SharedCache | undefined;
  /** Its part of the shared cache. */
  readonly #sharedBytes: Count = new Count("cached message bytes");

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

  /**
   * Describes the difference if the entries are not exactly the ready, held and dying messages. Valid between
   * transitions.
   */
  imbalance(levels: readonly Level[]): string | undefined {
    let ready = 0;
    for (const level of levels) ready += level.ready.length;
    if (this.entries.size === ready + this.#held + this.dying) return undefined;
    return `the unsettled map has ${this.entries.size} entries, but ${ready} are ready, ${this.#held} held and ${this.dying} dying`;
  }

  entriesOf(level: Level): Entry[] {
    const entries = [...this.entries.values()];
    return this.hasLevels ? entries.filter((entry) => entry.level === level) : entries;
  }

  /** Lists the sequences of {@link entriesOf}. For a million entries, reading only the keys is several times faster. */
  sequencesOf(level: Level): number[] {
    return this.hasLevels ? this.entriesOf(level).map(({ sequence }) => sequence) : [...this.entries.keys()];
  }

  has(entry: Entry): boolean {
    return this.entries.get(entry.sequence) === entry;
  }

  /** Keeps the message if the budget allows it, or if it `isDue`. */
  cache(entry: Entry, message: Message, { isDue = false }: { isDue?: boolean } = {}): void {
    // A consumer on the local gateway has the same bytes, which count against that gateway's budget. A get may drop its
    // copy.
    const isShared = entry.holder?.isRemote === false && entry.consumer !== undefined;
    const bytes = isShared ? 0 : bytesOf(message) + MESSAGE_OVERHEAD_BYTES;
    this.#charge(entry, 0);
    const maxBytes = (this.#shared?.bytes ?? 0) + bytes > MAX_SHARED_BYTES ? MIN_CACHED_BYTES : MAX_CACHED_BYTES;
    const fits = isDue || bytes === 0 || this.#cachedBytes + bytes <= maxBytes;
    this.hasEvicted ||= !fits;
    if (fits && entry.message !== message) this.newMessages.add(entry.sequence);
    entry.message = fits ? message : undefined;
    if (fits) this.#charge(entry, bytes);
  }

  /** Keeps only the fields that identify the entry's message in a discard. */
  dropBody(entry: Entry): void {
    if (entry.message === undefined) return;
    const { subject, routed, format, properties } = entry.message;
    entry.envelope = { subject, routed, format, properties: new Uint8Array(properties) };
    entry.message = undefined;
    this.#charge(entry, 0);
    this.hasEvicted = true;
  }

  /** Moves the count of this map's cached bytes to `shared`. */
  share(shared: SharedCache | undefined): void {
    this.#addShared(-this.#cachedBytes);
    this.#shared = shared;
    this.#addShared(this.#cachedBytes);
  }

  #addShared(bytes: number): void {
    if (this.#shared === undefined) return;
    this.#shared.bytes += bytes;
    this.#sharedBytes.add(bytes);
  }

  /** Replaces the entry's stored properties, unless there are none. */
  amend(entry: Entry, properties: Properties | undefined): void {
    if (properties === undefined) return;
    this.#unamend(entry);
    entry.properties = properties;
    this.#amended.add(entry);
    this.#amendedBytes += properties.length;
    for (const oldest of this.#amended) {
      if (this.#amendedBytes <= MAX_AMENDED_BYTES) return;
      this.#unamend(oldest);
    }
  }

  /** A new or withdrawn entry is held by a gateway, which has reported it. */
  addHeld(entry: Entry, gateway: Gateway, consumer: Consumer | undefined): void {
    this.entries.set(entry.sequence, entry);
    this.hold(entry, gateway, consumer);
  }

  /** The entry has left the ready list. */
  hold(entry: Entry, gateway: Gateway, consumer: Consumer | undefined): void {
    entry.holder = gateway;
    entry.consumer = consumer;
    gateway.held++;
    this.#held++;
    if (consumer !== undefined) this.#consumers.delivered(consumer, entry);
    if (entry.message !== undefined) this.cache(entry, entry.message);
  }

  /** Takes the entry from its holder or from the ready list. */
  withdraw(entry: Entry): void {
    const { holder, consumer } = entry;
    if (entry.isReady) entry.level.ready.remove(entry);
    if (holder !== undefined) {
      holder.held--;
      this.#held--;
    }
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

  /**
   * A withdrawn entry is removed when its dead letter is stored. One that has not arrived may have been removed
   * already.
   */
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
    entry.level.settled(entry.sequence);
    if (entry.level.isSynced) this.#effects.settle(entry, how);
    else entry.level.deferred.push({ entry, how });
  }

  /** A withdrawn or dying entry that JetStream does not have any more. */
  forget(entry: Entry): void {
    this.entries.delete(entry.sequence);
    if (entry.death !== undefined) this.dying--;
    this.#charge(entry, 0);
    this.#unamend(entry);
    entry.message = undefined;
  }

  #charge(entry: Entry, bytes: number): void {
    this.#cachedBytes += bytes - entry.cachedBytes;
    this.#addShared(bytes - entry.cachedBytes);
    entry.cachedBytes = bytes;
  }

  #unamend(entry: Entry): void {
    if (entry.properties === undefined) return;
    this.#amended.delete(entry);
    this.#amendedBytes -= entry.properties.length;
    entry.properties = undefined;
  }
}
