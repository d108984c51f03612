/** The sequences and body sizes of a queue's undelivered messages, in order. */

export interface Size {
  readonly messages: number;
  readonly bytes: number;
}

export class Backlog {
  #sequences: number[] = [];
  /** The bytes of all messages that were added before each one. */
  #offsets: number[] = [];
  #first = 0;
  #total = 0;

  get size(): Size {
    return this.#sizeFrom(this.#first);
  }

  add(sequence: number, bytes: number): void {
    this.#sequences.push(sequence);
    this.#offsets.push(this.#total);
    this.#total += bytes;
  }

  removeUpTo(sequence: number): void {
    while ((this.#sequences[this.#first] ?? Number.POSITIVE_INFINITY) <= sequence) this.#first++;
    if (this.#first * 2 <= this.#sequences.length) return;
    this.#sequences = this.#sequences.slice(this.#first);
    this.#offsets = this.#offsets.slice(this.#first);
    this.#first = 0;
  }

  /** The oldest messages, which must go so that the others fit: their number, and the last one's sequence (0 if none). */
  excess(limit: Size): { readonly count: number; readonly edge: number } {
    let kept = this.#first;
    while (kept < this.#sequences.length && !fits(this.#sizeFrom(kept), limit)) kept++;
    return { count: kept - this.#first, edge: kept === this.#first ? 0 : (this.#sequences[kept - 1] as number) };
  }

  /** The room that is left under the limit once the {@link excess} is gone. */
  room(limit: Size): Size {
    const { messages, bytes } = this.#sizeFrom(this.#first + this.excess(limit).count);
    return { messages: limit.messages - messages, bytes: limit.bytes - bytes };
  }

  #sizeFrom(index: number): Size {
    return { messages: this.#sequences.length - index, bytes: this.#total - (this.#offsets[index] ?? this.#total) };
  }
}

export function fits(size: Size, limit: Size): boolean {
  return size.messages <= limit.messages && size.bytes <= limit.bytes;
}
