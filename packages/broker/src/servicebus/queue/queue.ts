// A queue as this replica has it: it hands out messages under locks, and does with them what their holders say.
// A queue of its own, a subscription and the dead-letter queue of either are the same here. All replicas share the consumer
// in JetStream, which gives a message to one of them at a time; the lock's holder is known to that one alone.
// Whatever ends a message deletes it from the stream; whatever copies it elsewhere does so first, together with a record of
// it, so that a replica that is killed in between loses nothing and leaves no second copy.
import { type Entries, fields, type Message, type Outcome } from "@amqp/codec10";
import type { Pull, PulledMessage, PullSink } from "../../core/jetstream.ts";
import type { Log } from "../../logger.ts";
import { MessageState } from "../annotations.ts";
import type { QueueOptions } from "../entities/description.ts";
import type { Target } from "../entities/target.ts";
import { mergeProperties, readMessage, timeToLive, toDeadLetter, toDelivered } from "../message.ts";
import { type NewMessage, ttlHeader } from "../nats/batches.ts";
import { marked } from "../nats/marks.ts";
import { ROOT, type Store } from "../nats/store.ts";
import { type DeadLetterReason, reasonOf, shortened } from "./dead-letter-reason.ts";
import { Duplicates } from "./duplicates.ts";
import { LEASE_MARGIN, Leases } from "./leases.ts";
import { type Lock, Locks, newToken } from "./locks.ts";
import { type MessageRecord, Records } from "./records.ts";
import { Removals } from "./removals.ts";

/** JetStream's ack wait is longer than a lock by this, so that a lock ends here first. Milliseconds. */
const GRACE = 5_000;
/** How long a message may have been on its way without its lock being any shorter. Milliseconds. */
const SOON: number = GRACE / 2;
/** How long a record stays of a message that was sent anew: longer than another replica may take to do the same. Milliseconds. */
const MOVING = 3_600_000;

/** How often a message is forwarded at most, as in Azure. */
const MOST_HOPS = 4;

/** A message that a client holds. */
export class HeldMessage implements Lock {
  /** Whose it is. */
  readonly queue: Queue;
  readonly sequence: number;
  /** How often clients had it before and did not process it. */
  readonly deliveryCount: number;
  /** Where JetStream hears of it; undefined for a deferred message, which its consumer has given up. */
  ackSubject: string | undefined;
  readonly token: Buffer = newToken();
  /** See {@link Queue.run}. */
  readonly run: number;
  until: number;

  /** @param since when its lock began, by the monotonic clock */
  constructor(queue: Queue, sequence: number, deliveryCount: number, ackSubject: string | undefined, since: number) {
    this.queue = queue;
    this.sequence = sequence;
    this.deliveryCount = deliveryCount;
    this.ackSubject = ackSubject;
    this.run = queue.run;
    this.until = Date.now() - Math.round(performance.now() - since) + queue.options.lockDuration;
  }

  /** A transaction in which its client has settled it was rolled back. */
  settle(): void {
    this.queue.handBack(this);
  }
}

/** A message that may be handed to a client. */
export interface Taken {
  readonly held: HeldMessage;
  /** Its octets, in pieces. */
  readonly octets: readonly Uint8Array[];
}

/** What becomes of a message, in two steps, so that a transaction can do the first of several at once. */
export interface Step {
  /** To be stored. */
  readonly messages: readonly NewMessage[];
  /** What is left to do then. If that fails, the next delivery does it. */
  finish(): Promise<void>;
}

export interface QueueContext {
  readonly store: Store;
  readonly log: Log;
  /** What messages are forwarded to, by its path; undefined where it is gone. */
  find(path: string): Target | undefined;
}

/** What a queue shares with its dead-letter queue and its sessions; it may change at any time. */
export interface QueueSettings {
  options: QueueOptions;
  /** Milliseconds that a lock may last which began before the options changed. */
  longestLock: number;
}

/** A session of a queue is a queue of its own, with a consumer that lives as long as a client holds the session. */
export interface SessionPart {
  readonly queue: Queue;
  readonly subject: string;
  readonly consumer: string;
}

