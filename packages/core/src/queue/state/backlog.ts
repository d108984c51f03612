/**
 * The sequences and body sizes of messages that are stored and have not arrived, in order. Only length limits need
 * them.
 */
import { Fifo } from "@amqp/util";

export class Backlog {
  bytes: number = 0;
  readonly #sequences: Fifo<number> = new Fifo();
  readonly #sizes: Fifo<number> = new Fifo();

  get length(): number {
    return this.#sequences.length;
  }

  add(sequence: number, bytes: number): void {
    this.#sequences.push(sequence);
    this.#sizes.push(bytes);
    this.bytes += bytes;
  }

  /** Removes the oldest message, and returns its sequence. */
  shift(): number | undefined {
    this.bytes -= this.#sizes.shift() ?? 0;
    return this.#sequences.shift();
  }

  remove(sequences: ReadonlySet<number>): void {
    for (let left = this.length; left > 0; left--) {
      const bytes = this.#sizes.peekFront() as number;
      const sequence = this.shift() as number;
      if (!sequences.has(sequence)) this.add(sequence, bytes);
    }
  }

  removeUpTo(sequence: number): void {
    while (this.length > 0 && (this.#sequences.peekFront() as number) <= sequence) this.shift();
  }
}
