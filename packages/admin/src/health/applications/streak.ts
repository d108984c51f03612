/** Follows an event that keeps happening, such as a failure. */

/** The events go on until a pause is this much longer than the previous one. */
const PAUSE_MARGIN = 1.5;

export class Streak {
  count: number = 0;
  /** The readings that had an event. */
  readings: number = 0;
  since: number = 0;
  lastAt: number = 0;
  readonly #maxPauseMs: number;
  #pauseMs: number = 0;

  /** `maxPauseMs`: a longer pause ends the streak. */
  constructor(maxPauseMs: number) {
    this.#maxPauseMs = maxPauseMs;
  }

  get lastedMs(): number {
    return this.count === 0 ? 0 : this.lastAt - this.since;
  }

  /** Adds the events since the previous reading. */
  record(events: number, at: number): void {
    if (events <= 0) {
      if (at - this.lastAt > this.#maxPauseMs) this.end();
      return;
    }
    if (this.count === 0) this.since = this.lastAt = at;
    this.#pauseMs = at - this.lastAt;
    this.count += events;
    this.readings++;
    this.lastAt = at;
  }

  /** Whether the latest event is younger than the period, or than the events' own rhythm. */
  goesOn(at: number, periodMs: number): boolean {
    return this.count > 0 && at - this.lastAt <= Math.max(periodMs, PAUSE_MARGIN * this.#pauseMs);
  }

  end(): void {
    this.count = this.readings = 0;
  }
}
