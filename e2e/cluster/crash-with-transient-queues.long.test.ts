// Transient queues on three real nats-servers: one server keeps each consumer in memory, and another takes over when it
// dies.
import amqplib, { type ChannelModel, type ConfirmChannel } from "amqplib";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { type ClusterServer, NatsCluster } from "../harness/nats/cluster.ts";
import { releaseAll } from "../harness/owned.ts";
import { PATIENCE } from "../harness/patience.ts";

const STREAM = "AMQP";
const BUCKET = "KV_amqp";
const EXCHANGE = "all";
/** Of each kind: enough for every server to keep some. */
const EACH = 12;

const KINDS = {
  exclusive: { durable: false, exclusive: true },
  transient: { durable: false },
  reply: { durable: false, autoDelete: true },
  durable: { durable: true },
  shared: { durable: true, autoDelete: true },
} as const;
type Kind = keyof typeof KINDS;
const TRANSIENT: ReadonlySet<Kind> = new Set<Kind>(["exclusive", "transient", "reply"]);

let cluster: NatsCluster;
let gateway: BootedGateway;
let connection: ChannelModel;
let channel: ConfirmChannel;
const cancelled: Set<string> = new Set();
const delivered: Map<string, string[]> = new Map();

beforeAll(async () => {
  cluster = await NatsCluster.start();
  gateway = await bootGateway({ env: { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3" } });
  connection = await amqplib.connect(gateway.url);
  channel = await connection.createConfirmChannel();
  await channel.assertExchange(EXCHANGE, "topic");
});
afterAll(async () => {
  await connection.close();
  await releaseAll();
  await cluster.stop();
});

/** Declares the queue, binds it, and consumes from it where it is one of the odd ones. */
async function make(name: string, kind: Kind): Promise<void> {
  await channel.assertQueue(name, KINDS[kind]);
  await channel.bindQueue(name, EXCHANGE, name);
  cancelled.delete(name);
  if (Number(name.split("-")[1]) % 2 === 0) return;
  await channel.consume(name, (message) => {
    if (message === null) cancelled.add(name);
    else {
      delivered.set(name, [...(delivered.get(name) ?? []), message.content.toString()]);
      channel.ack(message);
    }
  });
}

async function keeper(name: string): Promise<string | undefined> {
  return (await cluster.consumer(STREAM, name)).leader;
}

/** Every queue by its kind, and the server that leads its consumer. */
async function makeAll(round: string): Promise<Map<string, { kind: Kind; server: string | undefined }>> {
  const all = new Map<string, { kind: Kind; server: string | undefined }>();
  for (const kind of Object.keys(KINDS) as Kind[]) {
    for (let at = 0; at < EACH; at++) {
      const name = `${round}${kind}-${at}`;
      await make(name, kind);
      const { leader, replicas } = await cluster.consumer(STREAM, name);
      expect(replicas, name).toBe(TRANSIENT.has(kind) ? 1 : 3);
      all.set(name, { kind, server: leader });
    }
  }
  return all;
}

/** One that leads neither the stream nor the bucket: what is measured is the loss of consumers, not an election. */
async function bystander(): Promise<ClusterServer> {
  const leaders = [(await cluster.stream(STREAM)).leader, (await cluster.stream(BUCKET)).leader];
  const found = cluster.servers.find(({ name }) => !leaders.includes(name));
  if (found === undefined) throw new Error("three servers, and two leaders");
  return found;
}

it.for(["stays away", "is back at once"])(
  "keep their messages, bindings and consumers if their server %s",
  async (fate) => {
    const all = await makeAll(fate.replaceAll(" ", ""));
    const names = [...all.keys()];
    const unread = names.filter((name) => Number(name.split("-")[1]) % 2 === 0);
    const publish = async (text: string) => {
      for (const name of names) channel.publish(EXCHANGE, name, Buffer.from(text));
      await channel.waitForConfirms();
    };
    const get = async (name: string) => {
      const message = await channel.get(name, { noAck: true });
      return message === false ? false : `${message.content}`;
    };
    await publish("settled");
    await publish("before");
    for (const name of unread) expect(await get(name)).toBe("settled");
    const victim = await bystander();
    expect([...all.values()].some(({ kind, server }) => TRANSIENT.has(kind) && server === victim.name)).toBe(true);
    await victim.kill();
    if (fate === "is back at once") await victim.start();
    await publish("after");

    for (const name of names)
      if (unread.includes(name))
        expect([await get(name), await get(name), await get(name)], name).toEqual(["before", "after", false]);
      else await expect.poll(() => delivered.get(name), { message: name }).toEqual(["settled", "before", "after"]);
    expect([...cancelled]).toEqual([]);
    if (!victim.running) await victim.start();
    await cluster.whole([STREAM, BUCKET]);
  },
);

it("leave no consumer behind that NATS creates late, however long the leader has led", async () => {
  await make("late-0", "exclusive");
  const { config } = (await cluster.ask<{ config: object }>(`CONSUMER.INFO.${STREAM}.late-0`)) ?? {};
  const exists = async () =>
    (await cluster.ask<{ consumers: string[] }>(`CONSUMER.NAMES.${STREAM}`))?.consumers.includes("late-0");
  await channel.deleteQueue("late-0");
  for (let round = 0; round < 2; round++) {
    await expect.poll(exists).toBe(false);
    await cluster.connection.request(
      `$JS.API.CONSUMER.CREATE.${STREAM}.late-0`,
      JSON.stringify({ stream_name: STREAM, config }),
      { timeout: PATIENCE },
    );
  }
  await expect.poll(exists).toBe(false);
});

it("are declared while JetStream would still give them to a server that was killed", async () => {
  const victim = await bystander();
  await victim.kill();
  const names = Array.from({ length: EACH }, (_, at) => `after-${at}`);
  await Promise.all(names.map((name) => make(name, "exclusive")));
  for (const name of names) expect(await keeper(name)).not.toBe(victim.name);
  await victim.start();
  await cluster.whole([STREAM, BUCKET]);
});
