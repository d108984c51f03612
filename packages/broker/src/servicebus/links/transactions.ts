// A connection's transactions over entities. The .NET and Java clients declare a transaction before they attach $cbs, when they look
// like any AMQP 1.0 client. So a transaction is declared both for entities and for queues and exchanges, and its work decides.

import { ErrorCondition } from "@amqp/codec10";
import { type ErrorInput, errorOf } from "@amqp/engine10";
import type { Transactor } from "../../amqp10/transactions/coordinator.ts";
import type { TransactionalState, Transactions } from "../../amqp10/transactions/transactions.ts";
import type { Store } from "../nats/store.ts";
import type { HeldMessage } from "../queue/held-message.ts";
import type { Write } from "../sending.ts";

export type EntityTransactions = Transactions<Write, HeldMessage>;

/** Azure's quota. */
const MAX_TIER_MESSAGES = 100;
const TOO_MANY = errorOf(
  ErrorCondition.RESOURCE_LIMIT_EXCEEDED,
  `Cannot send more than ${MAX_TIER_MESSAGES} messages in a single transaction.`,
);
const TWO_STREAMS = "a transaction cannot cover both Service Bus entities and other queues or exchanges";

/** Adds writes to a transaction. Returns the error if one of them is refused. */
export function enlist(
  transactions: EntityTransactions,
  state: TransactionalState,
  writes: readonly Write[],
  { tier }: Store,
): ErrorInput | undefined {
  for (const write of writes) {
    const error = transactions.publish(
      state,
      write,
      ("message" in write ? write.message.octets : write.payload).length,
    );
    if (error !== undefined) return error;
  }
  if (tier === undefined) return undefined;
  const sent = transactions.messagesOf(state.txnId).filter((write) => "message" in write);
  return sent.length > MAX_TIER_MESSAGES ? TOO_MANY : undefined;
}

export function inEither(entities: EntityTransactions, queues: Transactions): Transactor["transactions"] {
  return {
    declare(coordinator) {
      const id = queues.declare(coordinator);
      return id instanceof Uint8Array ? entities.declare(coordinator, id) : id;
    },
    discharge(id, fail) {
      const [used, other] = queues.isUsed(id) ? [queues, entities] : [entities, queues];
      if (other.isUsed(id)) used.fail(id, TWO_STREAMS);
      void other.discharge(id, true);
      return used.discharge(id, fail);
    },
    fail(id, reason) {
      for (const each of [entities, queues]) each.fail(id, reason);
    },
    abandon(coordinator) {
      for (const each of [entities, queues]) each.abandon(coordinator);
    },
  };
}
