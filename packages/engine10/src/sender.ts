// The sending end of a link: credit, drain, and the deliveries that it has sent (AMQP 2.6.7 to 2.6.12).
// The host sends while there is credit; session.ts takes the transfers to the wire in their order.
import { DELIVERY_TAG_MAX, type Entries, type Payload, Role, SenderSettleMode } from "@amqp/codec10";
import type { AttachFields, OutgoingDelivery, Sender, SendOptions } from "./endpoints.ts";
import type { EndedBy } from "./events.ts";
import type { ErrorInput, StateInput } from "./inputs.ts";
import { LinkEndpoint } from "./link.ts";
import { advance, remaining } from "./serial.ts";

const DEFAULT_SEND_OPTIONS: SendOptions = {};

class Outgoing implements OutgoingDelivery {
  readonly link: SenderEndpoint;
  readonly tag: Uint8Array;
  readonly context: unknown;
  id: number | undefined;

  constructor(link: SenderEndpoint, tag: Uint8Array, context: unknown) {
    this.link = link;
    this.tag = tag;
    this.context = context;
  }

  update(state: StateInput): void {
    this.link.session.updateOutgoing(this, state);
  }

  settle(state?: StateInput): void {
    this.link.session.settleOutgoing(this, state);
  }
}

export class SenderEndpoint extends LinkEndpoint implements Sender {
  readonly role: typeof Role.SENDER = Role.SENDER;
  available = 0;
  awaitsReserved: boolean = false;
  #deliveryCount: number = this.session.initialSerial;
  #credit = 0;
  #drain = false;
  /** The peer drains the link, and has not been told yet that its credit is used up. */
  #owesDrained = false;
  /**
   * Messages that the delivery-count includes and the host has not sent yet: no flow may report that count before them.
   */
  #reserved: number = 0;
  /** Reserved messages that were sent and wait for the session's window. */
  #unwritten: number = 0;
  #isFlowPostponed: boolean = false;
  #isDetaching: boolean = false;

  get credit(): number {
    return this.attached && !this.#isEnding ? Math.min(this.#credit, this.session.room) : 0;
  }

  get draining(): boolean {
    return this.attached && this.#drain && this.#credit > 0;
  }

  get presettled(): boolean {
    // Until the link is attached, the mode is the one that the peer asks for.
    return (this.own.sndSettleMode ?? this.peer?.sndSettleMode) === SenderSettleMode.SETTLED;
  }

  send(
    tag: Uint8Array,
    message: Payload,
    context?: unknown,
    options: SendOptions = DEFAULT_SEND_OPTIONS,
  ): OutgoingDelivery | undefined {
    if (tag.length > DELIVERY_TAG_MAX) throw new RangeError(`a delivery-tag of ${tag.length} octets`);
    if (!this.attached || !(options.isReserved || this.#takeCredit())) return undefined;
    const delivery = new Outgoing(this, tag, context);
    const settled = options.settled ?? this.presettled;
    this.session.transmit(delivery, message, settled, options.isReserved ? this.#tracked(options) : options);
    if (options.isReserved) this.#endReservation();
    else this.#answerDrain();
    return delivery;
  }

  reserve(): boolean {
    if (!this.#takeCredit()) return false;
    this.#reserved++;
    return true;
  }

  cancelReservation(): void {
    this.#endReservation();
  }

  fitsWindow(bytes: number): boolean {
    return this.session.fitsWindow(bytes);
  }

  #takeCredit(): boolean {
    if (!this.attached || this.#isEnding || this.#credit === 0) return false;
    this.#credit--;
    this.#deliveryCount = advance(this.#deliveryCount, 1);
    return true;
  }

  drained(): void {
    if (!this.attached || !this.#owesDrained) return;
    this.#deliveryCount = advance(this.#deliveryCount, this.#credit);
    this.#credit = 0;
    this.#answerDrain();
  }

  // --- for the session ---

  /** The end of the link has to wait for the host to send reserved messages. */
  get owesReserved(): boolean {
    return this.awaitsReserved && this.attached && this.#reserved > 0;
  }

  override afterTransfers(detach: () => void): void {
    this.#isDetaching = true;
    const isReady = (): boolean => !this.awaitsReserved || !this.attached || this.#reserved + this.#unwritten === 0;
    this.session.outbox.when(isReady, detach);
  }

  override finish(by: EndedBy, error: ErrorInput | undefined, { closed }: { closed: boolean }): void {
    if (by !== "host") super.finish(by, error, { closed });
    else
      this.afterTransfers(() => {
        // A peer may wait for the answer to its drain even after the detach.
        this.drained();
        super.finish(by, error, { closed });
      });
  }

  announce(properties: Entries): void {
    if (this.attached) this.#transmitFlow(properties);
  }

  /** The peer's flow (AMQP 2.6.7). */
  flowed(deliveryCount: number | undefined, linkCredit: number | undefined, drain: boolean, echo: boolean): void {
    if (linkCredit !== undefined)
      this.#credit = remaining(linkCredit, deliveryCount ?? this.session.initialSerial, this.#deliveryCount);
    this.#drain = drain;
    this.#owesDrained = drain;
    if (this.attached) this.#react({ echo });
  }

  protected override ownFields(): AttachFields & { readonly initialDeliveryCount: number } {
    return { initialDeliveryCount: this.#deliveryCount };
  }

  protected override opened(): void {
    if (this.#credit > 0 || this.#drain) this.#react({ echo: false });
  }

  get #isEnding(): boolean {
    return this.awaitsReserved && (this.#isDetaching || this.session.isEnding);
  }

  #tracked(options: SendOptions): SendOptions {
    this.#unwritten++;
    const onWritten = (): void => {
      this.#unwritten--;
      options.onWritten?.();
    };
    return { ...options, onWritten };
  }

  #endReservation(): void {
    if (this.#reserved === 0 || --this.#reserved > 0) return;
    this.session.outbox.recheck();
    if (!this.#isFlowPostponed || !this.attached) return;
    this.#isFlowPostponed = false;
    if (this.#drain) this.#answerDrain();
    else this.#sendFlow();
  }

  #react({ echo }: { echo: boolean }): void {
    if (this.#drain) this.#answerDrain();
    else if (echo) this.#sendFlow();
    this.session.emit({ type: "credit", link: this });
  }

  /** Where the last of the credit is used up or given back (AMQP 2.6.7). */
  #answerDrain(): void {
    if (!this.#owesDrained || this.#credit > 0) return;
    this.#owesDrained = this.#reserved > 0;
    this.#sendFlow();
  }

  #sendFlow(): void {
    if (this.#reserved > 0) this.#isFlowPostponed = true;
    else this.#transmitFlow();
  }

  #transmitFlow(properties?: Entries): void {
    const state = { deliveryCount: this.#deliveryCount, credit: this.#credit, drain: this.#drain };
    this.session.transmitFlow({ link: this, ...state, available: this.available, properties });
  }
}
