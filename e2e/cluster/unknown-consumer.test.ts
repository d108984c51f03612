// What a declare waits for on three nats-servers: every one that is in touch has the queue's consumer, or what is
// published right after its answer could be in no queue when another server leads
// (packages/jetstream/src/api/cluster.ts). A bind need not wait.
import { setTimeout as sleep } from "node:timers/promises";
import amqplib, { type ChannelModel, type ConfirmChannel } from "amqplib";
import { afterAll, beforeAll, expect, it } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { type ClusterServer, NatsCluster } from "../harness/nats/cluster.ts";
import { releaseAll } from "../harness/owned.ts";

const STREAM = "AMQP";
const BUCKET = "KV_amqp";
const QUEUE = "known";
const EXCHANGE = "news";
const AWAY = Array.from({ length: 12 }, (_, number) => `away${number}`);

let cluster: NatsCluster;
let connection: ChannelModel;
let channel: ConfirmChannel;

beforeAll(async () => {
  cluster = await NatsCluster.start();
  const home = cluster.servers[0]?.url ?? "";
  const gateway = await bootGateway({ env: { NATS_URL: home, AMQP_STREAM_REPLICAS: "3" } });
  connection = await amqplib.connect(gateway.url);
  channel = await connection.createConfirmChannel();
  await channel.assertExchange(EXCHANGE, "topic");
  await channel.assertQueue(QUEUE);
});
afterAll(async () => {
  await connection.close();
  await releaseAll();
  await cluster.stop();
});

/** A server that leads nothing that a declare needs, and that the gateway is not connected to. */
async function bystander(): Promise<ClusterServer> {
  const [home] = cluster.servers;
  const meta = await home?.metaLeader();
  const found = cluster.servers.find((server) => server !== home && server.name !== meta);
  if (found === undefined) throw new Error("three servers, and none to spare");
  const leads = async (): Promise<boolean> => {
    if ((await cluster.stream(STREAM)).leader === found.name) await cluster.stepDown(STREAM);
    else if ((await cluster.stream(BUCKET)).leader === found.name) await cluster.stepDown(BUCKET);
    else if ((await cluster.consumer(STREAM, QUEUE)).leader === found.name) await cluster.stepDown(STREAM, QUEUE);
    else return true;
    return false;
  };
  await cluster.until("it leads nothing", leads);
  await cluster.whole([STREAM, BUCKET]);
  return found;
}

/** Milliseconds that a declare took. */
async function declare(queue: string): Promise<number> {
  const own = await connection.createChannel();
  const began = performance.now();
  await own.assertQueue(queue);
  const took = performance.now() - began;
  await own.close();
  return took;
}

it("a declare waits for a server that is slow, and not for one that is away", async () => {
  const slow = await bystander();
  slow.freeze();
  try {
    let isAnswered = false;
    const slowly = declare("slow").then(() => {
      isAnswered = true;
    });
    await sleep(1_500);
    expect(isAnswered).toBe(false);
    slow.resume();
    await slowly;

    const away = await bystander();
    expect(away.name).toBe(slow.name);
    away.freeze();
    // Until it counts as away. JetStream has it lead every third of them first, and those wait for an election.
    for (const took of await Promise.all(AWAY.map(declare))) expect(took).toBeGreaterThan(1_000);
  } finally {
    slow.resume();
  }
  await cluster.whole([STREAM, BUCKET]);
  for (const queue of ["slow", ...AWAY])
    await cluster.until("it is kept by three", async () => (await cluster.consumer(STREAM, queue)).replicas === 3);
});

it("a bind holds whoever leads the queue next, though the server that answered for it dies at once", async () => {
  const [home] = cluster.servers;
  await cluster.until("another server leads the queue", async () => {
    const meta = await home?.metaLeader();
    const { leader } = await cluster.consumer(STREAM, QUEUE);
    // Where it can be, the one that hands out changes of consumers as well.
    if (leader !== undefined && leader !== home?.name && (leader === meta || meta === home?.name)) return true;
    await cluster.stepDown(STREAM, QUEUE, meta === home?.name ? undefined : meta);
    return false;
  });
  const { leader = "" } = await cluster.consumer(STREAM, QUEUE);
  const got = new Set<string>();
  await channel.consume(QUEUE, (message) => {
    if (message === null) return;
    got.add(message.content.toString());
    channel.ack(message);
  });
  await channel.bindQueue(QUEUE, EXCHANGE, "late.#");
  await cluster.server(leader).kill();
  const confirmed: string[] = [];
  const publish = (exchange: string, key: string, text: string): Promise<void> =>
    new Promise((resolve) => {
      channel.publish(exchange, key, Buffer.from(text), {}, (error) => {
        if (error === null) confirmed.push(text);
        resolve();
      });
    });
  // The publishes span the election, and go on until some are confirmed.
  for (const end = performance.now() + 12_000; performance.now() < end || confirmed.length <= 10; await sleep(20)) {
    const number = `${confirmed.length}`;
    // What the queue took before would have it pass by what the binding brings.
    await Promise.all([publish(EXCHANGE, "late.1", `bound ${number}`), publish("", QUEUE, `straight ${number}`)]);
  }
  await expect.poll(() => confirmed.filter((text) => !got.has(text))).toEqual([]);
  await cluster.server(leader).start();
  await cluster.whole([STREAM, BUCKET]);
});
