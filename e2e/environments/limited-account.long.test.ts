// The limits of a shared NATS: the gateway stays within them, and names the one that a client reaches.

import { expect, it } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { refusalToBoot } from "../harness/gateways/booted.ts";
import { start } from "../harness/gateways/command.ts";
import { openNats } from "../harness/nats/client.ts";
import { app, DocumentedNats } from "../harness/nats/documented-nats.ts";
import { until } from "../harness/patience.ts";
import { connectTo, openReceiver } from "../harness/rhea/links.ts";
import { connect, connectionString, entityFile } from "../harness/servicebus/namespace.ts";
import { runScenario } from "../harness/sites/scenario.ts";
import { account, burst, channelOn, consume, GUEST, gateway, logOf, server } from "../harness/sites/site.ts";
import { Transactor } from "../harness/transactor.ts";

const V2_ACKS = "feature_flags { js_ack_fc_v2: true }\n";
const TIGHT = `${V2_ACKS}
max_payload: 128KB
max_pending: 1MB
jetstream { limits { max_request_batch: 10, max_ack_pending: 100, duplicate_window: 30s, batch { max_msgs: 20 } } }
${account("max_file: 64MB, max_mem: 0, max_streams: 3, max_consumers: 10, max_ack_pending: 50, max_bytes_required: true, disk_max_stream_bytes: 30MB")}`;

it("runs the scenario on a tightly limited account, also after a restart of both", async () => {
  const nats = await server(TIGHT);
  const first = await gateway({ NATS_URL: nats.url });
  await runScenario({ port: first.port, bodyBytes: 100_000 });
  await first.stop();
  await nats.restart();
  await runScenario({ port: (await gateway({ NATS_URL: nats.url })).port });
  expect(await start(["check"], { NATS_URL: nats.url }).end).toMatchObject({
    code: 0,
    out: expect.stringContaining("max_consumers of the account allows 10"),
  });
});

it("delivers, browses and purges beyond max_request_batch", async () => {
  const booted = await gateway({ NATS_URL: (await server("jetstream { limits { max_request_batch: 10 } }")).url });
  const channel = await channelOn(booted);
  await channel.assertQueue("work");
  for (const prefetch of [250, 0]) {
    await burst(channel, "work", 500, 10);
    await channel.prefetch(prefetch);
    await consume(channel, "work", 500);
  }
  await burst(channel, "work", 500, 10);
  const { texts } = await openReceiver(await connectTo(booted.port), {
    source: { address: "/queues/work", distribution_mode: "copy" },
  });
  await until(() => texts.length === 500);
  expect(await channel.purgeQueue("work")).toEqual({ messageCount: 500 });
});

it("keeps to the pull limits that an operator sets on a queue's consumer", async () => {
  const booted = await gateway({});
  const channel = await channelOn(booted);
  await channel.assertQueue("work");
  const natsServer = await openNats(booted.natsUrl);
  await natsServer.manager.consumers.update("AMQP", "work", {
    max_batch: 5,
    max_bytes: 2_000,
    max_expires: 500_000_000,
  });
  await natsServer.close();
  for (const bytes of [10, 5_000, 500]) await burst(channel, "work", 20, bytes);
  await consume(channel, "work", 60);
});

it("delivers a backlog of many times max_pending", async () => {
  const booted = await gateway({ NATS_URL: (await server("max_pending: 1MB")).url });
  const channel = await channelOn(booted);
  const queues = ["a", "b", "c", "d", "e", "f"];
  for (const queue of queues) {
    await channel.assertQueue(queue);
    await burst(channel, queue, 40, 400_000);
  }
  await Promise.all(queues.map((queue) => consume(channel, queue, 40)));
});

it("splits Service Bus batches, fan-outs and entity files at the server's batch limit", async () => {
  const Subscriptions = Array.from({ length: 30 }, (_, i) => ({ Name: `s${i}` }));
  const file = entityFile([{ Name: "jobs" }], [{ Name: "events", Subscriptions }]);
  const { port } = await gateway({ NATS_URL: (await server(TIGHT)).url, AMQP_SERVICEBUS_CONFIG: file });
  const client = connect(connectionString(port));
  const bodies = Array.from({ length: 70 }, (_, i) => i);
  await client.createSender("jobs").sendMessages(bodies.map((body) => ({ body })));
  const receiver = client.createReceiver("jobs");
  const received: unknown[] = [];
  while (received.length < 70)
    received.push(...(await receiver.receiveMessages(70 - received.length)).map(({ body }) => body));
  expect(received).toEqual(bodies);
  await client.createSender("events").sendMessages({ body: "all" });
  expect(await client.createReceiver("events", "s29").receiveMessages(1)).toMatchObject([{ body: "all" }]);
});

