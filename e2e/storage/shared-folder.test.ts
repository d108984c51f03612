// Two containers on one volume: a second process with process ids of its own must not touch the store.
import { spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, it } from "vitest";
import { BIN, failToStart, startGateway } from "../harness/gateways/gateway.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";

const UNSHARE = ["--pid", "--fork", "--mount-proc", "--kill-child"];
const canUnshare = spawnSync("unshare", [...UNSHARE, "true"]).status === 0;
const program = ["unshare", ...UNSHARE, process.execPath, BIN] as const;

afterEach(releaseAll);

it("lets another container only make a backup, and refuses a gateway also while an orphaned server runs", async ({
  skip,
}) => {
  skip(!canUnshare, "a process namespace needs root on Linux");
  const dataDir = temporaryFolder("volume");
  const first = await startGateway({ dataDir });
  const files = readdirSync(dataDir);
  const refusal = async (): Promise<string | undefined> => (await failToStart({ dataDir, program })).lines.at(-1)?.msg;
  expect(await refusal()).toMatch(/is in use by another gateway/);

  const copy = join(temporaryFolder("backup"), "copy");
  const run = (command: string) =>
    spawnSync(program[0], [...program.slice(1), command, copy, "--data-dir", dataDir], { encoding: "utf8" });
  // It asks the running server.
  expect(run("backup")).toMatchObject({ status: 0, stderr: "" });
  expect(run("restore")).toMatchObject({ status: 1, stderr: expect.stringContaining("is in use by another gateway") });
  expect(readdirSync(dataDir)).toEqual(files);

  await first.kill("SIGKILL");
  expect(await refusal()).toMatch(/is in use by the nats-server of a killed gateway/);
  await (await startGateway({ dataDir })).stop();
});
