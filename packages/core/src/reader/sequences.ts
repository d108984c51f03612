/** An ascending list of sequences, stored as runs. A backlog without other messages in between takes two numbers. */
import type { Range } from "../ports/records/checkpoint.ts";

export class Sequences {
  length: number = 0;
  /** The first and the last sequence of each run, from `#head` on. */
  #bounds: number[] = [];
  #head = 0;

  get runs(): number {
    return (this.#bounds.length - this.#head) / 2;
  }

  get first(): number | undefined {
    return this.length > 0 ? this.#at(this.#head) : undefined;
  }

  push(sequence: number): void {
    this.#append(sequence, sequence);
  }

  /** Removes the first sequence. */
  shift(): void {
    const first = this.#at(this.#head);
    this.length--;
    if (first < this.#at(this.#head + 1)) {
      this.#bounds[this.#head] = first + 1;
      return;
    }
    this.#head += 2;
    if (this.#head * 2 < this.#bounds.length) return;
    this.#bounds = this.#bounds.slice(this.#head);
    this.#head = 0;
  }

  /** Returns the lowest sequence that is higher than `above`. */
  next(above: number): number | undefined {
    const index = this.#runAbove(above);
    return index < this.#bounds.length ? Math.max(above + 1, this.#at(index)) : undefined;
  }

  /** Returns the first `count` sequences. */
  head(count: number): number[] {
    const found: number[] = [];
    for (let index = this.#head; index < this.#bounds.length && found.length < count; index += 2)
      for (let next = this.#at(index); next <= this.#at(index + 1) && found.length < count; next++) found.push(next);
    return found;
  }

  countUpTo(end: number): number {
    let count = this.length;
    for (let index = this.#runAbove(end); index < this.#bounds.length; index += 2)
      count -= this.#at(index + 1) - Math.max(end, this.#at(index) - 1);
    return count;
  }

  /** Removes the sequences in the ranges, which must be ascending and must not overlap. */
  remove(ranges: readonly Range[]): void {
    if (!ranges.some(([above, until]) => (this.next(above) ?? until + 1) <= until)) return;
    const bounds = this.#bounds.slice(this.#head);
    this.#bounds = [];
    this.#head = 0;
    this.length = 0;
    let place = 0;
    for (let index = 0; index < bounds.length; index += 2) {
      const last = bounds[index + 1] as number;
      let first = bounds[index] as number;
      while (first <= last) {
        const [above, until] = ranges[place] ?? [last, last];
        if (first <= above) this.#append(first, Math.min(last, above));
        if (until <= last) place++;
        first = Math.max(first, until + 1);
      }
    }
  }

  #append(first: number, last: number): void {
    const end = this.#bounds.length - 1;
    if (this.length > 0 && this.#at(end) === first - 1) this.#bounds[end] = last;
    else this.#bounds.push(first, last);
    this.length += last - first + 1;
  }

  /** The index of the first run that ends above that sequence. */
  #runAbove(sequence: number): number {
    let low = this.#head / 2;
    let high = this.#bounds.length / 2;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#at(middle * 2 + 1) > sequence) high = middle;
      else low = middle + 1;
    }
    return low * 2;
  }

  #at(index: number): number {
    return this.#bounds[index] as number;
  }
}
