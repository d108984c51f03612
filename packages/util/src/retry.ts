/**
 * Retrying with backoff. For work that no caller waits for, use `untilDone` of `@amqp/jetstream/util`, which also
 * reports persistent failures.
 */
import { setTimeout as sleep } from "node:timers/promises";

export interface Backoff {
  /** The delay before the second attempt. */
  readonly delayMs: number;
  /** The delay doubles up to this. By default it is constant. */
  readonly maxDelayMs?: number;
}

export interface RetryOptions extends Backoff {
  /** No attempt starts later than this after the call. Unlimited by default. */
  readonly timeoutMs?: number;
  /** Whether another attempt may succeed; `failures` counts from 1. By default every error is retried. */
  readonly shouldRetry?: (error: unknown, failures: number) => boolean;
  /** Ends a delay at once; the call then rejects with an `AbortError`. */
  readonly signal?: AbortSignal | undefined;
  /** False: a delay does not keep the process alive. */
  readonly ref?: boolean;
}

/** The delay after that many consecutive failures. */
export function backoffMs({ delayMs, maxDelayMs = delayMs }: Backoff, failures: number): number {
  return Math.min(delayMs * 2 ** (failures - 1), maxDelayMs);
}

/** Resolves to the first result, or rejects with the last attempt's error. The first attempt starts synchronously. */
export async function retry<T>(attempt: (failures: number) => Promise<T>, options: RetryOptions): Promise<T> {
  const { timeoutMs = Number.POSITIVE_INFINITY, shouldRetry, signal, ref } = options;
  const deadline = performance.now() + timeoutMs;
  let failures = 0;
  for (;;) {
    try {
      return await attempt(failures);
    } catch (error) {
      const delayMs = backoffMs(options, ++failures);
      if (performance.now() + delayMs >= deadline || shouldRetry?.(error, failures) === false) throw error;
      await sleep(delayMs, undefined, { signal, ref });
    }
  }
}
