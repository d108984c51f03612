// Writes a session's transfers and flows (AMQP 2.5.6, 2.6.7, 2.7.5). Messages leave in the order in which they were
// sent, cut to the peer's frames, as far as its session window allows; the rest waits here. The flow of a sender waits
// behind its messages: an answer to drain must not overtake them.
import { type Entries, type Payload, TRANSFER_HEAD_MAX } from "@amqp/codec10";
import type { Deliveries } from "./deliveries.ts";
import type { Link, OutgoingDelivery, Sender, SendOptions } from "./endpoints.ts";
import type { Outbox } from "./outbox.ts";
import { advance } from "./serial.ts";
import type { Windows } from "./windows.ts";

/** How many transfers this side may keep in flight: it has no bound of its own. */
export const OUTGOING_WINDOW: number = 2 ** 31 - 1;
/** Octets that a transactional state adds to a transfer at most. */
const MAX_STATE_BYTES = 64;

interface Message {
  readonly link: Sender;
  readonly delivery: OutgoingDelivery;
  readonly payload: Payload;
  readonly length: number;
  readonly settled: boolean;
  readonly options: SendOptions;
  /** Octets that have left. */
  sent: number;
}

/** A sender's flow as it stood when it was due. */
export interface LinkFlow {
  readonly properties?: Entries | undefined;
  readonly link: Sender;
  readonly delivery?: undefined;
  readonly deliveryCount: number;
  readonly credit: number;
  readonly available: number;
  readonly drain: boolean;
}

export class Transmission {
  readonly #outbox: Outbox;
  readonly #channel: number;
  readonly #windows: Windows;
  readonly #unsettled: Deliveries<OutgoingDelivery>;
  #nextId: number;
  #queue: (Message | LinkFlow)[] = [];
  #head = 0;

  constructor(
    outbox: Outbox,
    channel: number,
    windows: Windows,
    unsettled: Deliveries<OutgoingDelivery>,
    initialId: number,
  ) {
    this.#outbox = outbox;
    this.#channel = channel;
    this.#windows = windows;
    this.#unsettled = unsettled;
    this.#nextId = initialId;
  }

  /** How many wait for the session's window. */
  get waiting(): number {
    return this.#queue.length - this.#head;
  }

