/**
 * A vitest reporter that closes the run with one plain line, `N passed, N failed, N skipped`, for CI's log and for who
 * greps it; before it stand the slowest files, and a line for each test that failed or passed only when it was run again. A run that found no test, or a
 * file that could not even be loaded, counts as failed.
 */
import type { Reporter, TestCase, TestModule } from "vitest/node";

/** So many of the slowest files are named, where a run has more. */
const SLOWEST = 10;

export default class Totals implements Reporter {
  onTestRunEnd(modules: readonly TestModule[], unhandled: readonly unknown[]): void {
    const count = { passed: 0, failed: unhandled.length, skipped: 0, pending: 0 };
    const lines = slowest(modules);
    for (const { message } of unhandled as readonly Partial<Error>[])
      lines.push(`failed: outside any test: ${message}`);
    for (const module of modules) {
      count.failed += module.errors().length;
      if (module.errors().length > 0) lines.push(`failed: ${module.relativeModuleId}`);
      for (const test of module.children.allTests()) {
        count[test.result().state] += 1;
        if (test.result().state === "failed") lines.push(`failed: ${nameOf(test)}`);
        if (test.diagnostic()?.flaky === true) lines.push(`passed only when run again: ${nameOf(test)}`);
      }
    }
    if (count.passed + count.failed + count.skipped === 0) {
      process.exitCode = 1;
      lines.push("no test found; `npm test` leaves out the files named *.slow.test.ts, `npm run test:all` does not");
    }
    lines.push(`${count.passed} passed, ${count.failed} failed, ${count.skipped} skipped`);
    // In the next turn, after the other reporters' own last lines.
    setImmediate(() => console.log(lines.join("\n")));
  }
}

function slowest(modules: readonly TestModule[]): string[] {
  if (modules.length <= SLOWEST) return [];
  const seconds = modules.map((module) => [module.diagnostic().duration / 1000, module.relativeModuleId] as const);
  const longest = seconds.toSorted(([one], [other]) => other - one).slice(0, SLOWEST);
  return ["slowest files:", ...longest.map(([time, name]) => `${time.toFixed(0).padStart(5)} s ${name}`)];
}

function nameOf(test: TestCase): string {
  return `${test.module.relativeModuleId} > ${test.fullName}`;
}
