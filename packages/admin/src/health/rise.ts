/** How much a number has risen in the last five minutes, or another window. A fall cancels the latest rises. */

export const RISE_WINDOW_MS = 300_000;

export class Rise {
  readonly #windowMs: number;
  #value: number;
  /** The value before each recent rise, the oldest first. */
  #before: { readonly at: number; readonly value: number }[] = [];

  constructor(value: number, windowMs: number = RISE_WINDOW_MS) {
    this.#windowMs = windowMs;
    this.#value = value;
  }

  get recent(): number {
    return this.#value - (this.#before[0]?.value ?? this.#value);
  }

  /** Records the counter's value. Without a value, it only forgets the rises that are too old. */
  record(value: number = this.#value, at: number = performance.now()): void {
    this.#before = [...this.#before, { at, value: this.#value }].filter(
      (each) => each.value < value && at - each.at < this.#windowMs,
    );
    this.#value = value;
  }
}
