// A cluster loses the tail of the stream under a running gateway. Messages that are confirmed afterwards are delivered.
import { cpSync, rmSync } from "node:fs";
import { expect, it, onTestFinished, vi } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { damageStore, snapshotStore } from "../harness/faults/storage-faults.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { type ClusterServer, NatsCluster } from "../harness/nats/cluster.ts";
import { PATIENCE } from "../harness/patience.ts";

const open = async (port: number) => await channelOf(await login(port, { user: "guest", password: "guest" }));

async function declareLate(port: number): Promise<void> {
  const channel = await open(port);
  await channel.assertQueue("early");
  for (let n = 0; n < 20; n++) await publish(channel, "", "early", "gone");
  await channel.assertQueue("late");
}

async function expectDelivery(port: number): Promise<void> {
  let attempts = 0;
  const publishOnce = async () => {
    const channel = await open(port);
    await channel.assertQueue("late");
    await publish(channel, "", "late", `attempt ${++attempts}`);
  };
  const patiently = { timeout: PATIENCE, interval: 500 };
  await vi.waitFor(publishOnce, patiently);
  expect(await vi.waitFor(async () => drain(await open(port), "late"), patiently)).toContain(`attempt ${attempts}`);
}

it("the server of a stream's only copy loses data, and the gateway's connections stay up", async () => {
  const cluster = await NatsCluster.start();
  onTestFinished(() => cluster.stop());
  await (await bootGateway({ env: { NATS_URL: cluster.urls } })).stop();
  const storing = cluster.server((await cluster.stream("AMQP")).leader ?? "");
  const other = cluster.servers.find((server) => server !== storing) as ClusterServer;
  const gateway = await bootGateway({ env: { NATS_URL: other.url } });
  onTestFinished(() => gateway.stop());
  await declareLate(gateway.port);
  await storing.kill("SIGTERM");
  damageStore(storing.storeDir, { damage: "truncated", part: "stream" });
  await storing.start();
  await expectDelivery(gateway.port);
});

it("all three servers come back with older files", async () => {
  const cluster = await NatsCluster.start();
  onTestFinished(() => cluster.stop());
  const gateway = await bootGateway({ env: { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3" } });
  onTestFinished(() => gateway.stop());
  const { servers } = cluster;
  for (const server of servers) server.freeze();
  const snapshots = servers.map(({ storeDir }) => [storeDir, snapshotStore(storeDir)] as const);
  for (const server of servers) server.resume();
  await declareLate(gateway.port);
  await Promise.all(servers.map((server) => server.kill()));
  for (const [storeDir, snapshot] of snapshots) {
    rmSync(storeDir, { recursive: true });
    cpSync(snapshot, storeDir, { recursive: true });
  }
  await Promise.all(servers.map((server) => server.start()));
  await expectDelivery(gateway.port);
});
