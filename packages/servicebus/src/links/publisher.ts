// A link on which a client sends single, batched or scheduled messages to a queue or topic. A delivery is settled, and
// its credit replaced, only when JetStream has stored all of its messages.

import { CodecError, ErrorCondition } from "@amqp/codec10";
import { type Flow, flowOf, type PublishSink, refuse } from "@amqp/core/ports";
import { type ErrorInput, errorOf, type IncomingDelivery, type Receiver, type StateInput } from "@amqp/engine10";
import {
  ACCEPTED,
  Confirms,
  HeldDeliveries,
  type IncomingLink,
  type NodeConnection,
  type NotStored,
  RELEASED,
  type TransactionalState,
} from "@amqp/protocols/shared";
import type { Revocable } from "../entities/links.ts";
import { messagesOf } from "../message.ts";
import { storedBytes } from "../nats/admission.ts";
import { QuotaError } from "../nats/quota.ts";
import type { Store } from "../nats/store.ts";
import type { Target } from "../queue/target.ts";
import { accept, routeSent, type SentMessage, storeSent } from "../sending.ts";
import type { EntityTransactions } from "./transactions.ts";

const NOT_STORED: NotStored = {
  full: errorOf(
    ErrorCondition.RESOURCE_LIMIT_EXCEEDED,
    "the entity has reached MaxSizeInMegabytes, or the stream is full; receive messages, or raise that limit or AMQP_STREAM_MAX_BYTES",
  ),
  denied: errorOf(ErrorCondition.UNAUTHORIZED_ACCESS, "NATS does not permit the gateway to publish there"),
  refused: errorOf(ErrorCondition.INTERNAL_ERROR, "JetStream refused the message; the gateway's log says why"),
};

/** All of Microsoft's SDKs retry this condition. */
const UNCONFIRMED = errorOf(
  "com.microsoft:timeout",
  "JetStream did not confirm the message, which may be stored: send it again",
);

/** Never answers `released`, on which the SDK for .NET throws a NullReferenceException and that for Java gives up. */
class EntityConfirms extends Confirms {
  override settle(delivery: IncomingDelivery, state: StateInput): void {
    if (state === RELEASED) this.reject(delivery, UNCONFIRMED);
    else super.settle(delivery, state);
  }
}

/** The entity to which a link sends. */
export interface PublisherEntity {
  /** Called at each send, and when the link has ended. */
  onUsed(): void;
  /** False once the entity was deleted or disabled. */
  isServed(): boolean;
}

export class Publisher implements IncomingLink, Revocable {
  readonly #confirms: Confirms;
  readonly #target: Target;
  readonly #entity: PublisherEntity;
  readonly #store: Store;
  readonly #connection: NodeConnection;
  readonly #flow: Flow;
  readonly #transactions: EntityTransactions;
  /** Deliveries that wait for an atomic batch. Later deliveries must not overtake them. */
  #pendingBatches = 0;
  /** Deliveries that wait until the gateway's records are up to date. */
  readonly #unrouted: HeldDeliveries;

  constructor(
    link: Receiver,
    target: Target,
    store: Store,
    transactions: EntityTransactions,
    connection: NodeConnection,
    entity: PublisherEntity,
  ) {
    this.#confirms = new EntityConfirms(link, { ...NOT_STORED, target: { entity: target.name } }, connection);
    this.#transactions = transactions;
    this.#target = target;
    this.#entity = entity;
    this.#store = store;
    this.#unrouted = new HeldDeliveries(connection.input);
    this.#connection = connection;
    this.#flow = flowOf(connection.traffic, link.session);
    link.answersOversized = true;
  }

  start(): void {
    this.#confirms.start();
  }

  delivery(delivery: IncomingDelivery): void {
    const isFirst = this.#unrouted.length === 0;
    // The messages of a transaction are routed at its commit.
    const isRouted = delivery.state?.type !== "transactional-state";
    const catchingUp = isRouted && isFirst ? this.#store.catchUp() : undefined;
    if (isRouted && (!isFirst || catchingUp !== undefined)) this.#unrouted.push(delivery);
    else this.#accept(delivery);
    if (catchingUp !== undefined) this.#connection.finish(this.#acceptAfter(catchingUp));
  }

