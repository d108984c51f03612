/** Fetches a batch of messages for the broker's own use, on a pull apart from those that serve clients. */
import type { Pull, PulledMessage, PullSink } from "../ports/jetstream.ts";

/** The result of a fetch. `reason` is undefined if every requested message arrived. */
export interface Batch {
  readonly messages: readonly PulledMessage[];
  readonly reason: "empty" | "expired" | "gone" | "lost" | undefined;
}

export class Fetch implements PullSink {
  readonly #requeue: (stray: PulledMessage) => void;
  readonly #pull: Pull;
  #messages: PulledMessage[] = [];
  #missing = 0;
  #reason: Batch["reason"];
  #answer: ((batch: Batch) => void) | undefined;

  /** `requeue` gets messages that arrive unexpectedly: they must not stay unacknowledged for the whole ack wait. */
  constructor(open: (sink: PullSink) => Pull, requeue: (stray: PulledMessage) => void) {
    this.#requeue = requeue;
    this.#pull = open(this);
  }

  /** One request at a time. `wait`: until so many messages have come, or the request expires. */
  request(count: number, wait: boolean = false): Promise<Batch> {
    this.#missing = count;
    return new Promise((resolve) => {
      this.#answer = resolve;
      this.#pull.request(count, wait);
    });
  }

  close(): Promise<void> {
    return this.#pull.drain();
  }

  message(message: PulledMessage): void {
    if (this.#answer === undefined) {
      this.#requeue(message);
      return;
    }
    this.#messages.push(message);
    this.#count(1);
  }

  ended(missing: number, reason: "empty" | "expired" | "gone" | "lost"): void {
    this.#reason = reason;
    this.#count(missing);
  }

  #count(answered: number): void {
    this.#missing -= answered;
    const answer = this.#answer;
    if (this.#missing > 0 || answer === undefined) return;
    const batch = { messages: this.#messages, reason: this.#reason };
    this.#messages = [];
    this.#reason = undefined;
    this.#answer = undefined;
    answer(batch);
  }
}