  send(delivery: OutgoingDelivery, payload: Payload, settled: boolean, options: SendOptions): void {
    const length = lengthOf(payload);
    const message = { link: delivery.link, delivery, payload, length, settled, options, sent: 0 };
    if (this.waiting > 0 || !this.#write(message)) this.#queue.push(message);
  }

  /** Whether a message of this size would be written at once. */
  fits(bytes: number): boolean {
    const frames = Math.ceil(bytes / (this.#outbox.frameSize - TRANSFER_HEAD_MAX - MAX_STATE_BYTES));
    return this.waiting === 0 && Math.max(1, frames) <= this.#windows.outgoing;
  }

  /** A flow of a link that sends. */
  flow(flow: LinkFlow): void {
    if (this.waiting > 0) this.#queue.push(flow);
    else this.#writeLinkFlow(flow);
  }

  /** Sends the queued frames that the window now allows. */
  resume(): void {
    if (this.waiting === 0) return;
    while (this.#head < this.#queue.length) {
      const next = this.#queue[this.#head] as Message | LinkFlow;
      if (next.delivery === undefined) this.#writeLinkFlow(next);
      else if (!this.#write(next)) break;
      this.#head++;
    }
    if (this.#head < this.#queue.length && this.#head * 2 < this.#queue.length) return;
    this.#queue = this.#queue.slice(this.#head);
    this.#head = 0;
  }

  /** Removes the queued frames of a link, or of all links. Returns the messages that are not tracked as unsettled. */
  drop(link?: Link): OutgoingDelivery[] {
    const dropped: OutgoingDelivery[] = [];
    if (this.waiting === 0) return dropped;
    const kept: (Message | LinkFlow)[] = [];
    for (const one of this.#queue.slice(this.#head)) {
      if (link !== undefined && one.link !== link) kept.push(one);
      else if (one.delivery !== undefined && (one.sent === 0 || one.settled)) dropped.push(one.delivery);
    }
    this.#queue = kept;
    this.#head = 0;
    return dropped;
  }

  /** A flow with the session's windows as they stand, and with a link's state where one is given. */
  writeFlow(handle?: number, deliveryCount?: number, credit?: number, available?: number, drain?: boolean): void {
    const { nextIncomingId, incoming, nextOutgoingId } = this.#windows;
    const { writer } = this.#outbox;
    writer.flow(
      this.#channel,
      nextIncomingId,
      incoming,
      nextOutgoingId,
      OUTGOING_WINDOW,
      handle,
      deliveryCount,
      credit,
      available,
      drain,
    );
  }

  #writeLinkFlow({ link: { handle }, deliveryCount, credit, available, drain, properties }: LinkFlow): void {
    if (properties === undefined) {
      this.writeFlow(handle, deliveryCount, credit, available, drain);
      return;
    }
    const { nextIncomingId, incoming: incomingWindow, nextOutgoingId } = this.#windows;
    const windows = { nextIncomingId, incomingWindow, nextOutgoingId, outgoingWindow: OUTGOING_WINDOW };
    const state = { handle, deliveryCount, linkCredit: credit, available, drain, properties };
    this.#outbox.frame(this.#channel, { type: "flow", ...windows, ...state });
  }

  /** Writes a message's frames; false where the window has closed before the last one. */
  #write(message: Message): boolean {
    const { delivery, payload, length, settled, options } = message;
    const room = this.#outbox.frameSize - TRANSFER_HEAD_MAX - (options.state === undefined ? 0 : MAX_STATE_BYTES);
    while (this.#windows.outgoing > 0) {
      const size = Math.min(room, length - message.sent);
      const more = message.sent + size < length;
      const part = size === length ? payload : cut(payload, message.sent, size);
      if (delivery.id === undefined) this.#first(message, delivery, more, part);
      else {
        const { handle } = message.link;
        this.#outbox.writer.transfer(this.#channel, handle, undefined, undefined, undefined, settled, more, part);
      }
      this.#windows.sent();
      message.sent += size;
      if (more) continue;
      options.onWritten?.();
      return true;
    }
    return false;
  }

  /** Delivery-ids are assigned as messages are written, without gaps: some receivers treat a gap as an error. */
  #first({ settled, options }: Message, delivery: OutgoingDelivery, more: boolean, part: Payload): void {
    const { tag, link } = delivery;
    const id = this.#nextId;
    const { messageFormat = 0, state } = options;
    const { writer } = this.#outbox;
    if (state === undefined) {
      writer.transfer(this.#channel, link.handle, id, tag, messageFormat, settled, more, part);
    } else {
      const { handle } = link;
      const fields = { handle, deliveryId: id, deliveryTag: tag, messageFormat, settled, more, state };
      writer.frame(this.#channel, { type: "transfer", ...fields }, part);
    }
    this.#nextId = advance(id, 1);
    delivery.id = id;
    if (!settled) this.#unsettled.add(id, delivery);
  }
}

function lengthOf(payload: Payload): number {
  if (payload instanceof Uint8Array) return payload.length;
  let length = 0;
  for (const piece of payload) length += piece.length;
  return length;
}

/** `size` octets of a payload from `start` on: views, not copies. */
function cut(payload: Payload, start: number, size: number): Payload {
  if (payload instanceof Uint8Array) return payload.subarray(start, start + size);
  const parts: Uint8Array[] = [];
  let from = start;
  let left = size;
  for (const piece of payload) {
    if (from < piece.length && left > 0) {
      const part = piece.subarray(from, from + left);
      parts.push(part);
      left -= part.length;
    }
    from = Math.max(0, from - piece.length);
  }
  return parts;
}
