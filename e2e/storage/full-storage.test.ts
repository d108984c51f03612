// Full storage stops publishers only: consumers drain, also into dead-letter queues, and publishing resumes by itself.

import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  ServiceBusAdministrationClient,
  type ServiceBusReceivedMessage,
  type ServiceBusSender,
} from "@azure/service-bus";
import { connect as connectNats } from "@nats-io/transport-node";
import { expect, it, type TestContext } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { freePort } from "../harness/free-ports.ts";
import type { BootedGateway } from "../harness/gateways/booted.ts";
import { inLongRun, isLongRun } from "../harness/long-run.ts";
import { NatsTap } from "../harness/nats/tap.ts";
import { PATIENCE, until } from "../harness/patience.ts";
import { connectTo, openSender, send } from "../harness/rhea/links.ts";
import { connect, connectionString, entityFile } from "../harness/servicebus/namespace.ts";
import { runScenario } from "../harness/sites/scenario.ts";
import {
  account,
  burst,
  channelOn,
  consume,
  GUEST,
  gateway,
  logOf,
  MIB,
  server,
  smallDisk,
} from "../harness/sites/site.ts";
import { Transactor } from "../harness/transactor.ts";

const BODY_BYTES = 100_000;
const MESSAGE = { body: Buffer.alloc(BODY_BYTES) };

/** Sends until Azure's quota error; resolves to the number of accepted messages. */
async function fill(sender: ServiceBusSender): Promise<number> {
  for (let accepted = 0; accepted < 500; accepted++) {
    const error = await sender.sendMessages(MESSAGE).catch((cause: unknown) => cause);
    if (error === undefined) continue;
    expect(error).toMatchObject({ code: "QuotaExceeded" });
    return accepted;
  }
  throw new Error("no send was refused");
}

async function deadLetterAll({ port }: BootedGateway, count: number): Promise<void> {
  const client = connect(connectionString(port));
  const [jobs, dead] = [client.createReceiver("jobs"), client.createReceiver("jobs", { subQueueType: "deadLetter" })];
  for (let i = 0; i < count; i++) {
    await jobs.deadLetterMessage((await jobs.receiveMessages(1))[0] as ServiceBusReceivedMessage);
    await dead.completeMessage((await dead.receiveMessages(1))[0] as ServiceBusReceivedMessage);
  }
  await client.close();
}

async function fillRestartAndDrain(boot: () => Promise<BootedGateway>, limit: string): Promise<void> {
  const first = await boot();
  const client = connect(connectionString(first.port));
  const sender = client.createSender("jobs");
  await sender.sendMessages([MESSAGE, MESSAGE]);
  const filling = await channelOn(first);
  await filling.assertQueue("work", { deadLetterExchange: "", deadLetterRoutingKey: "dead" });
  let stored = await burst(filling, "work", 500, BODY_BYTES);
  expect(stored).toBeGreaterThan(20);
  stored += await burst(filling, "work", 150, 1_000);
  const jobs = 2 + (await fill(sender));
  expect(logOf(first)).toContain(`(limit: ${limit}`);
  await client.close();
  await first.stop();

  const second = await boot();
  const connection = await login(second.port, GUEST);
  const events: string[] = [];
  for (const event of ["blocked", "unblocked", "close"]) connection.on(event, () => events.push(event));
  const channel = await channelOf(connection);
  expect(await burst(channel, "work", 1, 5 * BODY_BYTES)).toBe(0);
  await expect.poll(() => events).toEqual(["blocked"]);
  await channel.assertQueue("dead");
  await channel.prefetch(10);
  await Promise.all([
    deadLetterAll(second, jobs),
    consume(channel, "work", stored, (message) => channel.reject(message, false)),
    consume(channel, "dead", stored),
  ]);
  await until(() => events.at(-1) === "unblocked");
  // The dead letters that followed an early `unblocked` can fill the store again until the next trim.
  await until(async () => (await burst(channel, "work", 1, 5 * BODY_BYTES)) === 1);
  await runScenario({ port: second.port });
  expect(events).not.toContain("close");
}

it("drains a backlog that fills the embedded server's disk, with default settings", async (context) => {
  const dataDir = await smallDisk(context);
  await fillRestartAndDrain(() => gateway({}, { dataDir }), "free disk space");
});

