/**
 * A queue as this replica has it: its shared pull, its subscriptions, and what their clients have not acknowledged.
 *
 * `LocalQueues` has one for each queue that a client of this replica has used. It lives as long as the queue, not as long as
 * its consumers: it remembers what was delivered before, for the redelivered flag.
 *
 * Each priority level is a LocalQueue too. Operations of clients span the levels; recovery and expiry concern one.
 */

import type { Queue, Topology } from "@amqp/topology";
import { atMost } from "../../util/at-most.ts";
import { untilDone } from "../../util/background.ts";
import type { ConsumerActivity, QueueCounters } from "../monitoring/reports.ts";
import { ownPriority } from "../policies/priorities.ts";
import type { JetStream } from "../ports/jetstream.ts";
import type { Browser, SubscribeOptions, Subscriber } from "../ports/virtual-host.ts";
import { Fetch } from "../storage/fetch.ts";
import { browseLevels, QueueBrowser } from "./browse.ts";
import { countReady } from "./count.ts";
import { Dispatcher, LocalSubscription, type QueueOptions } from "./dispatcher.ts";
import { EmptyMark } from "./empty-mark.ts";
import { type Expired, expire } from "./expire.ts";
import { GetRequests } from "./get.ts";
import { GivenBack } from "./given-back.ts";
import { LengthLimit } from "./length-limit.ts";
import { LevelScheduler } from "./level-scheduler.ts";
import { Mutex, type QueueParts, tellDiscounts } from "./operation.ts";
import { PendingCount } from "./pending-count.ts";
import { type PullState, SharedPull } from "./pull.ts";
import { purge } from "./purge.ts";
import { allowsReadAhead, MAX_HELD_MESSAGES, ReadAhead } from "./read-ahead.ts";
import { QueueReceiver } from "./receiver.ts";
import { recover } from "./recover.ts";
import { RedeliveredFlag, type Unseen, type UnseenRange } from "./redelivered.ts";
import { RequeueOrder } from "./requeue-order.ts";
import { Settlements } from "./settlements.ts";
import { SingleActive } from "./single-active.ts";
import { UnackedDeliveries, type UnackedDelivery } from "./unacked.ts";

export type { QueueOptions } from "./dispatcher.ts";

const NONE: ReadonlySet<number> = new Set<number>();

/** Between two attempts to recover after a reconnect, milliseconds. */
const RECOVERY_PAUSE = 500;

/** How long a graceful stop waits for dead letters to be stored, milliseconds. */
const LETTERS_PATIENCE = 2_000;

const PERMISSION_CHECK_INTERVAL_MS = 1_000;

/** As `Subscription` of virtual-host.ts; the queue itself stays. */
export interface QueueSubscription {
  cancel(): void;
  fetch(count: number): Promise<number>;
  activity(): ConsumerActivity;
}

