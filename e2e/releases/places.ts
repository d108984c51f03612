// The deployments in which a release's recorded data is opened. Each takes the unpacked data folder.
import { spawnSync } from "node:child_process";
import { cpSync, renameSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, type TestContext } from "vitest";
import { type BootedGateway, type BootOptions, bootGateway } from "../harness/gateways/booted.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { type NatsOptions, startNats } from "../harness/nats/server.ts";
import { temporaryFolder } from "../harness/owned.ts";
import { logOf, MIB, smallDisk } from "../harness/sites/site.ts";

type Place = (
  dataDir: string,
  env: Record<string, string>,
  context: TestContext,
  release: string,
) => Promise<BootedGateway>;

async function serve(options: BootOptions): Promise<BootedGateway> {
  const gateway = await bootGateway(options);
  onTestFinished(() => gateway.stop());
  return gateway;
}

async function startServer(options: NatsOptions): Promise<string> {
  const nats = await startNats(options);
  onTestFinished(() => nats.stop());
  return nats.url;
}

/** The releases that wrote the format of this program. */
const OF_THIS_FORMAT = ["2259e03e"];

function expectMigration(gateway: BootedGateway, release: string): void {
  expect(logOf(gateway).includes("now has format"), "the start has migrated").toBe(!OF_THIS_FORMAT.includes(release));
}

export const PLACES = {
  "on the embedded server": (dataDir, env) => serve({ dataDir, env }),

  // The backup copies the data unmigrated.
  "on three servers": async (storeDir, env, _, release) => {
    const [NATS_URL, cluster] = await Promise.all([startServer({ storeDir }), NatsCluster.start()]);
    onTestFinished(() => cluster.stop());
    const backup = join(temporaryFolder("backup"), "old");
    expect(await runCommand(["backup", backup], { NATS_URL })).toMatchObject({ code: 0 });
    const restored = await runCommand(["restore", backup, "--stream-replicas", "3"], { NATS_URL: cluster.urls });
    expect(restored.code, restored.err).toBe(0);
    const gateway = await serve({ env: { ...env, NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3" } });
    expectMigration(gateway, release);
    return gateway;
  },

  "with AMQP_AUTH=nats": async (storeDir, env) => {
    renameSync(join(storeDir, "jetstream/$G"), join(storeDir, "jetstream/A"));
    const conf = "accounts { A { jetstream: enabled, users: [{ user: guest, password: guest }] } }";
    const accounts = join(temporaryFolder("accounts"), "accounts.json");
    writeFileSync(accounts, JSON.stringify({ A: { user: "guest", password: "guest" } }));
    const NATS_URL = await startServer({ storeDir, conf });
    return await serve({ env: { ...env, NATS_URL, AMQP_AUTH: "nats", AMQP_NATS_ACCOUNTS: accounts } });
  },

  // The room returns after the migration, because the tests also publish.
  "after a start on a full disk": async (folder, env, context, release) => {
    const dataDir = await smallDisk(context);
    cpSync(folder, dataDir, { recursive: true });
    const { bavail, bsize } = statfsSync(dataDir);
    const filler = join(dataDir, "../filler");
    expect(spawnSync("fallocate", ["-l", `${bavail * bsize - MIB}`, filler]).status).toBe(0);
    const first = await bootGateway({ dataDir, env });
    expectMigration(first, release);
    await first.stop();
    rmSync(filler);
    return await serve({ dataDir, env });
  },
} satisfies Record<string, Place>;
