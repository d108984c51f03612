// Power cuts right after a synced message was copied and its original deleted, by the gateway or by nats-server itself.
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect as connectNats } from "@nats-io/transport-node";
import amqplib from "amqplib";
import { afterEach, expect, it, type TestContext } from "vitest";
import { mountDisk, whyNoDisk } from "../harness/faults/power-cut.ts";
import { BIN, type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { numbered } from "../harness/raw-load.ts";
import { connect, connectionString, entityFile } from "../harness/servicebus/namespace.ts";

const TEXTS = numbered("message", 100);
const DELAY_MS = 3_000;

afterEach(releaseAll);

async function start({ skip }: TestContext) {
  const reason = await whyNoDisk();
  skip(reason !== undefined, reason);
  const disk = await mountDisk(["noauto_da_alloc"]);
  const env = { AMQP_PROFILE: "rabbitmq", AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "jobs" }]) };
  const gateway = await startGateway({ dataDir: disk.path, env });
  // The tests suspend the gateway, and with it the relay on its NATS port, so they use nats-server's own port.
  const ports = readdirSync(disk.path).find((name) => name.endsWith(".ports")) ?? "";
  const servers = JSON.parse(readFileSync(join(disk.path, ports), "utf8")).nats;
  const nats = await connectNats({ servers, reconnect: false });
  const blocksOf = (stream: string): string[] => {
    const folder = join(disk.path, "jetstream", "$G", "streams", stream, "msgs");
    return readdirSync(folder).flatMap((name) =>
      name.endsWith(".blk") ? `${name} ${statSync(join(folder, name), { throwIfNoEntry: false })?.ino}` : [],
    );
  };
  const cutPower = async (): Promise<Gateway> => {
    await disk.commitJournal();
    await gateway.crash();
    await disk.cutPower();
    return await startGateway({ dataDir: disk.path, env });
  };
  return { disk, gateway, manager: await jetstreamManager(nats), channel: await open(gateway), blocksOf, cutPower };
}

async function open({ url }: Gateway): Promise<amqplib.ConfirmChannel> {
  const connection = await amqplib.connect(url);
  connection.on("error", () => undefined);
  return await connection.createConfirmChannel();
}

async function expectAll(gateway: Gateway, queue: string): Promise<void> {
  const missing = new Set(TEXTS);
  const channel = await open(gateway);
  await channel.consume(queue, (message) => missing.delete(String(message?.content)), { noAck: true });
  await expect.poll(() => missing.size, { message: `missing in ${queue}` }).toBe(0);
}

it("keeps delayed messages and dead letters that the gateway has just moved", async (context) => {
  const { disk, gateway, manager, channel, cutPower } = await start(context);
  await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
  for (const queue of ["due", "dead"]) await channel.assertQueue(queue);
  await channel.bindQueue("due", "later", "");
  await channel.assertQueue("expiring", { messageTtl: DELAY_MS, deadLetterExchange: "", deadLetterRoutingKey: "dead" });
  for (const text of TEXTS) {
    channel.publish("later", "", Buffer.from(text), { persistent: true, headers: { "x-delay": DELAY_MS } });
    channel.sendToQueue("expiring", Buffer.from(text), { persistent: true });
  }
  await channel.waitForConfirms();
  await disk.sync();
  await until(async () => (await channel.checkQueue("dead")).messageCount === TEXTS.length);
  await until(async () => (await manager.streams.info("AMQP_DELAY")).state.messages === 0);
  const again = await cutPower();
  await expectAll(again, "due");
  await expectAll(again, "dead");
  expect(gateway.lines.filter(({ level }) => level === "error")).toEqual([]);
});

