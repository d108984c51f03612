/**
 * The time for which something exists, such as a gateway or a watch, with the timers that belong to it. No timer starts
 * or fires after the end, and none keeps the process alive.
 */

import { setMaxListeners } from "node:events";
import { Count } from "./books.ts";

export class Lifetime {
  readonly #controller: AbortController = new AbortController();
  /** The callbacks that stop or wake work when the lifetime ends. */
  readonly #ends: Set<() => void> = new Set();
  readonly #timers: Count = new Count("timers");

  /** A lifetime ends with its parent at the latest. */
  constructor(parent?: Lifetime) {
    if (parent === undefined) return;
    if (parent.hasEnded) this.end();
    else this.#onEnd(parent.#onEnd(() => this.end()));
  }

  get signal(): AbortSignal {
    const { signal } = this.#controller;
    // There may be a retry for each queue.
    setMaxListeners(0, signal);
    return signal;
  }

  get hasEnded(): boolean {
    return this.#controller.signal.aborted;
  }

  end(): void {
    if (this.hasEnded) return;
    this.#controller.abort();
    for (const end of this.#ends) end();
    this.#ends.clear();
  }

  [Symbol.dispose](): void {
    this.end();
  }

  /** Runs the task once. Returns a function that cancels it. */
  after(delayMs: number, task: () => void): () => void {
    if (this.hasEnded) return () => undefined;
    const cancel = (): void => {
      clearTimeout(timer);
      if (this.#ends.delete(cancel)) this.#timers.add(-1);
    };
    const timer = setTimeout(() => {
      if (this.#ends.delete(cancel)) this.#timers.add(-1);
      task();
    }, delayMs).unref();
    this.#ends.add(cancel);
    this.#timers.add(1);
    return cancel;
  }

  /** Resolves to true after the delay, and to false as soon as the lifetime ends. */
  sleep(delayMs: number): Promise<boolean> {
    if (this.hasEnded) return Promise.resolve(false);
    return new Promise((resolve) => {
      const forget = this.#onEnd(() => resolve(false));
      this.after(delayMs, () => {
        forget();
        resolve(true);
      });
    });
  }

  /**
   * Runs the task again and again, with a pause before each run. An asynchronous task must not reject, and may resolve
   * to the length of the next pause. Returns a function that ends the repetition.
   */
  every(intervalMs: number, task: () => unknown): () => void {
    const repetition = new Lifetime(this);
    const schedule = (delayMs?: unknown): void => {
      repetition.after(typeof delayMs === "number" ? delayMs : intervalMs, () => {
        const running = task();
        if (running instanceof Promise) void running.then(schedule);
        else schedule();
      });
    };
    schedule();
    return () => repetition.end();
  }

  /** Returns the function that removes the listener. */
  #onEnd(listener: () => void): () => void {
    this.#ends.add(listener);
    return () => void this.#ends.delete(listener);
  }
}
