/**
 * The period in which some consumer has had credit without a break. A message with a time to live of 0 must be stored
 * within it.
 */
import { offsetMs, type Times } from "../clock.ts";

export class CreditPeriod {
  readonly #clock: Times;
  /** Its start by NATS's clock as it was then, and by the monotonic clock. */
  #startTime: number = Number.POSITIVE_INFINITY;
  #startElapsed: number = Number.POSITIVE_INFINITY;

  constructor(clock: Times) {
    this.#clock = clock;
  }

  /** `time` lies in the future if the consumer's gateway has not noticed yet that NATS's clock went back. */
  credited(time: number): void {
    if (time >= this.#startTime) return;
    const now = this.#clock.now();
    this.#startTime = Math.min(time, now);
    this.#startElapsed = Math.min(this.#startElapsed, this.#clock.elapsed() - (now - this.#startTime));
  }

  end(): void {
    this.#startTime = Number.POSITIVE_INFINITY;
    this.#startElapsed = Number.POSITIVE_INFINITY;
  }

  /** A timestamp may be from before or after a step of the clock, so either start counts. */
  includes(time: number): boolean {
    return time >= this.#startTime || time >= this.#startElapsed + offsetMs(this.#clock);
  }
}
