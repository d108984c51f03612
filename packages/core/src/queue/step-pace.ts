/**
 * Limits the steps that a gateway's queues take in one turn of the event loop. One message can wake tens of thousands
 * of queues, and the gateway has to renew its lease and serve its connections meanwhile.
 */
import { Fifo } from "@amqp/util";
import type { Clock } from "./clock.ts";

const STEPS_PER_TURN = 1_024;

export class StepPace {
  readonly #clock: Clock;
  readonly #due: Fifo<() => void> = new Fifo();
  #isScheduled: boolean = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs the step behind the earlier ones: before this turn ends, unless too many are waiting. */
  add(step: () => void): void {
    this.#due.push(step);
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.soon(this.#run);
  }

  readonly #run = (): void => {
    try {
      for (let left = STEPS_PER_TURN; left > 0 && this.#due.length > 0; left--) this.#due.shift()?.();
    } finally {
      this.#isScheduled = this.#due.length > 0;
      if (this.#isScheduled) this.#clock.afterWrites(this.#run);
    }
  };
}