it("resets a namespace whose messages fill the embedded server's disk", async (context) => {
  const { port } = await gateway({}, { dataDir: await smallDisk(context) });
  const connection = connectionString(port, undefined, "run-1");
  const admin = new ServiceBusAdministrationClient(connection);
  await admin.createQueue("added");
  const sender = connect(connection).createSender("jobs");
  await fill(sender);
  expect((await fetch(`http://127.0.0.1:${port}/$reset?namespace=run-1`, { method: "POST" })).status).toBe(200);
  expect(await admin.queueExists("added")).toBe(false);
  expect(await admin.getQueueRuntimeProperties("jobs")).toMatchObject({ totalMessageCount: 0 });
});

if (isLongRun)
  it("drains a backlog that fills the account, with default settings", async () => {
    const { url } = await server(account("max_file: 8MB"));
    await fillRestartAndDrain(() => gateway({ NATS_URL: url }), "max_file");
  });

it("drains both streams at AMQP_STREAM_MAX_BYTES, on a server with max_file_store", async () => {
  const { url } = await server("jetstream { max_file_store: 10MB }");
  await fillRestartAndDrain(
    () => gateway({ NATS_URL: url, AMQP_STREAM_MAX_BYTES: `${4 * MIB}` }),
    "AMQP_STREAM_MAX_BYTES",
  );
});

it("leaves room for the topology when three gateways fill the account with small messages", async () => {
  const env = { NATS_URL: (await server(account("max_file: 2MB"))).url };
  const channels = await Promise.all([await gateway(env), await gateway(env), await gateway(env)].map(channelOn));
  for (const channel of channels) await channel.assertQueue("work");
  const counts = await Promise.all(channels.map((channel) => burst(channel, "work", 6_000, 50)));
  const stored = counts.reduce((sum, count) => sum + count);
  expect(stored).toBeLessThan(18_000);
  const late = await channelOn(await gateway(env));
  await late.assertQueue("other");
  expect(await late.deleteQueue("work")).toEqual({ messageCount: stored });
});

it("leaves room for the topology in a cluster, whose servers report an account's usage late", async () => {
  const ports = [await freePort(), await freePort(), await freePort()];
  const routes = ports.map((port) => `"nats://127.0.0.1:${port}"`);
  const member = (port: number): string =>
    `server_name: n${port}\ncluster { name: c, listen: "127.0.0.1:${port}", routes: [${routes}] }\n`;
  const servers = await Promise.all(ports.map((port) => server(member(port) + account("max_file: 24MB"))));
  const env = { NATS_URL: `${servers.map(({ url }) => url)}`, AMQP_STREAM_REPLICAS: "3" };
  const channel = await channelOn(await gateway(env));
  await channel.assertQueue("work");
  const stored = await burst(channel, "work", 200, BODY_BYTES);
  expect(stored * BODY_BYTES * 3).toBeGreaterThan(12 * MIB);
  expect(stored * BODY_BYTES * 3).toBeLessThanOrEqual(18 * MIB);
  await channel.assertQueue("other");
  await consume(channel, "work", stored);
});

it("refuses AMQP 1.0 sends to a full stream, and commits a transaction that acknowledges", async () => {
  const booted = await gateway({ AMQP_STREAM_MAX_BYTES: "100000" });
  const channel = await channelOn(booted);
  await channel.assertQueue("work");
  await burst(channel, "work", 2_000, 1);
  const client = await Transactor.connect(booted.port);
  expect(await send(await openSender(await connectTo(booted.port), "/queues/work"), { body: "a".repeat(100) })).toBe(
    "rejected",
  );
  const [source, txn] = [await client.receiver("/queues/work", 1), await client.declare()];
  client.accept(await client.take(source), txn);
  expect(await client.discharge(txn)).toEqual({ type: "accepted" });
  client.destroy();
});

it.each(["hip", "rabbitmq"])(
  "blocks a publisher without confirms, and loses none of its messages: %s",
  async (profile) => {
    const booted = await gateway({ AMQP_STREAM_MAX_BYTES: `${4 * MIB}`, AMQP_PROFILE: profile });
    const connection = await login(booted.port, GUEST);
    const publisher = await connection.createChannel();
    await publisher.assertQueue("work");
    const sent = Array.from({ length: 3_000 }, (_, n) => `${n}`);
    for (const messageId of sent) publisher.sendToQueue("work", Buffer.alloc(4_000), { messageId });
    await once(connection, "blocked");
    const received: string[] = [];
    const consumer = await channelOn(booted);
    await consume(consumer, "work", sent.length, (message) => {
      received.push(message.properties.messageId);
      consumer.ack(message);
    });
    expect(received).toEqual(sent);
  },
);

