import { syncBuiltinESMExports } from "node:module";
import { onTestFinished, vi } from "vitest";

/**
 * Runs `instead` in place of each pause of these lengths, until the test ends. Fake timers do not reach
 * `node:timers/promises`.
 */
export function skipPauses(lengthsMs: readonly number[], instead?: (lengthMs: number) => unknown): void {
  const timers = process.getBuiltinModule("node:timers/promises");
  const { setTimeout: sleep } = timers;
  const spy = vi.spyOn(timers, "setTimeout").mockImplementation(async (lengthMs = 0, value, options) => {
    if (!lengthsMs.includes(lengthMs)) return await sleep(lengthMs, value, options);
    await instead?.(lengthMs);
    return await timers.setImmediate(value, options);
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
}
