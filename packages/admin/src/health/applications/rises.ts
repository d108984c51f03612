/** The recent rises of many counters. A counter that is not read in a round is forgotten. */
import { Rise } from "../rise.ts";

export class Rises {
  readonly #windowMs: number | undefined;
  #before: ReadonlyMap<string, Rise> = new Map();
  #present: Map<string, Rise> = new Map();
  #rounds: number = 0;
  #at: number = 0;

  constructor(windowMs?: number) {
    this.#windowMs = windowMs;
  }

  beginRound(at: number): void {
    this.#before = this.#present;
    this.#present = new Map();
    this.#rounds++;
    this.#at = at;
  }

  /** Records the counter's value, which is NaN if it is unknown now, and returns its rise within the window. */
  of(key: string, value: number): number {
    let rise = this.#present.get(key);
    if (rise !== undefined || value === 0) return rise?.recent ?? 0;
    // The values of the first round may be old. A counter that appears later was 0.
    rise = this.#before.get(key) ?? new Rise(this.#rounds === 1 ? value : 0, this.#windowMs);
    rise.record(Number.isNaN(value) ? undefined : value, this.#at);
    this.#present.set(key, rise);
    return rise.recent || 0;
  }
}
