/**
 * The delivery path of a queue: from a pulled message to the subscription that gets it, within one tick.
 *
 * In the queue? Expired? Accepted? Whose turn? Redelivered? Then it is delivered, or requeued where no subscription has credit. This
 * is the hot path: no promise, no closure, one object a delivery. Subscriptions take turns (`turns.ts`); each has as much
 * capacity as the least of its credits.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { QueuePolicy, Topology } from "@amqp/topology";
import { fromSubject, toName } from "@amqp/translator";
import type { Log } from "../../logger.ts";
import type { Tracer } from "../monitoring/tracer.ts";
import type { Credit, CreditWaiter } from "../ports/credit.ts";
import type { JetStream, PulledMessage } from "../ports/jetstream.ts";
import { type DeathReason, type Outcome, ownLifetime, type PropertyCodec } from "../ports/message.ts";
import type { Profile } from "../ports/profile.ts";
import type { Published, SubscribeOptions, Subscriber } from "../ports/virtual-host.ts";
import { Fetch } from "../storage/fetch.ts";
import type { Amendments } from "./amendments.ts";
import { BindingFilter, type BindingFilterSink } from "./binding-filter.ts";
import type { DeadLetters } from "./dead-letters.ts";
import { MAX_OUTSTANDING, type PullGeneration, type PullHandler } from "./pull.ts";
import type { RedeliveredFlag, Unseen } from "./redelivered.ts";
import type { Settlements } from "./settlements.ts";
import { Strays } from "./strays.ts";
import { QueueTraffic } from "./traffic.ts";
import type { Trims } from "./trims.ts";
import { type Member, Turns } from "./turns.ts";
import { type Settler, type UnackedDeliveries, UnackedDelivery } from "./unacked.ts";

/**
 * How often messages lost in transit are looked for: JetStream notices after milliseconds that nobody receives them.
 */
const LOOKS = 10;

/** Dead letters of a queue that may wait to be stored before it delivers no more. */
const LETTERS_MAX = 1_000;

export class Dispatcher implements PullHandler, BindingFilterSink, Settler {
  readonly subscriptions: Turns<LocalSubscription> = new Turns<LocalSubscription>();
  /** Whose subscriptions get the messages: for a priority level, those of its queue. */
  owner: Dispatcher = this;
  /** The queue's name as clients know it. */
  readonly visibleName: string;
  readonly bindingFilter: BindingFilter;
  readonly traffic: QueueTraffic = new QueueTraffic();
  /** {@link SubscribeOptions.accepts} of the queue's subscriptions. */
  accepts: ((message: Published) => boolean) | undefined;
  readonly #name: string;
  readonly #root: string;
  readonly #jetstream: JetStream;
  readonly #options: QueueOptions;
  /** Undefined for most queues, whose messages have nothing more to be checked for. Follows the queue's record. */
  policy: QueuePolicy | undefined;
  readonly #isQuorum: boolean;
  /** Messages that are given up, until their dead letters are stored. */
  readonly #letters: Set<Promise<void>> = new Set<Promise<void>>();
  /** Resolve when a dead letter is stored, or starts to wait for a target queue. */
  readonly #attempts: Set<Promise<void>> = new Set<Promise<void>>();
  /** Called when there is capacity again, since dead letters were stored. */
  relieved: () => void = () => undefined;
  credited: () => void = () => undefined;
  requeueing: () => void = () => undefined;
  /** Called for every message of the shared pull or of a get, in the order of arrival. */
  observe: (message: PulledMessage) => void = () => undefined;
  /** See `GivenBack.isOvertaking`. */
  isOvertaking: (message: PulledMessage) => boolean = () => false;
  /** Expired messages among them. */
  readonly #expired: Set<UnackedDelivery> = new Set<UnackedDelivery>();
  readonly #unacked: UnackedDeliveries;
  readonly #settlements: Settlements;
  readonly #redelivered: RedeliveredFlag;
  readonly #lost: () => void;
  readonly #strays: Strays;
  #ended: boolean = false;
  /** The highest sequence that arrived with a delivery count of 1: JetStream had delivered nothing above it. */
  #highestNew = 0;
  /** The highest sequence that the shared pull gave to a subscription. */
  #highestDispatched = 0;
  /** The latest message's address, since a queue's messages often share one. */
  #subject = "";
  #address: { readonly exchange: string; readonly routingKey: string } | undefined;

