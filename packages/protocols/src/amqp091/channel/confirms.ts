/**
 * Numbers a channel's publishes, outside confirm mode too, and confirms each once, in order, with one ack per message
 * (HIP §4.1). Commands that must follow the publishes can wait until JetStream has answered all of them.
 */
import type { PublishOutcome, PublishSink } from "@amqp/core/ports";

const PENDING = 0;
const ACK = 1;
const NACK = 2;
const MIN_CAPACITY = 64;
/** A channel that never publishes needs no memory. */
const NO_STATES: Uint8Array = new Uint8Array(0);

export interface ConfirmListener extends Pick<PublishSink, "pauseUntil"> {
  /** The confirm of that delivery tag. */
  confirmed(tag: number, stored: boolean): void;
  /** A publish outside of confirm mode was not stored: its client cannot be told. */
  notStored(outcome: PublishOutcome): void;
  /** There was no room for a publish in that queue, or in the storage if no queue is named. */
  full(queue?: string): void;
  /** NATS does not permit this login to publish to that subject. Called after the confirm. */
  denied(subject: string): void;
}

/** Waits for the publishes below a number. */
interface Waiter {
  readonly before: number;
  readonly resolve: () => void;
}

export class Confirms implements PublishSink {
  /** False in confirm and transaction mode, where the client is told of a refusal. */
  blocksWhenFull: boolean = true;
  readonly pauseUntil: PublishSink["pauseUntil"];
  readonly #listener: ConfirmListener;
  /** States of the publishes #base … #next − 1, by number & mask. */
  #states: Uint8Array = NO_STATES;
  #base = 1;
  #next = 1;
  /** The number of the first publish in confirm mode: its delivery tag is 1. */
  #from = Number.POSITIVE_INFINITY;
  /** Each publish below this number has an outcome, or lacks only its disk sync. */
  #writtenBelow = 1;
  readonly #waiting: Waiter[] = [];
  readonly #waitingForWrites: Waiter[] = [];

  constructor(listener: ConfirmListener) {
    this.#listener = listener;
    this.pauseUntil = listener.pauseUntil;
  }

  /** Enters confirm mode for later publishes. Idempotent. */
  select(): void {
    this.blocksWhenFull = false;
    if (this.#from === Number.POSITIVE_INFINITY) this.#from = this.#next;
  }

  get selected(): boolean {
    return this.#from !== Number.POSITIVE_INFINITY;
  }

  /** Publishes whose outcome is not known. */
  get outstanding(): number {
    return this.#next - this.#base;
  }

  /** The number of the next publish; it is settled by {@link published} or {@link returned}. */
  open(): number {
    const length = this.#states.length;
    if (this.#next - this.#base === length) this.#grow();
    this.#states[this.#next & (this.#states.length - 1)] = PENDING;
    return this.#next++;
  }

  /** Implements `PublishSink`: takes JetStream's answer to a publish. */
  published(number: number, outcome: PublishOutcome, subject = ""): void {
    if (number < this.#base) return; // given up before
    if (outcome === "denied") {
      this.#recordOutcome(number, NACK);
      this.#listener.denied(subject);
      return;
    }
    if (outcome === "full") this.#listener.full();
    else if (outcome === "rejected") this.#listener.full(subject);
    if (outcome !== "stored" && number < this.#from) this.#listener.notStored(outcome);
    this.#recordOutcome(number, outcome === "stored" ? ACK : NACK);
  }

  /** PublishSink. A report out of order is ignored, so {@link written} then waits for the outcome. */
  awaitsSync(number: number): void {
    if (number === this.#writtenBelow) this.#advanceWritten(number + 1);
  }

  /** It was returned to its publisher, which is no failure to publish (HIP §4.1). */
  returned(number: number): void {
    this.#recordOutcome(number, ACK);
  }

  /** Everything unanswered is confirmed as not stored; what JetStream answers later is ignored. */
  abandon(): void {
    for (let number = this.#base; number < this.#next; number++) {
      const at = number & (this.#states.length - 1);
      if (this.#states[at] === PENDING) this.#states[at] = NACK;
    }
    this.#advance();
  }

  /** Resolves when the outcome of every publish so far is known; undefined if it already is. */
  settled(): Promise<void> | undefined {
    if (this.#base === this.#next) return undefined;
    const before = this.#next;
    return new Promise((resolve) => this.#waiting.push({ before, resolve }));
  }

  /** Like {@link settled}, but does not wait for the disk sync of messages that are in the stream. */
  written(): Promise<void> | undefined {
    if (this.#writtenBelow === this.#next) return undefined;
    const before = this.#next;
    return new Promise((resolve) => this.#waitingForWrites.push({ before, resolve }));
  }

  #advanceWritten(below: number): void {
    this.#writtenBelow = below;
    wake(this.#waitingForWrites, below);
  }

  #recordOutcome(number: number, state: number): void {
    this.#states[number & (this.#states.length - 1)] = state;
    if (number === this.#base) this.#advance();
  }

  #advance(): void {
    const mask = this.#states.length - 1;
    while (this.#base < this.#next) {
      const state = this.#states[this.#base & mask];
      if (state === PENDING) break;
      const tag = this.#base++ - this.#from + 1;
      if (tag > 0) this.#listener.confirmed(tag, state === ACK);
    }
    wake(this.#waiting, this.#base);
    if (this.#base > this.#writtenBelow) this.#advanceWritten(this.#base);
  }

  #grow(): void {
    const before = this.#states;
    const grown = new Uint8Array(Math.max(before.length * 2, MIN_CAPACITY));
    for (let number = this.#base; number < this.#next; number++) {
      grown[number & (grown.length - 1)] = before[number & (before.length - 1)] as number;
    }
    this.#states = grown;
  }
}

function wake(waiters: Waiter[], below: number): void {
  while (waiters.length > 0 && (waiters[0]?.before ?? 0) <= below) waiters.shift()?.resolve();
}
