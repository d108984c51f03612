/** Gateways that start in the middle of a backup or restore. e2e/cli tests the commands. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@nats-io/transport-node";
import { afterAll, expect, it, onTestFinished } from "vitest";
import { failToStart, startGateway } from "../../../e2e/harness/gateway.ts";
import { startNats } from "../../../e2e/harness/nats-server.ts";
import { releaseAll, temporaryFolder } from "../../../e2e/harness/owned.ts";
import { backUp } from "../src/backup/backup.ts";
import type { Job } from "../src/backup/job.ts";
import { SnapshotApi } from "../src/backup/nats.ts";
import { restore } from "../src/backup/restore.ts";

const folder = temporaryFolder("backup");
afterAll(releaseAll);

async function jobOn(url: string, path: string): Promise<Job> {
  const connection = await connect({ servers: url });
  onTestFinished(() => connection.close());
  const api = new SnapshotApi(connection, undefined);
  return { api, folder: path, stream: "AMQP", bucket: "amqp", signal: new AbortController().signal, progress() {} };
}

it("keeps gateways out of an unfinished restore, and deletes its streams when it fails", async () => {
  const [source, nats, archive] = [await startNats(), await startNats(), join(folder, "archive")];
  await (await startGateway({ env: { NATS_URL: source.url, AMQP_SERVICEBUS: "1" } })).stop();
  const manifest = await backUp(await jobOn(source.url, archive));
  const job = await jobOn(nats.url, archive);
  const begin = job.api.beginRestore.bind(job.api);
  let log = "";
  job.api.beginRestore = async (stream) => {
    if (stream.config.name !== "AMQP_SB") return await begin(stream);
    log = JSON.stringify((await failToStart({ env: { NATS_URL: nats.url } })).lines);
    return await begin({ ...stream, config: { ...stream.config, max_bytes: 2 ** 52 } });
  };
  await expect(restore(job, manifest, 1)).rejects.toThrow(/insufficient storage.*nothing was restored/);
  expect(log).toContain("unfinished restore");
  expect(await job.api.streamsOn(">")).toEqual([]);
});

it("discards a backup during which a gateway ran", async () => {
  const nats = await startNats();
  const runGateway = async (): Promise<void> => (await startGateway({ env: { NATS_URL: nats.url } })).stop();
  await runGateway();
  const job = await jobOn(nats.url, join(folder, "raced"));
  const snapshot = job.api.snapshot.bind(job.api);
  job.api.snapshot = async (stream, withConsumers) => {
    if (stream === "KV_amqp") await runGateway();
    return await snapshot(stream, withConsumers);
  };
  await expect(backUp(job)).rejects.toThrow("started during the backup");
  expect(existsSync(job.folder)).toBe(false);
});