it("keeps schedules whose block nats-server deleted before their copies were synced", async (context) => {
  const { disk, gateway, manager, channel, blocksOf, cutPower } = await start(context);
  await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
  await channel.assertQueue("due");
  await channel.bindQueue("due", "later", "");
  const sender = connect(connectionString(gateway.port)).createSender("jobs");
  await sender.sendMessages({ body: "connected" });
  // More than two blocks in each stream, so that one holds nothing but schedules.
  const padding = "x".repeat(200_000);
  // All schedules must be stored before the first is due, also on a busy machine, or copies share their blocks.
  const dueAt = Date.now() + 5 * DELAY_MS;
  for (const text of TEXTS) {
    const headers = { "x-delay": dueAt - Date.now() };
    channel.publish("later", "", Buffer.from(text.padEnd(padding.length)), { persistent: true, headers });
  }
  const scheduled = TEXTS.map((messageId) =>
    sender.sendMessages({ messageId, body: padding, scheduledEnqueueTimeUtc: new Date(dueAt) }),
  );
  await Promise.all([channel.waitForConfirms(), ...scheduled]);
  await disk.sync();
  // Only nats-server acts from here on.
  process.kill(gateway.pid, "SIGSTOP");
  const before = ["AMQP_DELAY", "AMQP_SB"].map((stream) => [stream, blocksOf(stream)] as const);
  const schedules = async (stream: string, filter: string) =>
    (await manager.streams.info(stream, { subjects_filter: filter })).state.subjects;
  await until(async () => (await schedules("AMQP_DELAY", "amqp-d.*.at.*")) === undefined);
  await until(async () => (await schedules("AMQP_SB", "amqp-sb.jobs.m.scheduled.*")) === undefined);
  // A block that also holds a tombstone stays, so it is not known which ones are deleted.
  for (const [stream, blocks] of before) await until(() => blocks.some((block) => !blocksOf(stream).includes(block)));

  const again = await cutPower();
  const [delayed, missing] = [new Set(TEXTS), new Set<unknown>(TEXTS)];
  await (await open(again)).consume("due", (message) => delayed.delete(String(message?.content).trim()), {
    noAck: true,
  });
  const receiver = connect(connectionString(again.port)).createReceiver("jobs", { receiveMode: "receiveAndDelete" });
  const receiveMissing = async (): Promise<number> => {
    for (const { messageId } of await receiver.receiveMessages(100, { maxWaitTimeInMs: 200 }))
      missing.delete(messageId);
    return missing.size + delayed.size;
  };
  await expect.poll(receiveMissing).toBe(0);
  await receiver.close();
});

it("keeps the messages of a block that a trim has replaced by an unsynced file", async (context) => {
  const { disk, gateway, manager, channel, blocksOf, cutPower } = await start(context);
  for (const queue of ["consumed", "waiting"]) await channel.assertQueue(queue);
  for (let count = 0; count < 30; count++) channel.sendToQueue("consumed", Buffer.alloc(100_000));
  for (const text of TEXTS) channel.sendToQueue("waiting", Buffer.from(text), { persistent: true });
  await channel.waitForConfirms();
  await disk.sync();
  const before = blocksOf("AMQP");
  // The gateway's trim, at a moment when the gateway cannot sync its result.
  process.kill(gateway.pid, "SIGSTOP");
  await manager.streams.purge("AMQP", { seq: 31 });
  expect(blocksOf("AMQP")).not.toEqual(before);
  await expectAll(await cutPower(), "waiting");
});

it("keeps a backup and a restored store once their commands have reported success", async (context) => {
  const { disk, gateway, channel } = await start(context);
  await channel.assertQueue("saved");
  for (const text of TEXTS) channel.sendToQueue("saved", Buffer.from(text), { persistent: true });
  await channel.waitForConfirms();
  await gateway.stop();
  const [backup, restored] = [join(disk.path, "..", "backup"), join(disk.path, "..", "restored")];
  for (const [command, dataDir] of [
    ["backup", disk.path],
    ["restore", restored],
  ] as const) {
    execFileSync(process.execPath, [BIN, command, backup, "--data-dir", dataDir], { stdio: "ignore" });
    await disk.cutPower();
  }
  await expectAll(await startGateway({ dataDir: restored, env: { AMQP_PROFILE: "rabbitmq" } }), "saved");
});
