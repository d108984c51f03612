/**
 * Learns the length of the pauses that end well in one queue, such as its jobs or the time between the runs of a batch
 * job.
 */
import type { Periods } from "../finding.ts";

const MARGIN = 1.5;
/** A pause is forgotten if it is not repeated within this many times its length. */
const KEPT_LENGTHS = 10;
const MAX_PAUSES = 5;

export class Habit {
  readonly #periods: Periods;
  #pauses: readonly { readonly at: number; readonly lengthMs: number }[] = [];

  constructor(periods: Periods) {
    this.#periods = periods;
  }

  learn(lengthMs: number, at: number): void {
    // Pauses that overlap may be one outage that several consumers had.
    const isSeparate = at - (this.#pauses.at(-1)?.at ?? Number.NEGATIVE_INFINITY) >= lengthMs / 2;
    if (lengthMs >= this.#periods.periodMs / 2 && isSeparate)
      this.#pauses = [...this.#pauses, { at, lengthMs }].slice(-MAX_PAUSES);
  }

  /** How long a pause is normal. A single one may have been an outage, so it counts only up to the long period. */
  usualMs(now: number): number {
    const [longest = 0, second = 0] = this.#pauses
      .filter(({ at, lengthMs }) => now - at < KEPT_LENGTHS * lengthMs)
      .map(({ lengthMs }) => MARGIN * lengthMs)
      .sort((one, other) => other - one);
    return Math.max(Math.min(longest, this.#periods.longMs), second);
  }
}
