/** Time and scheduling, as far as queues use them. */

import { afterSteps, natsNow } from "@amqp/jetstream/util";

export interface Clock {
  /** Milliseconds since the epoch by NATS's clock, to compare with the times of messages. */
  now(): number;
  /** Monotonic milliseconds, for timeouts. */
  elapsed(): number;
  /** Runs before this turn of the event loop ends. */
  soon(task: () => void): void;
  /** Runs after the connections have written what this turn gave them. */
  afterWrites(task: () => void): void;
  /** Returns a function that cancels the timer. */
  after(delayMs: number, task: () => void): () => void;
}

export const SYSTEM_CLOCK: Clock = {
  now: natsNow,
  elapsed: () => performance.now(),
  soon: (task) => process.nextTick(task),
  // A connection that gets its first delivery later in this turn writes after the first callback.
  afterWrites: (task) => void setImmediate(() => setImmediate(task)),
  after: (delayMs, task) => {
    const timer = setTimeout(task, delayMs).unref();
    return () => clearTimeout(timer);
  },
};

/** The two times of a {@link Clock}, without its timers. */
export type Times = Pick<Clock, "now" | "elapsed">;

/**
 * NATS's time minus the monotonic one. It changes when NATS's clock steps, so remember an instant by `elapsed`, and add
 * the present offset to compare it with a timestamp or to send it to another gateway.
 */
export function offsetMs(clock: Times): number {
  return clock.now() - clock.elapsed();
}

/** Remembers a time of NATS's clock. The function returns it, corrected for the steps of that clock since. */
export function remember(clock: Times, time: number): () => number {
  const elapsed = time - offsetMs(clock);
  return () => afterSteps(time, elapsed + offsetMs(clock));
}

export function pause(clock: Clock, delayMs: number): Promise<void> {
  return new Promise((resolve) => clock.after(delayMs, resolve));
}

/** Resolves when `work` settles or the timeout expires. */
export function within(clock: Clock, timeoutMs: number, work: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const cancel = clock.after(timeoutMs, resolve);
    const end = (): void => {
      cancel();
      resolve();
    };
    work.then(end, end);
  });
}

/** Lets operations wait for a condition that is checked whenever something has changed. */
export class Conditions {
  readonly #clock: Clock;
  readonly #checks: Set<() => void> = new Set();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  changed(): void {
    if (this.#checks.size > 0) for (const check of this.#checks) check();
  }

  /** Resolves to whether the condition held in time. */
  until(condition: () => boolean, timeoutMs: number): Promise<boolean> {
    if (condition()) return Promise.resolve(true);
    return new Promise((resolve) => {
      const end = ({ holds }: { holds: boolean }): void => {
        cancel();
        this.#checks.delete(check);
        resolve(holds);
      };
      const check = (): void => {
        if (condition()) end({ holds: true });
      };
      const cancel = this.#clock.after(timeoutMs, () => end({ holds: condition() }));
      this.#checks.add(check);
    });
  }
}
