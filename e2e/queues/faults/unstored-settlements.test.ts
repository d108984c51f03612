// A settled message that is still in the stream is not in its queue, and an answer vouches only for settlements that
// are stored.
import { join } from "node:path";
import { connect } from "@nats-io/transport-node";
import type { ConfirmChannel, ConsumeMessage } from "amqplib";
import { afterAll, expect, it, onTestFinished } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { channelOf, closing, login } from "../../harness/amqplib/logins.ts";
import { startProxy } from "../../harness/faults/proxy.ts";
import { type BootOptions, bootGateway } from "../../harness/gateways/booted.ts";
import { start } from "../../harness/gateways/command.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { inLongRun } from "../../harness/long-run.ts";
import { startNats } from "../../harness/nats/server.ts";
import { releaseAll, temporaryFolder } from "../../harness/owned.ts";

afterAll(releaseAll);

const QUORUM = { "x-queue-type": "quorum" };

async function open({ env, ...options }: BootOptions) {
  const gateway = await bootGateway({
    ...options,
    env: { AMQP_PROFILE: "rabbitmq", ...env },
    args: ["--management-port", "0"],
  });
  onTestFinished(() => gateway.stop());
  const connection = await login(gateway.port, { user: "guest", password: "guest" });
  const stop = () =>
    connection
      .close()
      .catch(() => undefined)
      .then(gateway.stop);
  return { ...gateway, stop, connection, channel: await channelOf(connection) };
}

async function declare(channel: ConfirmChannel, queues: Record<string, object>) {
  for (const [name, args] of Object.entries(queues)) {
    await channel.assertQueue(name, { arguments: args });
    await channel.bindQueue(name, "amq.fanout", "");
  }
}

async function fill(channel: ConfirmChannel, count: number) {
  for (let index = 0; index < count; index++) {
    channel.publish("amq.fanout", "", Buffer.from(`${index}`));
    if (index % 400 === 0) await channel.waitForConfirms();
  }
  await channel.waitForConfirms();
}

/** Subscribes, and acknowledges the messages that `isHeld` does not name. */
async function work(channel: ConfirmChannel, queue: string, isHeld: (index: number) => boolean) {
  const received: ConsumeMessage[] = [];
  await channel.consume(queue, (message) => {
    if (message !== null && !isHeld(received.push(message) - 1)) channel.ack(message);
  });
  return { received, until: (count: number) => expect.poll(() => received.length).toBe(count) };
}

const count = async (channel: ConfirmChannel, queue: string) => (await channel.checkQueue(queue)).messageCount;

it("after a restart, the messages that were settled behind 12,000 held ones count nowhere", async () => {
  const dataDir = temporaryFolder("settled");
  const first = await open({ dataDir });
  const limit = { "x-max-length": 13_000 };
  const queues = { drops: limit, rejects: { ...limit, "x-overflow": "reject-publish" } };
  await declare(first.channel, { ...queues, unread: {} });
  const workers = await Promise.all(
    Object.keys(queues).map((name) => work(first.channel, name, (index) => index < 12_000)),
  );
  await fill(first.channel, 16_000);
  for (const worker of workers) await worker.until(16_000);
  await count(first.channel, "drops");
  await first.stop();

  const second = await open({ dataDir });
  const { channel } = second;
  expect([await count(channel, "drops"), await count(channel, "rejects")]).toEqual([12_000, 12_000]);
  const http = new Http(managementUrl(second));
  const listed = async () => (await http.ask("GET", "queues")).body.map((each: { messages: number }) => each.messages);
  await expect.poll(listed).toEqual([12_000, 12_000, 16_000]);
  await fill(channel, 1);
  const head = await channel.get("drops");
  expect(head && [`${head.content}`, head.fields.messageCount]).toEqual(["0", 12_000]);
  expect((await channel.purgeQueue("rejects")).messageCount).toBe(12_001);
});

