// Cost follows a queue's own work. These tests count NATS requests and stored messages, and bench/scaling measures
// CPU time.
import { jetstreamManager, type StreamAPI } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import type { ConfirmChannel, Message } from "amqplib";
import { afterEach, beforeEach, expect, it } from "vitest";
import {
  consume,
  declareBound,
  EXCHANGE,
  openChannel,
  orderKey,
  peekIntoQuietQueue,
  publish,
} from "../../harness/amqplib/traffic.ts";
import { type Gateway, startGateway } from "../../harness/gateways/gateway.ts";
import { startNats } from "../../harness/nats/server.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";

let gateway: Gateway;
let channel: ConfirmChannel;
let nats: NatsConnection;
let streams: StreamAPI;

const start = (url: string): Promise<Gateway> => startGateway({ env: { NATS_URL: url } });
const stored = async (): Promise<number> => (await streams.info("AMQP")).state.messages;

beforeEach(async () => {
  const { url } = await startNats();
  gateway = await start(url);
  channel = await openChannel(gateway.url);
  nats = await connect({ servers: url, noEcho: true });
  ({ streams } = await jetstreamManager(nats));
});

afterEach(async () => {
  await nats.close();
  await gateway.stop();
  await releaseAll();
});

/** Counts the messages on these subjects from now on. */
async function counter(filter: string, pattern: RegExp = /./): Promise<() => Promise<number>> {
  let count = 0;
  nats.subscribe(filter, {
    callback: (_, { subject }) => {
      if (pattern.test(subject)) count++;
    },
  });
  await nats.flush();
  return () => nats.flush().then(() => count);
}

it("a restart after a peek into a quiet queue sends no request for other queues' messages", async () => {
  await peekIntoQuietQueue(gateway.url, 10_000);
  await gateway.stop();
  const requests = await counter("$JS.>", /ACK|MSG\.GET/);
  gateway = await start(gateway.natsUrl);
  await consume(gateway.url, "errors", 2, "ack");
  expect(await requests()).toSatisfy((count: number) => count > 0 && count < 500);
});

it("get and declare count a backlog once after a bind, and stay exact", async () => {
  await declareBound(channel, "orders", "order.#");
  // The head of the stream stays, and the refunds before the bind are stored but are not in the queue.
  await declareBound(channel, "audit", "#");
  await publish(channel, 2_000, (id) => (id % 2 === 0 ? orderKey(id) : `refund.${id}`));
  await channel.bindQueue("orders", EXCHANGE, "refund.#");
  const consumers = await counter("$JS.API.CONSUMER.CREATE.>", /count/);
  expect((await channel.assertQueue("orders")).messageCount).toBe(1_000);
  const forOneCount = await consumers();
  for (let round = 0; round < 50; round++) {
    expect(await channel.get("orders", { noAck: true })).toMatchObject({ fields: { messageCount: 999 } });
    await publish(channel, 1, () => "refund.new");
    expect((await channel.assertQueue("orders")).messageCount).toBe(1_000);
  }
  expect(await consumers()).toBe(forOneCount);
});

it("gets through two gateways do not count a long queue each time", async () => {
  await declareBound(channel, "orders", "order.#");
  await publish(channel, 12_000, orderKey);
  await channel.bindQueue("orders", EXCHANGE, "refund.#");
  const second = await start(gateway.natsUrl);
  const channels = [channel, await openChannel(second.url)];
  const consumers = await counter("$JS.API.CONSUMER.CREATE.>", /count/);
  for (let taken = 1; taken <= 50; taken++)
    expect(await channels[taken % 2]?.get("orders")).toMatchObject({ fields: { messageCount: 12_000 - taken } });
  expect(await consumers()).toBeLessThan(20);
  await second.stop();
});

it("counts, redeclare, expiry and delete work without a spare consumer", async () => {
  await declareBound(channel, "short", "short");
  await declareBound(channel, "long", "long");
  await channel.assertQueue("expiring", { messageTtl: 1 });
  const limited = { ...(await streams.info("AMQP")).config, max_consumers: 3 };
  await streams.update("AMQP", limited);
  await expect((await jetstreamManager(nats)).consumers.add("AMQP", { name: "spare" })).rejects.toThrow(
    /maximum consumers/,
  );
  channel.sendToQueue("expiring", Buffer.from("a"));
  await publish(channel, 1_500, () => "long");
  await publish(channel, 30, () => "short");
  await channel.bindQueue("short", EXCHANGE, "long");
  expect((await channel.assertQueue("short")).messageCount).toBe(30);
  expect(await channel.get("short", { noAck: true })).toMatchObject({ fields: { messageCount: 29 } });
  await expect.poll(async () => (await channel.checkQueue("expiring")).messageCount).toBe(0);
  await expect((await openChannel(gateway.url)).deleteQueue("short", { ifEmpty: true })).rejects.toThrow(/406/);
  expect((await channel.deleteQueue("long")).messageCount).toBe(1_500);
});

it("a requeued backlog survives a trim without being requeued again", async () => {
  await declareBound(channel, "work", "work");
  await publish(channel, 12_000, () => "work");
  const settlements: { verb: string; sequence: string | undefined }[] = [];
  nats.subscribe("$JS.ACK.>", {
    callback: (_, message) => {
      settlements.push({ verb: message.string(), sequence: message.subject.split(".").at(-4) });
    },
  });
  await nats.flush();
  await consume(gateway.url, "work", 12_000, "requeue");
  await channel.checkQueue("work");
  const held: Message[] = [];
  await channel.prefetch(5_000);
  await channel.consume("work", (message) => message !== null && held.push(message));
  await until(() => held.length === 5_000);
  channel.ackAll();
  await expect.poll(stored).toBe(7_000);
  await until(() => held.length === 10_000);
  channel.ackAll();
  await until(() => held.length === 12_000);
  channel.ackAll();
  await expect.poll(stored).toBe(0);
  await nats.flush();
  // NAKs wait for room in `NakWindow`, so some of the first ones follow the trim.
  const requeued = settlements.filter(({ verb }) => verb === "-NAK").map(({ sequence }) => sequence);
  expect(requeued.length).toBeGreaterThan(0);
  expect(requeued.length).toBe(new Set(requeued).size);
  // Reports of progress are few.
  expect(settlements.filter(({ verb }) => !verb.startsWith("-NAK")).length).toBeLessThan(16_000);
});

it("with ids in routing keys, one compaction starts a scan that removes all but an unread queue's messages", async () => {
  await declareBound(channel, "unread", "order.*.failed");
  await declareBound(channel, "work", "order.#");
  await Promise.all([publish(channel, 30_000, orderKey), consume(gateway.url, "work", 30_000, "ack")]);
  const compactions = (): number => gateway.lines.filter(({ msg }) => msg === "compacted the stream").length;
  const before = compactions();
  await expect.poll(async () => (await stored()) === 300 || compactions() > before + 2).toBe(true);
  expect(await stored()).toBe(300);
  await consume(gateway.url, "unread", 300, "ack");
});
