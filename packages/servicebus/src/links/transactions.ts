// A connection's transactions over entities. The .NET and Java clients declare a transaction before they attach $cbs,
// when they look like any AMQP 1.0 client. So a transaction is declared both for entities and for queues and exchanges,
// and its work decides.

import { ErrorCondition } from "@amqp/codec10";
import { type ErrorInput, errorOf } from "@amqp/engine10";
import { type Commit, type TransactionalState, Transactions, type Transactor } from "@amqp/protocols/shared";
import type { Store } from "../nats/store.ts";
import type { HeldMessage } from "../queue/held-message.ts";
import { type SentMessage, toCopies, type Write } from "../sending.ts";
import { checkTransaction, type Refusal } from "../tier.ts";

/** Azure's quota of messages in one transaction. */
const MAX_TIER_MESSAGES = 100;
const TOO_MANY = errorOf(
  ErrorCondition.RESOURCE_LIMIT_EXCEEDED,
  `Cannot send more than ${MAX_TIER_MESSAGES} messages in a single transaction.`,
);
/** Azure's limit on the duration of a transaction. */
const TRANSACTION_TIMEOUT_MS = 120_000;
const TWO_STREAMS = "a transaction cannot cover both Service Bus entities and other queues or exchanges";

/** Refuses an operation itself where it can, because the SDK for .NET reports every refused commit as "in doubt". */
export class EntityTransactions extends Transactions<Write, HeldMessage> {
  /** Whether a transaction is limited to one entity and partition. */
  readonly #isLimited: () => boolean;
  /** The bytes that each message will add to its entity. */
  readonly #shares: WeakMap<SentMessage, number> = new WeakMap();

  constructor(commit: Commit<Write, HeldMessage>, timedOut: () => void, isLimited: () => boolean) {
    super(commit, TRANSACTION_TIMEOUT_MS, timedOut);
    this.#isLimited = isLimited;
  }

  /**
   * Adds writes to a transaction. Returns the error if one of them is refused; the caller then fails the transaction.
   */
  enlist(state: TransactionalState, writes: readonly Write[], { tier }: Store): ErrorInput | undefined {
    for (const write of writes) {
      const error = this.publish(state, write, ("message" in write ? write.message.octets : write.payload).length);
      if (error !== undefined) return error;
    }
    return tier !== undefined && this.#sentIn(state).length > MAX_TIER_MESSAGES ? TOO_MANY : this.refusalOf(state);
  }

  /** Checks the transaction's operations so far, with a further settlement. */
  refusalOf(state: TransactionalState, ...settled: readonly HeldMessage[]): Refusal | undefined {
    if (!this.#isLimited()) return undefined;
    return checkTransaction(this.#sentIn(state), [...this.deliveriesOf(state.txnId), ...settled]);
  }

  /**
   * Checks that the entity of these enlisted writes has room for all that the transaction sends there.
   * @throws QuotaError
   */
  requireRoom(state: TransactionalState, writes: readonly Write[], { admission }: Store): Promise<void> | undefined {
    // A message that is sent via another entity becomes a dead letter there instead.
    const sent = writes
      .filter((write) => "message" in write)
      .filter(({ target, scheduled }) => target.via === undefined || scheduled !== undefined);
    const { target } = sent[0] ?? {};
    if (target === undefined) return undefined;
    for (const each of sent) this.#shares.set(each, admission.shareOf(target.due, toCopies(each)));
    let bytes = 0;
    for (const each of this.#sentIn(state)) if (each.target.name === target.name) bytes += this.#shares.get(each) ?? 0;
    return admission.requireRoom(target.due, bytes);
  }

  #sentIn({ txnId }: TransactionalState): readonly SentMessage[] {
    return this.messagesOf(txnId).filter((write) => "message" in write);
  }
}

export function inEither(entities: EntityTransactions, queues: Transactions): Transactor["transactions"] {
  return {
    declare(coordinator) {
      const id = queues.declare(coordinator);
      return id instanceof Uint8Array ? entities.declare(coordinator, id) : id;
    },
    discharge(id, { fail }) {
      const [used, other] = queues.isUsed(id) ? [queues, entities] : [entities, queues];
      if (other.isUsed(id)) used.fail(id, TWO_STREAMS);
      void other.discharge(id, { fail: true });
      return used.discharge(id, { fail });
    },
    fail(id, reason) {
      for (const each of [entities, queues]) each.fail(id, reason);
    },
    abandon(coordinator) {
      for (const each of [entities, queues]) each.abandon(coordinator);
    },
  };
}
