/**
 * The sequences that were removed from a queue lately. JetStream can lose the latest acknowledgements with a server, and a copy of a
 * requeued message may still be on its way when the message is acknowledged.
 *
 * A transient queue can lose its whole consumer. Its checkpoint covers all settled messages, however old they are.
 */
import type { Held } from "../../ports/jetstream.ts";

/** Remembered beyond the most messages that were unsettled at once. Each is added twice where gateway and owner share a process. */
const MIN_REMEMBERED = 8_192;

export class RecentAcks {
  #sequences: number[] = [];
  #limit: number = MIN_REMEMBERED;
  #highest = 0;
  /** Built on demand: messages that arrive in order need no lookup. */
  readonly #index: Set<number> = new Set();
  #indexed = 0;
  #checkpoint: Held | undefined;
  #unsettled: ReadonlySet<number> | undefined;

  /** The latest position of an owner, with the messages up to it that were unsettled then. It stays true under later owners. */
  get checkpoint(): Held | undefined {
    const checkpoint = this.#checkpoint;
    return checkpoint && { ...checkpoint, sequences: checkpoint.sequences.filter((sequence) => !this.has(sequence)) };
  }

  /** Every message of the queue up to this sequence is settled. */
  get settledUpTo(): number {
    const { upTo = 0, sequences = [] } = this.#checkpoint ?? {};
    return sequences.reduce((least, sequence) => Math.min(least, sequence - 1), upTo);
  }

  reach(checkpoint: Held): void {
    if (checkpoint.upTo < (this.#checkpoint?.upTo ?? 0)) return;
    const sequences = checkpoint.sequences.filter((sequence) => !this.isBehindCheckpoint(sequence));
    this.#checkpoint = { upTo: checkpoint.upTo, sequences };
    this.#unsettled = undefined;
  }

  forgetCheckpoint(): void {
    this.#checkpoint = undefined;
  }

  isBehindCheckpoint(sequence: number): boolean {
    if (this.#checkpoint === undefined || sequence > this.#checkpoint.upTo) return false;
    this.#unsettled ??= new Set(this.#checkpoint.sequences);
    return !this.#unsettled.has(sequence);
  }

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
