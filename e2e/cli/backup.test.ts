// Backup and restore of a deployment. BACKUP_TEST_MIB=1024 moves a gibibyte.
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { cpSync, existsSync, readFileSync, rmSync, truncateSync, watch, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ServiceBusAdministrationClient, ServiceBusClient } from "@azure/service-bus";
import amqp from "amqplib";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { startProxy } from "../harness/faults/proxy.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { type Ran, runCommand, start } from "../harness/gateways/command.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { inLongRun } from "../harness/long-run.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { connectionString } from "../harness/servicebus/entity-file.ts";

// The default exceeds the flow control window of a snapshot, 8 MiB.
const MIB = Number(process.env.BACKUP_TEST_MIB ?? 12);
const BODY_BYTES = 16 * 1024;
const SETTINGS = { AMQP_SERVICEBUS: "1", AMQP_VHOSTS: "shop" };
const folder = temporaryFolder("backup");
const archive = join(folder, "archive");
const liveArchive = join(folder, "live");
/** The digests of the unacknowledged messages of the queue `work`. */
const expected: string[] = [];

const digest = (body: Buffer): string => createHash("sha256").update(body).digest("hex");
const run = (...args: string[]): Promise<Ran> => runCommand(args, { NATS_SERVER_BIN: process.env.NATS_SERVER_BIN });
const manifestOf = (path: string) => JSON.parse(readFileSync(join(path, "manifest.json"), "utf8")).manifest;
const DONE = { code: 0, err: "" };
const refused = (text: string): object => ({ code: 1, err: expect.stringContaining(text) });

beforeAll(async () => {
  const dataDir = join(folder, "source");
  const gateway = await bootGateway({ dataDir, env: SETTINGS });
  const connection = await amqp.connect(gateway.url);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue("work");
  await channel.bindQueue("work", "amq.topic", "order.*");
  for (let index = 0; index < (MIB * 2 ** 20) / BODY_BYTES; index++) {
    const body = randomBytes(index === 20 ? 2 ** 21 : BODY_BYTES);
    expected.push(digest(body));
    channel.publish("amq.topic", "order.new", body, { persistent: true });
    if (index % 256 === 0) await channel.waitForConfirms();
  }
  await channel.waitForConfirms();
  await channel.assertQueue("late");
  await channel.bindQueue("late", "amq.topic", "order.*");
  for (let index = 0; index < 10; index++) {
    const message = await channel.get("work");
    if (message === false) throw new Error("the queue is empty");
    if (index % 2 === 1) continue;
    channel.ack(message);
    expected.splice(expected.indexOf(digest(message.content)), 1);
  }
  await channel.close();
  await connection.close();

  const shop = await amqp.connect(`${gateway.url}/shop`);
  const shopChannel = await shop.createConfirmChannel();
  await shopChannel.assertQueue("work");
  shopChannel.sendToQueue("work", Buffer.from("shop"));
  await shopChannel.waitForConfirms();
  await shop.close();

  await new ServiceBusAdministrationClient(connectionString(gateway.port)).createQueue("orders");
  const client = new ServiceBusClient(connectionString(gateway.port));
  const [sender, receiver] = [client.createSender("orders"), client.createReceiver("orders")];
  await sender.sendMessages({ body: "dead" });
  for (const message of await receiver.receiveMessages(1)) await receiver.deadLetterMessage(message);
  await sender.sendMessages({ body: "active" });
  await sender.scheduleMessages({ body: "scheduled" }, new Date(Date.now() + 86_400_000));
  await client.close();

  expect(await run("backup", liveArchive, "--data-dir", dataDir)).toMatchObject(DONE);
  await gateway.stop();
  expect(await run("backup", archive, "--data-dir", dataDir)).toMatchObject(DONE);
});
afterAll(releaseAll);

