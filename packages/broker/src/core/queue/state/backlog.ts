/** The sequences and body sizes of messages that are stored and have not arrived, in order. Only length limits need them. */
import { Fifo } from "../../../util/fifo.ts";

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

  removeUpTo(sequence: number): void {
    while (this.length > 0 && (this.#sequences.peek() as number) <= sequence) this.shift();
  }
}
