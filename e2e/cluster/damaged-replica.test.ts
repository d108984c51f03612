// One of three servers has lost messages from the middle of its copy, which NATS does not notice.
import { rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { checkNats } from "../../apps/gateway/src/nats/check.ts";
import { drainMessages } from "../harness/amqplib/drain.ts";
import { publish } from "../harness/amqplib/logins.ts";
import type { ClusterServer } from "../harness/nats/cluster.ts";
import { until } from "../harness/patience.ts";
import { openGateway, startCluster } from "../harness/sites/cluster.ts";

/** They fill three files. */
const MESSAGES = 40;
const BODY = "x".repeat(500_000);

it("check names a damaged replica, and its remedy brings every message back", async () => {
  const cluster = await startCluster();
  const meta = cluster.server(await until(async () => (await cluster.server("n1").metaLeader()) ?? false));
  const victim = cluster.servers.find((server) => server !== meta) as ClusterServer;
  await cluster.observeFrom(meta);
  const check = async (): Promise<string[]> => {
    const found: string[] = [];
    const checked = { stream: "AMQP", bucket: "amqp", nats: { servers: [meta.url], domain: undefined } };
    await checkNats(cluster.connection, checked, (state, what, text) => {
      if (state === "failed" || /compared|behind/.test(text)) found.push(`${state} ${what}: ${text}`);
    });
    return found;
  };
  const { gateway, channel } = await openGateway(cluster);
  await channel.assertQueue("q");
  const publishing = Promise.all(Array.from({ length: MESSAGES }, () => publish(channel, "", "q", BODY)));
  expect((await check()).join()).not.toContain("failed");
  await publishing;
  await gateway.stop();
  await until(async () => (await victim.copy("AMQP")).messages === MESSAGES);
  for (const stream of ["AMQP", "KV_amqp"]) await cluster.moveLeader(meta.name, stream);

  await victim.kill("SIGTERM");
  const files = join(victim.storeDir, "jetstream", "$G", "streams", "AMQP", "msgs");
  truncateSync(join(files, "2.blk"), 2_000_000);
  // As after a crash.
  rmSync(join(files, "index.db"));
  await victim.start();
  await cluster.healthy();
  const { messages } = await victim.copy("AMQP");
  expect(messages).toBeLessThan(MESSAGES);
  await expect
    .poll(check)
    .toEqual([expect.stringMatching(`^failed AMQP: its replicas differ \\(${victim.name} has ${messages} messages,`)]);

  await victim.kill();
  rmSync(victim.storeDir, { recursive: true });
  await victim.start();
  await until(async () => (await victim.copy("AMQP")).messages === MESSAGES);
  await expect.poll(check).toEqual([]);
  expect(await drainMessages((await openGateway(cluster)).channel, "q")).toHaveLength(MESSAGES);
});
