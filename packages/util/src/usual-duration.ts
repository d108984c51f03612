/**
 * The duration on which periodic work bases its pause. One slow round has usually waited for NATS, as during an
 * election. That is no load, and a pause in proportion to it would last for minutes. So only the second slow round in a
 * row counts in full.
 */
export class UsualDuration {
  readonly #plausibleMs: number;
  #previousMs = 0;

  /** A round always counts for up to `plausibleMs`. */
  constructor(plausibleMs: number = 0) {
    this.#plausibleMs = plausibleMs;
  }

  /** Records a round, and returns how long it counts for. */
  after(roundMs: number): number {
    const usualMs = Math.min(roundMs, Math.max(this.#previousMs, this.#plausibleMs));
    this.#previousMs = roundMs;
    return usualMs;
  }
}
