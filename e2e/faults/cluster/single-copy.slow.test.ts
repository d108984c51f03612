// Queues that AMQP lets end with their node, on three real nats-servers: one server alone keeps each. When it dies their
// consumers are cancelled, their owners find them gone and make them anew; durable queues, and those of the other servers,
// stay. As RabbitMQ's classic queues do, but that here no client connection ends with the server.
import amqplib, { type Channel, type ChannelModel } from "amqplib";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type Gateway, startGateway } from "../../harness/gateway.ts";
import { releaseAll } from "../../harness/owned.ts";
import { type ClusterServer, NatsCluster } from "./servers.ts";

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
const ENDING: ReadonlySet<Kind> = new Set<Kind>(["exclusive", "transient", "reply"]);

let cluster: NatsCluster;
let gateway: Gateway;
let connection: ChannelModel;
let channel: Channel;
const cancelled: Set<string> = new Set();
const delivered: Map<string, string[]> = new Map();

beforeAll(async () => {
  cluster = await NatsCluster.start();
  gateway = await startGateway({ env: { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3" } });
  connection = await amqplib.connect(gateway.url);
  channel = await connection.createChannel();
  await channel.assertExchange(EXCHANGE, "topic");
}, 60_000);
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

/** Whether a client that may use the queue finds it. */
async function exists(name: string): Promise<boolean> {
  const look = await connection.createChannel();
  const refused = new Promise<boolean>((resolve) => {
    look.on("error", (error: Error & { code?: number }) => {
      expect(error.code).toBe(404);
      resolve(false);
    });
  });
  const found = look.checkQueue(name).then(
    () => true,
    () => refused,
  );
  const isThere = await found;
  if (isThere) await look.close();
  return isThere;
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
      expect(replicas, name).toBe(ENDING.has(kind) ? 1 : 3);
      all.set(name, { kind, server: leader });
    }
  }
  return all;
}

/** One that leads neither the stream nor the bucket: what is measured is the end of queues, not an election. */
async function bystander(): Promise<ClusterServer> {
  const leaders = [(await cluster.stream(STREAM)).leader, (await cluster.stream(BUCKET)).leader];
  const found = cluster.servers.find(({ name }) => !leaders.includes(name));
  if (found === undefined) throw new Error("three servers, and two leaders");
  return found;
}

async function expectEnded(all: Awaited<ReturnType<typeof makeAll>>, dead: string): Promise<void> {
  const ended = [...all].filter(([, { kind, server }]) => ENDING.has(kind) && server === dead).map(([name]) => name);
  const consumed = ended.filter((name) => Number(name.split("-")[1]) % 2 === 1);
  expect(consumed.length).toBeGreaterThan(0);
  await cluster.until("their consumers are cancelled", async () => consumed.every((name) => cancelled.has(name)));
  for (const [name] of all) expect(await exists(name), `${name} is there`).toBe(!ended.includes(name));
  expect([...cancelled].sort()).toEqual(consumed.sort());
  // Anew, on a server that lives, and in use.
  for (const name of ended) {
    const kind = all.get(name)?.kind ?? "exclusive";
    await make(name, kind);
    channel.publish(EXCHANGE, name, Buffer.from("anew"));
  }
  await cluster.until("they are in use again", async () =>
    consumed.every((name) => delivered.get(name)?.at(-1) === "anew"),
  );
}

it("end with the server that keeps them, and are made anew", async () => {
  const all = await makeAll("a");
  const victim = await bystander();
  await victim.kill();
  await expectEnded(all, victim.name);
  for (const [name] of all) expect(await keeper(name)).not.toBe(victim.name);
  await victim.start();
  await cluster.whole([STREAM, BUCKET]);
}, 120_000);

it("end also where the server is back at once, and would hand out an empty queue", async () => {
  cancelled.clear();
  const all = await makeAll("b");
  for (const [name] of all) channel.sendToQueue(name, Buffer.from("before"));
  const victim = await bystander();
  await victim.kill();
  await victim.start();
  await expectEnded(all, victim.name);
  await cluster.whole([STREAM, BUCKET]);
}, 120_000);

it("are declared while JetStream would still give them to a server that was killed", async () => {
  const victim = await bystander();
  await victim.kill();
  const names = Array.from({ length: EACH }, (_, at) => `after-${at}`);
  await Promise.all(names.map((name) => make(name, "exclusive")));
  for (const name of names) expect(await keeper(name)).not.toBe(victim.name);
  await victim.start();
  await cluster.whole([STREAM, BUCKET]);
}, 120_000);
