/**
 * A queue as its owner has it: a state machine without I/O, promises, timers or a clock.
 *
 * Events come from JetStream (`arrived`), from the gateways (`sessions.ts`) and from operations (`take`, `purge`). After each batch
 * of them, `advance` expires, delivers and enforces the length limit, and `demand` tells how many messages to pull. The results
 * are calls of {@link Effects}.
 */
import type { Handover, QueuePolicy } from "@amqp/topology";
import { dropHeadLimit, needsWatching } from "../../policies/effective.ts";
import type { PulledMessage } from "../../ports/jetstream.ts";
import type { DeathReason } from "../../ports/message.ts";
import { type CreditEvent, fromBase64, type Message, type Size } from "../protocol.ts";
import { type ConsumerRules, Consumers } from "./consumers.ts";
import { type Consumer, Entry, type Gateway, Level } from "./entities.ts";
import { Ledger, type StorageEffects } from "./ledger.ts";
import type { RecentAcks } from "./recent-acks.ts";
import { Sessions } from "./sessions.ts";

/** The most messages that are requested for the consumers at once. */
export const MAX_CREDIT = 2_000;
/** How far selectors and groups look past messages that no consumer takes, in each priority level. */
export const LOOK_AHEAD: Size = { messages: 1_000, bytes: 16 * 1024 * 1024 };
/** Under a `drop-head` limit up to one of these sizes, the whole queue is kept in memory. */
const SMALL_LIMIT: Size = { messages: 1_000, bytes: 1024 * 1024 };
const MAX_SMALL_QUEUE_MESSAGES = 10_000;
/** Requested at once of messages that are going to be removed. */
const REMOVAL_BATCH = 500;
/** Dead letters that may wait to be stored before the queue delivers no more. */
const MAX_DYING = 1_000;

/** Reading ahead begins after so many small deliveries in quick succession, from a backlog of small messages. */
const READ_AHEAD = { streak: 32, smallMessages: 4, intervalMs: 10, bodyBytes: 32 * 1024, batch: 32, refillAt: 16 };

/** While many deliveries go to another gateway, its credit takes a round trip. A pull for each would add a second one. */
const REMOTE_READ_AHEAD = { bodyBytes: 4 * 1024, batch: 300, refillAt: 100 };

export interface Effects extends StorageEffects {
  /** `request`: the id of a `take`, or 0. False if the consumer has no credit after all. */
  deliver(gateway: Gateway, consumer: Consumer | undefined, entry: Entry, request: number): boolean;
  activated(consumer: Consumer, isActive: boolean): void;
}

/** Pure functions of a message's properties. */
export interface Inspection {
  lifetimeOf(message: Message): number | undefined;
  groupOf(message: Message): string | undefined;
  compile(selector: string): (message: Message) => boolean;
}

/** What the previous owner knew of a message. The time tells it from a later one with the same sequence. */
export type Mark = Handover["marks"][number];

export class QueueState {
  policy: QueuePolicy | undefined;
  /** The highest priority first. */
  levels: readonly Level[] = [];
  readonly consumers: Consumers;
  readonly ledger: Ledger;
  readonly sessions: Sessions;
  readonly marks: Map<number, Mark> = new Map();
  delivered: number = 0;
  /** The level whose next message the lower ones wait for, although it may have none. */
  awaited: Level | undefined;
  readonly #acks: RecentAcks;
  readonly #effects: Effects;
  readonly #inspection: Inspection;
  /** Since when a consumer has had credit without a break, in milliseconds since the epoch. */
  #creditSince: number = Number.POSITIVE_INFINITY;
  /** Consumers have credit, and take none of the ready messages. */
  #isSearching: boolean = false;
  #streak = 0;
  #deliveredAt = 0;
  #forwardedAt = 0;
  #lastBodyBytes = 0;

