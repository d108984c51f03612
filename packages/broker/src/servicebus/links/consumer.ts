// A link on which a client receives from a queue. It asks JetStream for as many messages as the client has credit for, locks
// each, and does with them what the client's outcomes say. A client that receives and deletes gets what is deleted already.
import { ACCEPTED, type DeliveryState, type Outcome } from "@amqp/codec10";
import {
  type DetachEvent,
  type ErrorInput,
  errorOf,
  type OutcomeEvent,
  type OutgoingDelivery,
  type Sender,
  type StateInput,
} from "@amqp/engine10";
import type { OutgoingLink } from "../../amqp10/link-connection.ts";
import type { NodeConnection } from "../../amqp10/nodes.ts";
import type { TransactionalState } from "../../amqp10/transactions.ts";
import type { Pull, PulledMessage, PullSink } from "../../core/jetstream.ts";
import { refuse } from "../../refusals.ts";
import type { HeldMessage, Queue, Taken } from "../queue/queue.ts";
import type { Session } from "../queue/sessions.ts";
import type { EntityTransactions } from "./publisher.ts";

/** Messages that are asked for at once, whatever the credit: what is on its way takes memory. */
const WINDOW = 1_000;

export const LOCK_LOST = "com.microsoft:message-lock-lost";
export const SESSION_LOST = "com.microsoft:session-lock-lost";
const LOST: StateInput = {
  type: "rejected",
  error: errorOf(LOCK_LOST, "the lock has expired or was lost; the message is delivered again"),
};

const NO_DEAD_LETTERS = errorOf(
  "amqp:not-allowed",
  "a dead-letter queue has none of its own: complete the message, or abandon it",
);

export class Consumer implements OutgoingLink, PullSink {
  readonly #link: Sender;
  readonly #queue: Queue;
  readonly #connection: NodeConnection;
  readonly #transactions: EntityTransactions;
  #pull: Pull | undefined;
  /** Messages that are asked for and have not come. */
  #requested = 0;
  /** Messages that have come, and of which it is not decided yet whether the client gets them, with their sequences. */
  readonly #deciding: Map<Promise<void>, number> = new Map<Promise<void>, number>();
  /** The latest of them. */
  #last: Promise<void> | undefined;
  /** Ends when all that was deleted before it was handed out has been. */
  #deleted: Promise<void> = Promise.resolve();
  /** Messages of a session that wait for credit, or for an earlier one: handed back they would come after later ones. */
  #kept: Taken[] = [];
  /** Sequences of a session's messages that come again: the client has given them back, or they were lost on their way. */
  readonly #returned: Set<number> = new Set<number>();
  /** It is found out what of a session was lost: nothing is asked for, and nothing handed out that might come after that. */
  #isRecalling: boolean = false;
  /** Waits until the client has read enough for more messages. */
  #isHeldUp: boolean = false;
  #isDraining: boolean = false;
  /** A pull request failed during the current drain. */
  #hasDrainFailed: boolean = false;
  #hasDeliveredSinceDrain: boolean = false;
  /** Called when nothing more comes of what was asked for without waiting. */
  #emptied: (() => void) | undefined;
  #isOver: boolean = false;
  /** Ends with the link. */
  readonly #session: Session | undefined;

  constructor(
    link: Sender,
    queue: Queue,
    transactions: EntityTransactions,
    connection: NodeConnection,
    session?: Session,
  ) {
    this.#link = link;
    link.awaitsReserved = link.presettled;
    this.#transactions = transactions;
    this.#queue = queue;
    this.#connection = connection;
    this.#session = session;
    if (session === undefined) return;
    const text = `the lock on the session '${session.id}' has expired: accept it again`;
    session.lost = () => {
      this.#releaseKept();
      link.detach(errorOf(SESSION_LOST, text));
    };
  }

