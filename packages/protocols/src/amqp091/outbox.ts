/**
 * A connection's output buffer. All output goes through it in call order and is written once per tick of the event
 * loop, unless it contains deliveries and this gateway has lost its lease. It also tracks the unsent bytes and the
 * socket's credit.
 */

import { type BodyPieces, type FieldsInput, type MethodName, NULL_SINK, type Shortstr, Writer } from "@amqp/codec";
import { type Credit, type Delivery, serves } from "@amqp/core/ports";
import { Count } from "@amqp/util";
import { contentOf } from "../message/content.ts";
import { withRabbitMqTags } from "../message/header-tags.ts";
import { DeliveryGate, type DeliveryGateOwner } from "../server/delivery-gate.ts";
import { SocketCredit } from "../server/flow-control.ts";
import type { Limits } from "../server/limits.ts";
import type { Services } from "../server/protocol.ts";
import type { Transport } from "../server/transport.ts";

/** Output beyond this size is written before the tick ends. */
const EARLY_FLUSH_BYTES = 256 * 1024;

export class Outbox {
  readonly #writer: Writer = new Writer();
  readonly #transport: Transport;
  readonly #socket: SocketCredit;
  readonly #unsentMax: number;
  readonly #gate: DeliveryGate;
  readonly #reservedBytes: Count = new Count("reserved output bytes");
  readonly #rewritesTags: boolean;
  #scheduled: boolean = false;
  #closed: boolean = false;
  /** Octets of a whole frame, as negotiated. */
  frameMax = 0;
  /** Rises with every write to the transport: heartbeats are due only where it does not. */
  writes = 0;

  constructor(
    transport: Transport,
    limits: Limits,
    owner: DeliveryGateOwner & { readonly services: Pick<Services, "profile"> },
  ) {
    this.#rewritesTags = serves(owner.services.profile, "rabbitmq-field-tags");
    this.#transport = transport;
    this.#gate = new DeliveryGate(owner, () => this.flush());
    this.#socket = new SocketCredit(limits.unsentDeliveries);
    this.#unsentMax = limits.unsent;
  }

  /** Bounds every consumer of the connection. */
  get credit(): Credit {
    return this.#socket.credit;
  }

  /** Octets that the peer has not taken yet. */
  get unsent(): number {
    return this.#transport.bufferedOctets + this.#writer.bytesPending;
  }

  /** The peer reads so slowly that no more of its commands may run. */
  get congested(): boolean {
    return this.unsent > this.#unsentMax;
  }

  /**
   * Counts output that a channel holds back. False if it should be written now, because the connection holds too much.
   */
  reserve(bytes: number): boolean {
    this.#reservedBytes.add(bytes);
    return this.unsent + this.#reservedBytes.value <= this.#unsentMax;
  }

  unreserve(bytes: number): void {
    this.#reservedBytes.add(-bytes);
  }

  method<N extends MethodName>(channel: number, name: N, fields: FieldsInput<N>): void {
    if (this.#closed) return;
    this.#writer.methods(channel, name, fields);
    this.#schedule();
  }

  deliver(channel: number, consumerTag: Shortstr, tag: number, delivery: Delivery): void {
    if (this.#closed) return;
    const { redelivered, exchange, routingKey } = delivery;
    const { properties: stored, body } = contentOf(delivery);
    const properties = this.#toDelivered(stored);
    this.#gate.requireLease();
    this.#writer.deliver(channel, consumerTag, tag, redelivered, exchange, routingKey, properties, body, this.frameMax);
    this.#socket.delivered(this.unsent);
    this.#schedule();
  }

  getOk(channel: number, tag: number, delivery: Delivery, messages: number): void {
    if (this.#closed) return;
    const { redelivered, exchange, routingKey } = delivery;
    const { properties: stored, body } = contentOf(delivery);
    const properties = this.#toDelivered(stored);
    this.#gate.requireLease();
    this.#writer.getOk(channel, tag, redelivered, exchange, routingKey, messages, properties, body, this.frameMax);
    this.#schedule();
  }

  /** basic.return 312 NO_ROUTE: a mandatory message that no queue takes (HIP §4.1). */
  returnUnroutable(
    channel: number,
    exchange: string,
    routingKey: string,
    properties: Uint8Array,
    body: BodyPieces,
  ): void {
    if (this.#closed) return;
    this.#writer.return(
      channel,
      312,
      "NO_ROUTE",
      exchange,
      routingKey,
      this.#toDelivered(properties),
      body,
      this.frameMax,
    );
    this.#schedule();
  }

  #toDelivered(properties: Uint8Array): Uint8Array {
    return this.#rewritesTags ? withRabbitMqTags(properties) : properties;
  }

  confirm(channel: number, tag: number, stored: boolean): void {
    if (this.#closed) return;
    if (stored) this.#writer.ack(channel, tag, /* multiple */ false);
    else this.#writer.nack(channel, tag, /* multiple */ false);
    this.#schedule();
  }

  heartbeat(): void {
    if (this.#closed) return;
    this.#writer.heartbeat();
    this.#schedule();
  }

  raw(octets: Uint8Array): void {
    if (this.#closed) return;
    this.#writer.raw(octets);
    this.#schedule();
  }

  /** The transport has taken everything. */
  drained(): void {
    this.#socket.moved(this.unsent);
  }

  /** Writes the pending output now. */
  flush(): void {
    if (this.#closed || this.#writer.bytesPending === 0) return;
    if (!this.#gate.mayWrite()) return;
    this.writes++;
    this.#writer.flush(this.#transport);
    this.#socket.moved(this.unsent);
  }

  /** Output waits for the lease. */
  get isHolding(): boolean {
    return this.#gate.isHolding;
  }

  /** Discards output that waits for the lease, so that the close can be written. */
  dropHeld(): void {
    if (this.#gate.stopHolding()) this.#writer.flush(NULL_SINK);
  }

  /** Writes the pending output and accepts no more. */
  close(): void {
    this.flush();
    this.#closed = true;
  }

  #schedule(): void {
    if (this.#scheduled) {
      if (this.#writer.bytesPending > EARLY_FLUSH_BYTES) this.flush();
      return;
    }
    this.#scheduled = true;
    setImmediate(() => {
      this.#scheduled = false;
      this.flush();
    });
  }
}
