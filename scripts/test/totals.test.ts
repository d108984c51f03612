/** The closing line of a test run, from real runs of vitest in a folder of their own. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterEach, beforeEach, expect, it } from "vitest";

const vitest = fileURLToPath(new URL("../../node_modules/vitest/vitest.mjs", import.meta.url));
const reporter = fileURLToPath(new URL("../totals.ts", import.meta.url));
let folder: string;

interface Ended {
  readonly last: string | undefined;
  readonly failed: readonly string[];
  readonly slowest: readonly string[];
  readonly status: number | null;
}

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "totals-"));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

function run(files: Readonly<Record<string, string>>, ...more: readonly string[]): Ended {
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const args = ["run", "--root", folder, "--globals", "--reporter=default", `--reporter=${reporter}`, ...more];
  const { stdout, status } = spawnSync(process.execPath, [vitest, ...args], {
    cwd: folder,
    env: { ...process.env, AMQP_TEST_COSTS: undefined },
    encoding: "utf8",
  });
  const lines = stdout.trim().split("\n");
  return {
    last: lines.at(-1),
    failed: lines.filter((line) => line.startsWith("failed: ")).sort(),
    slowest: lines.filter((line) => /^ +\d+ s /.test(line)),
    status,
  };
}

it("counts what passed, and only then succeeds", () => {
  expect(run({ "a.test.js": "test('a', () => {}); test('b', () => {}); test.skip('c', () => {});" })).toMatchObject({
    last: "2 passed, 0 failed, 1 skipped",
    status: 0,
  });
});

it("counts a file that cannot be loaded, and an error outside of any test, as failed", () => {
  const files = {
    "a.test.js": "test('a', () => {}); test('b', () => { throw new Error('b'); });",
    "b.test.js": "throw new Error('not loaded');",
    "c.test.js":
      "test('c', async () => { void Promise.reject(new Error('nobody')); await new Promise(setImmediate); });",
  };
  expect(run(files)).toMatchObject({
    last: "2 passed, 3 failed, 0 skipped",
    failed: ["failed: a.test.js > b: b", "failed: b.test.js", "failed: outside any test: nobody"],
    status: 1,
  });
});

it("fails where there is no test", () => {
  expect(run({})).toMatchObject({ last: "0 passed, 0 failed, 0 skipped", status: 1 });
});

it("names the ten files of many that took most CPU time, with their child processes, and adds up each folder", () => {
  const setup = fileURLToPath(new URL("../../e2e/harness/each-file.ts", import.meta.url));
  const burn = "while (process.cpuUsage().user < 1e6) for (let i = 0; i < 1e6; i++);";
  const costly = `import { spawnSync } from 'node:child_process'; test('a', () => { spawnSync(process.execPath, ['-e', '${burn}']) }, 0);`;
  const files = Array.from({ length: 12 }, (_, file) => [
    `${file}.test.js`,
    file === 7 ? costly : "test('a', () => {});",
  ]);
  files.push(["vitest.config.mjs", `export default { test: { setupFiles: ${JSON.stringify(setup)} } };`]);
  const { slowest } = run(Object.fromEntries(files), "--no-isolate");
  expect(slowest.slice(10).map((line) => /^ +[1-9]\d* s +\d+ s (.*)/.exec(line)?.[1])).toEqual(["all", "./"]);
  expect(slowest[0]).toMatch(/^ +[1-9]\d* s +\d+ s 7\.test\.js$/);
});
