/**
 * Backups of running gateways, with messages that are moved, and records that change, just before the backup reads
 * them.
 */

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { SnapshotApi } from "@amqp/admin";
import { backUp, type Job, restore, verifyArchive } from "@amqp/admin/commands";
import { drain } from "@amqp/harness/amqplib/drain.ts";
import { type BootedGateway, bootGateway } from "@amqp/harness/gateways/booted.ts";
import { startNats } from "@amqp/harness/nats/server.ts";
import { releaseAll, temporaryFolder } from "@amqp/harness/owned.ts";
import { PATIENCE, until } from "@amqp/harness/patience.ts";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect, headers } from "@nats-io/transport-node";
import amqp, { type ConfirmChannel } from "amqplib";
import { afterAll, expect, it, onTestFinished } from "vitest";

afterAll(releaseAll);

async function createSite(folder = join(temporaryFolder("backup"), "archive")) {
  const { url } = await startNats();
  const connection = await connect({ servers: url });
  onTestFinished(() => connection.close());
  const api = new SnapshotApi(connection, undefined);
  const job: Job = { api, folder, stream: "AMQP", bucket: "amqp", signal: new AbortController().signal, progress() {} };
  const start = async (): Promise<{ gateway: BootedGateway; channel: ConfirmChannel }> => {
    const gateway = await bootGateway({ env: { NATS_URL: url, AMQP_PROFILE: "rabbitmq" } });
    const client = await amqp.connect(gateway.url);
    onTestFinished(() => client.close().finally(() => gateway.stop()));
    return { gateway, channel: await client.createConfirmChannel() };
  };
  const beforeRead = (act: (stream: string) => Promise<void>): void => {
    const read = api.readBatch.bind(api);
    api.readBatch = (stream, after) => act(stream).then(() => read(stream, after));
  };
  const untilEmpty = (stream: string) => until(async () => (await api.stream(stream).find())?.state.messages === 0);
  return { job, connection, streams: (await jetstreamManager(connection)).streams, start, beforeRead, untilEmpty };
}

async function restored({ folder }: Job) {
  const target = await createSite(folder);
  await restore(target.job, await verifyArchive(folder), 1);
  return target;
}

it("keeps a message that moves to the other stream before each read", async () => {
  const source = await createSite();
  const { channel } = await source.start();
  await channel.assertQueue("work");
  // Like the stream of delayed messages, but the test decides when its message is due.
  const side = "AMQP_SIDE";
  const metadata = { "amqp-stream": "AMQP", "amqp-bucket": "amqp" };
  await source.streams.add({ name: side, subjects: ["side"], allow_direct: true, allow_msg_schedules: true, metadata });
  await source.connection.request("side", "moving");
  let moves = 0;
  source.beforeRead(async (stream) => {
    if (moves >= 4 || stream !== (moves % 2 === 0 ? side : "AMQP")) return;
    if (moves++ % 2 === 0) {
      channel.sendToQueue("work", Buffer.from("moving"));
      await channel.waitForConfirms();
      await source.streams.purge(side);
    } else {
      await source.connection.request("side", "moving");
      await channel.purgeQueue("work");
      await source.untilEmpty("AMQP");
    }
  });
  await backUp(source.job);
  expect(moves).toBe(4);
  const target = await restored(source.job);
  expect((await target.streams.getMessage(side, { last_by_subj: "side" }))?.string()).toBe("moving");
});