  constructor(rules: ConsumerRules, acks: RecentAcks, inspection: Inspection, effects: Effects) {
    this.#acks = acks;
    this.#effects = effects;
    this.#inspection = inspection;
    this.consumers = new Consumers(rules, (consumer, isActive) => effects.activated(consumer, isActive));
    this.ledger = new Ledger(this.consumers, acks, effects);
    this.sessions = new Sessions({
      ledger: this.ledger,
      consumers: this.consumers,
      acks,
      effects,
      policy: () => this.policy,
      level: (name) => this.levels.find((level) => level.name === name),
      compile: (selector) => memoized(inspection.compile(selector)),
    });
  }

  addLevel(name: string, priority: number): Level {
    const level = new Level(name, priority);
    this.levels = [...this.levels, level].sort((a, b) => b.priority - a.priority);
    return level;
  }

  /** Whether a consumer would take the next message. */
  get hasCredit(): boolean {
    return !this.#isSearching && this.consumers.turns.wanted(1) > 0;
  }

  get isCongested(): boolean {
    return this.ledger.dying >= MAX_DYING;
  }

  /** Whether the owner has to read the queue even without a consumer. */
  get isWatched(): boolean {
    return needsWatching(this.policy);
  }

  /** Whether messages beyond those in memory are left to a `drop-head` limit's {@link Level.backlog}. */
  get needsBacklog(): boolean {
    const limit = dropHeadLimit(this.policy);
    return limit !== undefined && (!isSmall(limit) || this.size.messages >= MAX_SMALL_QUEUE_MESSAGES);
  }

  /** The ready messages in memory and in the backlogs. */
  get size(): Size {
    let [messages, bytes] = [0, 0];
    for (const { ready, backlog } of this.levels) {
      messages += ready.length + backlog.length;
      bytes += ready.bytes + backlog.bytes;
    }
    return { messages, bytes };
  }

  /** When the first head expires, in milliseconds since the epoch. */
  get nextExpiry(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const { ready } of this.levels) {
      const head = ready.at(0);
      if (head !== undefined) next = Math.min(next, head.time + this.#lifetimeOf(head) + 1);
    }
    return next;
  }

