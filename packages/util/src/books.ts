/**
 * The books of a process: what the broker counts up and down, and the assertions that have failed.
 *
 * Each count also adds to the total of its kind, which outlives the count's owner. A count that is not returned
 * therefore shows once the gateway has stopped, where the test harness requires every total to be zero.
 */

/** The counts that are zero while the gateway has no client. */
export const CLIENT_COUNTS = [
  "connections",
  "consumers",
  "held input bytes",
  "waiting commands",
  "waiting command bytes",
  "incomplete message bytes",
  "reserved output bytes",
  "transaction bytes",
  "cached route bytes",
  "queue subscriptions",
  "credit waiters",
  "unacknowledged bytes",
] as const;

export type CountName =
  | (typeof CLIENT_COUNTS)[number]
  | "internal consumers"
  | "publishes in flight"
  | "bytes in flight"
  | "admitted batch bytes"
  | "pull bytes"
  | "message reads"
  | "unrouted bytes"
  | "side stream window bytes"
  | "priority window bytes"
  | "Service Bus window bytes"
  | "queue owners"
  | "cached message bytes"
  | "recent message bytes"
  | "cursors"
  | "timers";

/** Begins the message of each failed assertion. */
export const ASSERTION_FAILED = "assertion failed";
const MAX_KEPT_FAILURES = 16;

const totals: Map<CountName, { value: number }> = new Map();
const failures: Error[] = [];
const watchers: Set<(error: Error) => void> = new Set();

/** Reports each negative count that has no `failed` of its own. Returns the function that ends this. */
export function watchCounts(watcher: (error: Error) => void): () => void {
  watchers.add(watcher);
  return () => void watchers.delete(watcher);
}

function tellWatchers(error: Error): void {
  for (const watcher of watchers) watcher(error);
}

/** A number that goes up and down, and is zero when its owner has ended. */
export class Count {
  readonly #name: CountName;
  readonly #total: { value: number };
  #failed: ((error: Error) => void) | undefined;
  #value = 0;

  /** `failed` is called once, in a microtask, if the count becomes negative. */
  constructor(name: CountName, failed: (error: Error) => void = tellWatchers) {
    this.#name = name;
    this.#failed = failed;
    this.#total = totals.getOrInsert(name, { value: 0 });
  }

  get value(): number {
    return this.#value;
  }

  add(change: number): void {
    this.#value += change;
    this.#total.value += change;
    if (this.#value < 0) this.#fail();
  }

  #fail(): void {
    const failed = this.#failed;
    if (failed === undefined) return;
    this.#failed = undefined;
    const error = failedAssertion(`the count of ${this.#name} is ${this.#value}`);
    queueMicrotask(() => failed(error));
  }
}

/** Returns the totals that are not zero. */
export function openCounts(): Partial<Record<CountName, number>> {
  return Object.fromEntries([...totals].flatMap(([name, { value }]) => (value === 0 ? [] : [[name, value]])));
}

/** Starts new totals, which the existing counts do not affect. For tests that share a process. */
export function resetCounts(): void {
  totals.clear();
}

/** Records a broken invariant. The caller logs the returned error, and ends its connection or queue owner. */
export function failedAssertion(text: string): Error {
  const error = new Error(`${ASSERTION_FAILED}: ${text}`);
  if (failures.length < MAX_KEPT_FAILURES) failures.push(error);
  return error;
}

/** Returns and forgets the assertions that have failed. */
export function takeFailedAssertions(): Error[] {
  return failures.splice(0);
}