it("names the batch limit for a transaction that exceeds it, and stores none of it", async () => {
  const booted = await gateway({ NATS_URL: (await server(TIGHT)).url });
  const channel = await channelOn(booted);
  await channel.assertQueue("work");
  const client = await Transactor.connect(booted.port);
  const [sender, txn] = [await client.sender("/queues/work"), await client.declare()];
  for (let i = 0; i < 30; i++) await client.send(sender, "a", txn);
  expect(await client.discharge(txn)).toMatchObject({
    error: { description: expect.stringContaining("batch.max_msgs") },
  });
  client.destroy();
  expect(await channel.get("work")).toBe(false);
});

it("names max_consumers in every protocol, on the leader and on another gateway, and still deletes", async () => {
  const names = ["a", "b", "c", "d", "e"];
  const env = {
    NATS_URL: (await server(account("max_consumers: 5"))).url,
    AMQP_SERVICEBUS_CONFIG: entityFile(names.map((Name) => ({ Name }))),
  };
  const [leader, other] = [await gateway(env), await gateway(env)];
  const channel = await channelOn(other);
  for (const name of names) {
    await channel.assertQueue(name);
    await burst(channel, name, 1, 1);
  }
  const named = expect.stringContaining("max_consumers");
  for (const { port } of [leader, other]) {
    const connection = await login(port, GUEST);
    await expect((await channelOf(connection)).assertQueue("more")).rejects.toMatchObject({
      code: 506,
      message: named,
    });
    await (await channelOf(connection)).checkQueue("a");
    await expect(openReceiver(await connectTo(port), { source: { dynamic: true } })).rejects.toMatchObject({
      condition: "amqp:resource-limit-exceeded",
      description: named,
    });
  }
  const client = connect(connectionString(other.port));
  const receiveFromAll = async (): Promise<void> => {
    for (const name of names) await client.createReceiver(name).receiveMessages(1, { maxWaitTimeInMs: 1 });
  };
  await expect(receiveFromAll()).rejects.toMatchObject({ code: "QuotaExceeded", message: named });
  expect(await channel.assertQueue("a")).toMatchObject({ messageCount: 1 });
  expect(await channel.deleteQueue("a")).toEqual({ messageCount: 1 });
  await channel.assertQueue("more");
});

it("carries the longest names of stream, bucket, virtual host, exchange, queue and key", async () => {
  const vhost = "v".repeat(63);
  const { port } = await gateway({
    NATS_URL: (await server(V2_ACKS)).url,
    AMQP_STREAM: "S".repeat(128),
    AMQP_BUCKET: "b".repeat(128),
    AMQP_VHOSTS: vhost,
  });
  const channel = await channelOf(await login(port, { ...GUEST, vhost }));
  const [name, key] = ["n".repeat(128), "k".repeat(255)];
  await channel.assertExchange(name, "direct");
  await channel.assertQueue(name);
  await channel.bindQueue(name, name, key);
  channel.publish(name, key, Buffer.from("x"));
  await consume(channel, name, 1);
  await runScenario({ port, protocols: ["servicebus"], prefix: "s".repeat(249) });
});

it("removes a stream's consumer limits, by which NATS would delete idle queues", async () => {
  const { url } = await server("");
  await (await gateway({ NATS_URL: url })).stop();
  const natsServer = await openNats(url);
  await natsServer.manager.streams.update("AMQP", { consumer_limits: { inactive_threshold: 5_000_000_000 } });
  await (await channelOn(await gateway({ NATS_URL: url }))).assertQueue("work");
  expect((await natsServer.manager.consumers.info("AMQP", "work")).config.inactive_threshold).toBeUndefined();
  await natsServer.close();
});