  /** Microsoft's clients wait for an outcome even after a detach. */
  revoke(error: ErrorInput): void {
    for (const delivery of this.#unrouted.take()) this.#confirms.reject(delivery, error);
  }

  async #acceptAfter(catchingUp: Promise<void>): Promise<void> {
    const [{ status }] = await Promise.allSettled([catchingUp]);
    for (const delivery of this.#unrouted.take()) {
      if (status === "fulfilled" && this.#entity.isServed()) this.#accept(delivery);
      else this.#confirms.reject(delivery, UNCONFIRMED);
    }
  }

  #accept(delivery: IncomingDelivery): void {
    const { size, message: whole, link } = delivery;
    this.#entity.onUsed();
    if (whole.length < size) {
      // The engine discarded the payload, because it exceeds the link's maximum size.
      this.#rejectLarge(delivery, size, Number(link.own.maxMessageSize));
      return;
    }
    let messages: ReturnType<typeof accept>;
    try {
      messages = accept(this.#target, messagesOf(delivery.message, delivery.messageFormat), this.#store);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.#confirms.reject(delivery, errorOf(error.condition, `the message is malformed: ${error.message}`));
      return;
    }
    if ("condition" in messages) {
      if (messages.size === undefined) this.#confirms.reject(delivery, messages);
      else this.#rejectLarge(delivery, messages.size, this.#target.maxMessageSize);
      return;
    }
    const { state } = delivery;
    const isTransactional = state?.type === "transactional-state";
    const routed = isTransactional
      ? []
      : messages.map((sent) => routeSent(this.#store, sent, this.#connection.described()));
    const copies = routed.flat();
    const dropped = routed.filter(({ length }) => length === 0).length;
    const { traffic } = this.#connection;
    traffic.received += messages.length;
    this.#flow.published.add(messages.length);
    traffic.routed += messages.length - dropped;
    traffic.unroutableDropped += dropped;
    if (dropped > 0) this.#flow.dropped.add(dropped);
    if (!delivery.settled) traffic.receivedConfirm += messages.length;
    const [first] = copies;
    if (messages.length === 0) {
      this.#confirms.reject(delivery, errorOf(ErrorCondition.NOT_ALLOWED, "a batch without messages"));
    } else if (isTransactional) {
      this.#publishInTransaction(delivery, state, messages);
    } else if (first === undefined) {
      this.#confirms.settle(delivery, ACCEPTED); // no subscription matches
    } else if (
      copies.length === 1 &&
      first.headers === undefined &&
      first.marks === undefined &&
      first.reroute === undefined &&
      first.onStored === undefined &&
      this.#pendingBatches === 0
    ) {
      const release = this.#connection.input.hold(size);
      const published: PublishSink["published"] = (tag, outcome, subject) => {
        release();
        this.#confirms.published(tag, outcome, subject);
      };
      this.#store.publish(first.subject, first.payload, { published }, this.#confirms.expect(delivery));
    } else {
      // Each copy is written to NATS by itself.
      const release = this.#connection.input.hold(Math.max(size, storedBytes(copies)));
      this.#connection.finish(this.#confirmWhenStored(delivery, storeSent(this.#store, copies).finally(release)));
    }
  }

  /** Messages already received are still stored. */
  detached(): void {
    this.#confirms.forget();
    this.#entity.onUsed();
  }

  /**
   * Uses Azure's wording. The link stays attached, because Microsoft's clients wait for the outcome even after a
   * detach.
   */
  #rejectLarge(delivery: IncomingDelivery, size: number, maxBytes: number): void {
    this.#connection.refused(
      refuse("message-too-large", { wanted: `${size}`, present: `${maxBytes}, properties included` }),
    );
    const what = `The received message (delivery-id:${delivery.id}, size:${size} bytes)`;
    const text = `${what} exceeds the limit (${maxBytes} bytes) currently allowed on the link.`;
    this.#confirms.reject(delivery, errorOf(ErrorCondition.MESSAGE_SIZE_EXCEEDED, text));
  }

  #publishInTransaction(delivery: IncomingDelivery, state: TransactionalState, messages: readonly SentMessage[]): void {
    const error = this.#transactions.enlist(state, messages, this.#store);
    const checking = error === undefined ? this.#transactions.requireRoom(state, messages, this.#store) : undefined;
    if (error !== undefined) this.#confirms.reject(delivery, error);
    else if (checking === undefined) this.#confirms.settle(delivery, ACCEPTED);
    else this.#connection.finish(this.#confirmWhenStored(delivery, checking));
  }

  async #confirmWhenStored(delivery: IncomingDelivery, storing: Promise<unknown>): Promise<void> {
    this.#pendingBatches++;
    try {
      await storing;
      this.#confirms.settle(delivery, ACCEPTED);
    } catch (error) {
      if (error instanceof QuotaError) {
        this.#connection.publishBlocked({ entity: this.#target.name });
        this.#confirms.reject(delivery, errorOf(ErrorCondition.RESOURCE_LIMIT_EXCEEDED, error.message));
        return;
      }
      // The result of the write is unknown, so the client must resend.
      this.#connection.broke(error);
      this.#confirms.reject(delivery, UNCONFIRMED);
    } finally {
      this.#pendingBatches--;
    }
  }
}
