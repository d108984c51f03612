// Delivery times and pauses on three servers, under a restricted login, with full storage and with many queues.
import type { ConfirmChannel } from "amqplib";
import { expect, it, onTestFinished } from "vitest";
import { consume } from "../../harness/amqplib/consumer.ts";
import { drain } from "../../harness/amqplib/drain.ts";
import { channelOf, login } from "../../harness/amqplib/logins.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { runCommand } from "../../harness/gateways/command.ts";
import { app, DocumentedNats, publisher } from "../../harness/nats/documented-nats.ts";
import { openGateway, startCluster } from "../../harness/sites/cluster.ts";
import { account, burst, channelOn, gateway, server } from "../../harness/sites/site.ts";

const PROFILE = { AMQP_PROFILE: "rabbitmq" };
const QUORUM = { arguments: { "x-queue-type": "quorum" } };

/** Resolves to whether the message was confirmed. */
function publishAt(channel: ConfirmChannel, exchange: string, key: string, time: number, body = "m"): Promise<boolean> {
  const options = { persistent: true, headers: { "x-opt-delivery-time": time } };
  return new Promise((resolve) =>
    channel.publish(exchange, key, Buffer.from(body), options, (error) => resolve(!error)),
  );
}

const countOf = async (channel: ConfirmChannel, queue: string) => (await channel.checkQueue(queue)).messageCount;

it("a waiting message and a pause outlast the leading gateway and a NATS server", async () => {
  const cluster = await startCluster();
  const [leader, other] = [await openGateway(cluster), await openGateway(cluster)];
  const env = { NATS_URL: cluster.urls };
  await leader.channel.assertQueue("jobs", QUORUM);
  const time = Date.now() + 5_000;
  expect(await publishAt(leader.channel, "", "jobs", time)).toBe(true);
  expect(await runCommand(["queue", "pause", "jobs"], env)).toMatchObject({ code: 0 });
  const { texts, received } = await consume(other.channel, "jobs");
  await leader.gateway.stop();
  await cluster.servers[0]?.kill();
  await expect.poll(() => countOf(other.channel, "jobs")).toBeGreaterThan(0);
  expect(Date.now()).toBeGreaterThanOrEqual(time);
  expect(texts).toEqual([]);
  expect(await runCommand(["queue", "resume", "jobs"], env)).toMatchObject({ code: 0 });
  expect(await received(1)).toContain("m");
});

it("a NATS login delays a message only on a route that it may use", async () => {
  const { env } = await DocumentedNats.start();
  const booted = await bootGateway({ env: { ...env, ...PROFILE } });
  onTestFinished(() => booted.stop());
  const owner = await channelOf(await login(booted.port, app));
  await owner.assertExchange("orders", "direct");
  await owner.assertQueue("invoices", QUORUM);
  await owner.bindQueue("invoices", "orders", "paid");
  const time = Date.now() + 1_000;
  const open = async () => await channelOf(await login(booted.port, publisher));
  expect(await publishAt(await open(), "", "invoices", time, "forbidden")).toBe(false);
  expect(await publishAt(await open(), "orders", "paid", time + 1, "permitted")).toBe(true);
  expect(await (await consume(owner, "invoices")).received(1)).toEqual(["permitted"]);
  expect(Date.now()).toBeGreaterThanOrEqual(time);
});

it("full storage refuses a delayed message, and a queue can still be paused and resumed", async () => {
  const env = { NATS_URL: (await server(account("max_file: 20MB"))).url };
  const channel = await channelOn(await gateway({ ...env, ...PROFILE }));
  await channel.assertQueue("jobs", QUORUM);
  await channel.assertQueue("backlog");
  const stored = await burst(channel, "backlog", 300, 100_000);
  expect(stored).toBeLessThan(300);
  const inAnHour = Date.now() + 3_600_000;
  await expect.poll(() => publishAt(channel, "", "jobs", inAnHour, "m".repeat(1_000_000))).toBe(false);
  expect(await runCommand(["queue", "pause", "backlog"], env)).toMatchObject({ code: 0 });
  expect(await channel.get("backlog")).toBe(false);
  expect(await runCommand(["queue", "resume", "backlog"], env)).toMatchObject({ code: 0 });
  expect(await drain(channel, "backlog")).toHaveLength(stored);
});

it("a message waits for each of 1,000 quorum queues", async () => {
  const channel = await channelOn(await gateway({ ...PROFILE, AMQP_QUORUM_QUEUES: "checkpoints" }));
  const queues = Array.from({ length: 1_000 }, (_, index) => `q${index}`);
  for (const queue of queues) {
    await channel.assertQueue(queue, QUORUM);
    await channel.bindQueue(queue, "amq.fanout", "");
  }
  expect(await publishAt(channel, "amq.fanout", "", Date.now() + 3_600_000)).toBe(true);
  expect(await publishAt(channel, "amq.fanout", "", Date.now() + 2_000)).toBe(true);
  for (const queue of queues) await expect.poll(() => countOf(channel, queue)).toBe(1);
});
