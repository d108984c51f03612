// What a NATS server of a cluster does for some milliseconds while it starts. The tap makes it last long enough for a
// test.
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, it } from "vitest";
import { openChannel } from "../harness/faults/stage.ts";
import { failToStart, startGateway } from "../harness/gateways/gateway.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { NatsTap } from "../harness/nats/tap.ts";
import { releaseAll } from "../harness/owned.ts";

let cluster: NatsCluster;
let tap: NatsTap;

beforeAll(async () => {
  cluster = await NatsCluster.start();
  tap = await NatsTap.start(Number(cluster.servers[0]?.port));
});
afterAll(async () => {
  await releaseAll();
  await cluster.stop();
});

const start = (url: string) => startGateway({ env: { NATS_URL: url, AMQP_STREAM_REPLICAS: "3" } });

it("flags a redelivery although a server that has not loaded the consumer answers first", async () => {
  const gateway = await start(tap.url);
  const channel = await openChannel(gateway.url);
  await channel.assertQueue("work");
  channel.sendToQueue("work", Buffer.from("x"));
  await channel.waitForConfirms();
  const zero = { consumer_seq: 0, stream_seq: 0 };
  const info = await cluster.ask<object>("CONSUMER.INFO.AMQP.work");
  const unloaded = JSON.stringify({ ...info, cluster: undefined, delivered: zero, ack_floor: zero, num_pending: 0 });
  expect(await channel.get("work")).toMatchObject({ fields: { redelivered: false } });
  const next = await start(tap.url);
  const reader = await openChannel(next.url);
  await gateway.kill("SIGKILL");
  await reader.assertQueue("after-the-election");

  const answering = cluster.connection.subscribe("unloaded", {
    callback: (_, message) => void message.respond(unloaded),
  });
  await sleep(200);
  tap.redirect(/CONSUMER\.INFO\.AMQP\.work/, "unloaded");
  const delivery = new Promise((resolve) => reader.consume("work", resolve));
  await expect.poll(() => answering.getReceived()).toBeGreaterThan(0);
  await sleep(300);
  tap.release();
  expect(await delivery).toMatchObject({ fields: { redelivered: true } });
  await next.stop();
});

it("starts although the first consumer of the topology sends nothing", async () => {
  await (await start(cluster.urls)).stop();
  const requests = cluster.connection.subscribe("silent", { max: 1 });
  tap.redirect(/CONSUMER\.CREATE\.KV_amqp\.amqp-watch/, "silent");
  const starting = start(tap.url);
  for await (const request of requests) {
    tap.release();
    const body = request.json<{ config: { name: string } }>();
    const config = { ...body.config, deliver_subject: "elsewhere" };
    cluster.connection.subscribe("elsewhere", { callback: () => undefined });
    const created = await cluster.ask(`CONSUMER.CREATE.KV_amqp.${config.name}`, JSON.stringify({ ...body, config }));
    request.respond(JSON.stringify(created));
  }
  const channel = await openChannel((await starting).url);
  expect(await channel.assertQueue("served")).toMatchObject({ queue: "served" });
});

it("a start that waits says for what", async () => {
  tap.hold(/STREAM\.MSG\.GET\.KV_/, "next_by_subj");
  const stopAt = "starting: still waiting for NATS to send the records of the bucket";
  const { lines } = await failToStart({ env: { NATS_URL: tap.url, AMQP_STREAM_REPLICAS: "3" }, stopAt }).finally(() =>
    tap.release(),
  );
  expect(lines).toContainEqual(expect.objectContaining({ msg: stopAt, seconds: expect.any(Number) }));
});
