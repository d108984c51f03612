// After a restore, the copies of a stream disagree about the time of its creation.
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { temporaryFolder } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { startCluster } from "../harness/sites/cluster.ts";

it("a restored cluster reports no loss, whichever server leads, also on a replaced volume", async () => {
  const source = await bootGateway({ env: { AMQP_PROFILE: "rabbitmq" } });
  const sending = await channelOf(await login(source.port, { user: "guest", password: "guest" }));
  await sending.assertQueue("q");
  await sending.assertQueue("log", { arguments: { "x-queue-type": "stream" } });
  for (const queue of ["q", "log"]) await publish(sending, "", queue, "before");
  const backup = join(temporaryFolder("backup"), "monday");
  expect(await runCommand(["backup", backup, "--data-dir", source.dataDir])).toMatchObject({ code: 0 });
  await source.stop();
  const cluster = await startCluster();
  const restored = await runCommand(["restore", backup, "--stream-replicas", "3"], { NATS_URL: cluster.urls });
  expect(restored).toMatchObject({ code: 0 });
  const { streams = [] } = (await cluster.ask<{ streams: string[] }>("STREAM.NAMES")) ?? {};
  const leaders = await Promise.all(streams.map(async (name) => (await cluster.stream(name)).leader));
  const meta = await cluster.server("n1").metaLeader();
  const replaced = cluster.servers.find(({ name }) => name !== meta && name !== leaders.at(-1)) ?? cluster.server("n1");
  const kept = cluster.servers.find((server) => server !== replaced) ?? replaced;
  await cluster.observeFrom(kept);
  // Only a process of its own logs why it ends.
  const gateway = await startGateway({ env: { NATS_URL: cluster.urls } });
  const channel = await channelOf(await login(gateway.port, { user: "guest", password: "guest" }));
  await replaced.kill("SIGTERM");
  rmSync(replaced.storeDir, { recursive: true });
  await replaced.start();
  await cluster.whole(streams);

  for (const { name } of cluster.servers) {
    for (const stream of streams) await cluster.moveLeader(name, stream);
    // The watch of the bucket reads the bucket's identity when it starts again.
    const watches = async () => (await cluster.ask<{ consumers: string[] }>("CONSUMER.NAMES.KV_amqp"))?.consumers ?? [];
    const before = await until(async () => ((await watches()).length > 0 ? await watches() : false));
    for (const watch of before) await cluster.ask(`CONSUMER.DELETE.KV_amqp.${watch}`);
    const errors = () => gateway.lines.filter(({ msg }) => /lost data|recreated|replica of|replaced/.test(msg));
    await until(async () => errors().length > 0 || (await watches()).some((watch) => !before.includes(watch)));
    expect(errors()).toEqual([]);
    await publish(channel, "", "q", name);
  }
  expect(await drain(channel, "q")).toEqual(["before", "n1", "n2", "n3"]);
});
