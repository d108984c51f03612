/** The start of an installation from git. The copy has only the scripts, so it stops before the first download. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needs } from "@amqp/harness/platform.ts";
import { afterAll, beforeAll, expect, it } from "vitest";
import { root } from "../child.mjs";

const cwd = realpathSync(mkdtempSync(join(tmpdir(), "amqp-prepare-")));
const env = { PATH: process.env.PATH, npm_execpath: "npm-cli.js", INIT_CWD: tmpdir() };

beforeAll(() => {
  for (const path of ["scripts", "package.json"]) cpSync(new URL(path, root), join(cwd, path), { recursive: true });
  writeFileSync(join(cwd, "old.cjs"), 'Object.defineProperty(process.versions, "node", { value: "22.14.0" });');
});
afterAll(() => rmSync(cwd, { recursive: true, force: true }));

it.each([
  ["refused for another project", {}, true],
  ["refused in npm's temporary clone", { INIT_CWD: cwd, _PACOTE_NO_PREPARE_: "git+file:///amqp" }, true],
  ["accepted in the user's clone, which gets its own", { INIT_CWD: cwd }, false],
])("an old Node.js is %s", (_, variables, isRefused) => {
  const args = ["--require", "./old.cjs", "scripts/prepare.mjs"];
  const { stderr } = spawnSync(process.execPath, args, { cwd, env: { ...env, ...variables }, encoding: "utf8" });
  expect(stderr.includes("needs Node.js 22.15 or newer, but this is 22.14.0")).toBe(isRefused);
  expect(stderr.includes("toolchain")).toBe(!isRefused);
});

it("reports its progress on the terminal, although npm hides the script's output", () => {
  needs("Linux's /dev and /proc");
  const command = `"${process.execPath}" scripts/prepare.mjs >/dev/null 2>&1`;
  const { stdout } = spawnSync("script", ["-qc", command, "/dev/null"], { cwd, env, encoding: "utf8" });
  expect(stdout).toContain("amqp: step 1 of 3, downloading pnpm");
});
