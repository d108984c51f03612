/** Limits the checkpoints that a gateway writes. The queues take turns, in the order in which they changed. */
import type { Clock } from "./clock.ts";

const ROUND_MS = 100;
/** A thousand busy queues each write one within 700 ms. */
const CHECKPOINTS_PER_ROUND = 150;

/** Writes a checkpoint, and returns its cost in small checkpoints. */
type Write = () => number;

export class CheckpointPace {
  readonly #clock: Clock;
  readonly #due: Set<Write> = new Set();
  #budget = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs the write once, however often it is added before its turn. */
  add(write: Write): void {
    if (this.#due.size === 0) this.#clock.after(ROUND_MS, () => this.#round());
    this.#due.add(write);
  }

  #round(): void {
    this.#budget = Math.min(this.#budget, 0) + CHECKPOINTS_PER_ROUND;
    for (const write of this.#due) {
      if (this.#budget <= 0) break;
      this.#budget -= write();
      this.#due.delete(write);
    }
    if (this.#due.size > 0) this.#clock.after(ROUND_MS, () => this.#round());
  }
}