it.for([1_100, ...inLongRun(500)])(
  "the repeats of a restored quorum queue push out no held message under a limit of %i",
  async (limit) => {
    const [source, archive, target] = ["source", "archive", "target"].map((name) =>
      join(temporaryFolder("settled"), name),
    );
    const first = await open({ dataDir: `${source}` });
    await declare(first.channel, { q: { ...QUORUM, "x-max-length": limit }, unread: {} });
    const worker = await work(first.channel, "q", (index) => index < 5);
    await fill(first.channel, limit + 300);
    await worker.until(limit + 300);
    await count(first.channel, "q");
    expect(await start(["backup", `${archive}`, "--data-dir", `${source}`]).end).toMatchObject({ code: 0 });
    expect(await start(["restore", `${archive}`, "--data-dir", `${target}`]).end).toMatchObject({ code: 0 });
    const restored = await open({ dataDir: `${target}` });
    await count(restored.channel, "q");
    await restored.stop();

    const { channel } = await open({ dataDir: `${target}` });
    const head = await channel.get("q");
    expect(head && `${head.content}`).toBe("0");
    await fill(channel, limit);
    await fill(channel, 1);
    expect(await count(channel, "q")).toBe(limit);
  },
);

/** A NATS application uses up the reserve that checkpoints have in a full stream. */
async function fullSite() {
  const nats = await startNats();
  onTestFinished(() => nats.stop());
  const env = { NATS_URL: nats.url, AMQP_STREAM_MAX_BYTES: "2000000" };
  const first = await open({ env });
  await declare(first.channel, { acked: {}, purged: {}, stopped: {}, unread: {} });
  await fill(first.channel, 300);
  const native = await connect({ servers: nats.url });
  for (const size of [100_000, 2_000, 0])
    while (!(await native.request("amqp._.unread", Buffer.alloc(size))).string().includes("error"));
  await native.close();
  const restart = async () => {
    await first.stop();
    await nats.kill("SIGTERM");
    await nats.restart();
    return await open({ env });
  };
  return { ...first, restart };
}

it("on a full stream, a restart undoes no acknowledgement and no purge", async () => {
  const { channel, restart } = await fullSite();
  await (await work(channel, "acked", (index) => index === 7)).until(300);
  expect(await count(channel, "acked")).toBe(0);
  expect((await channel.purgeQueue("purged")).messageCount).toBe(300);
  await (await work(channel, "stopped", () => false)).until(300);
  await channel.close();
  const { channel: next } = await restart();
  expect([await drain(next, "acked"), await drain(next, "purged"), await drain(next, "stopped")]).toEqual([
    ["7"],
    [],
    [],
  ]);
});

it("a passive declare fails behind acknowledgements that fit nowhere, and the queue still drains", async () => {
  const { channel, connection, port } = await fullSite();
  await (await work(channel, "acked", (index) => index % 2 === 0)).until(300);
  const closed = closing(connection);
  await expect(count(channel, "acked")).rejects.toThrow();
  expect((await closed).message).toContain("no room to store the acknowledgements");
  const next = await channelOf(await login(port, { user: "guest", password: "guest" }));
  await expect.poll(() => count(next, "acked")).toBe(150);
  await (await work(next, "acked", () => false)).until(150);
  expect(await count(next, "acked")).toBe(0);
});

it("a passive declare does not vouch for acknowledgements of messages that another gateway has requeued", async () => {
  const nats = await startNats();
  onTestFinished(() => nats.stop());
  const proxy = await startProxy("127.0.0.1", Number(new URL(nats.url).port));
  onTestFinished(() => proxy.close());
  const other = await open({ env: { NATS_URL: nats.url } });
  const away = await open({ env: { NATS_URL: `nats://127.0.0.1:${proxy.port}` } });
  await declare(other.channel, { early: {}, late: QUORUM });
  await fill(other.channel, 20);
  const clients = [];
  for (const queue of ["early", "late"]) {
    const connection = await login(away.port, { user: "guest", password: "guest" });
    const channel = await channelOf(connection);
    const { received, until } = await work(channel, queue, () => true);
    await until(20);
    clients.push({
      queue,
      channel,
      closed: closing(connection),
      ack: () => channel.ack(received[19] as ConsumeMessage, true),
    });
  }
  proxy.stall(["to-server", "to-client"]);
  for (const { queue } of clients) await expect.poll(() => count(other.channel, queue)).toBe(20);
  clients[0]?.ack();
  proxy.stall([]);
  await expect.poll(() => away.lines.map(({ msg }) => msg)).toContain("this gateway has a lease again");
  clients[1]?.ack();
  for (const { queue, channel, closed } of clients) {
    await expect(count(channel, queue)).rejects.toThrow();
    expect((await closed).message).toContain("its deliveries may have gone to other clients");
  }
  await expect.poll(() => count(away.channel, "late")).toBe(20);
});
