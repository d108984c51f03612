// Commands refuse a backup or restore that would miss its data, and keep exported secrets private.
import { readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { startNats } from "@amqp/harness/nats/server.ts";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { needs } from "@amqp/harness/platform.ts";
import { jetstreamManager } from "@nats-io/jetstream";
import { Command } from "commander";
import { expect, it, onTestFinished, vi } from "vitest";
import { writeManifest } from "../../../packages/admin/src/backup/archive.ts";
import { writePrivateFile } from "../src/cli/private-file.ts";
import { addBackup } from "../src/cli/transfer/backup.ts";
import type { Env } from "./config/parsed.ts";

function run(args: readonly string[], env: Env): Promise<unknown> {
  vi.unstubAllEnvs();
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  const line = new Command().exitOverride();
  addBackup(line);
  return line.parseAsync(args, { from: "user" });
}

it.for([
  ["already exists", ".", []],
  ["has no data", "new", []],
  ["contains all virtual hosts", "new", ["--vhost", "shop"]],
] as const)("a backup is refused with '%s', and writes nothing", async ([reason, name, flags]) => {
  const folder = temporaryFolder("backup");
  await expect(run(["backup", join(folder, name), ...flags], { AMQP_DATA_DIR: folder })).rejects.toThrow(reason);
  expect(readdirSync(folder)).toEqual([]);
});

it("a restore refuses other names, more replicas than servers, and a used target", async () => {
  const [folder, nats] = [temporaryFolder("backup"), await startNats()];
  await writeManifest(folder, {
    created: "",
    natsVersion: "2.15.1",
    stream: "AMQP",
    bucket: "amqp",
    hasUsers: false,
    streams: [],
  });
  const { streams } = await jetstreamManager(await nats.connect());
  await streams.add({ name: "AMQP", metadata: { "amqp-stream": "AMQP", "amqp-bucket": "amqp" } });
  for (const [env, reason] of [
    [{ AMQP_STREAM: "OTHER" }, "cannot rename"],
    [{ AMQP_BUCKET: "other" }, "cannot rename"],
    [{ AMQP_STREAM_REPLICAS: "3" }, "cannot store 3 replicas"],
    [{}, "already has AMQP"],
  ] as const)
    await expect(run(["restore", folder], { NATS_URL: nats.url, ...env })).rejects.toThrow(reason);
});

it("an export takes the rights of others from a file that it overwrites", () => {
  needs("a POSIX shell");
  const path = join(temporaryFolder("export"), "definitions.json");
  writeFileSync(path, "", { mode: 0o644 });
  writePrivateFile(path, "hashes");
  expect(statSync(path).mode & 0o777).toBe(0o600);
});