  credited(): void {
    if (this.#isOver || this.#isDraining || this.#isRecalling) return;
    this.#handKept();
    if (this.#link.draining) this.#connection.finish(this.#drain());
    else this.#follow();
  }

  /** PullSink. */
  message(message: PulledMessage): void {
    if (this.#requested > 0) this.#requested--;
    if (this.#requested === 0) this.#emptied?.();
    this.#returned.delete(message.sequence);
    if (this.#isOver) {
      this.#queue.giveBack(message);
      return;
    }
    // This process stood still meanwhile: another client may have the session.
    if (this.#session !== undefined && Date.now() >= this.#session.until) return;
    const taken = this.#queue.take(message);
    // One that is decided later must not be overtaken in its session.
    const before = this.#session === undefined ? undefined : this.#last;
    if (taken instanceof Promise || before !== undefined) this.#decide(message.sequence, taken, before);
    else this.#hand(taken);
  }

  /** PullSink. */
  ended(missing: number, why: "empty" | "expired" | "gone" | "lost"): void {
    this.#requested = Math.max(0, this.#requested - missing);
    if (why === "gone") this.#queue.consumerGone();
    // Otherwise later messages would come before what was on its way.
    if (why === "lost" && this.#session !== undefined) void this.#recall();
    if (this.#isDraining) {
      this.#hasDrainFailed ||= why === "lost" || why === "gone";
      this.#emptied?.();
    } else if (why === "gone") {
      this.#link.detach(errorOf("amqp:link:detach-forced", "the queue's consumer was deleted; attach again"));
    } else this.#follow();
  }

  outcome({ deliveries, state, settled }: OutcomeEvent): void {
    if (state.type === "transactional-state") this.#settleLater(deliveries, state, settled);
    else for (const delivery of deliveries) void this.#settle(delivery, state, settled);
  }

  /** What the client holds stays locked until the time is up: it may settle it in another way. */
  detached({ by }: Pick<DetachEvent, "by">): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#releaseKept();
    this.#connection.finish(this.#end(by !== "peer"));
  }

  async #end(isLost: boolean): Promise<void> {
    const drained = this.#pull?.drain() ?? Promise.resolve();
    // Said at once: the next client may ask for the session before the pull has ended, and waits for that.
    await Promise.all([drained, this.#session?.end(isLost, drained)]);
  }

  #follow(): void {
    if (this.#isHeldUp || this.#isOver) return;
    this.#isHeldUp = true;
    void this.#connection.ready().then(() => {
      this.#isHeldUp = false;
      if (this.#isOver || this.#isDraining || this.#isRecalling) return;
      const credit = Math.min(this.#link.credit, WINDOW);
      // What waits for earlier messages is there already; those are not.
      const kept = Math.max(0, this.#kept.length - this.#returned.size);
      const missing = credit - this.#requested - this.#deciding.size - kept;
      if (credit > 0 && missing > 0) this.#request(missing, true);
    });
  }

  async #recall(): Promise<void> {
    if (this.#isRecalling) return;
    this.#isRecalling = true;
    // The client may have given these back in vain.
    this.#returned.clear();
    try {
      await this.#stopPull();
      await Promise.all(this.#deciding.keys());
      for (const sequence of await this.#queue.recall()) this.#returned.add(sequence);
    } catch (error) {
      // Whoever accepts the session anew gets everything.
      if (this.#session?.ending === undefined) {
        this.#link.detach(errorOf("amqp:internal-error", this.#connection.broke(error).text));
      }
      return;
    }
    this.#isRecalling = false;
    this.credited();
  }

  #request(count: number, wait: boolean): void {
    this.#pull ??= this.#queue.pull(this);
    this.#requested += count;
    this.#pull.request(count, wait);
  }

  #decide(
    sequence: number,
    taken: Taken | undefined | Promise<Taken | undefined>,
    before: Promise<void> | undefined,
  ): void {
    const decided = Promise.all([taken, before])
      .then(([late]) => this.#hand(late))
      .catch((error: unknown) => void this.#connection.broke(error))
      .finally(() => {
        this.#deciding.delete(decided);
        if (this.#last === decided) this.#last = undefined;
        this.#handKept(); // what waited for it
        this.#follow(); // where the client does not get it
      });
    this.#deciding.set(decided, sequence);
    this.#last = decided;
  }

  #hand(taken: Taken | undefined): void {
    if (taken === undefined) {
      if (!this.#isDraining) this.#follow();
    } else if (this.#isOver) this.#queue.release(taken.held);
    else if (this.#session !== undefined) this.#kept.push(taken);
    else if (this.#link.credit === 0) this.#queue.release(taken.held);
    else this.#give(taken);
    this.#handKept();
  }

  /** In the order of the session. */
  #handKept(): void {
    if (this.#kept.length === 0 || this.#isRecalling) return;
    this.#kept.sort((one, other) => one.held.sequence - other.held.sequence);
    const missing = Math.min(...this.#returned, ...this.#deciding.values());
    for (let next = this.#kept[0]; next !== undefined; next = this.#kept[0]) {
      if (this.#link.credit === 0 || missing < next.held.sequence) return;
      this.#kept.shift();
      this.#give(next);
    }
  }

  #give(taken: Taken): void {
    const { held, octets } = taken;
    this.#hasDeliveredSinceDrain = true;
    if (this.#link.presettled) {
      this.#handDeleted(taken);
      return;
    }
    this.#link.send(held.token, octets, held);
    this.#count(held, "deliveredConsumeManualAck");
  }

  #releaseKept(): void {
    for (const { held } of this.#kept) this.#queue.release(held);
    this.#kept = [];
  }

  /**
   * Deleted first: it is delivered at most once; and in order, though deletions may be answered in another one. The client gets it
   * also where it takes its credit back meanwhile.
   */
  #handDeleted({ held, octets }: Taken): void {
    this.#link.reserve();
    const before = this.#deleted;
    const deleted = this.#queue.complete(held);
    this.#deleted = Promise.allSettled([deleted, before]).then(async () => {
      try {
        await deleted;
        this.#link.send(held.token, octets, undefined, { settled: true, isReserved: true });
        this.#count(held, "deliveredConsumeAutoAck");
      } catch (error) {
        // Its credit is used up, and nobody knows whether it is deleted.
        this.#link.cancelReservation();
        this.#link.detach(errorOf("amqp:internal-error", this.#connection.broke(error).text));
      }
    });
  }

  #count({ deliveryCount }: HeldMessage, how: "deliveredConsumeManualAck" | "deliveredConsumeAutoAck"): void {
    const { traffic } = this.#connection;
    traffic[how]++;
    if (deliveryCount > 0) traffic.redelivered++;
  }

  /** Gives the client what is there, then the rest of its credit back (AMQP 2.6.7). */
  async #drain(): Promise<void> {
    this.#isDraining = true;
    this.#hasDrainFailed = !this.#queue.isReachable;
    try {
      // Whoever has waited for messages has had all that there were.
      const hadWaited = this.#requested > 0;
      // What comes for a session's client later is kept for it.
      if (this.#session === undefined && !this.#hasDrainFailed) await this.#stopPull();
      if (!hadWaited && !this.#hasDrainFailed && this.#link.credit > 0) {
        const emptied = new Promise<void>((resolve) => {
          this.#emptied = resolve;
        });
        this.#request(Math.min(this.#link.credit, WINDOW), false);
        await emptied;
      }
      await Promise.all(this.#deciding.keys());
      await this.#deleted;
    } finally {
      this.#emptied = undefined;
      this.#isDraining = false;
    }
    // After a delivery the next drain reports the failure: on an error, clients discard the batch that they have collected.
    if (this.#hasDrainFailed && !this.#hasDeliveredSinceDrain) {
      this.#link.detach(errorOf("amqp:internal-error", refuse("jetstream-silent").text));
      return;
    }
    this.#hasDeliveredSinceDrain = false;
    this.#link.drained();
    this.credited();
  }

  async #stopPull(): Promise<void> {
    const pull = this.#pull;
    this.#pull = undefined;
    await pull?.drain();
    this.#requested = 0;
  }

  async #settle(delivery: OutgoingDelivery, state: DeliveryState, settled: boolean): Promise<void> {
    const held = delivery.context as HeldMessage;
    let answer: StateInput | undefined;
    try {
      answer = await this.#apply(held, state);
    } catch (error) {
      this.#returned.delete(held.sequence);
      answer = { type: "rejected", error: errorOf("amqp:internal-error", this.#connection.broke(error).text) };
    }
    if (answer !== undefined && !settled) delivery.settle(answer);
  }

  /** With its transaction. */
  #settleLater(deliveries: readonly OutgoingDelivery[], state: TransactionalState, settled: boolean): void {
    const outcome = state.outcome ?? ACCEPTED;
    for (const delivery of deliveries) {
      const held = delivery.context as HeldMessage;
      const error =
        this.#refuses(outcome) ?? this.#transactions.end(held, state, "complete", settled ? undefined : KEPT);
      if (error !== undefined) {
        this.#connection.failTransaction(state.txnId, error.description ?? error.condition);
        this.#link.detach(error);
        return;
      }
      // .NET's client waits for this before it goes on, and commits later.
      if (!settled) delivery.settle({ type: "transactional-state", txnId: state.txnId, outcome: answerTo(outcome) });
    }
  }

  /** Does what the outcome says; what the client is told, undefined for a state that is no outcome. */
  async #apply(held: HeldMessage, state: DeliveryState): Promise<StateInput | undefined> {
    if (!isOutcome(state)) return undefined;
    const error = this.#refuses(state);
    if (error !== undefined) return { type: "rejected", error };
    if (this.#session !== undefined && this.#comesAgain(held, state)) this.#returned.add(held.sequence);
    if (!(await this.#queue.settle(held, state))) {
      this.#returned.delete(held.sequence);
      return LOST;
    }
    if (state.type === "accepted") this.#connection.traffic.acknowledged++;
    return answerTo(state);
  }

  #comesAgain({ deliveryCount }: HeldMessage, state: Outcome): boolean {
    if (state.type === "released") return true;
    const isLast = deliveryCount + 1 >= this.#queue.options.maxDeliveryCount;
    return state.type === "modified" && state.undeliverableHere !== true && !isLast;
  }

  #refuses({ type }: Outcome): ErrorInput | undefined {
    return type === "rejected" && this.#queue.deadLetters === undefined ? NO_DEAD_LETTERS : undefined;
  }
}

/** After a rollback the client holds its message as before. */
const KEPT = (): void => undefined;

function isOutcome(state: DeliveryState): state is Outcome {
  return ["accepted", "released", "modified", "rejected"].includes(state.type);
}

/** An outcome as it is confirmed: clients take any error there for a failure. */
function answerTo(outcome: Outcome): Outcome {
  if (outcome.type === "rejected") return { ...outcome, error: undefined };
  return outcome.type === "modified" ? { ...outcome, messageAnnotations: undefined } : outcome;
}
