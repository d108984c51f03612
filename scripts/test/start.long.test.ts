/** `npm start` as users run it. */
import { type SpawnSyncReturns, spawn, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { afterAll, expect, it } from "vitest";

const root = fileURLToPath(new URL("../../", import.meta.url));
const folder = mkdtempSync(join(tmpdir(), "start-"));
afterAll(() => rmSync(folder, { recursive: true }));

function start(args: readonly string[]): SpawnSyncReturns<string> {
  return spawnSync("npm", ["--silent", "--prefix", root, "start", "--", ...args], {
    cwd: folder,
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

it.for([["--version"], ["--", "--version"]])("pnpm start passes %s on to the gateway", (args) => {
  expect(spawnSync("pnpm", ["--silent", "start", ...args], { cwd: root, encoding: "utf8" }).stdout).toMatch(
    /^\d+\.\d+/,
  );
});

it("stops the gateway cleanly when only npm gets SIGTERM", async () => {
  const flags = ["--port=0", "--nats-port=0", "--ops-port=none", "--data-dir=data"];
  const npm = spawn("npm", ["--silent", "--prefix", root, "start", "--", ...flags], { cwd: folder });
  let last = "";
  for await (last of createInterface({ input: npm.stdout })) if (last.includes("serving AMQP on")) npm.kill("SIGTERM");
  expect(last).toContain('"msg":"stopped"');
});
