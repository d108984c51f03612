/**
 * Deliveries that clients have not acknowledged yet.
 *
 * Each ends once. Until then it is reported as in progress to JetStream, whose ack wait is five minutes; AMQP has no limit.
 */
import type { JetStream, PulledMessage } from "../ports/jetstream.ts";
import type { Delivery, MessageFormat, Outcome, Properties } from "../ports/message.ts";
import { DELIVERY_OVERHEAD_BYTES, MemoryShare } from "./memory-budget.ts";

/** Told once how a delivery ended. */
export interface Settler {
  settled(held: UnackedDelivery, outcome: Outcome, isAmended: boolean): void;
}

/** A message that a client has received. */
export class UnackedDelivery implements Delivery {
  readonly queue: string;
  readonly sequence: number;
  readonly exchange: string;
  readonly routingKey: string;
  properties: Properties;
  readonly format: MessageFormat;
  readonly body: Uint8Array;
  readonly time: number;
  readonly redelivered: boolean;
  readonly deliveryCount: number;
  readonly isDeadLetter: boolean;
  readonly memoryBytes: number;
  /** The delivery's sequence in the consumer: tells whether a consumer state includes it. */
  deliverySequence: number;
  /** A copy that JetStream delivers after a restart brings a newer one. */
  ackSubject: string;
  /** Undefined for the delivery of a get. */
  subscriber: object | undefined;
  /** Absent once it ended, and for a delivery without acknowledgement. */
  #settler: Settler | undefined;

  constructor(
    queue: string,
    message: PulledMessage,
    exchange: string,
    routingKey: string,
    redelivered: boolean,
    deliveryCount: number,
    settler: Settler | undefined,
  ) {
    this.queue = queue;
    this.sequence = message.sequence;
    this.exchange = exchange;
    this.routingKey = routingKey;
    this.properties = message.properties;
    this.format = message.format;
    this.body = message.body;
    this.memoryBytes = message.body.length + message.properties.length + DELIVERY_OVERHEAD_BYTES;
    this.time = message.time;
    this.redelivered = redelivered;
    this.deliveryCount = deliveryCount;
    this.isDeadLetter = message.routed?.isDeadLetter === true;
    this.deliverySequence = message.deliverySequence;
    this.ackSubject = message.ackSubject;
    this.#settler = settler;
  }

  get isPending(): boolean {
    return this.#settler !== undefined;
  }

  settle(outcome: Outcome, properties?: Properties): void {
    const settler = this.#settler;
    if (settler === undefined) return;
    this.#settler = undefined;
    if (properties !== undefined) this.properties = properties;
    settler.settled(this, outcome, properties !== undefined);
  }

  /** The queue was deleted, or this process lost its lease: what the client says later is ignored. */
  forget(): void {
    this.#settler = undefined;
  }
}

/** Every delivery is reported as in progress once a round, which is well below JetStream's ack wait. */
const ROUND = 120_000;
/** A round is spread over this many ticks. */
const TICKS = 12;

/** The unacknowledged deliveries of one queue, by sequence. */
export class UnackedDeliveries {
  readonly memory: MemoryShare = new MemoryShare();
  readonly #jetstream: JetStream;
  readonly #mayTouch: () => boolean;
  readonly #bySequence: Map<number, UnackedDelivery> = new Map<number, UnackedDelivery>();
  #timer: NodeJS.Timeout | undefined;
  #tick = 0;

  /** `mayTouch`: whether this process holds its lease. */
  constructor(jetstream: JetStream, mayTouch: () => boolean) {
    this.#jetstream = jetstream;
    this.#mayTouch = mayTouch;
  }

  get size(): number {
    return this.#bySequence.size;
  }

  has(sequence: number): boolean {
    return this.#bySequence.has(sequence);
  }

  /** Whether that very delivery is among them. */
  holds(held: UnackedDelivery): boolean {
    return this.#bySequence.get(held.sequence) === held;
  }

  /** How many of them are included in a consumer state with that delivery sequence. */
  knownAt(deliverySequence: number): number {
    let known = 0;
    for (const held of this.#bySequence.values()) if (held.deliverySequence <= deliverySequence) known++;
    return known;
  }

  add(held: UnackedDelivery): void {
    const { size } = this.#bySequence;
    if (this.#bySequence.set(held.sequence, held).size > size) this.memory.take(held.memoryBytes);
    if (this.#timer === undefined) this.#start();
  }

  remove(held: UnackedDelivery): void {
    if (this.#bySequence.delete(held.sequence)) this.memory.release(held.memoryBytes);
  }

  /**
   * Whether this is a copy of an unacknowledged delivery: it only brings a newer ack subject, and is not delivered
   * again.
   */
  renew(message: PulledMessage): boolean {
    const held = this.#bySequence.get(message.sequence);
    if (held === undefined) return false;
    held.ackSubject = message.ackSubject;
    held.deliverySequence = message.deliverySequence;
    return true;
  }

  /** All of them, ascending. */
  ascending(): UnackedDelivery[] {
    return [...this.#bySequence.values()].sort((a, b) => a.sequence - b.sequence);
  }

  /** Drops all of them; what their clients say later is ignored. */
  forget(): void {
    for (const held of this.#bySequence.values()) held.forget();
    this.#bySequence.clear();
    this.memory.release();
    this.stop();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #start(): void {
    this.#timer = setInterval(() => this.#progress(), ROUND / TICKS);
    this.#timer.unref();
  }

  #progress(): void {
    if (this.#bySequence.size === 0) {
      this.stop();
      return;
    }
    const tick = this.#tick;
    this.#tick = (tick + 1) % TICKS;
    if (!this.#jetstream.isConnected || !this.#mayTouch()) return;
    for (const held of this.#bySequence.values()) {
      if (held.sequence % TICKS === tick) this.#jetstream.settle(held.ackSubject, "progress");
    }
  }
}
