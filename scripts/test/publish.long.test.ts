/** Publishing a workspace of two small packages to a registry on loopback. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { json } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { output } from "../child.mjs";
import { checkReleasable, publish } from "../publish.mjs";

const version = "1.0.0-rc.7";
const COMMIT = ["-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false", "commit"];

async function workspace(npmrc = ""): Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), "amqp-publish-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const files = {
    ".npmrc": npmrc,
    ".changeset/config.json": "{}",
    "package.json": JSON.stringify({ private: true, version }),
    "pnpm-workspace.yaml": "packages: [packages/*, apps/*]",
    "packages/a/package.json": JSON.stringify({ name: "a", version }),
    "apps/gateway/package.json": JSON.stringify({ name: "b", version, dependencies: { a: version } }),
  };
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, name)), { recursive: true });
    writeFileSync(join(cwd, name), text);
  }
  for (const args of [["init"], ["add", "."], [...COMMIT, "-m", "First"]]) await output("git", args, { cwd });
  return cwd;
}

test("a release that failed halfway is repeated, marked as a candidate, and tagged when it is complete", async () => {
  const stored = new Map<string, unknown>();
  let capacity = 1;
  await using registry = createServer(async (request, response) => {
    const { method, url = "" } = request;
    if (method === "GET") response.statusCode = stored.has(url) ? 200 : 404;
    else if (stored.has(url) || stored.size === capacity) response.statusCode = 403;
    else stored.set(url, await json(request));
    response.end(JSON.stringify(stored.get(url) ?? {}));
  });
  await new Promise<void>((resolve) => registry.listen(0, "127.0.0.1", resolve));
  const host = `//127.0.0.1:${(registry.address() as AddressInfo).port}/`;
  const cwd = await workspace(`${host}:_authToken=test`);
  const env = {
    PATH: process.env.PATH,
    HOME: join(cwd, ".git"),
    pnpm_config_registry: `http:${host}`,
    npm_config_userconfig: join(cwd, ".npmrc"),
  };

  await expect(publish(cwd, env)).rejects.toThrow("run the same command again");
  expect(stored.size).toBe(1);
  expect(await output("git", ["tag"], { cwd })).toBe("");
  capacity = 2;
  for (const _ of ["completes the release", "changes nothing"]) {
    await checkReleasable(cwd, env);
    expect(await publish(cwd, env)).toBe(`v${version}`);
  }
  const candidate = expect.objectContaining({ "dist-tags": { rc: version } });
  expect([...stored.values()]).toEqual([candidate, candidate]);
  expect(await output("git", ["tag"], { cwd })).toBe(`v${version}\n`);
});

test("a release is refused if its tag names another version or another commit", async () => {
  const cwd = await workspace();
  const env = { PATH: process.env.PATH };
  const workflow = { ...env, GITHUB_REF_TYPE: "tag", GITHUB_REF_NAME: "v1.0.0" };
  await expect(checkReleasable(cwd, workflow)).rejects.toThrow(`needs v${version}`);
  await output("git", ["tag", `v${version}`], { cwd });
  await output("git", [...COMMIT, "--allow-empty", "-m", "Second"], { cwd });
  await expect(checkReleasable(cwd, env)).rejects.toThrow("the tag of another commit");
});
