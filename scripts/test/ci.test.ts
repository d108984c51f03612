/** The stages of `.ci/run`, with a stand-in for npm, and its choice of slow files. */
import { spawnSync } from "node:child_process";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { needs } from "@amqp/harness/platform.ts";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { root } from "../child.mjs";
import { type Costs, readCosts, recordCosts } from "../costs.ts";
import { type Candidates, filtersFor, selectFiles } from "../quick.ts";

function checkout(): string {
  const folder = temporaryFolder("amqp-ci");
  cpSync(new URL(".ci", root), join(folder, ".ci"), { recursive: true });
  return folder;
}

describe(".ci/run", () => {
  const FAILS = 'echo "FAILURE in a.test.ts > b"; echo AMQP_SAMPLE=7; echo "1 passed, 2 failed, 0 skipped"; exit 1';
  const ALL = "build check test test:integration test:slow";

  /** `branch`: a branch of a shell's `case` on the name of npm's script. */
  function run(branch: string, ...args: string[]) {
    needs("Linux's /dev and /proc");
    const folder = checkout();
    writeFileSync(join(folder, ".ci/clients"), "");
    const npm = `#!/bin/sh
      echo $2 >>calls; [ "$AMQP_QUICK" != 1 ] || echo quickly >>calls
      case $2 in ${branch && `${branch};;`} test*) echo "3 passed, 0 failed, 1 skipped";; esac`;
    writeFileSync(join(folder, "npm"), npm, { mode: 0o755 });
    const env = { PATH: `${folder}:${process.env.PATH}` };
    const { stdout, status } = spawnSync(join(folder, ".ci/run"), args, { env, encoding: "utf8" });
    const calls = readFileSync(join(folder, "calls"), "utf8").trim().replaceAll("\n", " ");
    return { calls, status, lines: stdout.trim().split("\n") };
  }

  it.each([
    [[], "", ALL, "9 passed, 0 failed, 3 skipped"],
    [["--quick"], "", `${ALL} quickly`, "9 passed, 0 failed, 3 skipped"],
    [["--quick", "a.test.ts"], "", "build test:slow", "3 passed, 0 failed, 1 skipped"],
    [[], "check) exit 1", "build check", "0 passed, 1 failed, 0 skipped"],
    [[], `test) ${FAILS}`, "build check test", "1 passed, 2 failed, 0 skipped"],
    [[], "test:slow) exit 0", ALL, "6 passed, 1 failed, 2 skipped"],
    [[], 'test:slow) echo "1 passed, 0 failed, 0 skipped"; exit 1', ALL, "7 passed, 1 failed, 2 skipped"],
    [["--keep-going"], "build) exit 1", "build", "0 passed, 1 failed, 0 skipped"],
    [["--keep-going"], "check) exit 1", ALL, "9 passed, 1 failed, 3 skipped"],
    [["--keep-going"], `test) ${FAILS}`, ALL, "7 passed, 2 failed, 2 skipped"],
  ])("runs the right stages with %j (case %#)", (args, branch, expected, totals) => {
    const { calls, status, lines } = run(branch, ...args);
    expect([calls, lines.at(-1), status]).toEqual([expected, totals, branch === "" ? 0 : 1]);
  });

  it("prints the command that repeats the failed files", () => {
    expect(run(`test) ${FAILS}`).lines.at(-2)).toBe("to repeat the failed files: AMQP_SAMPLE=7 .ci/run a.test.ts");
  });
});

describe("the quick selection", () => {
  const costs: Costs = { cheap: [5, 5], one: [20, 20], two: [20, 20], long: [20, 600] };
  const candidates: Candidates = { files: [...Object.keys(costs), "new"], costs, changed: [], filters: [], sample: 0 };

  it.each([
    ["keeps cheap and changed files beyond the budget", { changed: ["long"] }, 0, "cheap long"],
    ["prefers the filters' files", { filters: ["tw"] }, 25, "cheap two"],
    ["then prefers unmeasured files", {}, 25, "cheap new"],
    ["fills the rest", {}, 45, "cheap new one"],
    ["fills it with other files for another commit", { sample: 2 }, 45, "cheap new two"],
    ["never fills it with a long file", {}, 999, "cheap new one two"],
    ["does not count a long wait as cheap", { costs: { ...costs, long: [1, 600] as const } }, 0, "cheap"],
    ["keeps the budget without a table", { costs: {} }, 45, "cheap one"],
  ])("%s", (_, given, cpuSeconds, expected) => {
    expect(selectFiles({ ...candidates, ...given }, [cpuSeconds, 999]).join(" ")).toBe(expected);
  });

  it("never exceeds either budget with expensive files", async () => {
    const cost = fc.tuple(fc.integer({ min: 10, max: 99 }), fc.nat(99));
    await fc.assert(
      fc.property(fc.array(cost), fc.nat(), (all, sample) => {
        const costs = Object.fromEntries(all.entries());
        const selected = selectFiles({ ...candidates, files: Object.keys(costs), costs, sample }, [150, 150]);
        for (const part of [0, 1])
          expect(selected.reduce((sum, file) => sum + (costs[file]?.[part] ?? 0), 0)).toBeLessThanOrEqual(150);
      }),
    );
  });

  it.each([
    ["packages/core/src/streams/tail.ts", "side-streams"],
    ["packages/codec10/src/frames.ts", "amqp10"],
    ["apps/console/src/page.tsx", "operations/management"],
    ["deploy/docker/build.sh", "operations/deployment"],
    ["README.md", undefined],
  ])("finds the filters for %s in testing.md", (file, first) => {
    expect(filtersFor([file], readFileSync(new URL("docs/contributors/testing.md", root), "utf8"))[0]).toBe(first);
  });
});

it("a run updates the costs of its own files, and drops those of deleted files", () => {
  const folder = checkout();
  for (const name of ["a", "b"]) writeFileSync(join(folder, name), "");
  recordCosts(folder, { a: [1, 1], b: [2, 2], deleted: [3, 3] });
  recordCosts(folder, { a: [4.2, 5] });
  expect(readCosts(folder)).toEqual({ a: [5, 5], b: [2, 2] });
});

it("a release publishes nothing before its archives and its tarball were tried", () => {
  const jobs = readFileSync(new URL(".github/workflows/release.yml", root), "utf8").split(/^ {2}(?=\w+:$)/m);
  const needsOf = (job: string): string => /needs: (.*)/.exec(job)?.[1] ?? "";
  const publishing = jobs.filter((job) => /: write$/m.test(job));
  expect(publishing.map(needsOf)).toEqual(["[tarball, archive]", "[image, archive]"]);
});
