/** Each other way to install this checkout gives a gateway that carries a message. Runs on Linux, macOS and Windows. */
import { chmodSync, existsSync, readdirSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { expect, test } from "vitest";
import { output, root } from "../child.mjs";
import { emptyProject, expectToInstall, expectToServe, node, npm, snapshot } from "./installations.ts";

const repository = await snapshot();
const gitUrl = `git+${pathToFileURL(repository)}`;

test("npm install from git", () => expectToInstall(`@amqp/gateway@${gitUrl}`));

test("npx on the git URL", () => expectToServe(emptyProject(), "exec", "--yes", "--allow-git=all", "--", gitUrl));

test("the first npm start installs no development tool, and a later one builds only after a change", async () => {
  const clone = join(temporaryFolder("amqp-install"), "clone");
  await output("git", ["clone", "--quiet", repository, clone]);
  const { version } = createRequire(root)("./package.json");
  expect((await npm(clone, "--silent", "start", "--", "--version")).trim()).toBe(version);
  const installed = readdirSync(join(clone, "node_modules/.pnpm"));
  expect(installed.filter((name) => /^(typescript|turbo|vitest|@biomejs|@azure)/.test(name))).toEqual([]);
  const builtAt = (): number => statSync(join(clone, "packages/codec/dist/index.js")).ctimeMs;
  const first = builtAt();
  await expectToServe(clone, "start", "--");
  expect(builtAt()).toBe(first);
  const source = join(clone, "packages/codec/src/index.ts");
  chmodSync(source, statSync(source).mode);
  await npm(clone, "start", "--", "--version");
  expect(builtAt()).toBeGreaterThan(first);
});

test("npm run release -- codec gives a tarball that works alone", async () => {
  await expect(npm(repository, "run", "release", "--", "codek")).rejects.toThrow("unknown package codek");
  const tarball = (await npm(repository, "--silent", "run", "release", "--", "codec")).trim();
  const cwd = emptyProject();
  await npm(cwd, "install", join(repository, tarball));
  expect(await node(cwd, 'console.log(Object.keys(await import("@amqp/codec")).length > 0)')).toBe("true\n");
  expect(existsSync(join(cwd, "node_modules/@amqp/codec/dist/index.d.ts"))).toBe(true);
});
