// A link on which a client receives from a queue. It pulls as many messages as the client has credit for, locks each, and
// applies the client's outcomes. In receive-and-delete mode a message is deleted before it is sent.

import { ACCEPTED, type DeliveryState, type Outcome } from "@amqp/codec10";
import { type Flow, flowOf, refuse } from "@amqp/core/ports";
import {
  type DetachEvent,
  type ErrorInput,
  errorOf,
  type OutcomeEvent,
  type OutgoingDelivery,
  type Sender,
  type StateInput,
} from "@amqp/engine10";
import type { Delivery, DeliverySink } from "@amqp/jetstream/internal";
import {
  inTransaction,
  type NodeConnection,
  type OutgoingLink,
  type TransactionalState,
  toError,
} from "@amqp/protocols/shared";
import { atMost } from "@amqp/util";
import type { HeldMessage, Taken } from "../queue/held-message.ts";
import { LOCK_LOST, LOCK_LOST_TEXT, SESSION_LOST } from "../queue/locks.ts";
import type { Queue } from "../queue/queue.ts";
import type { EndingPull } from "../queue/queue-pull.ts";
import type { SelectingPull } from "../queue/selecting-pull.ts";
import type { Session } from "../queue/sessions.ts";
import { hasDefaultOutcome } from "./jms.ts";
import type { EntityTransactions } from "./transactions.ts";

/** Bounds the messages in transit, whatever the link's credit. */
const MAX_PULL_MESSAGES = 1_000;
/** How long the answer to a detach waits for NATS. */
const DETACH_TIMEOUT_MS = 2_000;

const NO_DEAD_LETTERS = errorOf(
  "amqp:not-allowed",
  "a dead letter cannot be dead-lettered again: complete the message, or abandon it",
);

export class Consumer implements OutgoingLink, DeliverySink {
  /** Counts the pulled messages. */
  progress = 0;
  /** Called at each delivery, and when the link has ended. */
  onUsed: () => void = () => undefined;
  onEnded: () => void = () => undefined;
  readonly #unwatch: () => void;
  readonly #leave: () => void;
  readonly #link: Sender;
  readonly #queue: Queue;
  readonly #connection: NodeConnection;
  readonly #flow: Flow;
  readonly #transactions: EntityTransactions;
  #pull: EndingPull | SelectingPull | undefined;
  readonly #selecting: SelectingPull | undefined;
  /** Resolves when no earlier pull can bring a message. */
  #stopped: Promise<void> = Promise.resolve();
  /** Messages that arrived after the detach, or too late for a drain. Requeued earlier, they would return to the same pull, out of order. */
  readonly #strays: Delivery[] = [];
  /** Messages requested from JetStream and not yet received. */
  #requested = 0;
  /** Pending decisions on whether to deliver a pulled message. */
  readonly #deciding: Set<Promise<void>> = new Set();
  #lastDecision: Promise<void> | undefined;
  /** Resolves when all pending receive-and-delete messages have been sent. */
  #deleted: Promise<void> = Promise.resolve();
  /** Waiting for the client to read enough to take more messages. */
  #awaitsWritable: boolean = false;
  #isDraining: boolean = false;
  /** During a drain in receive-and-delete mode: the stream's end when it began. A client that is closing would lose later messages. */
  #drainEnd: Promise<number> | undefined;
  /** The client has sent another flow during the current drain, which therefore does not answer for it. */
  #hasNewFlow: boolean = false;
  /** A pull request failed during the current drain. */
  #hasDrainFailed: boolean = false;
  #hasDeliveredSinceDrain: boolean = false;
  /** Called when the no-wait pull of a drain has ended. */
  #fetched: ((isEmpty: boolean) => void) | undefined;
  #isDetached: boolean = false;
  /** The gateway is stopping, so the client only settles the messages that it has. */
  #isStopping: boolean = false;
  /** Resolves when the link's messages and session have been returned. */
  #ended: Promise<void> | undefined;
  /** The session ends with the link. */
  readonly #session: Session | undefined;
  /** Set once the session's lock has ended: the error with which the link is to be detached. */
  #sessionLost: ErrorInput | undefined;