  credit(gateway: Gateway, event: CreditEvent): void {
    this.sessions.credit(gateway, event);
    if (event.capacity > 0 && event.at < this.#creditSince) this.#creditSince = event.at;
  }

  /** Returns the entry if it is new, and undefined for a copy. */
  arrived(level: Level, message: PulledMessage, isInside: boolean): Entry | undefined {
    const { sequence } = message;
    const known = this.ledger.entries.get(sequence);
    if (sequence > level.position) level.position = sequence;
    if (level.backlog.length > 0) level.backlog.removeUpTo(sequence);
    const entry = known ?? new Entry(level, sequence);
    const isFirst = entry.ackSubject === undefined;
    entry.ackSubject = message.ackSubject;
    if (known === undefined && this.#acks.has(sequence)) {
      this.#effects.settle(entry, "ack");
      return undefined;
    }
    if (entry.message === undefined)
      this.ledger.cache(entry, message, sequence <= (level.ready.at(0)?.sequence ?? sequence));
    if (!isFirst) return undefined;
    entry.time = message.time;
    entry.lifetimeMs = this.#inspection.lifetimeOf(message);
    entry.bodyBytes = message.body.length;
    this.#lastBodyBytes = entry.bodyBytes;
    this.#recall(entry, message, known !== undefined);
    if (known === undefined) {
      entry.isUndecided = !isInside;
      if (sequence <= level.purgeUpTo) entry.fate = "purged";
      else if (sequence <= level.overflowUpTo) entry.fate = "maxlen";
      this.ledger.add(entry);
      return entry;
    }
    if (entry.isReady) level.ready.bytes += entry.bodyBytes;
    if (entry.death !== undefined) this.#effects.deadLetter(entry, entry.death);
    return undefined;
  }

  /** The bindings are known now. A message that none holds was never in the queue. */
  decided(entry: Entry, isInside: boolean): void {
    entry.isUndecided = false;
    if (isInside || !this.ledger.has(entry) || !entry.isReady) return;
    entry.level.dropped++;
    this.ledger.withdraw(entry);
    this.ledger.remove(entry, "ack");
  }

  /** Removes the ready messages up to that sequence, also those that arrive later; `Level.purged` counts them. */
  purge(upTo: number, now: number): void {
    for (const level of this.levels) {
      level.purgeUpTo = Math.max(level.purgeUpTo, upTo);
      level.backlog.removeUpTo(upTo);
      this.purgeArrived(level, upTo, now);
    }
    if (this.ledger.dying === 0) return;
    for (const entry of this.ledger.entries.values())
      if (entry.death === "expired" && entry.sequence <= upTo) this.ledger.remove(entry, "term");
  }

  /** A purged message whose binding is being undone does not wait for that: it was counted as ready. */
  purgeUndecided(now: number): void {
    for (const entry of this.ledger.entries.values()) if (entry.fate === "purged") entry.isUndecided = false;
    for (const level of this.levels) this.#at(level, 0, now);
  }

  purgeArrived(level: Level, upTo: number, now: number): void {
    for (let index = level.ready.countUpTo(upTo); index > 0; index--)
      (level.ready.at(index - 1) as Entry).fate = "purged";
    this.#at(level, 0, now);
  }

  /** To be called only while all levels are synced. */
  advance(now: number): void {
    this.consumers.elect();
    const before = this.delivered;
    this.#isSearching = false;
    this.awaited = undefined;
    for (const level of this.levels) if (!this.#dispatch(level, now)) break;
    this.#pace(this.delivered - before, now);
    if (this.consumers.turns.wanted(1) === 0) this.#creditSince = Number.POSITIVE_INFINITY;
    for (const level of this.levels) this.#at(level, 0, now);
    const limit = this.policy === undefined ? undefined : dropHeadLimit(this.policy);
    if (limit !== undefined && !this.hasCredit) this.#trim(limit, now);
  }

  /**
   * Delivers up to `count` of the level's messages in memory, whatever the credit. `blocker`: the next one, if it is not deliverable yet.
   * `isSpent`: reading further would not help.
   */
  take(
    level: Level,
    gateway: Gateway,
    consumer: Consumer | undefined,
    { count, request, now }: { readonly count: number; readonly request: number; readonly now: number },
  ): { readonly taken: number; readonly blocker: Entry | undefined; readonly isSpent: boolean } {
    let [taken, index, bytes] = [0, 0, 0];
    let entry = this.#at(level, 0, now);
    for (; taken < count && entry?.isDeliverable === true; entry = this.#at(level, index, now)) {
      if (!isWithinReach(index, bytes)) break;
      if (consumer === undefined || this.consumers.accepts(consumer, this.#withGroup(entry))) {
        this.#deliver(entry, index, gateway, consumer, request);
        taken++;
      } else {
        index++;
        bytes += entry.bodyBytes;
      }
    }
    this.#pace(taken, now);
    const isSpent = !isWithinReach(index, bytes);
    return { taken, blocker: !isSpent && entry?.isDeliverable === false ? entry : undefined, isSpent };
  }

  /** How many messages the level should have ready or requested. `outstanding`: requested and not arrived. */
  demand(level: Level, outstanding: number, now: number): number {
    const { ready } = level;
    // JetStream delivers the requeued messages first, and with them the bodies that were not kept.
    const supply = ready.at(0)?.message === undefined ? 0 : ready.length;
    const doomed = Math.max(level.purgeUpTo, this.isCongested ? 0 : level.overflowUpTo) > level.position;
    let wanted = Math.max(level.asked, doomed ? supply + REMOVAL_BATCH : 0);
    if (!this.isCongested) wanted = Math.max(wanted, this.#wanted(level, supply, outstanding, now));
    if (wanted > supply) wanted += Math.min(level.dropped * 2, REMOVAL_BATCH);
    const missing = Math.min(wanted - supply, MAX_CREDIT) - outstanding;
    return missing > 0 && missing >= outstanding ? missing : 0;
  }

  /** The first ready entries that lack their messages. */
  unloaded(level: Level, count: number): Entry[] {
    const found: Entry[] = [];
    const reach = this.consumers.areSelective ? LOOK_AHEAD.messages : count;
    for (let index = 0, bytes = 0; index < reach && found.length < count && isWithinReach(index, bytes); index++) {
      const entry = level.ready.at(index);
      if (entry === undefined) break;
      if (entry.message === undefined) found.push(entry);
      bytes += entry.bodyBytes;
    }
    return found;
  }

  #wanted(level: Level, supply: number, outstanding: number, now: number): number {
    const { levels } = this;
    let credit = this.consumers.turns.wanted(MAX_CREDIT);
    if (levels.length > 1) {
      // Higher levels get the credit first. An open request tells of each new message in a level that seems empty.
      for (const higher of levels.slice(0, levels.indexOf(level))) credit -= higher.ready.length + higher.pending;
      if (credit < 0 || (!level.hasMore && level !== levels.at(-1))) credit = 0;
      if (this.consumers.size > 0) credit = Math.max(credit, 2);
    }
    if (this.#isSearching && level.ready.bytes < LOOK_AHEAD.bytes)
      credit = Math.max(credit, Math.min(LOOK_AHEAD.messages, supply * 2));
    const { streak, intervalMs, bodyBytes, batch, refillAt } = READ_AHEAD;
    const isFast = this.#streak >= streak && now - this.#deliveredAt < intervalMs;
    if (isFast && level.pending >= batch && this.#lastBodyBytes <= bodyBytes && supply + outstanding <= refillAt)
      credit += batch + refillAt;
    const isForwarding = this.#forwardedAt > now - intervalMs && this.#lastBodyBytes <= REMOTE_READ_AHEAD.bodyBytes;
    if (isForwarding && supply + outstanding <= REMOTE_READ_AHEAD.refillAt) credit += REMOTE_READ_AHEAD.batch;
    if (this.policy === undefined || !this.isWatched) return credit;
    const holdsAll = dropHeadLimit(this.policy) !== undefined && !this.needsBacklog;
    return Math.max(credit, holdsAll ? supply + REMOVAL_BATCH : 1);
  }

  /** False if the lower levels have to wait. */
  #dispatch(level: Level, now: number): boolean {
    const { consumers } = this;
    const isSelective = consumers.areSelective;
    for (let index = 0, bytes = 0; isWithinReach(index, bytes); ) {
      const entry = this.#at(level, index, now);
      if (entry === undefined && level.hasMore && level !== this.levels[this.levels.length - 1]) this.awaited = level;
      if (entry === undefined) return !level.hasMore;
      if (!entry.isDeliverable || this.isCongested || level.ready.length <= level.reserved) return false;
      const accepts = isSelective ? (each: Consumer) => consumers.accepts(each, this.#withGroup(entry)) : undefined;
      const consumer = consumers.turns.next(accepts);
      if (consumer === "wait") return false;
      if (consumer !== undefined) {
        if (!this.#deliver(entry, index, consumer.gateway, consumer, 0)) consumer.refused();
        else consumer.sentOne(entry);
        if (consumer.inFlight.length > READ_AHEAD.batch) this.#forwardedAt = now;
        continue;
      }
      if (!isSelective || consumers.turns.wanted(1) === 0) return false;
      this.#isSearching = true;
      index++;
      bytes += entry.bodyBytes;
    }
    return true;
  }

  #deliver(entry: Entry, index: number, gateway: Gateway, consumer: Consumer | undefined, request: number): boolean {
    if (!this.#effects.deliver(gateway, consumer, entry, request)) return false;
    const { level } = entry;
    level.ready.removeAt(index);
    if (entry.sequence > level.highestDelivered) level.highestDelivered = entry.sequence;
    this.delivered++;
    this.ledger.hold(entry, gateway, consumer);
    return true;
  }

  /** The ready entry at that index, after those there that have expired, overflowed or were purged are removed. */
  #at(level: Level, index: number, now: number): Entry | undefined {
    for (;;) {
      const entry = level.ready.at(index);
      if (entry === undefined || entry.isUndecided || entry.ackSubject === undefined) return entry;
      const isExpired = this.#isExpired(entry, now);
      if (!isExpired && entry.fate === undefined) return entry;
      if (entry.fate === "purged" && !isExpired) level.purged++;
      this.#drop(level, index, entry.fate === "purged" ? undefined : isExpired ? "expired" : "maxlen");
    }
  }

  #drop(level: Level, index: number, reason: DeathReason | undefined): void {
    const entry = level.ready.at(index) as Entry;
    level.ready.removeAt(index);
    level.dropped++;
    if (reason === undefined || this.policy?.deadLetter === undefined) this.ledger.remove(entry, "ack");
    else this.ledger.kill(entry, reason);
  }

  /** As in RabbitMQ, the head of the queue is dropped, which has the highest priority. */
  #trim(limit: Size, now: number): void {
    let { messages, bytes } = this.size;
    if (messages <= limit.messages && bytes <= limit.bytes) return;
    // A message that turns out not to be in the queue must displace none.
    for (const { ready } of this.levels)
      for (let index = 0; index < ready.length; index++) if (ready.at(index)?.isUndecided === true) return;
    for (const level of this.levels) {
      const { ready, backlog } = level;
      while ((messages > limit.messages || bytes > limit.bytes) && ready.length + backlog.length > 0) {
        const before = ready.bytes + backlog.bytes;
        if (ready.length === 0) level.overflowUpTo = backlog.shift() as number;
        else if (this.isCongested) return;
        else this.#drop(level, 0, this.#isExpired(ready.at(0) as Entry, now) ? "expired" : "maxlen");
        messages--;
        bytes -= before - ready.bytes - backlog.bytes;
      }
    }
  }

  #lifetimeOf({ lifetimeMs = Number.POSITIVE_INFINITY }: Entry): number {
    return Math.min(lifetimeMs, this.policy?.ttl ?? lifetimeMs);
  }

  /** With a time to live of 0, a message is only for consumers that were waiting when it was stored. */
  #isExpired(entry: Entry, now: number): boolean {
    const lifetime = this.#lifetimeOf(entry);
    return lifetime === 0 ? entry.isSeen || entry.time < this.#creditSince : now - entry.time > lifetime;
  }

  /** Restores the flag and the count of a message that had deliveries before this owner's. */
  #recall(entry: Entry, { attempts, time, routed }: PulledMessage, wasReported: boolean): void {
    const { level, sequence } = entry;
    const isFlagged = sequence <= level.flaggedUpTo || sequence <= level.highestDelivered;
    if (!isFlagged && routed?.failures === undefined) return;
    entry.isSeen = true;
    const [, markedTime, marked = 0, properties] = this.marks.get(sequence) ?? [];
    this.marks.delete(sequence);
    if (markedTime === time && entry.properties === undefined) this.ledger.amend(entry, fromBase64(properties));
    // A count of unknown origin must not bring a message closer to its delivery limit.
    const isKnown = wasReported || level.knowsCounts || this.policy?.deliveryLimit !== undefined;
    const stored = (routed?.failures ?? 0) + (isKnown || !isFlagged ? 0 : attempts - 1);
    entry.failures = Math.max(entry.failures, markedTime === time ? marked : stored);
  }

  #withGroup(entry: Entry): Entry {
    if (entry.group === undefined && this.consumers.usesGroups)
      entry.group = this.#inspection.groupOf(entry.message as Message) ?? null;
    return entry;
  }

  #pace(delivered: number, now: number): void {
    if (delivered === 0) return;
    const isQuick = delivered <= READ_AHEAD.smallMessages && now - this.#deliveredAt < READ_AHEAD.intervalMs;
    this.#streak = isQuick ? this.#streak + 1 : 0;
    this.#deliveredAt = now;
  }
}

function isSmall(limit: Size): boolean {
  return limit.messages <= SMALL_LIMIT.messages || limit.bytes <= SMALL_LIMIT.bytes;
}

function isWithinReach(passed: number, passedBytes: number): boolean {
  return passed < LOOK_AHEAD.messages && passedBytes < LOOK_AHEAD.bytes;
}

/** A selector is asked about the same skipped messages after each event. */
function memoized(selects: (message: Message) => boolean): (entry: Entry) => boolean {
  const refused = new WeakSet<Entry>();
  return (entry) => {
    if (refused.has(entry)) return false;
    if (selects(entry.message as Message)) return true;
    refused.add(entry);
    return false;
  };
}
