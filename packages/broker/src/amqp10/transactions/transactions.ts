// The transactions of a connection (AMQP 4): what its links publish and settle in one, until it is discharged.
//
//   open ──discharge──► committed          all of it, or nothing: `commit`
//    │ └──discharge(fail)──► rolled back
//    └──an operation fails, or it is idle for too long──► failed ──discharge──► refused
//
// A message that is published is answered at once, with an outcome that holds if the transaction is committed. A delivery that
// is settled waits: after a rollback it goes back to its queue where the client has settled it, else it stays the client's. One
// that is idle for too long gives back both.
import { randomBytes } from "node:crypto";
import { type DeliveryState, ErrorCondition, type Outcome as Stated } from "@amqp/codec10";
import { type ErrorInput, errorOf, type OutcomeEvent, type StateInput } from "@amqp/engine10";
import type { Delivery, Outcome } from "../../core/ports/message.ts";
import type { CommitOutcome, RoutedMessage } from "../../core/ports/virtual-host.ts";

export type TransactionalState = Extract<DeliveryState, { readonly type: "transactional-state" }>;

/** Transactions that a connection may have open. */
const OPEN_MAX = 256;
/** Messages and settlements of a transaction: nats-server's default limit of an atomic batch. */
const DEFAULT_MAX_STEPS = 1_000;
/** What all open ones of a connection may hold: they are in memory. */
const OCTETS_MAX = 32 * 1024 * 1024;

/** Why a transaction was rolled back instead. */
const FAILURES: Readonly<Record<Exclude<CommitOutcome, "stored" | "unknown">, string>> = {
  lost: "a message of the transaction was given back to its queue meanwhile; receive it again",
  unroutable: "no queue takes one of the messages any more; declare or bind one, and publish again",
  full: "the stream is full; consume some of it, or raise its limit",
  denied:
    "write access to an exchange of the transaction is refused; a NATS user also needs amqp.$txn.> for acknowledgements",
  "too-many": "the copies of its messages and its acknowledgements exceed one JetStream batch; commit more often",
  "not-atomic": "a transaction cannot include a delayed message, or one for a stream queue; send it outside",
  rejected: "the messages would exceed the length limit of a queue",
  refused: "JetStream refused the messages; the broker's log says why",
};

/** Nobody knows whether the transaction was committed. */
export const IN_DOUBT: unique symbol = Symbol("in doubt");

/** Stores all of these messages and ends all of these deliveries, or does nothing: `VirtualHost.commit`, or another store's. */
export type Commit<M, D> = (
  messages: readonly M[],
  settlements: readonly { readonly delivery: D; readonly outcome: Outcome; readonly state: Stated }[],
) => Promise<CommitOutcome | ErrorInput>;

/** What a transaction needs of a delivery. */
type Endable = Pick<Delivery, "settle">;

/** A delivery that ends with its transaction. */
interface Step<D> {
  readonly delivery: D;
  readonly outcome: Outcome;
  /** The client holds it until it is told the outcome. */
  readonly answer: ((state: StateInput) => void) | undefined;
  readonly state: Stated;
}

class Transaction<M, D> {
  /** Ends it when it ends itself. */
  readonly coordinator: object;
  messages: M[] = [];
  steps: Step<D>[] = [];
  octets = 0;
  isUsed: boolean = false;
  failure: ErrorInput | undefined;
  /** Runs from the latest message or settlement: a client may declare a transaction long before it has work for it. */
  timer: NodeJS.Timeout | undefined;

  constructor(coordinator: object) {
    this.coordinator = coordinator;
  }

  /** False where it would hold too much: then it can only be rolled back. `held`: octets of all open ones. */
  hasRoom(octets: number, held: number, maxSteps: number): boolean {
    if (this.messages.length + this.steps.length >= maxSteps || held + octets > OCTETS_MAX) {
      const most = `${maxSteps} messages and settlements, and all that are open ${OCTETS_MAX} octets`;
      this.failure ??= errorOf(ErrorCondition.TRANSACTION_ROLLBACK, `a transaction takes at most ${most}`);
    }
    return this.failure === undefined;
  }
}

export class Transactions<M = RoutedMessage, D extends Endable = Delivery> {
  readonly #open: Map<string, Transaction<M, D>> = new Map<string, Transaction<M, D>>();
  readonly #commit: Commit<M, D>;
  readonly #maxSteps: number;
  readonly #timeout: number;
  readonly #timedOut: () => void;
  /** Of the messages in all of them. */
  #octets = 0;

  /** `timeout`: milliseconds that one may be idle with work in it, 0: for ever; `timedOut` is called when one was. */
  constructor(commit: Commit<M, D>, timeout: number, timedOut: () => void, maxSteps: number = DEFAULT_MAX_STEPS) {
    this.#maxSteps = maxSteps;
    this.#commit = commit;
    this.#timeout = timeout;
    this.#timedOut = timedOut;
  }

  /** Begins one; an error where there are too many. */
  declare(coordinator: object, id: Uint8Array = randomBytes(16)): Uint8Array | ErrorInput {
    if (this.#open.size >= OPEN_MAX) {
      return errorOf(ErrorCondition.RESOURCE_LIMIT_EXCEEDED, `a connection may have ${OPEN_MAX} transactions open`);
    }
    this.#open.set(keyOf(id), new Transaction<M, D>(coordinator));
    return id;
  }

  /** Whether a message or settlement was ever added to an open transaction. */
  isUsed(txnId: Uint8Array): boolean {
    return this.#open.get(keyOf(txnId))?.isUsed === true;
  }

