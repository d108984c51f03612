// One of three servers has lost messages from the middle of its copy, which NATS does not notice.
import { rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { checkNats } from "../../apps/gateway/src/nats/check.ts";
import { drainMessages } from "../harness/amqplib/drain.ts";
import { publish } from "../harness/amqplib/logins.ts";
import { failToStart, type Gateway } from "../harness/gateways/gateway.ts";
import { inLongRun } from "../harness/long-run.ts";
import type { ClusterServer } from "../harness/nats/cluster.ts";
import { until } from "../harness/patience.ts";
import { openGateway, startCluster } from "../harness/sites/cluster.ts";

/** They fill three files. */
const MESSAGES = 40;
const BODY = "x".repeat(500_000);

const refusalsOf = ({ lines }: Pick<Gateway, "lines">) =>
  lines.map(({ msg }) => msg).filter((msg) => msg.includes("its store"));

/** Restarts a server without a part of its second file of a stream. */
async function damage(victim: ClusterServer, stream: string): Promise<void> {
  await victim.kill("SIGTERM");
  const files = join(victim.storeDir, "jetstream", "$G", "streams", stream, "msgs");
  truncateSync(join(files, "2.blk"), 2_000_000);
  // As after a crash.
  rmSync(join(files, "index.db"));
  await victim.start();
}

it("check and a starting gateway name a damaged replica, and their remedy brings every message back", async () => {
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

  await damage(victim, "AMQP");
  await cluster.healthy();
  const { messages } = await victim.copy("AMQP");
  expect(messages).toBeLessThan(MESSAGES);
  await expect
    .poll(check)
    .toEqual([expect.stringMatching(`^failed AMQP: its replicas differ \\(${victim.name} has ${messages} messages,`)]);

  // The damaged server leads, so that the stream's own state is wrong too.
  await cluster.moveLeader(victim.name, "AMQP");
  const refused = await failToStart({ env: { NATS_URL: cluster.urls }, stopAt: "the broker serves nobody" });
  expect(refusalsOf(refused)).toEqual([expect.stringContaining(`stop the NATS server ${victim.name},`)]);
  await cluster.moveLeader(meta.name, "AMQP");

  await victim.kill();
  const { gateway: serving, channel: reading } = await openGateway(cluster);
  rmSync(victim.storeDir, { recursive: true });
  await victim.start();
  await until(async () => (await victim.copy("AMQP")).messages === MESSAGES);
  await expect.poll(check).toEqual([]);
  expect(await drainMessages(reading, "q")).toHaveLength(MESSAGES);
  expect(refusalsOf(serving)).toEqual([]);
});

const TENANT = { AMQP_VHOSTS: "shop", AMQP_STREAM_PER_VHOST: "1" };

it.for([
  { kind: "the message stream", type: "quorum", vhost: "/", subject: "amqp.x" },
  ...inLongRun(
    { kind: "a tenant's stream", type: "classic", vhost: "shop", subject: "amqp-v.>" },
    { kind: "a stream queue", type: "stream", vhost: "/", subject: "amqp-q.>" },
  ),
])("a running gateway pauses for a damaged replica of $kind, until its server is stopped", async (scene) => {
  const cluster = await startCluster();
  const meta = cluster.server(await until(async () => (await cluster.server("n1").metaLeader()) ?? false));
  const victim = cluster.servers.find((server) => server !== meta) as ClusterServer;
  await cluster.observeFrom(meta);
  const { gateway, open } = await openGateway(cluster, TENANT);
  const channel = await open(scene.vhost);
  await channel.assertQueue("q", { arguments: { "x-queue-type": scene.type } });
  await Promise.all(Array.from({ length: MESSAGES }, () => publish(channel, "", "q", BODY)));
  const names = await cluster.ask<{ streams: string[] }>("STREAM.NAMES", JSON.stringify({ subject: scene.subject }));
  const [stream = ""] = names?.streams ?? [];
  await until(async () => (await victim.copy(stream)).messages >= MESSAGES);

  await damage(victim, stream);
  await expect.poll(() => refusalsOf(gateway)).toEqual([expect.stringContaining(`stream ${stream} `)]);
  expect(refusalsOf(gateway)[0]).toContain(`stop the NATS server ${victim.name},`);
  await expect.poll(() => open(scene.vhost).then(Boolean, () => false)).toBe(false);

  await victim.kill("SIGTERM");
  const reading = await until(() => open(scene.vhost).catch(() => false as const));
  const received = new Set<unknown>();
  await reading.prefetch(MESSAGES);
  const options = scene.type === "stream" ? { arguments: { "x-stream-offset": "first" } } : {};
  await reading.consume("q", (message) => received.add(message), options);
  await expect.poll(() => received.size).toBe(MESSAGES);
});
