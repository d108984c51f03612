/**
 * A vitest reporter that closes the run with one plain line, `N passed, N failed, N skipped`, for CI's log and for who
 * greps it. Before it stand the most expensive files and folders, and a line for each test that failed.
 * A run that found no test, or a file that could not be loaded, counts as failed.
 */
import type { Reporter, TestCase, TestModule } from "vitest/node";

/** So many of the most expensive files are named, where a run has more. AMQP_TEST_COSTS=1 names all. */
const LISTED_FILES = 10;
/** Costs are added up for folders such as `e2e/cluster`. */
const FOLDER_DEPTH = 2;

interface Cost {
  readonly name: string;
  readonly cpu: number;
  readonly wall: number;
}

interface UnhandledError extends Partial<Error> {
  readonly VITEST_TEST_PATH?: string;
  readonly VITEST_TEST_NAME?: string;
}

export default class Totals implements Reporter {
  /** Vitest shows the errors only at the end of a run. */
  onTestCaseResult(test: TestCase): void {
    if (test.result().state === "failed") printErrors(nameOf(test), test.result().errors ?? []);
  }

  onTestModuleEnd(module: TestModule): void {
    for (const suite of [module, ...module.children.allSuites()]) printErrors(module.relativeModuleId, suite.errors());
  }

  onTestRunEnd(modules: readonly TestModule[], unhandled: readonly unknown[]): void {
    const count = { passed: 0, failed: unhandled.length, skipped: 0, pending: 0 };
    const lines = costs(modules);
    for (const error of unhandled as readonly UnhandledError[])
      printErrors(`no test, during ${error.VITEST_TEST_PATH} > ${error.VITEST_TEST_NAME}`, [error]);
    for (const { message } of unhandled as readonly Partial<Error>[])
      lines.push(`failed: outside any test: ${message}`);
    for (const module of modules) {
      count.failed += module.errors().length;
      if (module.errors().length > 0) lines.push(`failed: ${module.relativeModuleId}`);
      for (const test of module.children.allTests()) {
        const result = test.result();
        count[result.state] += 1;
        if (result.state === "skipped" && result.note) lines.push(`skipped, ${result.note}: ${nameOf(test)}`);
        if (result.state === "failed")
          lines.push(`failed: ${nameOf(test)}: ${result.errors[0]?.message.split("\n", 1)}`);
      }
    }
    if (count.passed + count.failed + count.skipped === 0) {
      process.exitCode = 1;
      lines.push("no test found; `npm test` leaves out the files named *.long.test.ts, `npm run test:long` runs them");
    }
    lines.push(`${count.passed} passed, ${count.failed} failed, ${count.skipped} skipped`);
    // In the next turn, after the other reporters' own last lines.
    setImmediate(() => console.log(lines.join("\n")));
  }
}

function printErrors(name: string, errors: readonly Partial<Error>[]): void {
  for (const { stack, message } of errors) console.log(`FAILURE in ${name}\n${stack ?? message}`);
}

function costOf(module: TestModule): Cost {
  return {
    name: module.relativeModuleId,
    cpu: (module.meta() as { readonly cpuSeconds?: number }).cpuSeconds ?? 0,
    wall: module.diagnostic().duration / 1000,
  };
}

function costs(modules: readonly TestModule[]): string[] {
  const listsAll = process.env.AMQP_TEST_COSTS === "1";
  if (!listsAll && modules.length <= LISTED_FILES) return [];
  const files = modules.map(costOf);
  const folders = Map.groupBy(
    files,
    ({ name }) => `${name.split("/").slice(0, -1).slice(0, FOLDER_DEPTH).join("/") || "."}/`,
  );
  return [
    "CPU time and duration of the most expensive files:",
    ...toLines(files).slice(0, listsAll ? undefined : LISTED_FILES),
    "CPU time and duration of each folder:",
    ...toLines([sum("all", files), ...[...folders].map(([name, within]) => sum(name, within))]),
  ];
}

function sum(name: string, parts: readonly Cost[]): Cost {
  return parts.reduce((all, { cpu, wall }) => ({ name, cpu: all.cpu + cpu, wall: all.wall + wall }), {
    name,
    cpu: 0,
    wall: 0,
  });
}

function toLines(all: readonly Cost[]): string[] {
  const show = (seconds: number): string => `${seconds.toFixed(0).padStart(5)} s`;
  return all
    .toSorted((one, other) => other.cpu - one.cpu || other.wall - one.wall)
    .map(({ name, cpu, wall }) => `${show(cpu)} ${show(wall)} ${name}`);
}

function nameOf(test: TestCase): string {
  return `${test.module.relativeModuleId} > ${test.fullName}`;
}
