/**
 * The transaction of a channel after `tx.select`. Publishes and acknowledgements wait here until the commit, which
 * stores the publishes and only then settles. As in RabbitMQ, a commit that fails may have stored some messages.
 */
import type { FieldsOf } from "@amqp/codec";
import { type Outcome, type PublishOutcome, type Refusal, refuse } from "@amqp/core/ports";
import type { Content, InboundLimits } from "./command-queue.ts";

/** The memory of a buffered publish beside its content. */
const PUBLISH_OVERHEAD_BYTES = 512;

export interface TransactionWork {
  readonly publishes: { readonly fields: FieldsOf<"basic.publish">; readonly content: Content }[];
  /** The settlements in the client's order. The deliveries stay unacknowledged on the channel until the commit. */
  readonly settlements: TagSettlement[];
}

export interface TagSettlement {
  readonly tag: number;
  /** It also covers the lower tags that no earlier settlement covers. */
  readonly multiple: boolean;
  readonly outcome: Outcome;
}

export class Transaction {
  /** Why a publish of the running commit was not stored. */
  failure: PublishOutcome | undefined;
  readonly #inbound: InboundLimits;
  #work: TransactionWork = { publishes: [], settlements: [] };
  readonly #singleTags: Set<number> = new Set();
  #settledUpTo = 0;
  #bytes = 0;

  constructor(inbound: InboundLimits) {
    this.#inbound = inbound;
  }

  hasSettled(tag: number): boolean {
    return tag <= this.#settledUpTo || this.#singleTags.has(tag);
  }

  settle(settlement: TagSettlement): void {
    if (settlement.tag <= this.#settledUpTo) return;
    if (settlement.multiple) this.#settledUpTo = settlement.tag;
    else this.#singleTags.add(settlement.tag);
    this.#work.settlements.push(settlement);
  }

  /** Buffered messages count towards the connection's limit of incomplete ones. */
  publish(fields: FieldsOf<"basic.publish">, content: Content): Refusal | undefined {
    const bytes = content.body.reduce(
      (sum, { length }) => sum + length,
      content.properties.length + PUBLISH_OVERHEAD_BYTES,
    );
    this.#bytes += bytes;
    this.#work.publishes.push({ fields, content });
    return (
      this.#inbound.announced(bytes) &&
      refuse("transaction", { text: "the transaction is too large; commit more often" })
    );
  }

  /** Starts the next transaction. */
  take(): TransactionWork {
    const work = this.#work;
    this.#work = { publishes: [], settlements: [] };
    this.#singleTags.clear();
    this.#settledUpTo = 0;
    this.#inbound.assembled(this.#bytes);
    this.#bytes = 0;
    return work;
  }
}
