/**
 * Which streams a backup has, and gateways that start in the middle of a backup or restore. e2e/cli tests
 * the commands.
 */
import { join } from "node:path";
import { SnapshotApi } from "@amqp/admin";
import { backUp, checkTarget, type Job, restore, verifyArchive } from "@amqp/admin/commands";
import { bootGateway } from "@amqp/harness/gateways/booted.ts";
import { failToStart } from "@amqp/harness/gateways/gateway.ts";
import { Http, managementUrl } from "@amqp/harness/gateways/http.ts";
import { startNats } from "@amqp/harness/nats/server.ts";
import { releaseAll, temporaryFolder } from "@amqp/harness/owned.ts";
import { streamNames } from "@amqp/jetstream";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { afterAll, expect, it, onTestFinished } from "vitest";
import { checkNats } from "../src/nats/check.ts";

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
  await (await bootGateway({ env: { NATS_URL: source.url, AMQP_SERVICEBUS: "1" } })).stop();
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
  expect(await streamNames(job.api.requests, ">")).toEqual([]);
});

it("refuses to restore a live backup to a server that lacks its format", async () => {
  const source = await startNats();
  const gateway = await bootGateway({ env: { NATS_URL: source.url } });
  const manifest = { ...(await backUp(await jobOn(source.url, join(folder, "live")))), natsVersion: "2.14.2" };
  await gateway.stop();
  const job = await jobOn((await startNats()).url, join(folder, "live"));
  await checkTarget(job, manifest);
  Object.defineProperty(job.api, "server", { value: { ...job.api.server, version: "2.14.2" } });
  await expect(checkTarget(job, manifest)).rejects.toThrow("only to nats-server 2.15.0 or newer, not to 2.14.2");
});

it("starts over if a gateway ran during the snapshots", async () => {
  const nats = await startNats();
  const runGateway = async (env = {}): Promise<void> =>
    (await bootGateway({ env: { NATS_URL: nats.url, ...env } })).stop();
  await runGateway();
  const job = await jobOn(nats.url, join(folder, "raced"));
  const snapshot = job.api.snapshot.bind(job.api);
  job.api.snapshot = async (stream, withConsumers) => {
    if (stream === "KV_amqp") await runGateway({ AMQP_SERVICEBUS: "1" });
    return await snapshot(stream, withConsumers);
  };
  await backUp(job);
  const { streams } = await verifyArchive(job.folder);
  expect(streams.map(({ config }) => config.name)).toEqual(["AMQP", "KV_amqp", "AMQP_SB"]);
});

it("agrees with the check and the storage report on the streams of a deployment", async () => {
  const nats = await startNats();
  await (await bootGateway({ env: { NATS_URL: nats.url } })).stop();
  const connection = await connect({ servers: nats.url });
  onTestFinished(() => connection.close());
  const { streams } = await jetstreamManager(connection);
  const ownedBy = (stream: string, bucket: string) => ({ metadata: { "amqp-stream": stream, "amqp-bucket": bucket } });
  const deployment = { stream: "AMQP", bucket: "amqp" };
  const expectEverywhere = async (...others: string[]): Promise<void> => {
    const expected = ["AMQP", "KV_amqp", ...others];
    const manifest = await backUp(await jobOn(nats.url, join(folder, others.join())));
    expect(manifest.streams.map(({ config }) => config.name)).toEqual(expected);
    const gateway = await bootGateway({ env: { NATS_URL: nats.url }, args: ["--management-port", "0"] });
    const stored = await new Http(managementUrl(gateway)).get("storage");
    expect(stored).toMatchObject(expected.toSorted().map((name) => ({ name })));
    await gateway.stop();
    const checked: string[] = [];
    await checkNats(
      connection,
      { ...deployment, nats: { servers: [nats.url], domain: undefined } },
      (_, what, text) => {
        if (/^\d+ (messages|records)/.test(text)) checked.push(what === "amqp" ? "KV_amqp" : what);
      },
    );
    expect(checked).toEqual(expected);
  };
  // More than a page, in front of the deployment's streams.
  for (let n = 0; n < 260; n++) await streams.add({ name: `A${n}`, storage: "memory" });
  await streams.add({ name: "AMQP_SB" });
  await streams.add({ name: "AMQP_unowned" });
  await streams.add({ name: "AMQP_other-bucket", ...ownedBy("AMQP", "other") });
  await streams.add({ name: "AMQP_other-stream", ...ownedBy("OTHER", "amqp") });
  await streams.add({ name: "RENAMED", ...ownedBy("AMQP", "amqp") });
  await expectEverywhere("AMQP_SB", "RENAMED");
  await streams.update("AMQP_SB", ownedBy("AMQP_SB", "other"));
  await expectEverywhere("RENAMED");
  await streams.update("KV_amqp", ownedBy("OTHER", "amqp"));
  await expect(backUp(await jobOn(nats.url, join(folder, "foreign")))).rejects.toThrow("there is no deployment");
});

it("refuses a target with a stream of an unfinished restore that the backup does not have", async () => {
  const [source, nats] = [await startNats(), await startNats()];
  await (await bootGateway({ env: { NATS_URL: source.url } })).stop();
  const manifest = await backUp(await jobOn(source.url, join(folder, "second")));
  const connection = await connect({ servers: nats.url });
  onTestFinished(() => connection.close());
  const metadata = { "amqp-stream": "AMQP", "amqp-bucket": "(unfinished restore)" };
  await (await jetstreamManager(connection)).streams.add({ name: "AMQP_DELAY", metadata });
  await expect(checkTarget(await jobOn(nats.url, folder), manifest)).rejects.toThrow(/AMQP_DELAY.*has not finished/);
});
