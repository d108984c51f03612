// Keeps a connection alive and notices a dead one, without reading a clock for each chunk (AMQP 2.4.5). Input and
// output are counted, and once per interval `tick` checks whether the counts have changed.

export class IdleTimer {
  /** Counts the activity in the watched direction. */
  moved = 0;
  #seen = 0;
  #silent = 0;
  #interval: number | undefined;
  #due = 0;

  /** Begins to watch, in intervals of so many milliseconds; 0 and undefined: never. */
  start(interval: number | undefined): void {
    this.#interval = interval || undefined;
    this.#due = Number.NaN;
  }

  /** When to check again; undefined for never. */
  get deadline(): number | undefined {
    return this.#interval === undefined ? undefined : this.#due;
  }

  /** The number of whole intervals without activity; 0 if none has ended since the last check. */
  silence(now: number): number {
    if (this.#interval === undefined) return 0;
    if (Number.isNaN(this.#due)) this.#due = now + this.#interval; // the first look since the start
    if (now < this.#due) return 0;
    this.#due = now + this.#interval;
    this.#silent = this.moved === this.#seen ? this.#silent + 1 : 0;
    this.#seen = this.moved;
    return this.#silent;
  }
}