it("under the profile, tells a connection that the storage is full only when it publishes", async () => {
  const booted = await gateway({ AMQP_STREAM_MAX_BYTES: `${MIB}`, AMQP_PROFILE: "rabbitmq" });
  const told: string[] = [];
  const open = async (name: string) =>
    await channelOf((await login(booted.port, GUEST)).once("blocked", () => told.push(name)));
  const [publisher, worker] = [await open("publisher"), await open("worker")];
  await worker.assertQueue("work");
  await worker.consume("work", () => undefined);
  await burst(publisher, "work", 20, BODY_BYTES);
  await until(() => told.includes("publisher"));
  // A notice would arrive before this answer.
  await worker.checkQueue("work");
  expect(told).toEqual(["publisher"]);
  await burst(worker, "work", 5, BODY_BYTES);
  await until(() => told.includes("worker"));
});

it("blocks the messages without confirms that piled up while their priority was declared", async () => {
  const tap = await NatsTap.start((await server("")).port);
  const booted = await gateway({ NATS_URL: tap.url, AMQP_STREAM_MAX_BYTES: `${2 * MIB}`, AMQP_PROFILE: "rabbitmq" });
  const connection = await login(booted.port, GUEST);
  const publisher = await connection.createChannel();
  await publisher.assertQueue("work", { maxPriority: 3 });
  tap.hold(/CONSUMER\.CREATE/);
  for (let sent = 0; sent < 400; sent++) publisher.sendToQueue("work", Buffer.alloc(10_000), { priority: 1 });
  await publisher.prefetch(1);
  tap.release();
  await once(connection, "blocked");
  expect(logOf(booted)).not.toContain("was not stored");
  await consume(await channelOn(booted), "work", 400);
});

it("keeps a job whose worker disconnects while its result is blocked", async () => {
  const booted = await gateway({ AMQP_STREAM_MAX_BYTES: "100000" });
  const channel = await channelOn(booted);
  await channel.assertQueue("work");
  const stored = await burst(channel, "work", 200, 1_000);
  const connection = await login(booted.port, GUEST);
  const worker = await connection.createChannel();
  await worker.get("work");
  worker.sendToQueue("work", Buffer.alloc(2_000));
  worker.ackAll();
  // Other channels go on, and this round trip follows the acknowledgement.
  await (await connection.createChannel()).checkQueue("work");
  await connection.close();
  await expect.poll(async () => (await channel.checkQueue("work")).messageCount).toBe(stored);
  expect(await channel.get("work")).toMatchObject({ fields: { redelivered: true } });
  await expect.poll(() => logOf(booted)).toContain("a publish without confirm was not stored");
});

it("serves again after another file has filled the disk", async (context) => {
  const dataDir = await smallDisk(context);
  const booted = await gateway({}, { dataDir });
  const before = await channelOn(booted);
  await before.assertQueue("work");
  let stored = await burst(before, "work", 100, 1_000);
  const filler = join(dataDir, "../filler");
  spawnSync("dd", ["if=/dev/zero", `of=${filler}`, "bs=4096"]);
  const publishing = burst(before, "work", 10, BODY_BYTES);
  await until(() => logOf(booted).includes("no space left on device"));
  rmSync(filler);
  stored += await publishing;
  await until(() => logOf(booted).includes("embedded nats-server runs again"));
  const publishes = async (): Promise<boolean> => (await burst(await channelOn(booted), "work", 1, 1)) === 1;
  await until(() => publishes().catch(() => false));
  await consume(await channelOn(booted), "work", stored + 1);
  await runScenario({ port: booted.port });
});

it("keeps and drains Service Bus messages above a new limit", async () => {
  const { url } = await server("");
  const first = await gateway({ NATS_URL: url });
  const client = connect(connectionString(first.port));
  await client.createSender("jobs").sendMessages(Array.from({ length: 8 }, () => MESSAGE));
  await client.close();
  await first.stop();
  const second = await gateway({ NATS_URL: url, AMQP_STREAM_MAX_BYTES: "300000" });
  const sender = connect(connectionString(second.port)).createSender("jobs");
  expect(await fill(sender)).toBe(0);
  // Beyond the reserve, only writes that add no bytes are stored.
  const receiver = connect(connectionString(second.port)).createReceiver("jobs");
  for (let count = 0; count < 6; count++)
    for (const message of await receiver.receiveMessages(1)) await receiver.completeMessage(message);
  await receiver.close();
  await deadLetterAll(second, 2);
  await sender.sendMessages(MESSAGE);
});

