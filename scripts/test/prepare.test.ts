/** The start of an installation from git. The copy has only the scripts, so it stops before the first download. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needs } from "@amqp/harness/platform.ts";
import { afterAll, beforeAll, expect, it } from "vitest";
import { root } from "../child.mjs";

const cwd = realpathSync(mkdtempSync(join(tmpdir(), "amqp-prepare-")));
const env = { PATH: process.env.PATH, npm_execpath: "npm-cli.js" };

beforeAll(() => {
  for (const path of ["scripts", "package.json"]) cpSync(new URL(path, root), join(cwd, path), { recursive: true });
  writeFileSync(join(cwd, "old.cjs"), 'Object.defineProperty(process.versions, "node", { value: "25.9.0" });');
});
afterAll(() => rmSync(cwd, { recursive: true, force: true }));

it.each([["prepare.mjs"], ["run.mjs", "start"]])("%s refuses an old Node.js before any download", (script, ...rest) => {
  const args = ["--require", "./old.cjs", `scripts/${script}`, ...rest];
  const { status, stderr } = spawnSync(process.execPath, args, { cwd, env, encoding: "utf8" });
  expect(status).toBe(1);
  expect(stderr).toContain("Node.js 26 or newer is needed, this is 25.9.0");
  expect(stderr).not.toContain("downloading");
});

it("reports its progress on the terminal, although npm hides the script's output", () => {
  needs("Linux's /dev and /proc");
  const command = `"${process.execPath}" scripts/prepare.mjs >/dev/null 2>&1`;
  const { stdout } = spawnSync("script", ["-qc", command, "/dev/null"], { cwd, env, encoding: "utf8" });
  expect(stdout).toContain("amqp: step 1 of 3, downloading pnpm");
});