export class LocalQueue {
  readonly name: string;
  readonly receiver: QueueReceiver;
  readonly #options: QueueOptions;
  readonly #unacked: UnackedDeliveries;
  readonly #settlements: Settlements;
  readonly #redelivered: RedeliveredFlag;
  readonly #dispatcher: Dispatcher;
  readonly #sharedPull: SharedPull;
  readonly #parts: QueueParts;
  readonly #mutex: Mutex = new Mutex();
  readonly #lengthLimit: LengthLimit;
  readonly #getRequests: GetRequests;
  readonly #woken: (subscription: LocalSubscription) => void;
  readonly #singleActive: SingleActive | undefined;
  readonly #browsers: Set<QueueBrowser> = new Set<QueueBrowser>();
  readonly #priority: number;
  /** This queue and its priority levels, the highest first. */
  #levels: readonly LocalQueue[] = [this];
  #scheduler: LevelScheduler | undefined;
  #permissionCheckedAt = 0;
  #mayPull: boolean = false;
  #isDeleted: boolean = false;
  /** Rises with every loss and return of the connection: only the latest recovery ends the interruption. */
  #recovery = 0;
  /** The latest recovery that this replica asked for. */
  #recovered: Promise<void> = Promise.resolve();
  #endPauses: () => void = () => undefined;
  /** Resolves when this replica stops. */
  readonly #pausesEnded: Promise<void> = new Promise((resolve) => {
    this.#endPauses = resolve;
  });
  /** JetStream restarted, and what other replicas had delivered by then is not known yet. */
  #restarted: boolean = false;

  constructor(name: string, jetstream: JetStream, topology: Topology, options: QueueOptions) {
    this.name = name;
    this.#options = options;
    const holdsLease = (): boolean => options.holdsLease();
    this.#unacked = new UnackedDeliveries(jetstream, holdsLease);
    this.#redelivered = new RedeliveredFlag(Math.max(options.flaggedUpTo, topology.queue(name)?.suspect ?? 0));
    const requeueOrder = new RequeueOrder(() => this.#parts);
    const readAhead = new ReadAhead(() => this.#parts);
    const givenBack = new GivenBack(
      () => this.#parts,
      () => {
        this.consumerLeaderChanged();
        return this.#recovered;
      },
    );
    const pendingCount = new PendingCount(name, jetstream, topology);
    this.#settlements = new Settlements(
      name,
      jetstream,
      holdsLease,
      () => tellDiscounts(this.#parts),
      (naks) => {
        requeueOrder.requeued(naks);
        void readAhead.giveBack();
      },
    );
    const lost = (): void => this.consumerLeaderChanged();
    this.#dispatcher = new Dispatcher(
      name,
      jetstream,
      topology,
      options,
      this.#unacked,
      this.#settlements,
      this.#redelivered,
      lost,
    );
    this.#sharedPull = new SharedPull(name, jetstream, this.#dispatcher, () => requeueOrder.sorted(), readAhead);
    this.#dispatcher.isOvertaking = (message) => givenBack.isOvertaking(message);
    this.#dispatcher.observe = (message) => {
      readAhead.observe(message);
      givenBack.arrived(message);
      requeueOrder.arrived(message);
      pendingCount.arrived(message);
      this.#parts.emptyMark.clear();
      this.#lengthLimit.observe(message);
    };
    this.#dispatcher.relieved = () => this.#sharedPull.wanted();
    this.#unacked.memory.changed = () => {
      if (!this.#unacked.memory.isExhausted) this.#sharedPull.wanted();
      else
        options.log.warn(
          { queue: this.#dispatcher.visibleName },
          "deliveries pause: unacknowledged messages take too much memory; set a prefetch count",
        );
    };
    this.#woken = (subscription) => {
      this.#dispatcher.subscriptions.wake(subscription);
      this.#sharedPull.wanted();
    };
    this.#parts = {
      name,
      jetstream,
      topology,
      options,
      unacked: this.#unacked,
      settlements: this.#settlements,
      redelivered: this.#redelivered,
      sharedPull: this.#sharedPull,
      dispatcher: this.#dispatcher,
      requeueOrder,
      pendingCount,
      readAhead,
      givenBack,
      emptyMark: new EmptyMark(name, jetstream, topology, () => options.isAlone() && options.holdsLease()),
    };
    this.#lengthLimit = new LengthLimit(this.#parts, this.#mutex, () => this.#isDeleted);
    this.#dispatcher.credited = () => this.#lengthLimit.credited();
    const record = topology.queue(name);
    this.#priority = record === undefined ? 0 : ownPriority(record);
    this.#dispatcher.requeueing = () => this.#sharedPull.endProbe();
    if (record?.policy?.isSingleActive === true) {
      this.#singleActive = new SingleActive({
        stopped: () => this.#subscriptionsReduced(),
        yield: (revision) => this.returned().then(() => options.yielded?.(name, revision)),
      });
      this.#singleActive.activate(record.active === options.self());
    }
    this.#getRequests = new GetRequests(this.#parts, this.#mutex, () => !this.#restarted);
    const levels = (): readonly QueueParts[] => this.#levels.map((level) => level.#parts);
    this.receiver = new QueueReceiver(this.#parts, levels, () => this.#singleActive?.isActive === false);
  }

  addLevel(level: LocalQueue): void {
    if (this.#levels.includes(level)) return;
    level.#dispatcher.owner = this.#dispatcher;
    this.#levels = [...this.#levels.filter(({ name }) => name !== level.name), level].sort(
      (a, b) => b.#priority - a.#priority,
    );
    this.#lengthLimit.levels = this.#levels.map((each) => each.#lengthLimit).reverse();
    this.#scheduler ??= new LevelScheduler(this.#dispatcher, () => this.#checkPermission());
    this.#scheduler.setLevels(this.#levels.map((each) => each.#sharedPull));
  }

  /** The highest priority among the candidates here for the single active consumer. */
  get candidatePriority(): number {
    return this.#singleActive?.highestPriority ?? 0;
  }

  /** As in RabbitMQ, only a quorum queue chooses its single active consumer by priority. */
  rankOf({ priority = 0 }: SubscribeOptions): number {
    const isRanked = this.#options.profile === "rabbitmq" && this.#parts.topology.queue(this.name)?.type === "quorum";
    return isRanked && this.#singleActive !== undefined ? priority : 0;
  }

  /** Subscriptions in this process. */
  get subscriptionCount(): number {
    return this.#dispatcher.subscriptions.size;
  }

  /** See `JetStream.mayOpenPull`. Asked until the first success. */
  async mayPull(): Promise<boolean> {
    this.#mayPull ||= (await this.#parts.jetstream.mayOpenPull?.()) ?? true;
    return this.#mayPull;
  }

  /** See `memory-budget.ts`. */
  get isOutOfMemory(): boolean {
    return this.#levels.some((level) => level.#unacked.memory.isExhausted);
  }

  get hasCredit(): boolean {
    return this.#dispatcher.hasCredit;
  }

  /** See {@link LengthLimit.enforce}. */
  enforceLimit(): Promise<void> | undefined {
    return this.#isDeleted ? undefined : this.#lengthLimit.enforce();
  }

  /** See {@link LengthLimit.checked}. */
  limitChecked(): Promise<void> {
    return this.#lengthLimit.checked();
  }

  /** See {@link LengthLimit.readyBytes}. */
  readyBytes(): Promise<number> {
    return this.#lengthLimit.readyBytes();
  }

  /** A limit that cannot be checked, as without a spare consumer, must not keep clients from reading or deleting the queue. */
  withinLimit<T>(read: () => Promise<T>): Promise<T> {
    return this.enforceLimit()?.then(read, read) ?? read();
  }

  /** Whether its only subscription here is exclusive. */
  get hasExclusive(): boolean {
    const [first] = this.#dispatcher.subscriptions;
    return first?.exclusive === true;
  }

  get counters(): QueueCounters {
    return { ...this.#dispatcher.traffic, removed: this.#settlements.removed };
  }

  /** Unacknowledged deliveries of this process's clients. */
  get unackedCount(): number {
    return this.#unacked.size;
  }

  /** What the recovery of another replica must not requeue: without a lease also what clients have settled since. */
  get #held(): number[] {
    const held = this.#unacked.ascending().map(({ sequence }) => sequence);
    return this.#options.holdsLease() ? held : [...held, ...this.#settlements.postponed];
  }

  /** The highest sequence that a client of this process received. */
  get highestDelivered(): number {
    return this.#redelivered.highestDelivered;
  }

  /** Deliveries by another replica that do not count as failed, or as seen. */
  discountedElsewhere(sequences: readonly number[], unseen: readonly Unseen[]): void {
    for (const each of unseen) this.#redelivered.markUnseen(each);
    for (const sequence of sequences) this.#redelivered.discountedElsewhere(sequence);
  }

  get unseenRanges(): readonly UnseenRange[] {
    return this.#redelivered.unseenRanges;
  }

  addUnseenRange(range: UnseenRange): void {
    this.#redelivered.addUnseenRange(range);
    this.#parts.requeueOrder.waitingElsewhere(MAX_HELD_MESSAGES, range.upTo);
  }

  /** Resolves when the messages that were read ahead are ready for every replica. */
  async endReadAhead(): Promise<void> {
    await this.#parts.readAhead.giveBack();
    await this.#settlements.requeued();
  }

  /** See {@link Settlements.acknowledgedAbove}. */
  acknowledgedAbove(floor: number): readonly number[] {
    return this.#settlements.acknowledgedAbove(floor);
  }

  /** Messages up to this sequence are flagged redelivered: from the queue's record. */
  flagUpTo(sequence: number): void {
    this.#redelivered.flagUpTo(sequence);
  }

  policyChanged(policy: Queue["policy"]): void {
    this.#dispatcher.policy = policy;
    if (!allowsReadAhead(this.#parts.topology.queue(this.name))) void this.#parts.readAhead.giveBack();
  }

  /** A binding of the queue changed. */
  bindingChanged(): void {
    this.#parts.pendingCount.forget();
    this.#parts.emptyMark.clear();
    this.#dispatcher.bindingFilter.changed();
    for (const browser of this.#browsers) browser.changed();
  }

  get state(): PullState {
    return this.#sharedPull.state;
  }

  /** The replica whose subscription gets the messages, if only one does. */
  activeChanged({ active, isYielding, revision }: Queue): void {
    const isActive = active === this.#options.self();
    if (isActive && this.#singleActive?.isActive === false) this.#succeed();
    this.#singleActive?.activate(isActive, isYielding === true ? revision : undefined);
  }

  subscribe(subscriber: Subscriber, options: SubscribeOptions): QueueSubscription {
    const turn = this.#singleActive?.join(this.rankOf(options), () =>
      this.#levels.flatMap((level) => level.#unacked.ascending().filter((held) => held.subscriber === subscriber)),
    );
    const credits = turn === undefined ? options.credits : [...options.credits, turn.credit];
    const subscription = new LocalSubscription(subscriber, { ...options, credits }, this.#woken);
    if (options.accepts !== undefined) this.#dispatcher.accepts = options.accepts;
    if (options.exclusive) this.#succeed();
    this.#dispatcher.subscriptions.add(subscription);
    this.#sharedPull.subscriptionAdded();
    return {
      cancel: () => {
        this.#cancel(subscription);
        if (turn !== undefined) this.#singleActive?.leave(turn);
      },
      fetch: async (count) => (turn?.credit.left === 0 ? 0 : await this.#fetch(subscription, count)),
      activity: () => {
        if (turn === undefined) return "up";
        return this.#singleActive?.current === turn ? "single_active" : "waiting";
      },
    };
  }

  browse(): Browser {
    return browseLevels(
      () => this.#levels,
      (level) => level.#browseLevel(),
    );
  }

  #browseLevel(): Browser {
    const browser = new QueueBrowser(
      this.#parts,
      () => this.#isDeleted,
      (closed) => this.#browsers.delete(closed),
    );
    this.#browsers.add(browser);
    return browser;
  }

  /** Takes one ready message, and resolves after what this process acknowledged has reached JetStream. Undefined: there was none. */
  get(): Promise<UnackedDelivery | undefined> {
    if (this.#isDeleted) return Promise.resolve(undefined);
    return this.#levels.length === 1 ? this.#getRequests.get() : this.#getHighest();
  }

  async #getHighest(): Promise<UnackedDelivery | undefined> {
    this.#checkPermission();
    for (const level of this.#levels) {
      const delivery = level.#isDeleted ? undefined : await level.#getRequests.get();
      if (delivery !== undefined) return delivery;
    }
    return undefined;
  }

  /** The gateway's NATS login reads the levels. Addressing the queue itself ends a login that has lost its permission. */
  #checkPermission(): void {
    if (performance.now() - this.#permissionCheckedAt < PERMISSION_CHECK_INTERVAL_MS) return;
    this.#permissionCheckedAt = performance.now();
    void this.#parts.jetstream.settled(this.name).catch(() => undefined);
  }

  async #sum(count: (level: LocalQueue) => Promise<number>): Promise<number> {
    return (await Promise.all(this.#levels.map(count))).reduce((sum, each) => sum + each);
  }

  /** The client that a delivery of {@link get} is written to, in this turn of the event loop, does not acknowledge it. */
  complete(delivery: UnackedDelivery): void {
    const level = this.#levels.find(({ name }) => name === delivery.queue) ?? this;
    level.#dispatcher.complete(delivery);
  }

  /**
   * Removes what is ready and was in the stream at the start, but nothing unacknowledged. Resolves to the number of
   * messages; expired ones do not count.
   */
  purge(): Promise<number> {
    return this.withinLimit(() => this.#sum((level) => purge(level.#parts, level.#mutex, () => level.#isDeleted)));
  }

  /** Removes those of the first `count` ready messages that have expired. */
  expire(count: number): Promise<Expired> {
    return expire(this.#parts, this.#mutex, () => this.#isDeleted, count);
  }

  /**
   * Counts ready messages, after what this process acknowledged is processed. `quick`: one request, which may miss the
   * last milliseconds.
   */
  ready(quick: boolean = false): Promise<number> {
    const count = (): Promise<number> => this.#sum((level) => countReady(level.#parts, quick));
    return quick ? count() : this.withinLimit(count);
  }

  /** The quick count after a get, if the delivery itself tells it. */
  readyBehind({ sequence }: UnackedDelivery): number | undefined {
    return this.#levels.length === 1 ? this.#parts.pendingCount.behind(sequence) : undefined;
  }

  /**
   * See `recover.ts`. `unackedElsewhere`: what clients of the other replicas hold when it is called; `received`: the highest
   * sequence that a client of any replica received.
   */
  recover(
    unackedElsewhere: () => Promise<ReadonlySet<number>> = async () => NONE,
    mayRequeue: () => Promise<boolean> = async () => true,
    received: number = this.highestDelivered,
  ): Promise<boolean> {
    return this.#mutex.run(async () => this.#isDeleted || recover(this.#parts, unackedElsewhere, mayRequeue, received));
  }

  /**
   * For a recovery by the leader: requests nothing more until `resumed` resolves. Resolves, once nothing more can arrive
   * and JetStream has processed all acknowledgements, to what is unacknowledged.
   */
  async pause(resumed: Promise<void>): Promise<readonly number[]> {
    void resumed.then(() => this.#sharedPull.resume());
    await this.#sharedPull.pause();
    // What a get or a purge has fetched is not unacknowledged yet: they end first, and others wait.
    await new Promise<void>((paused) => {
      void this.#mutex.run(() => {
        paused();
        return Promise.race([resumed, this.#pausesEnded]);
      });
    });
    const state = await this.#parts.jetstream.consumerState(this.name);
    // Otherwise the recovery would requeue what was acknowledged here if the ack was lost.
    if (state !== undefined && state.ackPending > 0) this.#settlements.resendAcks(state.ackFloor);
    await this.#settlements.settled();
    return this.#held;
  }

  /** Up to `count` messages that were requeued and not delivered again. To be called while all replicas pause. */
  requeued(count: number): Promise<readonly number[]> {
    return readRequeued(this.#parts, count);
  }

  /**
   * Resolves when what clients of this process requeued until now, and what was on its way to a subscription that ended, is
   * ready for every replica.
   */
  async returned(): Promise<void> {
    await Promise.all(this.#levels.map((level) => level.#returned()));
  }

  async #returned(): Promise<void> {
    const before = this.#recovery;
    await this.#sharedPull.drained();
    await this.#settlements.returned();
    // What a lost connection took with it is requeued by the recovery.
    while (before !== this.#recovery) {
      const recovered = this.#recovered;
      await recovered;
      if (recovered === this.#recovered) return;
    }
  }

  /** What this process's clients have not acknowledged, once JetStream has processed what they have. */
  async unacked(): Promise<readonly number[]> {
    await this.#settlements.settled();
    return this.#held;
  }

  /** The lease lapsed: messages on their way are not this process's any more, even under a new lease. */
  leaseLost(): void {
    this.#recovery++;
    this.#sharedPull.leaseLost();
    this.#getRequests.invalidate();
  }

  /**
   * There is a lease again after a lapse. `swept`: other replicas have recovered the queue, so what was unacknowledged
   * here is void.
   */
  leaseRegained(swept: boolean): void {
    // Also drops what was requested without a lease.
    this.leaseLost();
    if (swept) {
      this.#settlements.drop();
      this.#unacked.forget();
    } else this.#settlements.leaseRegained();
    this.#recovered = this.#recover(++this.#recovery);
  }

  /** Disconnected: nothing is requested, and acknowledgements are postponed. */
  disconnected(): void {
    this.#recovery++;
    this.#sharedPull.disconnected();
    this.#getRequests.invalidate();
    this.#settlements.disconnected();
  }

  /**
   * Connected again. Messages that were on their way are recovered before anything is requested. After a restart,
   * everything delivered before may come again, and is flagged.
   */
  reconnected(restarted: boolean): void {
    if (restarted) {
      this.#redelivered.jetstreamRestarted();
      this.#restarted = true;
      this.#getRequests.invalidate();
    }
    this.#settlements.reconnected();
    this.#recovered = this.#recover(++this.#recovery);
  }

  /**
   * Another server of the cluster leads the consumer. It knows every delivery that a client has seen, but may lack the
   * latest acknowledgements, and has no pull requests: recover, and request again.
   */
  consumerLeaderChanged(): void {
    this.#settlements.consumerLeaderChanged();
    this.#recovered = this.#recover(++this.#recovery);
  }

  /** The queue was deleted: cancels every subscription and drops its deliveries. */
  deleted(): void {
    if (this.#isDeleted) return;
    this.#isDeleted = true;
    this.#dispatcher.end();
    this.#parts.readAhead.drop();
    void this.#sharedPull.end();
    void this.#mutex.run(() => this.#getRequests.close());
    this.#parts.jetstream.forgetQueue(this.name);
    this.#unacked.forget();
    this.#settlements.drop();
    for (const subscription of this.#detach()) subscription.subscriber.cancelled();
    for (const browser of this.#browsers) browser.changed();
  }

  /** A graceful stop: nothing more is delivered, and what is unacknowledged is requeued. */
  async close(): Promise<void> {
    if (this.#isDeleted) return;
    this.#detach();
    this.#dispatcher.bindingFilter.end();
    this.#endPauses();
    await this.#sharedPull.end();
    await this.#mutex.run(() => this.#getRequests.close());
    for (const held of this.#unacked.ascending()) held.settle("requeue");
    await atMost(LETTERS_PATIENCE, this.#dispatcher.lettersSent());
    // What is left is given up by whoever has it next.
    for (const held of this.#unacked.ascending()) this.#settlements.requeue(held);
    this.#isDeleted = true;
    this.#dispatcher.end();
    this.#parts.jetstream.forgetQueue(this.name);
    this.#unacked.forget();
    // If disconnected, the recovery of the next replica requeues them.
    if (this.#parts.jetstream.isConnected) await this.#settlements.settled();
  }

  /**
   * From now on only this replica's subscription gets messages. If the one before it ended with its replica, what its client held
   * comes first: nothing is requested until the queue is recovered.
   */
  #succeed(): void {
    if (!this.#options.lostOneLately()) return;
    for (const level of this.#levels) {
      level.#sharedPull.leaseLost();
      level.#recovered = level.#recover(++level.#recovery);
    }
  }

  async #recover(recovery: number): Promise<void> {
    this.#parts.pendingCount.forget();
    this.#parts.emptyMark.clear();
    const task = {
      name: "recovery",
      failure: "recovering a queue failed",
      fields: { queue: this.name },
      log: this.#options.log,
    };
    // Another disconnect ends this recovery.
    const isWanted = (): boolean => recovery === this.#recovery && !this.#isDeleted;
    await untilDone({ ...task, delayMs: RECOVERY_PAUSE, isWanted }, async () => {
      const written = await this.#options.recover(this.name);
      if (recovery !== this.#recovery) return;
      if (this.#restarted && written > 0) {
        this.#redelivered.flagUpTo(written);
        await this.#options.flagRedelivered(this.name, written);
        if (recovery !== this.#recovery) return;
      }
      this.#restarted = false;
    });
    if (recovery === this.#recovery && this.#options.holdsLease()) this.#sharedPull.reconnected();
  }

  /** Ends every subscription; returns them. */
  #detach(): LocalSubscription[] {
    this.#singleActive?.activate(false);
    const all = [...this.#dispatcher.subscriptions];
    for (const subscription of all) {
      subscription.leave();
      this.#dispatcher.subscriptions.remove(subscription);
    }
    return all;
  }

  #cancel(subscription: LocalSubscription): void {
    subscription.leave();
    this.#dispatcher.subscriptions.remove(subscription);
    this.#subscriptionsReduced();
  }

  #subscriptionsReduced(): void {
    for (const level of this.#levels) level.#sharedPull.subscriptionsReduced();
  }

  async #fetch({ subscriber, acknowledge }: LocalSubscription, count: number): Promise<number> {
    // What was requested for its credits before they were used up is given back first: it keeps its place in the queue.
    this.#subscriptionsReduced();
    let fetched = 0;
    const take = async (): Promise<void> => {
      const delivery = await this.get();
      if (delivery === undefined) return;
      fetched++;
      delivery.subscriber = subscriber;
      const staysPending = acknowledge || subscriber.mayDelay?.(delivery) === true;
      subscriber.deliver(delivery);
      // It is given back where its client takes no more meanwhile.
      if (!staysPending) this.complete(delivery);
    };
    await this.withinLimit(() => Promise.all(Array.from({ length: count }, take)));
    return fetched;
  }
}

/** JetStream does not tell which messages were requeued, but delivers them first: they are fetched, and requeued again. */
async function readRequeued(parts: QueueParts, count: number): Promise<readonly number[]> {
  const { jetstream, name, redelivered } = parts;
  const fetch = new Fetch(
    (sink) => jetstream.openPull(name, sink),
    ({ ackSubject }) => jetstream.settle(ackSubject, "nak"),
  );
  try {
    const { messages } = await fetch.request(count);
    for (const { sequence, attempts } of messages) redelivered.returned(sequence, attempts);
    await tellDiscounts(parts);
    // At once, since they are requeued in this order.
    for (const { ackSubject } of messages) jetstream.settle(ackSubject, "nak");
    return messages.map(({ sequence }) => sequence);
  } finally {
    await fetch.close();
    await jetstream.settled(name);
  }
}
