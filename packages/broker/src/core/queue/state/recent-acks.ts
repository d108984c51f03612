/**
 * The sequences that were removed from a queue lately. JetStream can lose the latest acknowledgements with a server, and a copy of a
 * requeued message may still be on its way when the message is acknowledged.
 */

/** Remembered beyond the most messages that were unsettled at once. Each is added twice where gateway and owner share a process. */
const MIN_REMEMBERED = 8_192;

export class RecentAcks {
  #sequences: number[] = [];
  #limit: number = MIN_REMEMBERED;
  #highest = 0;
  /** Built on demand: messages that arrive in order need no lookup. */
  readonly #index: Set<number> = new Set();
  #indexed = 0;

  get all(): readonly number[] {
    return this.#sequences;
  }

  /** `unsettled`: how many other messages could be acknowledged before this acknowledgement is safe. */
  add(sequence: number, unsettled: number): void {
    if (unsettled * 2 + MIN_REMEMBERED > this.#limit) this.#limit = unsettled * 2 + MIN_REMEMBERED;
    if (sequence > this.#highest) this.#highest = sequence;
    if (this.#sequences.push(sequence) < this.#limit * 1.5) return;
    this.#sequences = this.#sequences.slice(-this.#limit);
    this.#limit = MIN_REMEMBERED;
    this.#index.clear();
    this.#indexed = 0;
  }

  has(sequence: number): boolean {
    if (sequence > this.#highest) return false;
    while (this.#indexed < this.#sequences.length) this.#index.add(this.#sequences[this.#indexed++] as number);
    return this.#index.has(sequence);
  }
}
