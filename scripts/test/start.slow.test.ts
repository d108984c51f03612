/** `npm start` as users run it. */
import { type SpawnSyncReturns, spawn, spawnSync } from "node:child_process";
import { chmodSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { afterAll, expect, it } from "vitest";

const root = fileURLToPath(new URL("../../", import.meta.url));
const folder = mkdtempSync(join(tmpdir(), "start-"));
afterAll(() => rmSync(folder, { recursive: true }));

function start(args: readonly string[], more: NodeJS.ProcessEnv = {}): SpawnSyncReturns<string> {
  const env = { ...process.env, ...more };
  return spawnSync("npm", ["--silent", "--prefix", root, "start", "--", ...args], {
    cwd: folder,
    env,
    encoding: "utf8",
  });
}

it("starts relative paths where the user is, and names the one that was tried", () => {
  writeFileSync(join(folder, "gateway.toml"), 'product = "Hare"');
  expect(start(["config", "--config", "gateway.toml"]).stdout).toMatch(/^product = "Hare" /m);
  expect(start(["--port", "0", "--ops-port", "none", "--servicebus-config", "none.json"]).stdout).toContain(
    `the file ${join(folder, "none.json")} of --servicebus-config cannot be read (ENOENT)`,
  );
});

it("looks for something to build only where a file was written since the last time", () => {
  start(["--version"]);
  // With this turbo fails.
  const broken = { TURBO_CONCURRENCY: "none" };
  expect(start(["--version"], broken).status).toBe(0);
  const source = join(root, "packages/codec/src/index.ts");
  chmodSync(source, statSync(source).mode);
  expect(start(["--version"], broken).status).not.toBe(0);
  expect(start(["--version"]).status).toBe(0);
});

it("stops the gateway cleanly when only npm gets SIGTERM", async () => {
  const flags = ["--port=0", "--nats-port=0", "--ops-port=none", "--data-dir=data"];
  const npm = spawn("npm", ["--silent", "--prefix", root, "start", "--", ...flags], { cwd: folder });
  let last = "";
  for await (last of createInterface({ input: npm.stdout })) if (last.includes("serving AMQP on")) npm.kill("SIGTERM");
  expect(last).toContain('"msg":"stopped"');
});