async function expectAllMessages(gateway: BootedGateway): Promise<void> {
  const connection = await amqp.connect(gateway.url);
  const channel = await connection.createConfirmChannel();
  const last = Buffer.from("after the restore");
  channel.publish("amq.topic", "order.new", last);
  await channel.waitForConfirms();
  await expect
    .poll(() => channel.get("late", { noAck: true }).then((got) => got && digest(got.content)))
    .toBe(digest(last));
  const received: string[] = [];
  await channel.prefetch(200);
  await channel.consume("work", (message) => {
    if (message === null) return;
    received.push(digest(message.content));
    channel.ack(message);
  });
  await expect.poll(() => received.length).toBeGreaterThan(expected.length);
  expect(received.toSorted()).toEqual([...expected, digest(last)].sort());
  await channel.close();
  await connection.close();

  const shop = await amqp.connect(`${gateway.url}/shop`);
  const shopChannel = await shop.createChannel();
  await expect.poll(() => shopChannel.get("work")).toMatchObject({ content: Buffer.from("shop") });
  await shop.close();

  const client = new ServiceBusClient(connectionString(gateway.port));
  const receiver = client.createReceiver("orders");
  expect((await receiver.peekMessages(5)).map(({ body }) => body)).toEqual(["active", "scheduled"]);
  expect((await receiver.receiveMessages(1))[0]?.body).toBe("active");
  const deadLetters = client.createReceiver("orders", { subQueueType: "deadLetter" });
  expect((await deadLetters.receiveMessages(1))[0]?.body).toBe("dead");
  await client.close();
}

