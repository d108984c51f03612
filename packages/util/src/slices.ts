/**
 * Spreads work whose size a client chooses over several turns of the event loop, so that other clients are served and
 * leases are renewed in between. Small work runs at once. All users of an instance share its budget, and take turns.
 */
import Fifo from "denque";
import { atMost } from "./wait.ts";

/**
 * An item is a message, which takes some microseconds. A larger slice lengthens the pause of other clients, and saves
 * few turns.
 */
const SLICE_ITEMS = 4_096;
/** A later slice also ends after this long, because each item takes many times longer while V8 marks a large heap. */
const SLICE_MS = 5;
/** The clock is read once for so many items. */
const CLOCK_ITEMS = 64;
/** A hold delays the work of all users, so a silent receiver must not prolong it. */
const MAX_HOLD_MS = 250;

/** The cost of an item that is a whole queue, binding or consumer, in messages. */
export const OBJECT_COST = 16;

/** The budget of items for one turn of the event loop, and the work that waits for a later turn. */
export class Slices {
  readonly #waiting: Fifo<() => void> = new Fifo();
  #spent = 0;
  #handedOn = 0;
  /** Set during a later slice. */
  #endsAt: number | undefined;
  #isScheduled: boolean = false;
  /** A hold ends only with a slice, so that a series of holds cannot starve the work. */
  #hold: "none" | "waiting" | "ending" = "none";

  /** Counts one item. Returns false if this slice is full: the caller then stops, and continues with {@link later}. */
  admit(cost: number = 1): boolean {
    this.#schedule();
    if (this.#spent >= SLICE_ITEMS) return false;
    this.#spent += cost;
    if (this.#endsAt !== undefined && this.#spent % CLOCK_ITEMS < cost && performance.now() > this.#endsAt)
      this.#spent = SLICE_ITEMS;
    return true;
  }

  /** Resolves when a slice has room for one item. */
  async wait(cost: number): Promise<void> {
    if (!this.admit(cost)) await new Promise((resolve) => this.later(() => resolve(this.admit(cost))));
  }

  /** Runs the task in a later slice that has room. Anything may have changed by then, including the lease. */
  later(task: () => void): void {
    this.#waiting.push(task);
    this.#schedule();
  }

  /**
   * Delays the next slice until the receiver of the work has caught up. `catchUp` is not called during another hold.
   */
  hold(catchUp: () => Promise<unknown>): void {
    if (this.#hold !== "none") return;
    this.#hold = "waiting";
    void atMost(MAX_HOLD_MS, catchUp()).then(() => {
      this.#hold = "ending";
      this.#schedule();
    });
  }

  /**
   * Counts an item that was handed to a receiver, and calls {@link hold} once for each slice of such items, whoever
   * sent them.
   */
  pace(catchUp: () => Promise<unknown>): void {
    if (++this.#handedOn % SLICE_ITEMS === 0) this.hold(catchUp);
  }

  /** Runs a generator to its end, and begins at once. Each of its steps is an item. */
  run<Result>(steps: Iterator<unknown, Result>, cost?: number): Promise<Result> {
    return new Promise((resolve, reject) => {
      const runSlice = (): void => {
        try {
          let step: IteratorResult<unknown, Result> | undefined;
          while (step?.done !== true && this.admit(cost)) step = steps.next();
          if (step?.done === true) resolve(step.value);
          else this.later(runSlice);
        } catch (error) {
          reject(error);
        }
      };
      runSlice();
    });
  }

  /** Visits the items in order. */
  forEach<T>(items: Iterable<T>, visit: (item: T) => void, cost?: number): Promise<void> {
    return this.run(visiting(items, visit), cost);
  }

  /** Like {@link forEach}, but collects the results. */
  async map<T, U>(items: Iterable<T>, convert: (item: T) => U, cost?: number): Promise<U[]> {
    const results: U[] = [];
    await this.forEach(items, (item) => results.push(convert(item)), cost);
    return results;
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(this.#turn);
  }

  readonly #turn = (): void => {
    this.#spent = 0;
    this.#endsAt = performance.now() + SLICE_MS;
    if (this.#hold === "ending") this.#hold = "none";
    const due = this.#hold === "waiting" ? 0 : this.#waiting.length;
    try {
      for (let left = due; left > 0 && this.#spent < SLICE_ITEMS; left--) this.#waiting.shift()?.();
    } finally {
      // New work gets a budget of its own, so that it does not wait behind long work.
      this.#spent = 0;
      this.#endsAt = undefined;
      this.#isScheduled = false;
      if (this.#waiting.length > 0 && this.#hold !== "waiting") this.#schedule();
    }
  };
}

function* visiting<T>(items: Iterable<T>, visit: (item: T) => void): Generator<void, void> {
  for (const item of items) yield visit(item);
}