  constructor(
    link: Sender,
    queue: Queue,
    transactions: EntityTransactions,
    connection: NodeConnection,
    session?: Session,
    select?: (sink: Consumer) => SelectingPull,
  ) {
    this.#link = link;
    link.awaitsReserved = link.presettled;
    link.answersDetach = true;
    this.#transactions = transactions;
    this.#queue = queue;
    this.#connection = connection;
    this.#flow = flowOf(connection.traffic, link.session);
    this.#session = session;
    this.#selecting = select?.(this);
    // A selector leaves messages waiting, which is no stall.
    this.#unwatch = select === undefined ? queue.watch(this) : () => undefined;
    this.#leave = queue.attach(connection.remote);
    if (session !== undefined) session.lost = () => this.#loseSession(session);
  }

  /**
   * Frees the session, and detaches a client that is only waiting. Any other learns of the loss from its next settlement or flow,
   * because the processor of .NET's SDK 7.21 stops for good after a detach during a job.
   */
  #loseSession({ id }: Session): void {
    const text = `the lock on the session '${id}' has expired: accept it again`;
    this.#sessionLost = this.#recorded(errorOf(SESSION_LOST, text), 410);
    const isWaiting = this.#link.credit > 0 && this.#link.unsettled === 0;
    if (isWaiting || this.#isDraining) this.#link.detach(this.#sessionLost);
    else this.#ended ??= this.#end("host", []);
  }

  /** Ends the deliveries for an orderly stop, and returns the pulled messages to the other gateways. */
  stop(): void {
    this.#isStopping = true;
    this.#unwatch();
    this.#fetched?.(/* isEmpty */ true);
    this.#connection.finish(this.#stopPull().then(() => this.#queue.requeueAll(this.#strays.splice(0))));
    this.#freeIdleSession();
  }

  /** Frees the session of a stopping link once its client only waits for the next message. The close tells the client. */
  #freeIdleSession(): void {
    if (this.#session === undefined || this.#link.credit === 0 || this.#queue.hasUnsettled) return;
    this.#ended ??= this.#end("host", []);
  }

  get isDetached(): boolean {
    return this.#isDetached;
  }