it("moves every message from the embedded server to three servers", async () => {
  const cluster = await NatsCluster.start({ conf: "max_payload: 8MB" });
  onTestFinished(() => cluster.stop());
  expect(await run("restore", archive, "--nats-url", cluster.urls, "--stream-replicas", "3")).toMatchObject(DONE);
  const { streams } = manifestOf(archive);
  for (const server of cluster.servers) expect((await server.copy("AMQP")).messages).toBe(streams[0]?.state.messages);
  for (const name of ["AMQP", "KV_amqp", "AMQP_SB"])
    await expect.poll(() => cluster.stream(name)).toMatchObject({ replicas: 3 });
  expect(await run("restore", archive, "--nats-url", cluster.urls)).toMatchObject(refused("already has AMQP, KV_amqp"));
  const gateway = await bootGateway({ env: { ...SETTINGS, NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3" } });
  await expectAllMessages(gateway);
  await gateway.stop();

  const [back, dataDir] = [join(folder, "back"), join(folder, "back-data")];
  expect(await run("backup", back, "--nats-url", cluster.urls)).toMatchObject(DONE);
  expect(await run("restore", back, "--data-dir", dataDir)).toMatchObject(DONE);
  const single = await bootGateway({ dataDir, env: SETTINGS });
  expect((await run("consume", "work", "-n", "1", "--vhost", "shop", "--data-dir", dataDir)).out).toContain("\nshop\n");
  await single.stop();
});

it("restores the backup of a running gateway", async () => {
  const dataDir = join(folder, "live-data");
  expect(await run("restore", liveArchive, "--data-dir", dataDir)).toMatchObject(DONE);
  const gateway = await bootGateway({ dataDir, env: SETTINGS });
  await expectAllMessages(gateway);
  await gateway.stop();
});

it.for([{}, ...inLongRun({ AMQP_STREAM_PER_VHOST: "1" })])(
  "a restore brings no discarded message back, with %j",
  async (more) => {
    const env = { AMQP_PROFILE: "rabbitmq", AMQP_VHOSTS: "shop", ...more };
    const [saved, dataDir] = [join(temporaryFolder("backup"), "saved"), temporaryFolder("restored")];
    const source = await bootGateway({ env });
    const open = async ({ port }: BootedGateway) =>
      channelOf(await login(port, { user: "a", password: "a", vhost: "shop" }));
    const channel = await open(source);
    const texts = Array.from({ length: 100 }, (_, index) => `${index}`);
    const place = ["--vhost", "shop", "--data-dir", source.dataDir];
    for (const type of ["classic", "quorum"]) {
      await channel.assertQueue(type, { arguments: { "x-queue-type": type } });
      for (const text of texts) await publish(channel, "", type, text);
      const { out } = await run("queue", "peek", type, "--json", "-n", "100", ...place);
      const sequences = [...out.matchAll(/"sequence": ?(\d+)/g)]
        .map(([, each]) => each)
        .filter((_, at) => at % 5 === 4);
      expect(await run("queue", "discard", type, "--sequence", sequences.join(), ...place)).toMatchObject({ code: 0 });
    }
    // A classic queue stores its checkpoint in the background, and a count waits for that.
    expect((await channel.checkQueue("classic")).messageCount).toBe(80);
    expect(await run("backup", saved, "--data-dir", source.dataDir)).toMatchObject(DONE);
    await source.stop();
    expect(await run("restore", saved, "--data-dir", dataDir)).toMatchObject(DONE);
    const restored = await bootGateway({ dataDir, env });
    const reading = await open(restored);
    for (const type of ["classic", "quorum"])
      expect(await drain(reading, type), type).toEqual(texts.filter((_, at) => at % 5 !== 4));
    await restored.stop();
  },
);

it.each(["max_file: 4GB, max_bytes_required: true", ...inLongRun("max_consumers: 1000")])(
  "restores into an account with %s",
  async (limit) => {
    const account = `accounts { A { jetstream { ${limit} }, users: [{ user: a, password: a }] } }`;
    const nats = await startNats({ conf: `max_payload: 8MB\n${account}\nno_auth_user: a` });
    expect(await run("restore", archive, "--nats-url", nats.url)).toMatchObject(DONE);
    const gateway = await bootGateway({ env: { ...SETTINGS, NATS_URL: nats.url } });
    await expectAllMessages(gateway);
    await gateway.stop();
    await nats.stop();
  },
);

it("restores the users of a killed gateway", async () => {
  const [source, target, users] = [join(folder, "killed"), join(folder, "new"), join(folder, "users")];
  const env = { AMQP_USER: "admin:change-me" };
  const gateway = await startGateway({ dataDir: source, env });
  expect(await run("user", "set", "reader", "--password", "secret", "--data-dir", source)).toMatchObject(DONE);
  expect(await run("user", "grant", "reader", "--read", ".*", "--data-dir", source)).toMatchObject(DONE);
  await gateway.crash();
  expect(await run("backup", users, "--data-dir", source)).toMatchObject({ code: 0 });
  expect(manifestOf(users)).toMatchObject({ hasUsers: true });
  expect(await run("restore", users, "--data-dir", target)).toMatchObject(DONE);
  const restored = await bootGateway({ dataDir: target, env });
  await (await amqp.connect(`amqp://reader:secret@127.0.0.1:${restored.port}`)).close();
  await expect(amqp.connect(`amqp://reader:wrong@127.0.0.1:${restored.port}`)).rejects.toThrow("403");
  await restored.stop();
});

it("a backup whose terminal is closed removes its folder", async () => {
  const gateway = await bootGateway();
  const url = new URL(gateway.natsUrl);
  // The command's requests pass through this process, so it cannot finish before the signal is sent.
  const proxy = await startProxy(url.hostname, Number(url.port));
  onTestFinished(() => proxy.close());
  url.port = `${proxy.port}`;
  const parent = temporaryFolder("backup");
  const watcher = watch(parent);
  onTestFinished(() => watcher.close());
  const command = start(["backup", join(parent, "saved"), "--nats-url", url.href]);
  await Promise.race([once(watcher, "change"), command.end]);
  command.kill("SIGHUP");
  expect(await command.end).toMatchObject(refused("interrupted by SIGHUP"));
  expect(existsSync(join(parent, "saved"))).toBe(false);
  await gateway.stop();
});

it("refuses the folder of a killed backup as interrupted", async () => {
  const copy = join(folder, "killed");
  cpSync(archive, copy, { recursive: true });
  rmSync(join(copy, "manifest.json"));
  expect(await run("restore", copy, "--data-dir", join(folder, "untouched"))).toMatchObject(refused("interrupted"));
});

it.each<[string, (path: string) => void]>([
  ["AMQP_SB.snapshot", (path) => truncateSync(path, 100)],
  ["KV_amqp.snapshot", (path) => rmSync(path)],
  ["manifest.json", (path) => writeFileSync(path, readFileSync(path, "utf8").replace('"max_age": 0', '"max_age": 1'))],
])("refuses a damaged %s before anything changes", async (file, damage) => {
  const [copy, dataDir] = [join(folder, `damaged-${file[0]}`), join(folder, "untouched")];
  cpSync(archive, copy, { recursive: true });
  damage(join(copy, file));
  expect(await run("restore", copy, "--data-dir", dataDir)).toMatchObject(refused(file));
  expect(existsSync(dataDir)).toBe(false);
});

it("a restore waits for a server that is offline for a moment", async () => {
  const cluster = await NatsCluster.start({ conf: "max_payload: 8MB" });
  onTestFinished(() => cluster.stop());
  await cluster.healthy();
  const leader = await cluster.servers[0]?.metaLeader();
  const away = cluster.servers.find(({ name }) => name !== leader) ?? expect.unreachable();
  const { url } = cluster.server(`${leader}`);
  await cluster.observeFrom(cluster.server(`${leader}`));
  await away.kill("SIGTERM");
  const refused = cluster.connection.subscribe("$JS.API.STREAM.RESTORE.*", { max: 1 });
  const restoring = run("restore", archive, "--nats-url", url, "--stream-replicas", "3");
  await Array.fromAsync(refused);
  await away.start();
  expect(await restoring).toMatchObject(DONE);
});