it.each([
  ["max_streams: 1", "max_streams"],
  ["max_file: 1MB", "max_file"],
  ["disk_max_stream_bytes: 1MB", "disk_max_stream_bytes"],
])("names the limit in check and at the start where the account has %s", async (limits, setting) => {
  const env = { NATS_URL: (await server(account(limits))).url, AMQP_STREAM_MAX_BYTES: "2000000" };
  const line = `exceeds ${setting} of the NATS account`;
  expect(await start(["check"], env).end).toMatchObject({ code: 1, out: expect.stringContaining(line) });
  expect(await refusalToBoot({ env })).toContain(line);
});

it("says in check and in the log what to set where the capacity is unknown", async () => {
  const env = { NATS_URL: (await server("")).url };
  const advice = /capacity of NATS is unknown.*max_file.*AMQP_STREAM_MAX_BYTES/;
  expect((await start(["check"], env).end).out).toMatch(advice);
  expect(logOf(await gateway(env))).toMatch(advice);
  expect(logOf(await gateway({ ...env, AMQP_STREAM_MAX_BYTES: "2000000" }))).not.toMatch(advice);
  expect((await start(["check"], env).end).out).not.toContain("AMQP_STREAM_MAX_BYTES");
});

it("acknowledges with the documented permissions where the server has v2 ack subjects", async () => {
  const natsServer = await DocumentedNats.start((text) => V2_ACKS + text);
  const { port } = await gateway({ ...natsServer.env, AMQP_SERVICEBUS_CONFIG: undefined });
  const channel = await channelOf(await login(port, app));
  await channel.assertQueue("work");
  await burst(channel, "work", 2, 1);
  await channel.prefetch(1);
  await consume(channel, "work", 2);
  expect(await channel.deleteQueue("work", { ifEmpty: true })).toEqual({ messageCount: 0 });
});

it("runs check and topology with the gateway's AMQP_AUTH=nats settings", async () => {
  const natsServer = await DocumentedNats.start();
  const { port } = await gateway({ ...natsServer.env, AMQP_SERVICEBUS_CONFIG: undefined });
  await (await channelOf(await login(port, app))).assertQueue("invoices");
  const run = (...args: string[]) => start(args, natsServer.env).end;
  expect(await run("check")).toMatchObject({
    code: 0,
    out: expect.stringMatching(/ACME: gateways.*UMBRELLA: gateways/s),
  });
  await expect(login(port, { ...app, password: "wrong" })).rejects.toThrow("403");
  expect((await run("status")).out).toMatch(/account ACME.*logins-refused.*account UMBRELLA/s);
  expect(await run("topology", "--vhost", "ACME")).toMatchObject({ code: 0, out: expect.stringContaining("invoices") });
  expect(await run("topology")).toMatchObject({ code: 1, err: expect.stringContaining("--vhost to one of ACME") });
  await natsServer.replace('"$JS.FC.>", ', "");
  await expect
    .poll(() => run("check"))
    .toMatchObject({ code: 1, out: expect.stringMatching(/failed +ACME: permissions.*\$JS\.FC/) });
});

const limitedAccount = (limits: string) => account("").replace("users:", `limits { ${limits} }, users:`);

it("refuses a reader at max_subscriptions, and keeps serving the others", async () => {
  const env = { NATS_URL: (await server(limitedAccount("max_subscriptions: 40"))).url };
  const booted = await gateway(env);
  const channel = await channelOn(booted);
  let [accepted, received] = [0, 0];
  const subscribeAll = async () => {
    for (; accepted < 40; accepted++) {
      await channel.assertQueue(`q${accepted}`);
      await (await channelOn(booted)).consume(`q${accepted}`, () => received++, { noAck: true });
    }
  };
  await expect(subscribeAll()).rejects.toThrow(/506.*max_subscriptions/);
  await expect((await channelOn(booted)).get(`q${accepted}`)).rejects.toThrow(/506.*max_subscriptions/);
  expect(accepted).toBeGreaterThan(5);
  for (let queue = 0; queue < accepted; queue++) await burst(channel, `q${queue}`, 1, 1);
  await until(() => received === accepted);
  expect(await start(["check"], env).end).toMatchObject({ code: 0, out: expect.stringContaining("max_subscriptions") });
});

it.for(["max_subscriptions: 5", "max_connections: 1"])("check fails with %s, and names it", async (limit) => {
  const ended = await start(["check"], { NATS_URL: (await server(limitedAccount(limit))).url }).end;
  expect(ended.code).toBe(1);
  expect(JSON.stringify(ended)).toContain(limit.split(":")[0]);
});