const FULL_STORES = {
  account: async () => await gateway({ NATS_URL: (await server(account("max_file: 8MB"))).url }),
  disk: async (context) => await gateway({}, { dataDir: await smallDisk(context) }),
  stream: () => gateway({ AMQP_STREAM_MAX_BYTES: `${4 * MIB}` }),
  "stream with max_bytes": async () => {
    const { url } = await server("");
    await (await gateway({ NATS_URL: url })).stop();
    const nats = await connectNats({ servers: url });
    const { config } = (await nats.request("$JS.API.STREAM.INFO.AMQP_SB")).json<{ config: object }>();
    await nats.request("$JS.API.STREAM.UPDATE.AMQP_SB", JSON.stringify({ ...config, max_bytes: 8 * MIB }));
    await nats.close();
    return await gateway({ NATS_URL: url });
  },
} satisfies Record<string, (context: TestContext) => Promise<BootedGateway>>;

const STORES = ["account", "stream", ...inLongRun("disk", "stream with max_bytes")] as const;

it.for(STORES)("expires Service Bus messages in a full %s", async (store, context) => {
  const booted = await FULL_STORES[store](context);
  const administration = new ServiceBusAdministrationClient(connectionString(booted.port));
  await administration.createQueue("unread", {
    deadLetteringOnMessageExpiration: true,
    defaultMessageTimeToLive: "PT15S",
  });
  await administration.createQueue("dropping", { lockDuration: "PT5M", defaultMessageTimeToLive: "PT5S" });
  const client = connect(connectionString(booted.port));
  const sender = client.createSender("unread");
  // A disk also holds the bucket, and deleted messages in blocks that are still half full.
  const dropped = store === "disk" ? 30 : 5;
  // Their locks keep these messages beyond their time to live.
  const holder = client.createReceiver("dropping");
  const locked: ServiceBusReceivedMessage[] = [];
  while (locked.length < dropped) {
    await client.createSender("dropping").sendMessages(MESSAGE);
    locked.push(...(await holder.receiveMessages(1)));
  }
  const stored = await fill(sender);
  await sleep(15_000);
  await expect
    .poll(() => administration.getQueueRuntimeProperties("unread"))
    .toMatchObject({ activeMessageCount: 0, deadLetterMessageCount: stored });
  expect(logOf(booted)).not.toContain("expired messages were not removed");
  for (const message of locked) await holder.abandonMessage(message);
  // nats-server frees the disk when it next compacts its blocks, which it does every two minutes.
  await expect.poll(() => fill(sender), { timeout: 120_000 + PATIENCE }).toBeGreaterThan(0);
  await client.close();
});

it("refuses sends above MaxSizeInMegabytes of a queue or topic, and of no other entity", async () => {
  const file = entityFile([{ Name: "jobs", Properties: { MaxSizeInMegabytes: 1 } }, { Name: "other" }]);
  const booted = await gateway({ AMQP_SERVICEBUS_CONFIG: file });
  const administration = new ServiceBusAdministrationClient(connectionString(booted.port));
  const topic = await administration.createTopic("events", { maxSizeInMegabytes: 1 });
  for (const name of ["a", "b"]) await administration.createSubscription("events", name);
  const client = connect(connectionString(booted.port));
  const [jobs, events] = [client.createSender("jobs"), client.createSender("events")];
  const burstOfSends = await Promise.allSettled(Array.from({ length: 15 }, () => jobs.sendMessages(MESSAGE)));
  expect(burstOfSends.filter(({ status }) => status === "fulfilled")).toHaveLength(10);
  expect(await fill(events)).toBe(5);
  const refusal = { code: "QuotaExceeded", message: expect.stringContaining("MaxSizeInMegabytes") };
  await expect(jobs.sendMessages(MESSAGE)).rejects.toMatchObject(refusal);
  await expect(jobs.sendMessages([MESSAGE, MESSAGE])).rejects.toMatchObject(refusal);
  await expect(jobs.scheduleMessages(MESSAGE, new Date(Date.now() + 3_600_000))).rejects.toMatchObject(refusal);
  await client.createSender("other").sendMessages(MESSAGE);
  await administration.updateTopic(Object.assign(topic, { maxSizeInMegabytes: 2 }));
  expect(await fill(events)).toBe(5);
  await deadLetterAll(booted, 2);
  await expect.poll(() => fill(jobs)).toBe(2);
});
