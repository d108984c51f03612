// The receiving end of a link: the credit that it gives, and deliveries put together from their transfers (AMQP 2.6.7,
// 2.6.14). The host gives credit when it has room for more messages, and settles a delivery when it has kept it.
import {
  DELIVERY_TAG_MAX,
  type DeliveryState,
  ErrorCondition,
  ReceiverSettleMode,
  Role,
  SenderSettleMode,
  type Transfer,
} from "@amqp/codec10";
import { Assembly } from "./assembly.ts";
import type { AttachFields, IncomingDelivery, Receiver } from "./endpoints.ts";
import type { StateInput } from "./inputs.ts";
import { LinkEndpoint } from "./link.ts";
import { advance, distance, inOrder } from "./serial.ts";

const EMPTY_MESSAGE = new Uint8Array(0);

class Incoming implements IncomingDelivery {
  readonly type = "delivery" as const;
  readonly link: ReceiverEndpoint;
  readonly id: number;
  tag: Uint8Array;
  readonly messageFormat: number;
  readonly settled: boolean;
  readonly second: boolean;
  readonly state: DeliveryState | undefined;
  readonly resume: boolean;
  readonly size: number;
  message: Uint8Array;

  constructor(
    link: ReceiverEndpoint,
    id: number,
    tag: Uint8Array,
    first: Transfer,
    settled: boolean,
    size: number,
    message: Uint8Array,
  ) {
    this.link = link;
    this.id = id;
    this.tag = tag;
    this.messageFormat = first.messageFormat ?? 0;
    this.settled = settled;
    this.second = (first.rcvSettleMode ?? link.own.rcvSettleMode) === ReceiverSettleMode.SECOND;
    this.state = first.state;
    this.resume = first.resume;
    this.size = size;
    this.message = message;
  }

  settle(state: StateInput): void {
    this.link.session.settleIncoming(this, state);
    if (!this.second) return;
    // The peer may never settle, so release the frame that the message and the tag are views on.
    this.message = EMPTY_MESSAGE;
    this.tag = Uint8Array.from(this.tag);
  }
}

/** The standard allows 32, but Microsoft's older Service Bus SDK for Java sends a UUID as text. */
const MAX_RECEIVED_TAG_BYTES = 36;

/** A delivery whose last transfer has not come. */
interface Unfinished {
  readonly id: number;
  readonly tag: Uint8Array;
  readonly first: Transfer;
  /** Octets that have come. */
  size: number;
  /** Empty where they are too many. */
  message: Assembly;
  settled: boolean;
}

export class ReceiverEndpoint extends LinkEndpoint implements Receiver {
  readonly role: typeof Role.RECEIVER = Role.RECEIVER;
  answersOversized = false;
  announcesOutcomes = false;
  available = 0;
  #deliveryCount = 0;
  #credit = 0;
  #drain = false;
  #maxMessageSize = 0;
  #unfinished: Unfinished | undefined;

  get credit(): number {
    return this.#credit;
  }

  grant(count: number): void {
    this.#credit += count;
    this.#drain = false;
    this.#deferFlow();
  }

  drain(): void {
    this.#drain = true;
    this.#deferFlow();
  }

  // --- for the session ---

