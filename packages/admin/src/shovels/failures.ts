/** Counts the messages that a shovel gives up, and keeps the latest reason for `status`. */

/** `status` warns for this long after the latest failure. */
const WARNING_DURATION_MS = 300_000;

/** The reason why a shovel gave a message up, and the step that would prevent it. */
export interface Fault {
  readonly reason: string;
  readonly remedy: string;
}

/** The messages that have ended with a source that does not keep them. */
export interface Loss {
  readonly fault: Fault;
  readonly count: number;
}

export interface FailureReport {
  /** The calls or events that were refused, dropped or not answered, and the reason for the latest. */
  readonly failed?: number;
  readonly lastError?: string;
  /** The latest fault, while `status` is to warn of it. */
  readonly warning?: Fault | undefined;
}

export class Failures {
  #count = 0;
  #latest: Fault | undefined;
  #warnsUntil = 0;

  record(fault: Fault, count: number): void {
    this.#count += count;
    this.#latest = fault;
    this.#warnsUntil = performance.now() + WARNING_DURATION_MS;
  }

  get report(): FailureReport {
    if (this.#latest === undefined) return {};
    const warning = performance.now() < this.#warnsUntil ? this.#latest : undefined;
    return { failed: this.#count, lastError: this.#latest.reason, warning };
  }
}
