/** The stages of `.ci/run` and `.ci/long`, with a stand-in for npm, and the files that they run. */
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { needs } from "@amqp/harness/platform.ts";
import { expect, it } from "vitest";
import { root } from "../child.mjs";

const FAILS = 'echo "failed: a.test.ts > b"; echo "1 passed, 2 failed, 0 skipped"; exit 1';

/** `branch`: a branch of a shell's `case` on the name of npm's script, or on `clients`. */
function run([script = "", ...args]: string[], branch: string) {
  needs("Linux's /dev and /proc");
  const folder = temporaryFolder("amqp-ci");
  cpSync(new URL(".ci", root), join(folder, ".ci"), { recursive: true });
  const cases = `${branch && `${branch};;`} test*) echo "3 passed, 0 failed, 1 skipped";;`;
  writeFileSync(join(folder, ".ci/clients"), `case clients in ${cases} esac`);
  writeFileSync(join(folder, "calls"), "");
  const npm = `#!/bin/sh\n[ $1 = run ] && shift; echo $1 >>calls; case $1 in ${cases} esac`;
  writeFileSync(join(folder, "npm"), npm, { mode: 0o755 });
  const env = { PATH: `${folder}:${process.env.PATH}` };
  const { stdout, stderr, status } = spawnSync(join(folder, ".ci", script), args, { env, encoding: "utf8" });
  const calls = readFileSync(join(folder, "calls"), "utf8").trim().replaceAll("\n", " ");
  return { calls, status, stderr, lines: stdout.trim().split("\n") };
}

it.each([
  ["run", "", "build check test", "3 passed, 0 failed, 1 skipped"],
  ["run", "build) exit 1", "build", "0 passed, 1 failed, 0 skipped"],
  ["run", "check) exit 1", "build check", "0 passed, 1 failed, 0 skipped"],
  ["run", "clients) exit 1", "build check", "0 passed, 1 failed, 0 skipped"],
  ["run", `test) ${FAILS}`, "build check test", "1 passed, 2 failed, 0 skipped"],
  ["run", "test) exit 0", "build check test", "0 passed, 1 failed, 0 skipped"],
  ["run", 'test) echo "1 passed, 0 failed, 0 skipped"; exit 1', "build check test", "1 passed, 1 failed, 0 skipped"],
  ["long faults clients", "", "build test:long test:long", "6 passed, 0 failed, 2 skipped"],
  ["long faults clients", `test:long) ${FAILS}`, "build test:long test:long", "2 passed, 4 failed, 0 skipped"],
])(".ci/%s runs the right stages, and adds them up (case %#)", (command, branch, expected, totals) => {
  const { calls, status, lines } = run(command.split(" "), branch);
  expect([calls, lines.at(-1), status]).toEqual([expected, totals, branch === "" ? 0 : 1]);
});

it("the summary repeats the failed tests", () => {
  expect(run(["run"], `test) ${FAILS}`).lines.at(-3)).toBe("failed: a.test.ts > b");
});

it(".ci/long refuses an unknown part before it runs any", () => {
  const stderr = expect.stringContaining("fautls is none of its parts: gate ");
  expect(run(["long", "clients", "fautls"], "")).toMatchObject({ calls: "", status: 2, stderr });
});

it("each test file runs in the gate, or in one part of the long run", () => {
  const cwd = fileURLToPath(root);
  const output = (program: string, ...args: string[]) => execFileSync(program, args, { cwd, encoding: "utf8" });
  const listed: { file: string; projectName: string }[] = JSON.parse(
    output(process.execPath, "node_modules/vitest/vitest.mjs", "list", "--filesOnly", "--json"),
  );
  const firstRuns = listed.filter(({ projectName }) => projectName !== "gate-profile");
  const projects = Map.groupBy(firstRuns, ({ file }) => relative(cwd, file));
  const parts = /^PARTS=\((.*)\)$/m.exec(readFileSync(new URL(".ci/long", root), "utf8"))?.[1]?.split(" ");
  for (const file of output("git", "ls-files", "*.test.ts").trim().split("\n")) {
    const expected = file.endsWith(".long.test.ts") ? `^long-(${parts?.join("|")})$` : "^(gate|quick-)";
    expect.soft(projects.get(file), file).toMatchObject([{ projectName: expect.stringMatching(expected) }]);
  }
});

it("a release publishes nothing before its archives and its tarball were tried", () => {
  const jobs = readFileSync(new URL(".github/workflows/release.yml", root), "utf8").split(/^ {2}(?=\w+:$)/m);
  const needsOf = (job: string): string => /needs: (.*)/.exec(job)?.[1] ?? "";
  const publishing = jobs.filter((job) => /: write$/m.test(job));
  expect(publishing.map(needsOf)).toEqual(["[tarball, archive]", "[image, archive]"]);
});