  constructor(
    name: string,
    jetstream: JetStream,
    topology: Topology,
    options: QueueOptions,
    unacked: UnackedDeliveries,
    settlements: Settlements,
    redelivered: RedeliveredFlag,
    lost: () => void,
  ) {
    this.#lost = lost;
    this.#strays = new Strays(name, jetstream, lost);
    this.#name = name;
    this.#root = topology.root;
    this.#jetstream = jetstream;
    this.#options = options;
    const queue = topology.queue(name);
    this.policy = queue?.policy;
    this.visibleName = toName(queue?.level?.queue ?? name);
    this.#isQuorum = queue?.type === "quorum";
    this.#unacked = unacked;
    this.#settlements = settlements;
    this.#redelivered = redelivered;
    this.bindingFilter = new BindingFilter(name, topology, this);
  }

  /** Dead letters wait in memory: a client may reject faster than the stream takes them, or it is full. */
  get isCongested(): boolean {
    return this.#letters.size >= LETTERS_MAX;
  }

  get capacity(): number {
    if (this.isCongested || this.#unacked.memory.isExhausted) return 0;
    // What waits for a sync has already taken some of that credit.
    const { waiting } = this.bindingFilter;
    return Math.max(0, this.owner.subscriptions.wanted(MAX_OUTSTANDING + waiting) - waiting);
  }

  /** For length limits: whether a client is ready for a delivery, also if {@link capacity} is 0 for a moment. */
  get hasCredit(): boolean {
    if (this.capacity > 0) return true;
    if (
      (this.policy?.maxLength ?? this.policy?.maxBytes) === undefined ||
      this.isCongested ||
      this.#unacked.memory.isExhausted
    )
      return false;
    for (const subscription of this.owner.subscriptions) if (subscription.hasCredit) return true;
    return false;
  }

  /** The queue is deleted: what still arrives is ignored. */
  end(): void {
    this.#ended = true;
    this.bindingFilter.changed();
  }

  /** A message of the shared pull. */
  arrived(message: PulledMessage, pull: PullGeneration): void {
    this.observe(message);
    this.dispatch(message, pull);
  }

  dispatch(message: PulledMessage, pull: PullGeneration): void {
    if (message.attempts === 1 && message.sequence > this.#highestNew) this.#highestNew = message.sequence;
    if (this.#ended || this.#unacked.renew(message) || pull.isVoid) return;
    this.bindingFilter.pass(message, pull);
  }

  abandoned(): void {
    this.#strays.suspect();
  }

  lost(): void {
    this.#lost();
  }

  dispatched(): Promise<void> {
    return this.bindingFilter.drained();
  }

  draining(): void {
    this.#settlements.postponeNaks();
  }

  requeued(): Promise<void> | undefined {
    return this.#settlements.requeued();
  }

  async drained(pull: PullGeneration): Promise<void> {
    const owes = pull.isProbing || pull.outstanding + pull.refused.length + this.#settlements.postponedNaks > 0;
    if (owes && !pull.isVoid && !this.#ended && this.#jetstream.isConnected)
      await this.#fetchStrays(pull).catch(() => undefined);
    const { refused } = pull;
    pull.refused = [];
    if (pull.isVoid) return this.#settlements.sendNaks();
    // There may be credit again. Nothing is on its way any more, so order is kept; not so if older messages are being
    // requeued.
    const isFirst = this.#settlements.postponedNaks === 0;
    for (const message of refused) {
      // Some of them could not be decided while the topology was unavailable.
      if (isFirst && this.bindingFilter.holds(message)) this.inside(message, pull);
      else pull.refused.push(message);
    }
    for (const message of pull.refused) {
      this.#redelivered.returned(message.sequence, message.attempts);
      this.#settlements.requeue(message);
    }
    await this.#settlements.sendNaks();
  }

  inside(message: PulledMessage, pull: PullGeneration): void {
    // Without the lease under which it was requested nothing may be delivered or acknowledged: the next recovery
    // requeues it.
    if (this.#ended || this.#unacked.renew(message) || pull.isVoid || !this.#options.holdsLease()) return;
    if (this.passes(message, pull.waitingSince)) return;
    if (!this.isAccepted(message)) {
      this.outside(message, pull);
      return;
    }
    // While naks are postponed, it must not overtake the messages that they requeue.
    const isRefused =
      pull.refusesAll || pull.refused.length > 0 || this.#settlements.holdsNaksBack || this.isOvertaking(message);
    const subscription = isRefused || this.#unacked.memory.isExhausted ? undefined : this.owner.subscriptions.next();
    if (subscription === undefined) {
      pull.refuse(message);
      return;
    }
    const { subscriber } = subscription;
    const acknowledge = subscription.acknowledge || subscriber.mayDelay?.(this.#amended(message)) === true;
    // The delivery count is 1 again after a delivery found no receiver, or when a deleted consumer answers after a partition.
    const isOutOfOrder = message.sequence <= this.#highestDispatched;
    if (!isOutOfOrder) this.#highestDispatched = message.sequence;
    const unacked = this.toDelivery(message, acknowledge, isOutOfOrder);
    if (unacked === undefined) {
      this.#settlements.ack(message);
      return;
    }
    subscription.take();
    this.traffic.countDelivery(unacked.redelivered);
    unacked.subscriber = subscriber;
    this.#options.tracer?.delivered(this.visibleName, unacked);
    subscriber.deliver(unacked);
    if (!acknowledge && !this.#ended) this.#settlements.ackDelivered(message);
  }

  /**
   * Whether the message has expired, or was returned too often: then it is given up. `waitingSince`: see {@link
   * isExpired}. Messages up to `edge` are over the length limit.
   */
  passes(message: PulledMessage, waitingSince: number, edge = 0): boolean {
    if (isExpired(message, this.#options, this.#redelivered, waitingSince, this.policy?.ttl)) {
      this.#drop(message, "expired");
      return true;
    }
    if (message.sequence <= edge) {
      this.#drop(message, "maxlen");
      return true;
    }
    const limit = this.policy?.deliveryLimit;
    if (limit === undefined) return false;
    const { profile, startedAt = 0 } = this.#options;
    if (profile === "rabbitmq") this.#redelivered.restartUnknownCount(message, message.time < startedAt);
    if (this.#redelivered.countOf(message.sequence, message.attempts) <= limit) return false;
    if (profile === "rabbitmq") {
      // A client's last failure drops the message at once. So this count includes nacks that this replica has not heard of.
      this.#redelivered.restartCount(message.sequence, message.attempts);
      return false;
    }
    this.#drop(message, "delivery_limit");
    return true;
  }

  #drop(message: PulledMessage, reason: DeathReason): void {
    const unacked = this.policy?.deadLetter === undefined ? undefined : this.toDelivery(message, true);
    if (unacked === undefined) {
      this.#settlements.ack(message);
      return;
    }
    // No client has it: a stop, which requeues what clients hold, waits for its dead letter instead.
    unacked.forget();
    this.#giveUp(unacked, reason);
  }

  /** Removes a delivery that nobody settles any more; its dead letter is stored before, if the queue has them. */
  #giveUp(unacked: UnackedDelivery, reason: DeathReason): void {
    const letter = this.policy?.deadLetter;
    if (letter === undefined) {
      this.#unacked.remove(unacked);
      this.#settlements.ack(unacked, "term");
      return;
    }
    const isHeld = (): boolean => this.#unacked.holds(unacked);
    if (reason === "expired") this.#expired.add(unacked);
    let attempted = (): void => undefined;
    const attempt: Promise<void> = new Promise((resolve) => {
      attempted = () => {
        this.#attempts.delete(attempt);
        resolve();
      };
    });
    this.#attempts.add(attempt);
    const sent = this.#options.deadLetters
      .send(this.#name, letter, unacked, reason, isHeld, attempted)
      .then((isSent) => {
        attempted();
        this.#letters.delete(sent);
        if (this.#letters.size === LETTERS_MAX - 1) this.relieved();
        this.#expired.delete(unacked);
        if (!isSent || !isHeld()) return;
        this.#unacked.remove(unacked);
        this.#settlements.ack(unacked, "term");
      });
    this.#letters.add(sent);
  }

  /** Removes expired messages up to that sequence whose dead letters are not stored yet: the queue is purged. */
  purgeExpired(last: number): void {
    for (const unacked of this.#expired) {
      if (unacked.sequence > last || !this.#unacked.holds(unacked)) continue;
      this.#unacked.remove(unacked);
      this.#settlements.ack(unacked, "term");
    }
  }

  /** Resolves when every message that was given up until now is removed or, unless there are too many, waits for a target queue. */
  async lettersSent(): Promise<void> {
    await Promise.all(this.isCongested ? this.#letters : this.#attempts);
  }

  /**
   * Fetches messages that JetStream had already assigned to the pull when it ended. It would requeue them by itself a
   * little later, before or after others; fetched, they keep their place.
   */
  async #fetchStrays(pull: PullGeneration): Promise<void> {
    // Deliveries that nobody acknowledges are unacknowledged until they are written.
    await this.#settlements.written;
    // Reading the consumer's state also removes the ended pull requests from it. Otherwise it picks the first nak'd
    // message for one of them, finds no receiver, and puts it behind the others (both measured on 2.15.1).
    const state = await this.#jetstream.consumerState(this.#name);
    if (state === undefined) return;
    const back = pull.refused.length + this.#settlements.postponedNaks;
    const out = state.ackPending - this.#unacked.knownAt(state.deliveredSequence) - back;
    const strays = Math.min(pull.outstanding, out);
    if (strays <= 0) return;
    const isAlone = this.#options.isAlone();
    if (isAlone && !this.#options.hadOthers() && this.#highestNew > 0)
      this.#redelivered.lostInTransit(this.#highestNew, state.delivered);
    const fetch = new Fetch(
      (sink) => this.#jetstream.openPull(this.#name, sink),
      (stray) => this.#settlements.requeue(stray),
    );
    pull.refusesAll = true;
    let missing = strays;
    for (let look = 1; missing > 0 && look <= (isAlone ? LOOKS : 1); look++) {
      if (look > 1) await sleep(look);
      const { messages, reason } = await fetch.request(missing);
      if (reason === "lost" || reason === "gone") break;
      for (const message of messages) {
        if (message.sequence <= state.delivered) missing--;
        this.arrived(message, pull);
      }
    }
    await fetch.close();
    await this.bindingFilter.drained();
    pull.refusesAll = false;
    pull.refused.sort((a, b) => a.sequence - b.sequence);
  }

  outside(message: PulledMessage, pull: PullGeneration): void {
    pull.passed();
    if (!this.#ended) this.#settlements.ack(message);
  }

  undecided(message: PulledMessage, pull: PullGeneration): void {
    if (!this.#ended) pull.refuse(message);
  }

  /** Whether the queue's subscriptions want the message. */
  isAccepted(message: PulledMessage): boolean {
    const { accepts } = this.owner;
    if (accepts === undefined) return true;
    const address = this.#addressOf(message);
    const { properties, format, body } = message;
    return address !== undefined && accepts({ ...address, properties, format, body });
  }

  /** As its publisher addressed it. */
  #addressOf(message: PulledMessage): { readonly exchange: string; readonly routingKey: string } | undefined {
    const subject = message.routed?.origin ?? message.subject;
    if (subject !== this.#subject) {
      this.#subject = subject;
      this.#address = fromSubject(subject, this.#root);
    }
    return this.#address;
  }

  #amended(message: PulledMessage): PulledMessage {
    return message.attempts > 1 ? this.#options.amendments.apply(this.#name, message) : message;
  }

  /** The delivery of a message to a client; undefined if its subject is not an AMQP address. */
  toDelivery(pulled: PulledMessage, acknowledge: boolean, isOutOfOrder: boolean = false): UnackedDelivery | undefined {
    const message = this.#amended(pulled);
    const address = this.#addressOf(message);
    if (address === undefined) return undefined;
    const { sequence, attempts } = message;
    const failures = message.routed?.failures;
    const redelivered =
      isOutOfOrder ||
      failures !== undefined ||
      this.#redelivered.isRedelivered(sequence, attempts) ||
      this.#redelivered.isLate(sequence, attempts);
    const deliveryCount = this.#redelivered.countOf(sequence, attempts) + (failures ?? 0);
    const isCounted = this.#isQuorum && deliveryCount > 0;
    const unacked = new UnackedDelivery(
      this.#name,
      isCounted ? withCount(message, deliveryCount, this.#options.codec) : message,
      address.exchange,
      address.routingKey,
      redelivered,
      deliveryCount,
      acknowledge ? this : undefined,
    );
    this.#redelivered.delivered(sequence, attempts);
    if (acknowledge) this.#unacked.add(unacked);
    return unacked;
  }

  /** A delivery of {@link toDelivery} goes to a client that does not acknowledge it. */
  complete(unacked: UnackedDelivery): void {
    if (!unacked.isPending) return;
    unacked.forget();
    this.#unacked.remove(unacked);
    this.#settlements.ackDelivered(unacked);
  }

  settled(unacked: UnackedDelivery, outcome: Outcome, isAmended: boolean): void {
    if (outcome === "complete") this.traffic.acknowledged++;
    if (this.policy !== undefined && (outcome === "discard" || outcome === "requeue")) {
      const isSpent = unacked.deliveryCount >= (this.policy.deliveryLimit ?? Number.POSITIVE_INFINITY);
      if (outcome === "discard" || isSpent) {
        this.#giveUp(unacked, outcome === "discard" ? "rejected" : "delivery_limit");
        return;
      }
    }
    this.#unacked.remove(unacked);
    if (isAmended && outcome !== "discard") this.#options.amendments.amend(this.#name, unacked, unacked.properties);
    if (outcome === "release") this.#redelivered.discount(unacked.sequence);
    if (outcome === "requeue" || outcome === "release") {
      this.requeueing();
      this.#settlements.requeue(unacked);
    } else this.#settlements.ack(unacked, outcome === "discard" ? "term" : "ack");
  }
}

export class LocalSubscription implements CreditWaiter, Member {
  readonly subscriber: Subscriber;
  readonly acknowledge: boolean;
  readonly exclusive: boolean;
  readonly priority: number;
  readonly #credits: readonly Credit[];
  readonly #woken: (subscription: LocalSubscription) => void;

  /** `woken` is called whenever one of its credits is granted. */
  constructor(subscriber: Subscriber, options: SubscribeOptions, woken: (subscription: LocalSubscription) => void) {
    this.subscriber = subscriber;
    this.acknowledge = options.acknowledge;
    this.exclusive = options.exclusive;
    this.priority = options.priority ?? 0;
    this.#credits = options.credits;
    this.#woken = woken;
    for (const credit of this.#credits) credit.join(this);
  }

  /** How many deliveries it can take now. */
  get capacity(): number {
    let room = Number.MAX_SAFE_INTEGER;
    for (const credit of this.#credits) if (credit.left < room) room = credit.left;
    return room;
  }

  /** How many deliveries to request for it. */
  get wanted(): number {
    let wanted = Number.MAX_SAFE_INTEGER;
    for (const credit of this.#credits) if (credit.wanted < wanted) wanted = credit.wanted;
    return wanted;
  }

  get hasCredit(): boolean {
    return this.#credits.every((credit) => credit.isOpen);
  }

  /** One delivery is sent to it. */
  take(): void {
    for (const credit of this.#credits) credit.take();
  }

  credited(): void {
    this.#woken(this);
  }

  leave(): void {
    for (const credit of this.#credits) credit.leave(this);
  }
}

/** What a queue needs from its replica. */
export interface QueueOptions {
  readonly log: Log;
  readonly codec: PropertyCodec;
  readonly tracer?: Tracer | undefined;
  readonly deadLetters: Pick<DeadLetters, "send">;
  readonly trims: Trims;
  readonly profile?: Profile;
  readonly amendments: Amendments;
  /** Messages up to this sequence may have been delivered before a crash: they are flagged redelivered. */
  readonly flaggedUpTo: number;
  /** Since when this replica hears of deliveries that do not count as failed, in milliseconds since the epoch. */
  readonly startedAt?: number;
  /** This replica's present id. */
  self(): string;
  /** By this process's own clock, in this tick. */
  holdsLease(): boolean;
  /** Whether there is no other replica, in this tick. */
  isAlone(): boolean;
  /**
   * Whether another replica ended since this one started: its clients may have seen messages that this one never
   * received.
   */
  hadOthers(): boolean;
  /** Whether one ended so lately that what its clients held may not be back in the queue. */
  lostOneLately(): boolean;
  /** What clients of the other replicas have not acknowledged. */
  unackedElsewhere(queue: string): Promise<ReadonlySet<number>>;
  /** Whether a subscription of another replica can take a message now. */
  hasCreditElsewhere(queue: string): Promise<boolean>;
  /** Whether the queue's single active consumer can be on another replica. */
  isActiveElsewhere?(queue: string): Promise<boolean>;
  /** Resolves when the length limit checks that run on other replicas have ended. */
  limitCheckedElsewhere?(queue: string): Promise<void>;
  /** What clients of the other replicas have acknowledged lately, above `floor`. */
  acknowledgedElsewhere(queue: string, floor: number): Promise<readonly number[]>;
  /** Tells the other replicas of deliveries that do not count as failed, or as seen; resolves when they know. */
  discountElsewhere(queue: string, sequences: readonly number[], unseen?: readonly Unseen[]): Promise<void>;
  /** Tells the leader that the active consumer here holds nothing, as that revision of the queue's record requested. */
  yielded?(queue: string, revision: number): Promise<unknown>;
  /** See `LeaderOperations.skip`. */
  skip?(queue: string, upTo: number): Promise<number>;
  /** Has the leader recover that queue; resolves to the highest sequence that a client of any replica received. */
  recover(queue: string): Promise<number>;
  /** Records that messages up to that sequence may have been delivered before JetStream restarted. */
  flagRedelivered(queue: string, upTo: number): Promise<void>;
}

/**
 * Whether the message's time to live has passed. With 0 it is only for consumers that were waiting when it was stored:
 * `waitingSince` is since when one is, milliseconds since the epoch. `ttl`: the queue's own.
 */
export function isExpired(
  message: PulledMessage,
  options: QueueOptions,
  redelivered: RedeliveredFlag,
  waitingSince: number,
  ttl?: number,
): boolean {
  const own = ownLifetime(message, options.codec);
  const lifetime = ttl === undefined ? own : Math.min(ttl, own ?? ttl);
  if (lifetime === undefined) return false;
  if (lifetime === 0)
    return message.time < waitingSince || redelivered.isRedelivered(message.sequence, message.attempts);
  return Date.now() - message.time > lifetime;
}

function withCount(message: PulledMessage, count: number, codec: PropertyCodec): PulledMessage {
  return { ...message, properties: codec.withDeliveryCount(message.properties, message.format, count) };
}
