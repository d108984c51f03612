// The dead letters of an ending queue survive an election and a restart, and those that cannot be stored are reported.
import type { ConfirmChannel } from "amqplib";
import { expect, it } from "vitest";
import { channelOf, login } from "../../harness/amqplib/logins.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { until } from "../../harness/patience.ts";
import { openGateway, startCluster } from "../../harness/sites/cluster.ts";
import { burst, channelOn, GUEST, gateway, logOf, server } from "../../harness/sites/site.ts";

const TO_DEAD = { deadLetterExchange: "", deadLetterRoutingKey: "dead" };
const PROFILE = { AMQP_PROFILE: "rabbitmq", AMQP_MANAGEMENT_PORT: "0" };

const countOf = async (channel: ConfirmChannel, queue: string) => (await channel.checkQueue(queue)).messageCount;

/** Leaves so many dead letters in the queue `q`, waiting for their missing target. */
async function park(channel: ConfirmChannel, count: number): Promise<void> {
  await channel.assertQueue("q", {
    ...TO_DEAD,
    arguments: { "x-queue-type": "quorum", "x-overflow": "reject-publish", "x-dead-letter-strategy": "at-least-once" },
  });
  await burst(channel, "q", count, 1);
  let received = 0;
  await channel.prefetch(count);
  const { consumerTag } = await channel.consume("q", () => received++);
  await until(() => received === count);
  await channel.cancel(consumerTag);
  channel.nackAll(false);
  expect(await countOf(channel, "q")).toBe(0);
}

it("a delay queue with x-expires passes its messages on although the stream's leader is killed", async () => {
  const cluster = await startCluster();
  const [kept, killed] = cluster.servers;
  const { channel } = await openGateway(cluster, { NATS_URL: `${kept?.url}` });
  await cluster.moveLeader(`${kept?.name}`, "KV_amqp");
  await cluster.moveLeader(`${killed?.name}`, "AMQP");
  await channel.assertQueue("dead");
  await channel.assertQueue("wait", { ...TO_DEAD, messageTtl: 3_000, expires: 4_000 });
  // On a slow machine, only a consumer keeps the queue until the messages are confirmed.
  const holder = await channel.consume("wait", () => undefined);
  expect(await burst(channel, "wait", 10, 2_000)).toBe(10);
  await channel.cancel(holder.consumerTag);
  channel.nackAll(true);
  await new Promise((resolve) => setTimeout(resolve, 2_500));
  await killed?.kill();
  await expect.poll(() => countOf(channel, "dead")).toBe(10);
});

it.for([
  ["queues/shop/q", true],
  ["vhosts/shop", false],
] as const)("deleting %s reports the dead letters that have no target", async ([path, waits]) => {
  const running = await gateway(PROFILE);
  const http = new Http(managementUrl(running));
  await http.ask("PUT", "vhosts/shop", {});
  await park(await channelOf(await login(running.port, { ...GUEST, vhost: "shop" })), 5);
  const start = performance.now();
  expect(await http.ask("DELETE", path)).toMatchObject({ status: 204 });
  expect(performance.now() - start >= 10_000).toBe(waits);
  expect(running.lines.filter(({ msg }) => msg.startsWith("dead letters are lost"))).toMatchObject([{ messages: 5 }]);
  if (waits)
    expect(await http.get("discards")).toMatchObject([{ name: "q", outcome: "dead_letter_abandoned", messages: 5 }]);
});

it("18,000 dead letters wait for their target through a restart", async () => {
  const env = { ...PROFILE, NATS_URL: (await server("")).url };
  const first = await gateway(env);
  await park(await channelOn(first), 18_000);
  await first.stop();
  expect(logOf(first)).not.toContain("return to their queue");
  const channel = await channelOn(await gateway(env));
  expect(await countOf(channel, "q")).toBe(0);
  await channel.assertQueue("dead");
  await expect.poll(() => countOf(channel, "dead")).toBe(18_000);
});