  /** Writes the credit, if the link is attached. */
  writeFlow(): void {
    if (this.attached) this.session.writeFlow(this, this.#deliveryCount, this.#credit, this.#drain);
  }

  /** Applies the peer's flow: the credit that it has used or given back. */
  flowed(deliveryCount: number | undefined, available: number | undefined, echo: boolean): void {
    this.available = available ?? this.available;
    if (deliveryCount !== undefined && inOrder(this.#deliveryCount, deliveryCount)) {
      this.#credit = Math.max(0, this.#credit - distance(this.#deliveryCount, deliveryCount));
      this.#deliveryCount = deliveryCount;
    }
    if (echo) this.#deferFlow();
    if (this.#drain && this.#credit === 0) {
      this.#drain = false;
      this.session.emit({ type: "drained", link: this });
    }
  }

  /** A transfer frame; the delivery where it is the last one of it. */
  transferred(transfer: Transfer, payload: Uint8Array): IncomingDelivery | undefined {
    if (this.#unfinished !== undefined) return this.#continued(this.#unfinished, transfer, payload);
    const { deliveryId: id, deliveryTag: tag, more, aborted } = transfer;
    if (id === undefined || tag === undefined || tag.length > MAX_RECEIVED_TAG_BYTES) {
      const needs = `a delivery-id and a delivery-tag of up to ${DELIVERY_TAG_MAX} octets`;
      return this.#refused(ErrorCondition.INVALID_FIELD, `the first transfer of a delivery needs ${needs}`);
    }
    if (this.#credit === 0) {
      return this.#refused(ErrorCondition.TRANSFER_LIMIT_EXCEEDED, "a message without credit for it: wait for a flow");
    }
    this.#credit--;
    this.#deliveryCount = advance(this.#deliveryCount, 1);
    if (aborted) return this.#aborted();
    const settled = transfer.settled ?? this.peer?.sndSettleMode === SenderSettleMode.SETTLED;
    if (
      !settled &&
      transfer.rcvSettleMode === ReceiverSettleMode.SECOND &&
      this.own.rcvSettleMode !== ReceiverSettleMode.SECOND
    ) {
      return this.#refused(
        ErrorCondition.INVALID_FIELD,
        "a transfer with rcv-settle-mode second on a link whose mode is first",
      );
    }
    const { length: size } = payload;
    if (!more && !this.#isOversized(size)) return new Incoming(this, id, tag, transfer, settled, size, payload);
    this.#unfinished = { id, tag, first: transfer, size: 0, message: new Assembly(), settled };
    if (transfer.state?.type === "transactional-state") this.session.partial.set(this, transfer.state.txnId);
    return this.#continued(this.#unfinished, transfer, payload);
  }

  /** Discards a partly received message when the link ends. */
  override drop(): void {
    this.session.discarded(this.#unfinished?.first.state, "a link ended before a message had arrived completely");
    this.#release();
  }

  #release(): void {
    if (this.#unfinished === undefined) return;
    this.session.assemble(-this.#unfinished.message.length);
    this.session.partial.delete(this);
    this.#unfinished = undefined;
  }

  protected override ownFields(): AttachFields {
    return { maxMessageSize: this.#maxMessageSize === 0 ? undefined : BigInt(this.#maxMessageSize) };
  }

  override attach(fields: AttachFields): boolean {
    this.#maxMessageSize = Number(fields.maxMessageSize ?? this.session.limits.messageSize);
    return super.attach(fields);
  }

  protected override opened(): void {
    const count = this.peer?.initialDeliveryCount ?? 0;
    this.#deliveryCount = count;
    if (this.#credit > 0) this.#deferFlow();
  }

  #continued(unfinished: Unfinished, transfer: Transfer, payload: Uint8Array): IncomingDelivery | undefined {
    const { deliveryId, more, settled, aborted } = transfer;
    const { id, tag, first } = unfinished;
    if (deliveryId !== undefined && deliveryId !== id) {
      return this.#refused(ErrorCondition.NOT_ALLOWED, `delivery ${deliveryId} before the end of ${id}`);
    }
    if (aborted) return this.#aborted();
    const changed = changedField(unfinished, transfer);
    if (changed !== undefined) {
      return this.#refused(
        ErrorCondition.INVALID_FIELD,
        `the ${changed} differs from that of the delivery's first transfer`,
      );
    }
    if (!this.#addPayload(unfinished, payload)) return undefined;
    unfinished.settled ||= settled === true;
    if (more) return undefined;
    this.#release();
    return new Incoming(this, id, tag, first, unfinished.settled, unfinished.size, unfinished.message.take());
  }

  /** The peer aborted a message. The host never saw it, so its credit is restored. */
  #aborted(): undefined {
    this.#release();
    this.#credit++;
    this.#deferFlow();
  }

  /** Adds a payload to the message, or only counts it if the message is too large. False if that ended the link. */
  #addPayload(unfinished: Unfinished, payload: Uint8Array): boolean {
    unfinished.size += payload.length;
    if (this.#isOversized(unfinished.size)) {
      this.session.assemble(-unfinished.message.length);
      unfinished.message = new Assembly();
      if (this.answersOversized) return true;
      this.fail(ErrorCondition.MESSAGE_SIZE_EXCEEDED, `a message of more than ${this.#maxMessageSize} octets`);
      return false;
    }
    if (!this.session.assemble(payload.length)) {
      this.fail(ErrorCondition.RESOURCE_LIMIT_EXCEEDED, "too many octets of unfinished messages on your connection");
      return false;
    }
    unfinished.message.add(payload);
    return true;
  }

  override fail(condition: string, description: string): void {
    this.session.discarded(this.#unfinished?.first.state, description);
    this.#release();
    super.fail(condition, description);
  }

  #isOversized(size: number): boolean {
    return this.#maxMessageSize > 0 && size > this.#maxMessageSize;
  }

  #refused(condition: string, description: string): undefined {
    this.fail(condition, description);
  }

  #deferFlow(): void {
    this.session.deferFlow(this);
  }
}

/** A continuation transfer may omit these fields, but not change them (AMQP 2.7.5, 4.4.1). */
function changedField({ tag, first }: Unfinished, { deliveryTag, messageFormat, state }: Transfer): string | undefined {
  if (deliveryTag !== undefined && Buffer.compare(deliveryTag, tag) !== 0) return "delivery-tag";
  if (messageFormat !== undefined && messageFormat !== (first.messageFormat ?? 0)) return "message-format";
  if (state?.type !== "transactional-state") return undefined;
  const isSame = first.state?.type === "transactional-state" && Buffer.compare(first.state.txnId, state.txnId) === 0;
  return isSame ? undefined : "transaction";
}
