// The link on which a client declares and discharges transactions (AMQP 4.2, 4.3).
// Each request is a message whose body is the request, and its outcome is the answer. A client that leaves gives up the
// transactions that it has declared here.
import { CodecError, ErrorCondition, Message, TxnCapability, toComposite } from "@amqp/codec10";
import { type ErrorInput, errorOf, type IncomingDelivery, type Receiver } from "@amqp/engine10";
import { mayReject, toError } from "../errors.ts";
import type { IncomingLink, LinkConnection } from "../link-connection.ts";
import { IN_DOUBT, type Transactions } from "./transactions.ts";

/** Requests that may be under way. */
const LINK_CREDIT = 100;
const CAPABILITIES = [
  TxnCapability.LOCAL_TRANSACTIONS,
  TxnCapability.MULTI_TXNS_PER_SSN,
  TxnCapability.MULTI_SSNS_PER_TXN,
];

const IN_DOUBT_TEXT =
  "JetStream did not answer in time: the transaction may have been committed; check before you repeat it";

/** The SDK for Java does not retry a condition that it does not know. */
const IN_DOUBT_ERROR = errorOf("amqp-gateway:transaction-in-doubt", IN_DOUBT_TEXT);

type Request =
  | { readonly type: "declare" }
  | { readonly type: "discharge"; readonly txnId: Uint8Array; readonly fail: boolean | undefined };

/** The owner of the transactions: a connection, or its Service Bus nodes. */
export interface Transactor extends Pick<LinkConnection, "idle" | "finish" | "broke"> {
  readonly transactions: Pick<Transactions, "declare" | "discharge" | "abandon" | "fail">;
  /** Whether the client keeps using a coordinator that was detached, as Microsoft's SDK for Java does. */
  keepsCoordinator?(): boolean;
}

export class Coordinator implements IncomingLink {
  readonly #link: Receiver;
  readonly #connection: Transactor;
  /**
   * The latest transactions in doubt. A repeated discharge gets the same answer, since `unknown-id` would hide the
   * doubt.
   */
  #inDoubt: readonly Buffer[] = [];

  constructor(link: Receiver, connection: Transactor) {
    this.#link = link;
    this.#connection = connection;
  }

  /** Answers the client's attach frame. */
  start(): void {
    this.#link.context = this;
    this.#link.accept({ target: { type: "coordinator", capabilities: CAPABILITIES } });
    this.#link.grant(LINK_CREDIT);
  }

  delivery(delivery: IncomingDelivery): void {
    this.#link.grant(1);
    const request = readRequest(delivery.message);
    if (request === undefined) {
      const text = "a coordinator accepts only declare and discharge messages";
      this.#reject(delivery, errorOf(ErrorCondition.NOT_IMPLEMENTED, text));
    } else if (request.type === "declare") this.#declare(delivery);
    else this.#connection.finish(this.#discharge(delivery, request.txnId, request.fail === true));
  }

  detached(): void {
    this.#connection.transactions.abandon(this);
  }

  #declare(delivery: IncomingDelivery): void {
    const txnId = this.#connection.transactions.declare(this);
    if (txnId instanceof Uint8Array) delivery.settle({ type: "declared", txnId });
    else this.#reject(delivery, txnId);
  }

  async #discharge(delivery: IncomingDelivery, txnId: Uint8Array, fail: boolean): Promise<void> {
    const { transactions } = this.#connection;
    if (this.#inDoubt.some((id) => id.equals(txnId))) {
      this.#reject(delivery, IN_DOUBT_ERROR);
      return;
    }
    if (this.#link.session.partialTransactions.some((id) => Buffer.compare(id, txnId) === 0)) {
      transactions.fail(txnId, "a message had not arrived completely at the discharge");
    }
    try {
      // Messages of the transaction may wait until the topology is known.
      await this.#connection.idle();
      const error = await transactions.discharge(txnId, { fail });
      if (error === undefined) delivery.settle({ type: "accepted" });
      else if (error !== IN_DOUBT) this.#reject(delivery, error);
      else if (this.#connection.keepsCoordinator?.() === true) {
        this.#inDoubt = [...this.#inDoubt.slice(-LINK_CREDIT), Buffer.from(txnId)];
        this.#reject(delivery, IN_DOUBT_ERROR);
      } else {
        // Neither outcome is known to be true. Ending the link without one leaves the client in doubt too.
        this.#link.detach(errorOf(ErrorCondition.INTERNAL_ERROR, IN_DOUBT_TEXT));
      }
    } catch (thrown) {
      const refusal = this.#connection.broke(thrown);
      // JetStream has stored nothing. With any other condition, JMS clients report the transaction as in doubt.
      const isRolledBack = refusal.name === "jetstream-limit";
      this.#reject(
        delivery,
        isRolledBack ? errorOf(ErrorCondition.TRANSACTION_ROLLBACK, refusal.text) : toError(refusal),
      );
    }
  }

  /** A client that takes no rejection learns by the end of the link. */
  #reject(delivery: IncomingDelivery, error: ErrorInput): void {
    if (!mayReject(delivery)) this.#link.detach(error);
    else delivery.settle({ type: "rejected", error });
  }
}

/** Decodes a request to declare or discharge a transaction. Undefined for anything else. */
function readRequest(octets: Uint8Array): Request | undefined {
  try {
    const { body } = new Message(octets);
    if (body?.type !== "amqp-value") return undefined;
    const request = toComposite(body.value);
    return request?.type === "declare" || request?.type === "discharge" ? request : undefined;
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    return undefined;
  }
}
