/**
 * Work that no client waits for, and whose failures would otherwise go unnoticed.
 *
 * One failure is normal during an election and is logged at debug level. From the second in a row, failures are counted
 * for the metrics and logged as a warning, at most once a minute for each reason.
 */

import { type Backoff, retry } from "@amqp/util";
import type { Log } from "../log.ts";

const WARNING_INTERVAL_MS = 60_000;

const counts: Map<string, number> = new Map();

/** Persistent failures in this process, by task name. */
export function backgroundFailures(): Readonly<Record<string, number>> {
  return Object.fromEntries(counts);
}

function countFailure(name: string): void {
  counts.set(name, (counts.get(name) ?? 0) + 1);
}

/** Logs and counts a purge that a guard has stopped. Correct code plans no such purge, so the first one counts. */
export function reportRefusedPurge(log: Log, fields: object): void {
  const task = "purge-guard";
  countFailure(task);
  log.error({ ...fields, task }, "refused a purge that could delete needed messages; this is a bug, please report it");
}

/** Logs and counts a failed assertion of work that no connection owns. */
export function reportFailedAssertion(log: Log, fields: { readonly err: Error; readonly queue?: string }): void {
  const task = "assertion";
  countFailure(task);
  log.error({ ...fields, task }, `${fields.err.message}; this is a bug, please report it`);
}

const consumerLimitWarnedAt: WeakMap<Log, number> = new WeakMap();

/** Logs and counts a refused consumer. Many short tasks meet that limit, so they share one warning. */
function reportConsumerLimit(log: Log, text: string): void {
  const task = "consumer-limit";
  countFailure(task);
  const now = performance.now();
  if (now - (consumerLimitWarnedAt.get(log) ?? Number.NEGATIVE_INFINITY) < WARNING_INTERVAL_MS) return;
  consumerLimitWarnedAt.set(log, now);
  log.warn({ task }, text);
}

export interface Task {
  /** A metric label: a constant, never the name of a queue. */
  readonly name: string;
  /** The log line of a failure; the reason is appended. */
  readonly failure: string;
  readonly fields?: object;
  readonly log: Log;
}

/** Reports the outcomes of a task that has a schedule of its own. */
export class TaskStatus {
  readonly #task: Task;
  #failures = 0;
  #warned: { readonly reason: string; readonly at: number } | undefined;

  constructor(task: Task) {
    this.#task = task;
  }

  succeeded(): void {
    this.#failures = 0;
  }

  failed(error: unknown): void {
    const { name, failure, fields, log } = this.#task;
    const reason = error instanceof Error ? error.message : String(error);
    const now = performance.now();
    if (reason.includes("maximum consumers limit reached")) {
      reportConsumerLimit(log, `${failure}: ${reason}`);
      return;
    }
    const isPersistent = ++this.#failures > 1;
    if (isPersistent) countFailure(name);
    const warns = isPersistent && (this.#warned?.reason !== reason || now - this.#warned.at >= WARNING_INTERVAL_MS);
    if (warns) this.#warned = { reason, at: now };
    log[warns ? "warn" : "debug"]({ ...fields, task: name, err: error }, `${failure}: ${reason}`);
  }
}

export interface RetriedTask extends Task, Backoff {
  /** Asked before each attempt and after each failure; false ends the task. */
  readonly isWanted?: () => boolean;
  readonly signal?: AbortSignal;
}

/**
 * Repeats `attempt` until it succeeds, and resolves to its result; to undefined if the task was ended. Never rejects.
 */
export async function untilDone<T>(task: RetriedTask, attempt: () => Promise<T>): Promise<T | undefined> {
  const status = new TaskStatus(task);
  const isWanted = (): boolean => task.signal?.aborted !== true && task.isWanted?.() !== false;
  const shouldRetry = (error: unknown): boolean => {
    if (isWanted()) status.failed(error);
    return isWanted();
  };
  const retried = retry(async () => (isWanted() ? await attempt() : undefined), { ...task, shouldRetry, ref: false });
  // The retry rejects only when the task was ended.
  return await retried.catch(() => undefined);
}
