/** Waits that end: after a timeout, or with a signal. */
import { setImmediate, setTimeout as timeout } from "node:timers/promises";

const POLL_INTERVAL_MS = 10;

/**
 * A pause within work that a caller awaits. Rejects if the signal ends it. Background work sleeps on its `Lifetime`.
 */
export function sleep(
  delayMs: number,
  signal?: AbortSignal,
  { ref = true }: { readonly ref?: boolean } = {},
): Promise<void> {
  if (signal !== undefined || !ref) return timeout(delayMs, undefined, { signal, ref });
  // Tests can replace the global timers, but not those of the module.
  return new Promise((resolve) => setTimeout(resolve, delayMs));
}

/** Resolves after the event loop has read its sockets. */
export function nextTurn(): Promise<void> {
  return setImmediate();
}

/** Settles as `work` does, or resolves to undefined after the timeout. The work goes on. */
export function within<T>(timeoutMs: number, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => resolve(undefined), timeoutMs).unref();
    void work.then(resolve, reject).then(() => clearTimeout(timer));
  });
}

/** Like {@link within}, for work whose result or failure does not matter. */
export async function atMost(timeoutMs: number, work: Promise<unknown>): Promise<void> {
  await within(timeoutMs, work).catch(() => undefined);
}

/** Resolves when the predicate holds or the timeout expires. */
export async function atMostUntil(timeoutMs: number, condition: () => boolean): Promise<void> {
  const end = performance.now() + timeoutMs;
  while (!condition() && performance.now() < end) await sleep(POLL_INTERVAL_MS);
}

/** Resolves when `work` settles, or when waiting for it `isFutile`. */
export async function settledOr(work: Promise<unknown>, isFutile: () => boolean): Promise<void> {
  if (isFutile()) return void work.catch(() => undefined);
  let timer: NodeJS.Timeout | undefined;
  await new Promise((resolve) => {
    work.then(resolve, resolve);
    timer = setInterval(() => isFutile() && resolve(undefined), POLL_INTERVAL_MS);
  });
  clearInterval(timer);
}