  /** A message of so many octets is published with its transaction; an error where it is not. */
  publish({ txnId }: TransactionalState, message: M, octets: number): ErrorInput | undefined {
    const transaction = this.#open.get(keyOf(txnId));
    if (transaction === undefined) return unknownId();
    this.#watch(transaction);
    if (transaction.hasRoom(octets, this.#octets, this.#maxSteps)) {
      transaction.messages.push(message);
      transaction.octets += octets;
      this.#octets += octets;
    }
    return transaction.failure;
  }

  /** Deliveries end with their transaction; an error where there is none. */
  settle({ deliveries, settled }: OutcomeEvent, state: TransactionalState, outcome: Outcome): ErrorInput | undefined {
    for (const sent of deliveries) {
      const answer = settled ? undefined : (end: StateInput): void => sent.settle(end);
      const error = this.end(sent.context as D, state, outcome, answer);
      if (error !== undefined) return error;
    }
    return undefined;
  }

  /** One delivery ends with its transaction; `answer`: as {@link Step.answer}. */
  end(
    delivery: D,
    { txnId, outcome: state = { type: "accepted" } }: TransactionalState,
    outcome: Outcome,
    answer: Step<D>["answer"],
  ): ErrorInput | undefined {
    const transaction = this.#open.get(keyOf(txnId));
    if (transaction === undefined) return unknownId();
    this.#watch(transaction);
    // Where it holds too much, what the client has settled is still to be given back. The rest it can state again and again.
    if (transaction.hasRoom(0, 0, this.#maxSteps) || answer === undefined)
      transaction.steps.push({ delivery, outcome, answer, state });
    return undefined;
  }

  /** An operation of the transaction failed: its commit is refused with the first such reason (AMQP 4.3). */
  fail(txnId: Uint8Array, reason: string): void {
    const transaction = this.#open.get(keyOf(txnId));
    if (transaction === undefined) return;
    transaction.failure ??= errorOf(
      ErrorCondition.TRANSACTION_ROLLBACK,
      `an operation of the transaction failed: ${reason}`,
    );
  }

  /** Ends one. Returns why it was rolled back though it was to be committed, if it was. */
  async discharge(id: Uint8Array, fail: boolean): Promise<ErrorInput | typeof IN_DOUBT | undefined> {
    const transaction = this.#open.get(keyOf(id));
    if (transaction === undefined) return unknownId();
    this.#open.delete(keyOf(id));
    clearTimeout(transaction.timer);
    const { messages, steps, failure, octets } = transaction;
    if (fail || failure !== undefined) {
      this.#octets -= octets;
      rollBack(steps);
      return fail ? undefined : failure;
    }
    let outcome: CommitOutcome | ErrorInput | undefined;
    try {
      outcome = await this.#commit(messages, steps);
    } finally {
      this.#octets -= octets;
      if (outcome !== "stored") rollBack(steps);
    }
    if (typeof outcome === "object") return outcome;
    if (outcome !== "stored") {
      return outcome === "unknown" ? IN_DOUBT : errorOf(ErrorCondition.TRANSACTION_ROLLBACK, FAILURES[outcome]);
    }
    for (const { answer, state } of steps) answer?.(state);
    return undefined;
  }

  /** Rolls back those that a coordinator has declared: it has ended. */
  abandon(ended: object): void {
    for (const [id, { coordinator, steps, octets, timer }] of this.#open) {
      if (coordinator !== ended) continue;
      this.#open.delete(id);
      clearTimeout(timer);
      this.#octets -= octets;
      rollBack(steps);
    }
  }

  /** Something is done in it: its time begins anew. */
  #watch(transaction: Transaction<M, D>): void {
    transaction.isUsed = true;
    if (transaction.timer !== undefined) transaction.timer.refresh();
    else if (this.#timeout > 0) {
      transaction.timer = setTimeout(() => this.#expire(transaction), this.#timeout).unref();
    }
  }

  /** Gives back all that it holds. It stays there to be refused when the client wants to commit it. */
  #expire(transaction: Transaction<M, D>): void {
    const { steps, octets } = transaction;
    const text = `nothing was done in the transaction for ${this.#timeout / 1000} s; it was rolled back`;
    transaction.failure ??= errorOf(ErrorCondition.TRANSACTION_TIMEOUT, text);
    this.#octets -= octets;
    transaction.octets = 0;
    transaction.messages = [];
    transaction.steps = [];
    for (const { delivery, answer } of steps) {
      delivery.settle("requeue");
      answer?.({ type: "modified", deliveryFailed: true });
    }
    this.#timedOut();
  }
}

/** The state of a message that was published with this one: an outcome holds for its transaction only. */
export function inTransaction(given: DeliveryState | undefined, outcome: StateInput): StateInput {
  if (given?.type !== "transactional-state") return outcome;
  return { type: "transactional-state", txnId: given.txnId, outcome: outcome as Stated };
}

/** What the client has settled goes back to its queue, and may have failed there; the rest stays with it (AMQP 4.4.2). */
function rollBack(steps: readonly Step<Endable>[]): void {
  for (const { delivery, answer } of steps) if (answer === undefined) delivery.settle("requeue");
}

function unknownId(): ErrorInput {
  return errorOf(ErrorCondition.UNKNOWN_ID, "no such transaction on this connection; declare one first");
}

function keyOf(id: Uint8Array): string {
  return Buffer.from(id).toString("hex");
}