it.each([
  ["quorum", true],
  ["quorum", false],
  ["classic", true],
  ["classic", false],
])("agrees with a topology that changes, with a %s queue and allow_direct %s", async (type, isDirect) => {
  const source = await createSite();
  const { channel } = await source.start();
  const typed = { arguments: { "x-queue-type": type } };
  await channel.assertQueue("work", { ...typed, deadLetterExchange: "", deadLetterRoutingKey: "dead" });
  await channel.assertQueue("deleted", typed);
  // The held message keeps the trim from the rejected one, however long the backup takes.
  for (const body of ["acknowledged", "held", "rejected", "ready"]) channel.sendToQueue("work", Buffer.from(body));
  channel.sendToQueue("deleted", Buffer.from("deleted"));
  await channel.waitForConfirms();
  const take = () => until(() => channel.get("work"));
  const [acknowledged, , rejected] = [await take(), await take(), await take()];
  channel.ack(acknowledged);
  const checkpoint = () => source.streams.getMessage("AMQP", { last_by_subj: "amqp.$pos.work" });
  if (type === "classic") await until(checkpoint);
  // The trim would remove a message that no queue holds.
  await channel.bindQueue("work", "amq.topic", "#");
  const odd = headers();
  for (const value of ["a", "b"]) odd.append("Nats-Stream", value);
  await source.connection.request("amqp.amq=2Etopic.ü", "native", { headers: odd, timeout: PATIENCE });
  await source.streams.update("AMQP", { allow_direct: isDirect });
  const native = await source.streams.getMessage("AMQP", { last_by_subj: "amqp.amq=2Etopic.ü" });

  // After the bucket and the consumers have been read.
  const { api } = source.job;
  const readConsumers = api.durableConsumers.bind(api);
  api.durableConsumers = async (stream) => {
    const consumers = await readConsumers(stream);
    if (stream !== "AMQP") return consumers;
    await channel.deleteQueue("deleted");
    await channel.assertQueue("dead");
    await channel.assertQueue("log", { arguments: { "x-queue-type": "stream" } });
    channel.sendToQueue("log", Buffer.from("logged"));
    channel.reject(rejected, false);
    await channel.waitForConfirms();
    await until(async () => (await channel.checkQueue("dead")).messageCount === 1);
    return consumers;
  };
  const { streams } = await backUp(source.job);
  expect(readdirSync(source.job.folder)).toHaveLength(streams.length + 2);
  expect(readFileSync(join(source.job.folder, ".gitignore"), "utf8")).toMatch(/^\*$/m);
  expect(streams.map(({ state, consumers }) => [state.messages, consumers])).toEqual([
    [expect.any(Number), type === "classic" ? [] : ["work"]],
    [expect.any(Number), []],
    [1, []],
  ]);

  const target = await restored(source.job);
  const copy = await target.streams.getMessage("AMQP", { seq: native?.seq ?? 0 });
  expect(copy).toMatchObject({ subject: native?.subject, timestamp: native?.timestamp, header: native?.header });
  expect((await target.streams.info("AMQP")).state.bytes).toBe(streams[0]?.state.bytes);
  const { channel: after } = await target.start();
  expect(await drain(after, "work")).toEqual(["held", "rejected", "ready", "native"]);
  expect(await drain(after, "dead")).toEqual(["rejected"]);
  await expect(after.on("error", () => undefined).checkQueue("deleted")).rejects.toThrow("404");
});

it("leaves out replaced records, and makes room for messages that were deleted after they were read", async () => {
  const source = await createSite();
  await source.start();
  const metadata = { "amqp-stream": "AMQP", "amqp-bucket": "amqp" };
  const config = { allow_direct: true, allow_msg_schedules: true, max_bytes: 3_000, metadata };
  await source.streams.add({ name: "AMQP_SIDE", subjects: ["side.*"], ...config });
  const store = (subject: string, body: string, header?: [string, string]) => {
    const block = headers();
    if (header !== undefined) block.set(...header);
    return source.connection.request(subject, body, { headers: block, timeout: PATIENCE });
  };
  await store("side.first", "first");
  await store("side.record", "old");
  await store("side.settled", "x".repeat(2_000));
  await store("$KV.amqp.key", "old value");
  const { api } = source.job;
  const readConsumers = api.durableConsumers.bind(api);
  api.durableConsumers = async (stream) => {
    if (stream !== "AMQP") return await readConsumers(stream);
    await source.streams.purge("AMQP_SIDE", { filter: "side.settled" });
    await store("side.new", "x".repeat(2_000));
    await store("side.record", "new", ["Nats-Rollup", "sub"]);
    await store("$KV.amqp.key", "new value");
    return await readConsumers(stream);
  };
  await backUp(source.job);
  expect(readFileSync(join(source.job.folder, "KV_amqp.snapshot"), "latin1").match(/... value/g)).toEqual([
    "new value",
  ]);
  const { state } = await (await restored(source.job)).streams.info("AMQP_SIDE", { subjects_filter: ">" });
  expect(state.subjects).toEqual({ "side.first": 1, "side.record": 1, "side.settled": 1, "side.new": 1 });
});
