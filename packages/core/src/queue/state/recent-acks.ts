/**
 * The sequences that were removed from a queue lately. JetStream can lose the latest acknowledgements with a server,
 * and a copy of a requeued message may still be on its way when the message is acknowledged.
 */

/**
 * Remembered beyond the most messages that were unsettled at once. Each is added twice where gateway and owner share a
 * process.
 */
const MIN_REMEMBERED = 8_192;
/** The list grows to this multiple of its limit before it is trimmed. */
const TRIM_RATIO = 1.5;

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

  /**
   * Remembers an acknowledgement. `unsettled`: how many other messages could be acknowledged before this
   * acknowledgement is safe.
   */
  add(sequence: number, unsettled: number): void {
    if (unsettled * 2 + MIN_REMEMBERED > this.#limit) this.#limit = unsettled * 2 + MIN_REMEMBERED;
    if (sequence > this.#highest) this.#highest = sequence;
    if (this.#sequences.push(sequence) < this.#limit * TRIM_RATIO) return;
    this.#sequences = this.#sequences.slice(-this.#limit);
    this.#limit = MIN_REMEMBERED;
    this.#index.clear();
    this.#indexed = 0;
  }

  /** Ensures that adding these sequences displaces no other. */
  makeRoom(sequences: readonly number[]): void {
    const count = sequences.filter((sequence) => !this.has(sequence)).length;
    const needed = this.#sequences.length + count + MIN_REMEMBERED / 2;
    if (count > 0) this.#limit = Math.max(this.#limit, Math.ceil(needed / TRIM_RATIO));
  }

  has(sequence: number): boolean {
    if (sequence > this.#highest) return false;
    while (this.#indexed < this.#sequences.length) this.#index.add(this.#sequences[this.#indexed++] as number);
    return this.#index.has(sequence);
  }
}