/** What a session's consumer waits for a message that the client holds: the session's lock decides. Milliseconds. */
const SESSION_ACK_WAIT = 86_400_000;

export class Queue implements Target {
  /** As clients see it. */
  readonly name: string;
  readonly settings: QueueSettings;
  /** Undefined for a dead-letter queue. */
  readonly deadLetters: Queue | undefined;
  /** What the subjects of its messages and records begin with. */
  readonly subject: string;
  readonly records: Records;
  readonly leases: Leases;
  /** Undefined where a message may come twice, as in every dead-letter queue. */
  readonly duplicates: Duplicates | undefined;
  /** Where messages are published that may be received, but for those of sessions. */
  readonly active: string;
  /** Of a session: when its lock ends, milliseconds since the epoch. */
  lockedUntil: number = Number.POSITIVE_INFINITY;
  readonly #consumer: string;
  readonly #isSession: boolean;
  readonly #store: Store;
  readonly #context: QueueContext;
  readonly #locks: Locks<HeldMessage>;
  readonly #removals: Removals;
  /** Who holds each message that was handed out here, or has settled it, until that is done. */
  readonly #holders: Map<number, HeldMessage> = new Map<number, HeldMessage>();
  #opening: Promise<void> | undefined;
  /** A message was forwarded to it. */
  #tookForwarded: boolean = false;
  /** Messages may have come that are to be forwarded. */
  #mayForward = false;
  /** Up to there nothing was passed. */
  #recovered = 0;

  /** @param token the queue in subjects and names of JetStream */
  constructor(
    name: string,
    token: string,
    settings: QueueSettings,
    deadLetters: Queue | undefined,
    context: QueueContext,
    session?: SessionPart,
  ) {
    const { store } = context;
    this.name = name;
    this.settings = settings;
    this.deadLetters = deadLetters;
    this.subject = `${ROOT}.${token}`;
    this.active = session?.subject ?? `${this.subject}.m.active`;
    this.#consumer = session?.consumer ?? token;
    this.#removals = new Removals(store, this.active);
    this.#isSession = session !== undefined;
    this.#store = store;
    this.#context = context;
    this.records = session?.queue.records ?? new Records(store, `${this.subject}.r`);
    this.leases = session?.queue.leases ?? new Leases(store, `${this.subject}.l`, () => this.options.lockDuration);
    const { duplicateWindow, lockDuration } = settings.options;
    const window = (): number => this.options.duplicateWindow ?? 0;
    const detects = duplicateWindow !== undefined && deadLetters !== undefined;
    this.duplicates = detects ? new Duplicates(`${this.subject}.d`, window) : undefined;
    // The messages of a session are locked with it.
    const duration = this.#isSession ? Number.POSITIVE_INFINITY : lockDuration;
    this.#locks = new Locks(duration, (held, late) => this.#expired(held, late));
  }

  get options(): QueueOptions {
    return this.settings.options;
  }

