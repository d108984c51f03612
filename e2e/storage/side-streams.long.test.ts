// The streams of stream queues and delayed messages, under limits and permissions of NATS, and after an operator's
// changes.
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import type { ConfirmChannel } from "amqplib";
import { afterEach, expect, it, onTestFinished } from "vitest";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { readStream } from "../harness/amqplib/read-stream.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { app, consumer, DocumentedNats, publisher } from "../harness/nats/documented-nats.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { account, burst, channelOn, consume, logOf, MIB, server } from "../harness/sites/site.ts";
import { perVhost, workIn } from "../security/tenants/site.ts";

const PROFILE = { AMQP_PROFILE: "rabbitmq" };
const STREAM = { arguments: { "x-queue-type": "stream" } };
const BODY_BYTES = 100_000;

afterEach(releaseAll);

async function start(conf: string, env: object = {}) {
  const { url } = await server(conf);
  const gateway = await bootGateway({ env: { ...PROFILE, NATS_URL: url, ...env } });
  const connection = await connect({ servers: url });
  onTestFinished(() => connection.close());
  return { gateway, jsm: await jetstreamManager(connection) };
}

async function declareDelayed(channel: ConfirmChannel, exchange: string, queue: string): Promise<void> {
  await channel.assertExchange(exchange, "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
  await channel.bindQueue(queue, exchange, "");
}

/** Resolves to the number of positive confirms. */
async function delayMany(channel: ConfirmChannel, count: number, delayMs: number): Promise<number> {
  const confirm = () =>
    new Promise((resolve) =>
      channel.publish("later", "", Buffer.alloc(BODY_BYTES), { headers: { "x-delay": delayMs } }, (error) =>
        resolve(!error),
      ),
    );
  return (await Promise.all(Array.from({ length: count }, confirm))).filter(Boolean).length;
}

it.for(["max_file: 32MB", "max_file: 128MB, max_bytes_required: true"])(
  "refuses publishes to a stream queue at the limits of an account (%s), and drops nothing",
  async (limits) => {
    const { gateway } = await start(account(limits));
    const channel = await channelOn(gateway);
    await channel.assertQueue("log", STREAM);
    const stored = await burst(channel, "log", 400, BODY_BYTES);
    expect(stored).toBeGreaterThan(5);
    expect(stored).toBeLessThan(400);
    const reader = await channelOn(gateway);
    expect(await reader.assertQueue("log", STREAM)).toMatchObject({ messageCount: stored });
    const { messages } = await readStream(reader, "log", 0);
    await until(() => messages.length === stored);
    await reader.deleteQueue("log");
    await reader.assertQueue("log", STREAM);
    await until(async () => (await burst(reader, "log", 1, BODY_BYTES)) === 1);
  },
);

it.for([
  { conf: account("max_file: 32MB"), env: {} },
  { conf: "", env: { AMQP_STREAM_MAX_BYTES: `${16 * MIB}` } },
])("refuses delayed messages when there is no room, and delivers all confirmed ones (%#)", async ({ conf, env }) => {
  const { gateway, jsm } = await start(conf, env);
  const [channel, reader] = [await channelOn(gateway), await channelOn(gateway)];
  await channel.assertQueue("due");
  await declareDelayed(channel, "later", "due");
  const stored = await delayMany(channel, 400, 3_000);
  expect(stored).toBeGreaterThan(50);
  expect(stored).toBeLessThan(400);
  await consume(reader, "due", stored);
  await expect.poll(async () => (await jsm.streams.info("AMQP_DELAY")).state.messages).toBe(0);
  expect(await reader.checkQueue("due")).toMatchObject({ messageCount: 0 });
  await until(async () => (await delayMany(channel, 1, 1)) === 1);
});

it("names the limit when an account has no stream left", async () => {
  const { gateway } = await start(account("max_streams: 2"));
  const named = { code: 506, message: expect.stringContaining("max_streams") };
  const connection = await login(gateway.port, { user: "guest", password: "guest" });
  await expect((await channelOf(connection)).assertQueue("log", STREAM)).rejects.toMatchObject(named);
  const closed = new Promise((resolve) => connection.once("close", resolve));
  declareDelayed(await channelOf(connection), "later", "log").catch(() => undefined);
  expect(await closed).toMatchObject(named);
});

it("restores a setting that would drop messages, and streams that were deleted", async () => {
  const { gateway, jsm } = await start("", { AMQP_STREAM_PER_VHOST: "1", AMQP_VHOSTS: "shop" });
  const channel = await channelOf(await login(gateway.port, { user: "guest", password: "guest", vhost: "shop" }));
  await channel.assertQueue("log", STREAM);
  await declareDelayed(channel, "later", "log");
  const read = await readStream(channel, "log");
  channel.publish("later", "", Buffer.from("m"), { headers: { "x-delay": 1 } });
  await expect.poll(read.entries).toEqual(["0:m"]);
  expect(read.messages[0]?.fields.exchange).toBe("later");
  const name = await jsm.streams.find("amqp-q.@shop.log.*");
  expect(name).toMatch(/^AMQP_V_shop_Q/);
  await jsm.streams.update(name, { max_msgs: 10 });
  await expect.poll(async () => (await jsm.streams.info(name)).config.max_msgs).toBe(-1);
  await jsm.streams.delete(name);
  expect(await channel.assertQueue("log", STREAM)).toMatchObject({ messageCount: 0 });
  await until(() => logOf(gateway).includes("was missing, and was created empty"));
  await until(() =>
    publish(channel, "", "log", "again").then(
      () => true,
      () => false,
    ),
  );
  const again = await readStream(channel, "log", "first");
  await jsm.streams.delete(await jsm.streams.find("amqp-d.@shop.due"));
  await until(() => logOf(gateway).includes("the stream of delayed messages was missing"));
  channel.publish("later", "", Buffer.from("later"), { headers: { "x-delay": 1 } });
  await expect.poll(again.entries).toEqual(["0:again", "1:later"]);
  await expect.poll(read.entries).toEqual(["0:m", "0:again", "1:later"]);
});

it("needs the documented permissions: the gateway's for the streams, and a client's for exchange and queue", async () => {
  const natsServer = await DocumentedNats.start();
  await natsServer.edit((text) =>
    text.includes("amqp-q.>") ? text : text.replace(/^ *"amqp\.>"$/m, '"amqp.>", "amqp-q.>", "amqp-d.>"'),
  );
  const gateway = await bootGateway({ env: { ...natsServer.env, ...PROFILE } });
  const open = async (user: typeof app) => await channelOf(await login(gateway.port, user));
  const admin = await open(app);
  for (const queue of ["invoices", "secret"]) await admin.assertQueue(queue, STREAM);
  await declareDelayed(admin, "orders", "invoices");
  const read = await readStream(await open(consumer), "invoices");
  const publishing = await open(publisher);
  await publish(publishing, "orders", "", "now");
  publishing.publish("orders", "", Buffer.from("later"), { headers: { "x-delay": 100 } });
  await expect.poll(read.entries).toEqual(["0:now", "1:later"]);
  await expect(readStream(await open(consumer), "secret")).rejects.toThrow(/403/);
  await expect(publish(await open(publisher), "", "secret", "m")).rejects.toThrow();
  const denied = await open(consumer);
  denied.publish("orders", "", Buffer.from("denied"), { headers: { "x-delay": 1 } });
  await expect(denied.waitForConfirms()).rejects.toThrow();
  expect((await admin.checkQueue("secret")).messageCount).toBe(0);
  expect((await admin.checkQueue("invoices")).messageCount).toBe(2);
});

it("gives each queue one copy of a due message or dead letter that a stream queue refuses", async () => {
  const { gateway } = await start("");
  const channel = await channelOn(gateway);
  await channel.assertQueue("small", { arguments: { ...STREAM.arguments, "x-max-length-bytes": 1_000 } });
  await channel.assertQueue("log", STREAM);
  await channel.assertQueue("plain");
  await channel.assertExchange("dead", "fanout");
  await channel.assertQueue("dying", {
    arguments: {
      "x-queue-type": "quorum",
      "x-message-ttl": 1,
      "x-dead-letter-exchange": "dead",
      "x-dead-letter-strategy": "at-least-once",
      "x-overflow": "reject-publish",
    },
  });
  for (const queue of ["small", "log", "plain"]) {
    await declareDelayed(channel, "later", queue);
    await channel.bindQueue(queue, "dead", "");
  }
  await delayMany(channel, 1, 1);
  await burst(channel, "dying", 1, BODY_BYTES);
  // The warning follows the second attempt.
  await until(() => gateway.lines.some(({ level, task }) => task === "delayed-postponed" && level === "warn"));
  expect([await channel.checkQueue("log"), await channel.checkQueue("plain")]).toMatchObject([
    { messageCount: 2 },
    { messageCount: 2 },
  ]);
});

it.for([{}, { "x-max-length-bytes": 100 * MIB }])("limits a stream queue to its tenant's size (%j)", async (size) => {
  const limits = perVhost({ vhosts: { tiny: { maxBytes: 2 * MIB } } });
  const { gateway } = await start(account("max_file: 32MB"), { ...limits, AMQP_VHOSTS: "tiny" });
  const tiny = await workIn(gateway, "tiny");
  await tiny.assertQueue("log", { arguments: { ...STREAM.arguments, ...size } });
  const stored = await burst(tiny, "log", 100, BODY_BYTES);
  expect(stored).toBeLessThan(21);
  expect(await (await workIn(gateway, "tiny")).checkQueue("log")).toMatchObject({ messageCount: stored });
  expect(await burst(await workIn(gateway, "/"), "work", 20, BODY_BYTES)).toBe(20);
});

it("deletes the waiting messages of a deleted virtual host", async () => {
  const { gateway, jsm } = await start("", { AMQP_MANAGEMENT_PORT: "0" });
  const api = new Http(managementUrl(gateway));
  await api.ask("PUT", "vhosts/shop");
  const channel = await workIn(gateway, "shop");
  await declareDelayed(channel, "later", "work");
  expect(await delayMany(channel, 1, 3_600_000)).toBe(1);
  expect(await api.ask("DELETE", "vhosts/shop")).toMatchObject({ status: 204 });
  expect((await jsm.streams.info("AMQP_DELAY@shop")).state.messages).toBe(0);
});

it("refuses a virtual host whose stream does not fit, and keeps the API working for the others", async () => {
  const limits = perVhost({ vhosts: { "*": { maxBytes: 64 * MIB } } });
  const { gateway, jsm } = await start(account("max_file: 32MB"), { ...limits, AMQP_MANAGEMENT_PORT: "0" });
  const api = new Http(managementUrl(gateway));
  const refused = { status: 507, body: { reason: expect.stringContaining("max_file") } };
  expect(await api.ask("PUT", "vhosts/large")).toMatchObject(refused);
  expect(await api.get("vhosts")).toMatchObject([{ name: "/" }]);
  await api.ask("POST", "definitions", { vhosts: [{ name: "large" }], queues: [{ vhost: "large", name: "q" }] });
  expect(await api.get("vhosts")).toHaveLength(1);
  // As after a crash during the import, which lists the virtual host before it opens it.
  await jsm.jetstream().publish("$KV.amqp.settings", JSON.stringify({ vhosts: ["large"] }));
  await expect.poll(() => api.get("vhosts")).toMatchObject([{ name: "/" }, { name: "large", state: "unavailable" }]);
  for (const path of ["overview", "queues", "connections"]) await api.get(path);
  expect(await api.ask("GET", "queues/large")).toMatchObject(refused);
  expect(await api.ask("DELETE", "vhosts/large")).toMatchObject({ status: 204 });
  expect(await api.get("vhosts")).toHaveLength(1);
});
