// What three nats-servers keep of the stream after full queues were deleted: the same, and in the end nothing.
import amqplib, { type ChannelModel, type ConfirmChannel } from "amqplib";
import { afterAll, beforeAll, expect, it } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { releaseAll } from "../harness/owned.ts";

const STREAM = "AMQP";
const DELETIONS = 10;
const MESSAGES = 3_000;

let cluster: NatsCluster;
let connection: ChannelModel;
let channel: ConfirmChannel;

beforeAll(async () => {
  cluster = await NatsCluster.start();
  const gateway = await bootGateway({ env: { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3" } });
  connection = await amqplib.connect(gateway.url);
  channel = await connection.createConfirmChannel();
});
afterAll(async () => {
  await connection.close();
  await releaseAll();
  await cluster.stop();
});

async function publish(queue: string, messages: number): Promise<void> {
  for (let left = messages; left > 0; left--) channel.sendToQueue(queue, Buffer.alloc(1_024));
  await channel.waitForConfirms();
}

/** What each server has of the stream. */
async function copies(): Promise<readonly string[]> {
  return await Promise.all(cluster.servers.map(async (server) => JSON.stringify(await server.copy(STREAM))));
}

it("is the same on each after full queues were deleted beside one that stays, and nothing once that is read", async () => {
  await channel.assertQueue("stays");
  await publish("stays", 1);
  for (let at = 0; at < DELETIONS; at++) {
    const queue = `full-${at}`;
    await channel.assertQueue(queue, { durable: at % 2 === 0 });
    await publish(queue, MESSAGES);
    expect((await channel.deleteQueue(queue)).messageCount).toBe(MESSAGES);
    await cluster.until("the copies are alike", async () => new Set(await copies()).size === 1);
  }
  expect(await channel.get("stays", { noAck: true })).toBeTruthy();
  await cluster.until("nothing is kept", async () => (await copies()).every((copy) => copy.includes('"messages":0')));
  expect(new Set(await copies()).size).toBe(1);
});
