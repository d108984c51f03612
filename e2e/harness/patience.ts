// How long a test waits for what must come: the one ceiling of the whole suite, for every wait of every package's
// tests. It decides nothing on a machine that works, so it is far above what the slowest one needs; a test that is
// about time says so itself, and measures. vitest.config.ts gives `expect.poll` and the tests theirs from here.
import { setTimeout as sleep } from "node:timers/promises";

/** Milliseconds that one wait may take. */
export const PATIENCE = 120_000;

const MIN_POLL_MS = 5;
const MAX_POLL_MS = 50;

/** Waits until the condition holds, and resolves with what it returned: anything but false. */
export async function until<T>(
  condition: () => T | false | Promise<T | false>,
  timeoutMs: number = PATIENCE,
): Promise<T> {
  const start = performance.now();
  for (;;) {
    const value = await condition();
    if (value !== false) return value;
    const waited = performance.now() - start;
    if (waited > timeoutMs) throw new Error(`not within ${timeoutMs} ms: ${condition}`);
    // A condition may ask a server. Asked every 5 ms through a long wait, it takes the CPU from what it waits for.
    await sleep(Math.min(MIN_POLL_MS + waited / 20, MAX_POLL_MS));
  }
}