  get #delivers(): boolean {
    return !this.#isDetached && !this.#isStopping;
  }

  get hasCredit(): boolean {
    return this.#link.credit > 0 && !this.#awaitsWritable;
  }

  credited(): void {
    if (this.#sessionLost !== undefined) this.#link.detach(this.#sessionLost);
    this.#hasNewFlow = this.#isDraining;
    if (this.#isStopping) {
      this.#freeIdleSession();
      this.#link.drained();
      return;
    }
    if (this.#isDetached || this.#isDraining) return;
    if (this.#link.draining) this.#connection.finish(this.#drain());
    else this.#refill();
  }

  message(message: Delivery): void {
    this.progress++;
    if (this.#requested > 0) this.#requested--;
    if (this.#requested === 0) this.#fetched?.(/* isEmpty */ false);
    if (!this.#delivers) {
      this.#strays.push(message);
      return;
    }
    // The process was paused beyond the session lock, so another client may hold the session.
    if (this.#session !== undefined && performance.now() >= this.#session.until) return;
    const taken =
      this.#drainEnd?.then((end) => this.#takeUpTo(end, message)) ??
      this.#queue.take(message, { showsToken: !this.#link.presettled });
    // A redelivery, whose decision needs reads, must not be overtaken.
    const before = this.#lastDecision;
    if (taken instanceof Promise || before !== undefined) this.#decide(taken, before);
    else this.#dispatch(taken);
    // Credit beyond one pull: the client sends no further flow for it.
    if (this.#requested === 0 && this.#link.credit > 0) void this.#deleted.then(() => this.#refill());
  }

  /** Takes a message for a drain, or sets it aside if it was stored after the drain's arrival. */
  async #takeUpTo(end: number, message: Delivery): Promise<Taken | undefined> {
    if (message.sequence <= end) return await this.#queue.take(message, { showsToken: false });
    this.#strays.push(message);
    return undefined;
  }

  /** The credit counts messages of any size, so a pull goes on only as fast as they leave the gateway. */
  async ready(): Promise<void> {
    await Promise.all([this.#lastDecision, this.#deleted]);
    await this.#connection.ready();
  }

  ended(missing: number, why: "empty" | "expired" | "gone" | "lost"): void {
    this.#requested = Math.max(0, this.#requested - missing);
    if (why === "gone") this.#queue.consumerGone();
    if (this.#isDraining) {
      this.#hasDrainFailed ||= why === "lost" || why === "gone";
      this.#fetched?.(/* isEmpty */ true);
    } else if (why === "gone") {
      this.#link.detach(errorOf("amqp:link:detach-forced", "the queue's consumer was deleted; attach again"));
    } else this.#refill();
  }

  outcome({ deliveries, state, settled }: OutcomeEvent): void {
    if (state.type === "transactional-state") this.#settleInTransaction(deliveries, state, settled);
    else
      for (const delivery of deliveries) {
        const settling = this.#settle(delivery, this.#withoutDeferral(state), settled);
        if (this.#isStopping) this.#connection.finish(settling);
      }
    // A settled outcome gets no answer that could report the loss.
    if (settled && this.#sessionLost !== undefined) this.#link.detach(this.#sessionLost);
  }

  /**
   * A JMS client says undeliverable-here for a message that has expired or was redelivered too often, and could never receive
   * it again if it were deferred. Abandoned, it expires or is dead-lettered. A dead letter would return without end.
   */
  #withoutDeferral(state: DeliveryState): DeliveryState {
    const isAbandoned =
      state.type === "modified" && hasDefaultOutcome(this.#link) && this.#queue.deadLetters !== undefined;
    return isAbandoned ? { ...state, undeliverableHere: false } : state;
  }

  /** The messages that Microsoft's SDKs hold stay locked until they expire: they can still be settled through $management. */
  detached({ by, closed = true, unsettled = [] }: Pick<DetachEvent, "by"> & Partial<DetachEvent>): void {
    const unsent = this.#isStopping ? unsettled.filter(({ id }) => id === undefined) : [];
    this.#ended ??= this.#end(by, hasDefaultOutcome(this.#link) ? unsettled : unsent);
    this.#connection.finish(this.#ended);
    // Once the client has the answer, any gateway can serve the session and the link's requeued messages.
    if (by === "peer") void atMost(DETACH_TIMEOUT_MS, this.#ended).then(() => this.#link.detach(undefined, closed));
  }

  async #end(by: DetachEvent["by"], returned: readonly OutgoingDelivery[]): Promise<void> {
    this.#isDetached = true;
    this.#unwatch();
    this.#leave();
    this.onEnded();
    this.onUsed();
    this.#fetched?.(/* isEmpty */ true);
    const cause = by === "peer" ? "closed" : by === "host" && this.#isStopping ? "stopped" : "lost";
    const drained = this.#stopPull().then(() => {
      // Most were only prefetched, so a detach is no failed delivery. A lost connection may be one.
      for (const { context } of returned)
        void this.#queue.settlement[by === "transport" ? "abandon" : "release"](context as HeldMessage);
      for (const message of this.#strays.splice(0)) this.#queue.settlement.requeue(message);
    });
    // Start ending the session now, so that a client that asks for it before the pull has drained waits.
    await Promise.all([drained, this.#session?.end(cause, drained)]);
  }

  #refill(): void {
    if (this.#awaitsWritable || !this.#delivers) return;
    this.#awaitsWritable = true;
    void this.#connection.ready().then(() => {
      this.#awaitsWritable = false;
      if (!this.#delivers || this.#isDraining) return;
      const credit = Math.min(this.#link.credit, MAX_PULL_MESSAGES);
      const missing = credit - this.#deciding.size - this.#requested;
      if (credit > 0 && missing > 0) this.#request(missing, { wait: true });
    });
  }

  #request(count: number, { wait }: { wait: boolean }): void {
    this.#pull ??= this.#selecting ?? this.#queue.pull(this, { isBrief: true });
    this.#requested += count;
    this.#pull.request(count, wait);
  }

  #decide(taken: Taken | undefined | Promise<Taken | undefined>, before: Promise<void> | undefined): void {
    const decided = Promise.allSettled([taken, before])
      .then(async () => this.#dispatch(await taken))
      .catch((error: unknown) => void this.#connection.broke(error))
      .finally(() => {
        this.#deciding.delete(decided);
        if (this.#lastDecision === decided) this.#lastDecision = undefined;
        this.#refill(); // in case the message was not delivered
      });
    this.#deciding.add(decided);
    this.#lastDecision = decided;
  }

  #dispatch(taken: Taken | undefined): void {
    if (taken === undefined) {
      if (!this.#isDraining) this.#refill();
      return;
    }
    const { reader, settlement } = this.#queue;
    if (!this.#delivers || this.#link.credit === 0 || reader?.wouldOvertake(taken.held.sequence) === true)
      settlement.release(taken.held);
    else this.#deliver(taken);
  }

  #deliver(taken: Taken): void {
    const { held, octets } = taken;
    this.#hasDeliveredSinceDrain = true;
    this.onUsed();
    if (this.#link.presettled) {
      this.#deleteAndDeliver(taken);
      return;
    }
    held.holder = { peer: this.#connection.remote, since: performance.now() };
    this.#link.send(held.token, octets, held);
    this.#count(held, "deliveredConsumeManualAck");
  }

  /**
   * Deletes first, for at-most-once delivery, and sends in order although deletions may be confirmed out of order. The
   * message is sent even if the client withdraws its credit meanwhile.
   */
  #deleteAndDeliver({ held, octets }: Taken): void {
    this.#link.reserve();
    const before = this.#deleted;
    const deleted = this.#queue.settlement.complete(held);
    this.#deleted = Promise.allSettled([deleted, before]).then(async () => {
      try {
        if (!(await deleted)) {
          // The message stays in the queue, for the next receiver.
          this.#link.cancelReservation();
          this.#link.detach(
            this.#recorded(errorOf(this.#session === undefined ? LOCK_LOST : SESSION_LOST, LOCK_LOST_TEXT), 410),
          );
          return;
        }
        this.#link.send(held.token, octets, undefined, { settled: true, isReserved: true });
        this.#count(held, "deliveredConsumeAutoAck");
      } catch (error) {
        // The credit is spent, and the result of the deletion is unknown.
        this.#link.cancelReservation();
        this.#link.detach(toError(this.#connection.broke(error)));
      }
    });
  }

  #count({ deliveryCount }: HeldMessage, how: "deliveredConsumeManualAck" | "deliveredConsumeAutoAck"): void {
    const { traffic } = this.#connection;
    traffic[how]++;
    this.#flow.delivered.add();
    if (deliveryCount > 0) traffic.redelivered++;
  }

  /** Delivers the available messages, then returns the remaining credit (AMQP 2.6.7). */
  async #drain(): Promise<void> {
    this.#isDraining = true;
    this.#hasDrainFailed = !this.#queue.isReachable;
    if (this.#link.presettled) this.#drainEnd = this.#queue.lastSequence().catch(() => 0);
    try {
      // A waiting pull has already received all available messages.
      const hadWaited = this.#requested > 0;
      if (!hadWaited) await this.#fetchAvailable();
      if (!this.#hasDrainFailed) await this.#stopPull();
      await Promise.all(this.#deciding);
      await Promise.all([this.#deleted, this.#queue.requeueAll(this.#strays.splice(0))]);
    } finally {
      this.#drainEnd = undefined;
      this.#fetched = undefined;
      this.#isDraining = false;
    }
    if (this.#isDetached) return;
    // After a delivery the next drain reports the failure: on an error, clients discard the batch that they have collected.
    if (this.#hasDrainFailed && !this.#hasDeliveredSinceDrain) {
      this.#link.detach(errorOf("amqp:internal-error", refuse("jetstream-silent").text));
      return;
    }
    if (!this.#hasNewFlow) {
      this.#hasDeliveredSinceDrain = false;
      this.#link.drained();
    }
    this.credited();
  }

  async #fetchAvailable(): Promise<void> {
    // These use up credit too. A message without credit would be requeued, and overtaken.
    await Promise.all(this.#deciding);
    // A client that already has messages drains to end its batch, and waits only briefly: it gets one more pull at most.
    const isEndingBatch = this.#hasDeliveredSinceDrain;
    while (this.#delivers && !this.#hasDrainFailed && this.#link.credit > 0 && this.#strays.length === 0) {
      const isEmpty = await new Promise<boolean>((resolve) => {
        this.#fetched = resolve;
        this.#request(Math.min(this.#link.credit, MAX_PULL_MESSAGES), { wait: false });
      });
      if (isEmpty || isEndingBatch) return;
      await Promise.all(this.#deciding);
      await this.#deleted;
      await this.#connection.ready();
    }
  }

  #stopPull(): Promise<void> {
    const pull = this.#pull;
    this.#pull = undefined;
    this.#stopped = Promise.all([this.#stopped, pull?.finish()]).then(() => {
      this.#requested = 0;
    });
    return this.#stopped;
  }

  async #settle(delivery: OutgoingDelivery, state: DeliveryState, settled: boolean): Promise<void> {
    const held = delivery.context as HeldMessage;
    let answer: StateInput | undefined;
    try {
      answer = await this.#apply(held, state);
    } catch (error) {
      answer = { type: "rejected", error: toError(this.#connection.broke(error)) };
    }
    if (answer !== undefined && !settled) delivery.settle(answer);
  }

  #settleInTransaction(deliveries: readonly OutgoingDelivery[], state: TransactionalState, settled: boolean): void {
    const outcome = state.outcome ?? ACCEPTED;
    for (const delivery of deliveries) {
      const held = delivery.context as HeldMessage;
      if (!this.#queue.settlement.isLocked(held)) {
        this.#connection.failTransaction(state.txnId, LOCK_LOST_TEXT);
        // Not as a transactional state, which the SDK for Java takes for a success whatever its outcome.
        if (!settled) delivery.settle(this.#lockLost);
        continue;
      }
      const refused = this.#transactions.refusalOf(state, held);
      if (refused !== undefined) {
        this.#connection.failTransaction(state.txnId, refused.description);
        if (settled) void held.settle();
        else delivery.settle({ type: "rejected", error: this.#recorded(refused, 400) });
        continue;
      }
      // That SDK takes a bare outcome for a refusal.
      const onEnd = (end: StateInput): void => delivery.settle(inTransaction(state, answerTo(end as Outcome)));
      const error =
        this.#refuses(outcome) ?? this.#transactions.end(held, state, "complete", settled ? undefined : onEnd);
      if (error !== undefined) {
        this.#connection.failTransaction(state.txnId, error.description ?? error.condition);
        this.#link.detach(error);
        return;
      }
      // Clients wait for this disposition before they discharge. It is unsettled, so that they can settle again after a rollback.
      if (!settled) delivery.update({ type: "transactional-state", txnId: state.txnId, outcome: answerTo(outcome) });
    }
  }

  /** Applies an outcome and resolves to the reply; undefined for a state that is not an outcome. */
  async #apply(held: HeldMessage, state: DeliveryState): Promise<StateInput | undefined> {
    if (!isOutcome(state)) return undefined;
    const error = this.#refuses(state);
    if (error !== undefined) return { type: "rejected", error };
    if (!(await this.#queue.settlement.settle(held, state))) return this.#lockLost;
    if (state.type === "accepted") {
      this.#connection.traffic.acknowledged++;
      this.#flow.acknowledged.add();
    }
    return answerTo(state);
  }

  get #lockLost(): StateInput {
    return {
      type: "rejected",
      error: this.#recorded(errorOf(this.#session?.isLocked === false ? SESSION_LOST : LOCK_LOST, LOCK_LOST_TEXT), 410),
    };
  }

  /** Adds an error to the recent refusals. `code` is the status that a management request would get. */
  #recorded(error: ErrorInput, code: number): ErrorInput {
    this.#connection.recordError({
      name: error.condition,
      code,
      text: `${this.#queue.name}: ${error.description}`,
      object: { kind: "entity", name: this.#queue.name },
    });
    return error;
  }

  #refuses({ type }: Outcome): ErrorInput | undefined {
    return type === "rejected" && this.#queue.deadLetters === undefined
      ? this.#recorded(NO_DEAD_LETTERS, 400)
      : undefined;
  }
}

function isOutcome(state: DeliveryState): state is Outcome {
  return ["accepted", "released", "modified", "rejected"].includes(state.type);
}

/** The confirmation of an outcome. It omits the error, which clients would treat as a failure. */
function answerTo(outcome: Outcome): Outcome {
  if (outcome.type === "rejected") return { ...outcome, error: undefined };
  return outcome.type === "modified" ? { ...outcome, messageAnnotations: undefined } : outcome;
}