  /** Where its messages go instead. */
  get #forward(): string | undefined {
    return this.deadLetters === undefined ? this.options.forwardDeadLettersTo : this.options.forwardTo;
  }

  /** Nobody can receive its messages here. */
  get isForwarding(): boolean {
    return this.#forward !== undefined;
  }

  /** Whether messages were forwarded to it since that was asked last. */
  takesForwarded(): boolean {
    const took = this.#tookForwarded;
    this.#tookForwarded = false;
    return took;
  }

  /** Takes over other options, also for what clients hold: their locks end when they were told. */
  change({ options, longestLock }: QueueSettings): void {
    const { lockDuration, forwardTo, forwardDeadLettersTo } = this.options;
    this.settings.options = options;
    this.settings.longestLock = longestLock;
    this.#changed(lockDuration);
    if (this.deadLetters !== undefined) this.deadLetters.#changed(lockDuration);
    if (options.forwardTo !== forwardTo) this.#finish(this.forwardAll());
    const { deadLetters } = this;
    if (deadLetters !== undefined && options.forwardDeadLettersTo !== forwardDeadLettersTo) {
      this.#finish(deadLetters.forwardAll());
    }
  }

  #changed(lockDuration: number): void {
    if (this.options.lockDuration === lockDuration) return;
    this.#locks.duration = this.options.lockDuration;
    // JetStream's own wait has to be longer.
    if (this.#opening !== undefined) this.#finish(this.#openConsumer());
  }

  /** Where messages lie that are scheduled, each below it. */
  get scheduled(): string {
    return `${this.subject}.m.scheduled`;
  }

  /** Target. */
  get due(): string {
    return this.isForwarding ? `${this.subject}.m.due` : this.active;
  }

  /** Target. */
  copies(message: Message, hops = 0): readonly NewMessage[] {
    const copies = this.#copies(message, hops);
    if (hops === 0) return copies;
    this.#tookForwarded = true;
    return marked(copies, this.duplicates?.idOf(message));
  }

  #copies(message: Message, hops: number): readonly NewMessage[] {
    const forward = this.#forward;
    if (forward === undefined) return [{ subject: this.active, payload: message.octets }];
    const target = this.#context.find(forward);
    if (target !== undefined && hops < MOST_HOPS) return target.copies(message, hops + 1);
    // It has to stay somewhere: a dead letter where it is.
    if (this.deadLetters === undefined) return [{ subject: this.active, payload: message.octets }];
    const [reason, description] =
      target === undefined
        ? ["ForwardingTargetNotFound", `There is no entity '${forward}'.`]
        : ["MaxTransferHopCountExceeded", `The message was forwarded ${hops} times before.`];
    return this.undeliverable(message, reason, description, hops);
  }

  /** What is stored of a message that was sent here and cannot be: a dead letter that says why, if there is room for that. */
  undeliverable(message: Message, reason: string, description: string, hops: number): readonly NewMessage[] {
    const why = fields({ DeadLetterReason: reason, DeadLetterErrorDescription: description });
    const letter = toDeadLetter(message, this.name, 0, why);
    return (this.deadLetters ?? this).copies(letter.octets.length > this.#store.largest ? message : letter, hops);
  }

  /** Target. */
  get maxMessageSize(): number {
    return Math.min(this.#store.maxMessageSize, this.settings.options.maxMessageSize);
  }

  /** Target. */
  refuses(): undefined {}

  /** All messages, in whichever state. */
  get all(): string {
    return `${this.subject}.m.>`;
  }

  /**
   * Sends on what came before it was told to forward, in order. What was scheduled then comes later: it is looked for again
   * while there is any.
   */
  async forwardAll(): Promise<void> {
    this.#mayForward = false;
    const target = this.#forward;
    if (target === undefined || this.#context.find(target) === undefined) return;
    const scheduled = await this.#store.subjects(`${this.scheduled}.*`);
    await this.#resend(1, Number.POSITIVE_INFINITY);
    this.#mayForward = scheduled.size > 0;
  }

  /**
   * Sends messages anew that the consumer has passed although nobody has settled them: after a server was killed twice within
   * seconds this happens (15 of 580,000 messages under 90 kills). What is settled is not in the stream, and what is deferred
   * has a record, so whatever else lies below the consumer's floor would never be delivered.
   */
  async recover(): Promise<void> {
    if (this.#mayForward) await this.forwardAll();
    if (this.#opening === undefined || this.#isSession) return;
    const floor = await this.#store.ackFloor(this.#consumer);
    if (floor > this.#recovered) await this.#resend(this.#recovered + 1, floor);
    this.#recovered = Math.max(floor, this.#recovered);
  }

  /** Publishes messages again in place of themselves, but for deferred ones; of several replicas that try, one does. */
  async #resend(from: number, to: number): Promise<void> {
    for (let next = from; next <= to; ) {
      const messages = await this.#store.browse(this.active, next, 100);
      if (messages.length === 0) return;
      for (const { sequence } of messages) {
        if (sequence > to) return;
        next = sequence + 1;
        // Its record first, which goes after it.
        const record = await this.records.read(sequence);
        // A server that answers for others may be behind: the leader knows whether it is still there.
        const stored = await this.#store.get({ seq: sequence });
        if (stored === undefined || record?.state === "deferred") continue;
        if (record?.state !== "moved") {
          const moved = this.#toMoved(sequence, record);
          const headers = { ...moved.headers, "Nats-TTL": ttlHeader(MOVING) };
          await this.#store.append([{ ...moved, headers }, ...this.copies(readMessage(stored.payload))]);
        }
        await this.#store.remove(sequence);
      }
    }
  }

  /** Before the first message is received here. */
  async open(): Promise<void> {
    this.#opening ??= this.#open();
    try {
      await this.#opening;
    } catch (error) {
      this.#opening = undefined;
      throw error;
    }
  }

  async #open(): Promise<void> {
    await this.records.list();
    await this.#openConsumer();
  }

  async #openConsumer(): Promise<void> {
    if (this.#isSession) {
      // What its earlier holders have completed must not come again.
      await this.#store.openCurrentConsumer(this.#consumer, this.active, SESSION_ACK_WAIT, this.lockedUntil);
      return;
    }
    const { options, longestLock } = this.settings;
    await this.#store.openConsumer(this.#consumer, this.active, Math.max(options.lockDuration, longestLock) + GRACE);
  }

  /**
   * A session ends: others get what its client still holds. A client that gives it up has not failed with these messages;
   * `isCounted` where it may have.
   */
  async end(isCounted: boolean): Promise<void> {
    const left = this.#locks.close();
    await Promise.allSettled(left.map((held) => (isCounted ? this.#fail(held) : this.leases.end(held.sequence))));
    await this.#store.deleteConsumer(this.#consumer);
  }

  get isReachable(): boolean {
    return this.#store.isConnected;
  }

  pull(sink: PullSink): Pull {
    return this.#store.pull(this.#consumer, sink);
  }

  /**
   * Of a session, whose messages come to one client alone: what was handed out and has not arrived, while nothing is on its way, was
   * lost with a connection or a server. It is handed out again; resolves to its sequences.
   */
  async recall(): Promise<readonly number[]> {
    return await this.#store.recall(this.#consumer, this.active, async (sequence) => {
      if (this.#holders.has(sequence)) return false;
      return (await this.#recordOf(sequence))?.state !== "deferred";
    });
  }

  /** Hands back what clients hold: they are disconnected, and their locks are known to nobody else. */
  close(): void {
    for (const { ackSubject } of this.#locks.close()) if (ackSubject !== undefined) this.#store.giveBack(ackSubject);
  }

  /** JetStream hands out again what clients hold: their locks are lost. */
  loseLocks(): void {
    this.#locks.close();
    this.#holders.clear();
    if (this.#opening === undefined) return;
    this.#finish(this.records.refresh());
    // The restarted server may have been unable to load the consumer.
    this.#finish(this.#openConsumer());
  }

  /** The consumer no longer exists: the next link creates it again. */
  consumerGone(): void {
    this.#opening = undefined;
    this.#recovered = 0;
  }

  // --- out ---

  /** Locks a message that JetStream has handed out; undefined where no client is to have it. Nearly always at once. */
  take(message: PulledMessage): Taken | undefined | Promise<Taken | undefined> {
    this.#removals.delivered(message);
    const now = performance.now();
    const since = this.#isSession ? now : Math.min(now, this.#store.sentAfter + SOON);
    // This process stood still meanwhile: others may have it by now, or will soon.
    if (now - since > this.options.lockDuration / 2) return undefined;
    if (this.#isHeld(message)) return undefined;
    if (message.attempts === 1 && !this.records.has(message.sequence)) return this.#lock(message, undefined, since);
    return this.#takeRecorded(message, since);
  }

  /** A server that was killed has forgotten that a client here has it. */
  #isHeld({ sequence, ackSubject }: PulledMessage): boolean {
    const holder = this.#holders.get(sequence);
    if (holder === undefined || this.#locks.find(holder.token) !== holder) return false;
    // Its consumer knows the later delivery alone.
    holder.ackSubject = ackSubject;
    return true;
  }

  async #takeRecorded(message: PulledMessage, since: number): Promise<Taken | undefined> {
    const { sequence, ackSubject } = message;
    const record = await this.records.read(sequence);
    if (record?.state === "moved") {
      await this.#remove(sequence);
      return undefined;
    }
    if (record?.state === "deferred") {
      this.#store.setAside(ackSubject);
      return undefined;
    }
    if (this.#isHeld(message)) return undefined; // it came twice
    return this.#lock(message, record, since);
  }

  #lock(pulled: PulledMessage, record: MessageRecord | undefined, since: number): Taken | undefined {
    const { sequence, time, ackSubject } = pulled;
    const { maxDeliveryCount, timeToLive: longest } = this.options;
    const message = readMessage(pulled.body);
    const deliveryCount = this.deliveriesOf(message, record);
    const isExpired = Date.now() >= time + Math.min(longest, timeToLive(message));
    const held = new HeldMessage(this, sequence, deliveryCount, ackSubject, since);
    this.#holders.set(sequence, held);
    if (this.deadLetters !== undefined && (isExpired || deliveryCount >= maxDeliveryCount)) {
      // Otherwise the limit was lowered meanwhile.
      this.#finish(isExpired ? this.#expire(held, record) : this.#bury(held, this.#exhaustion, record));
      return undefined;
    }
    this.#locks.add(held, since);
    const facts = { sequence, time, deliveryCount, lockedUntil: held.until, state: MessageState.ACTIVE };
    return { held, octets: toDelivered(message, { ...facts, timeToLive: longest, changed: record?.changed }) };
  }

  /**
   * How often clients had a message and did not process it. Only that counts, and not how often JetStream has handed it out: much
   * of that reaches no client. A dead letter brings its count along.
   */
  deliveriesOf({ header }: Message, record: MessageRecord | undefined): number {
    return record?.deliveries ?? (this.deadLetters === undefined ? (header?.deliveryCount ?? 0) : 0);
  }

  /** A message that JetStream has handed out reached no client. */
  giveBack({ sequence, ackSubject }: Pick<PulledMessage, "sequence" | "ackSubject">): void {
    this.#holders.delete(sequence);
    this.#removals.handBack(() => this.#store.giveBack(ackSubject));
  }

  /** The message that a client holds by this token. */
  find(token: Uint8Array): HeldMessage | undefined {
    return this.#locks.find(token);
  }

  /** Locks a deferred message for a client, `since` its lease was asked for. */
  hold(held: HeldMessage, since: number): void {
    this.#locks.add(held, since);
  }

  /** What {@link HeldMessage.settle} says: as if it were abandoned, and nobody waits for it. */
  handBack(held: HeldMessage): void {
    if (this.#locks.take(held)) this.#finish(this.#fail(held));
  }

  /** The run of the server in which locks hold: the next one knows nothing of them. The lease on a session stays. */
  get run(): number {
    return this.#isSession ? 0 : this.#store.restarts;
  }

  /** Until then nobody else has what a client holds, milliseconds since the epoch: somewhat longer than its lock. */
  endOf({ until, ackSubject }: HeldMessage): number {
    if (this.#isSession) return this.lockedUntil + LEASE_MARGIN / 2;
    return until + (ackSubject === undefined ? LEASE_MARGIN : GRACE) / 2;
  }

  // --- for a transaction: the lock stays as it is until it is decided ---

  /** Nobody else can end it now; false where it was lost. */
  suspend(held: HeldMessage): boolean {
    return Date.now() < this.lockedUntil && this.#locks.take(held);
  }

  /** It was not committed: the client holds the message as before. */
  resume(held: HeldMessage): void {
    if (held.run !== this.run) return;
    this.#locks.add(held);
    this.#finish(this.renew(held));
  }

  /** It was committed. */
  finish(step: Step): void {
    this.#finish(step.finish());
  }

  // --- what becomes of it: each returns false where the lock was lost before ---

  async complete(held: HeldMessage): Promise<boolean> {
    if (!this.suspend(held)) return false;
    await this.#remove(held.sequence, held);
    return true;
  }

  /** Hands it back as if it had not been delivered. */
  release(held: HeldMessage): boolean {
    if (!this.#locks.take(held)) return false;
    this.#release(held);
    return true;
  }

  /** What its client says. A dead-letter queue rejects nothing: {@link deadLetters}. */
  async settle(held: HeldMessage, outcome: Outcome): Promise<boolean> {
    if (outcome.type === "accepted") return await this.complete(held);
    return this.suspend(held) && (await this.#end(held, outcome));
  }

  /**
   * As {@link settle}, for a message whose lock was ended: accepted, it is deleted; rejected, it goes to the dead-letter queue;
   * modified, others may have it at once, or where it is undeliverable here only who asks for it by its sequence number.
   * Undefined where something became of it before: a transaction was committed, and nobody was told.
   */
  async prepare(held: HeldMessage, outcome: Outcome): Promise<Step | undefined> {
    const { sequence, deliveryCount } = held;
    const before = await this.#recordOf(sequence);
    if (before?.state === "moved") return undefined;
    const finish = (): Promise<void> => this.#remove(sequence, held);
    switch (outcome.type) {
      case "accepted":
        return { messages: [this.#toMoved(sequence, before)], finish };
      case "rejected":
        return { messages: await this.#toDeadLetters(sequence, deliveryCount, reasonOf(outcome), before), finish };
      case "modified": {
        const { undeliverableHere = false, messageAnnotations = [] } = outcome;
        return await this.#prepareFailure(held, undeliverableHere, messageAnnotations, before);
      }
      default:
        return { messages: [], finish: async () => this.#release(held) };
    }
  }

  /** Begins the lock anew; resolves to its new end, undefined where it was lost. */
  async renew(held: HeldMessage): Promise<number | undefined> {
    const since = performance.now();
    const until = Date.now() + this.options.lockDuration;
    if (this.#locks.find(held.token) !== held) return undefined;
    const { ackSubject, sequence } = held;
    const renewed = await (ackSubject === undefined ? this.leases.renew(sequence) : this.#store.renew(ackSubject));
    if (!renewed || !this.#locks.renew(held, since)) return undefined;
    held.until = until;
    return until;
  }

  // --- inside ---

  /** The time of a lock is up. */
  #expired(held: HeldMessage, late: number): void {
    // After that JetStream has handed it out again: it must not be taken from whoever has it now.
    if (late < GRACE / 2) this.#finish(this.#fail(held));
  }

  /** False where another client has had the message meanwhile: what became of it counts. */
  async #do(held: HeldMessage, { messages, finish }: Step): Promise<boolean> {
    const before = this.endOf(held);
    if (messages.length > 0 && (await this.#store.append(messages, { before })) === undefined) return false;
    await finish();
    return true;
  }

  /** Does what {@link prepare} says. */
  async #end(held: HeldMessage, outcome: Outcome): Promise<boolean> {
    const step = await this.prepare(held, outcome);
    if (held.run !== this.run) return false;
    if (step !== undefined) return await this.#do(held, step);
    await this.#remove(held.sequence, held);
    return false;
  }

  /** Its client did not process it, and says nothing more of it. */
  async #fail(held: HeldMessage): Promise<void> {
    await this.#end(held, FAILED);
  }

  async #recordOf(sequence: number): Promise<MessageRecord | undefined> {
    return this.records.has(sequence) ? await this.records.read(sequence) : undefined;
  }

  /** The record that a message is done with here; of several who write it, one does. */
  #toMoved(sequence: number, before: MessageRecord | undefined): NewMessage {
    return this.records.toMessage(sequence, { state: "moved", changed: [] }, before);
  }

  /** Its client did not process it: the next one has it with a higher count, or it is a dead letter after the last time. */
  async #prepareFailure(
    held: HeldMessage,
    isDeferred: boolean,
    changed: Entries,
    before: MessageRecord | undefined,
  ): Promise<Step> {
    const { ackSubject, sequence } = held;
    const deliveries = held.deliveryCount + 1;
    if (!isDeferred && this.deadLetters !== undefined && deliveries >= this.options.maxDeliveryCount) {
      const messages = await this.#toDeadLetters(sequence, deliveries, { ...this.#exhaustion, changed }, before);
      return { messages, finish: () => this.#remove(sequence, held) };
    }
    // A deferred message stays so when it is handed back.
    const isSetAside = isDeferred || ackSubject === undefined;
    const state = isSetAside ? "deferred" : "active";
    const record = { state, changed: mergeProperties(before?.changed ?? [], changed), deliveries } as const;
    // Later JetStream has given it to another client: it must not be taken from that one.
    const isMine = (): boolean => held.run === this.run && Date.now() < this.endOf(held);
    return {
      messages: [this.records.toMessage(sequence, record, before)],
      finish: async () => {
        if (isSetAside) await this.#setAside(held);
        else if (isMine()) this.giveBack({ sequence, ackSubject });
      },
    };
  }

  #release(held: HeldMessage): void {
    const { ackSubject, sequence } = held;
    if (ackSubject !== undefined) this.giveBack({ ackSubject, sequence });
    else this.#finish(this.leases.end(sequence));
  }

  async #setAside({ sequence, ackSubject }: HeldMessage): Promise<void> {
    this.#holders.delete(sequence);
    if (ackSubject !== undefined) this.#store.setAside(ackSubject);
    else await this.leases.end(sequence);
  }

  get #exhaustion(): DeadLetterReason {
    const description = `Message could not be consumed after ${this.options.maxDeliveryCount} delivery attempts.`;
    return { reason: "MaxDeliveryCountExceeded", description };
  }

  async #expire(held: HeldMessage, record: MessageRecord | undefined): Promise<void> {
    const description = "The message expired and was dead lettered.";
    if (!this.options.deadLetterExpired) await this.#remove(held.sequence, held);
    else await this.#bury(held, { reason: "TTLExpiredException", description }, record);
  }

  /** Moves it to the dead-letter queue. */
  async #bury(held: HeldMessage, why: DeadLetterReason, record: MessageRecord | undefined): Promise<void> {
    const { sequence, deliveryCount } = held;
    const messages = await this.#toDeadLetters(sequence, deliveryCount, why, record);
    await this.#do(held, { messages, finish: () => this.#remove(sequence, held) });
  }

  /** Its copies in the dead-letter queue, and a record that it was moved; none where it is gone. */
  async #toDeadLetters(
    sequence: number,
    deliveries: number,
    why: DeadLetterReason,
    before: MessageRecord | undefined,
  ): Promise<readonly NewMessage[]> {
    const { deadLetters } = this;
    if (deadLetters === undefined) throw new Error("a dead-letter queue has none of its own");
    const stored = await this.#store.get({ seq: sequence });
    if (stored === undefined) return [];
    const { reason: DeadLetterReason, description: DeadLetterErrorDescription, changed = [] } = why;
    const properties = mergeProperties(
      mergeProperties(before?.changed ?? [], changed),
      fields({ DeadLetterReason, DeadLetterErrorDescription }),
    );
    const message = readMessage(stored.payload);
    const whole = toDeadLetter(message, this.name, deliveries, properties);
    const isTooLarge = whole.octets.length > this.#store.largest;
    // What its clients have added has no room: better without it than not at all.
    const letter = isTooLarge ? toDeadLetter(message, this.name, deliveries, shortened(why)) : whole;
    return [...deadLetters.copies(letter), this.#toMoved(sequence, before)];
  }

  async #remove(sequence: number, held?: HeldMessage): Promise<void> {
    const holder = this.#holders.get(sequence);
    try {
      // Said until it is answered, but not after others may have it.
      await this.#removals.remove(sequence, held === undefined ? this.#store.timeout : this.endOf(held) - Date.now());
    } finally {
      if (this.#holders.get(sequence) === holder) this.#holders.delete(sequence);
    }
    if (this.records.has(sequence)) await this.records.remove(sequence);
    if (held !== undefined && held.ackSubject === undefined) await this.leases.end(sequence);
  }

  /** What nobody waits for. Where it fails, the message comes again. */
  #finish(work: Promise<unknown>): void {
    work.catch((error: unknown) =>
      this.#context.log.warn({ err: error, entity: this.name }, "a message is handed out again"),
    );
  }
}

/** What a client says that gives a message up, or does not say in time. */
const FAILED: Outcome = { type: "modified", deliveryFailed: true, undeliverableHere: false, messageAnnotations: [] };
