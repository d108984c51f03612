// Due messages arrive after full storage, push out no waiting ones, and do not wait behind a full queue.
import { setTimeout as sleep } from "node:timers/promises";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect as connectNats } from "@nats-io/transport-node";
import type { ConfirmChannel } from "amqplib";
import { expect, it, onTestFinished } from "vitest";
import { NatsTap } from "../../harness/nats/tap.ts";
import { until } from "../../harness/patience.ts";
import { connect, connectionString } from "../../harness/servicebus/namespace.ts";
import { account, burst, channelOn, consume, gateway, logOf, MIB, server } from "../../harness/sites/site.ts";

const PROFILE = { AMQP_PROFILE: "rabbitmq" };

async function declareDelayed(channel: ConfirmChannel, queue: string, args: object = {}): Promise<void> {
  await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "direct" } });
  await channel.assertQueue(queue, { arguments: args });
  await channel.bindQueue(queue, "later", queue);
}

/** Resolves to whether the message was confirmed. */
function delay(channel: ConfirmChannel, key: string, bytes: number, delayMs: number): Promise<boolean> {
  const options = { persistent: true, headers: { "x-delay": delayMs } };
  return new Promise((resolve) =>
    channel.publish("later", key, Buffer.alloc(bytes), options, (error) => resolve(!error)),
  );
}

const countOf = async (channel: ConfirmChannel, queue: string): Promise<number> =>
  (await channel.checkQueue(queue)).messageCount;

it("delivers delayed and scheduled messages once each, after the account was full at their time", async () => {
  const { url } = await server(account("max_file: 20MB"));
  const [first, second] = [await gateway({ NATS_URL: url, ...PROFILE }), await gateway({ NATS_URL: url, ...PROFILE })];
  const nats = await connectNats({ servers: url });
  onTestFinished(() => nats.close());
  const jsm = await jetstreamManager(nats);
  await jsm.streams.add({ name: "OTHER", subjects: ["other"] });
  const channel = await channelOn(first);
  await declareDelayed(channel, "work");
  const client = connect(connectionString(second.port));
  const sender = client.createSender("jobs");
  await sender.scheduleMessages({ body: "next year" }, new Date(Date.now() + 365 * 86_400_000));
  const dueAt = Date.now() + 8_000;
  const ids = ["a", "b", "c"];
  const messages = ids.map((messageId) => ({ messageId, body: Buffer.alloc(100_000) }));
  await sender.scheduleMessages(messages, new Date(dueAt));
  for (const _ of ids) expect(await delay(channel, "work", 100_000, dueAt - Date.now())).toBe(true);
  const fill = async (bytes: number): Promise<boolean> => {
    const { storage, limits } = await jsm.getAccountInfo();
    if (limits.max_storage - storage < bytes + 30_000) return false;
    return Boolean(await jetstream(nats).publish("other", Buffer.alloc(bytes)));
  };
  for (const bytes of [1_000_000, 30_000]) while (await fill(bytes));
  await sleep(dueAt + 1_000 - Date.now());
  await jsm.streams.delete("OTHER");

  await expect.poll(() => countOf(channel, "work")).toBe(3);
  const receiver = client.createReceiver("jobs", { receiveMode: "receiveAndDelete" });
  const received: unknown[] = [];
  await until(async () => {
    for (const { messageId } of await receiver.receiveMessages(9, { maxWaitTimeInMs: 500 })) received.push(messageId);
    return received.length >= 3;
  });
  expect(received).toEqual(ids);
  expect(await receiver.peekMessages(9)).toMatchObject([{ body: "next year" }]);
  expect((await jsm.streams.info("AMQP_DELAY")).state.messages).toBe(0);
  expect(logOf(first) + logOf(second)).toContain("NATS had not released due messages");
  await client.close();
});

it("keeps room for the copy of a due message in a stream that drops its oldest ones", async () => {
  const { url } = await server(account("max_file: 100MB, max_bytes_required: true"));
  // Without Service Bus, which would reserve most of the rest, the stream of delayed messages gets 2.4 MB.
  const channel = await channelOn(await gateway({ NATS_URL: url, ...PROFILE, AMQP_SERVICEBUS_CONFIG: undefined }));
  await declareDelayed(channel, "work");
  const confirms = [await delay(channel, "work", 900_000, 2_500), await delay(channel, "work", 900_000, 500)];
  expect(confirms[0]).toBe(true);
  await expect.poll(() => countOf(channel, "work")).toBe(confirms.filter(Boolean).length);
});

it("keeps that room when two gateways store a large message at the same time", async () => {
  const tap = await NatsTap.start((await server(account("max_file: 100MB, max_bytes_required: true"))).port);
  const env = { NATS_URL: tap.url, ...PROFILE, AMQP_SERVICEBUS_CONFIG: undefined };
  const [first, second] = [await channelOn(await gateway(env)), await channelOn(await gateway(env))];
  await declareDelayed(first, "work");
  await declareDelayed(second, "work");
  tap.hold(/^amqp-d\./);
  const earlier = delay(first, "work", 900_000, 3_000);
  await until(() => tap.heldCount === 1);
  const later = delay(second, "work", 900_000, 1_500);
  await until(() => tap.heldCount === 2);
  tap.release();
  expect((await Promise.all([earlier, later])).sort()).toEqual([false, true]);
  await expect.poll(() => countOf(first, "work")).toBe(1);
});

it("routes due messages while those for a full queue fill their stream", async () => {
  const channel = await channelOn(await gateway({ AMQP_STREAM_MAX_BYTES: `${MIB}`, ...PROFILE }));
  await declareDelayed(channel, "full", { "x-max-length": 1, "x-overflow": "reject-publish" });
  await declareDelayed(channel, "other");
  await channel.assertQueue("both");
  await channel.bindQueue("both", "later", "full");
  expect(await burst(channel, "full", 1, 1)).toBe(1);
  const dueAt = Date.now() + 3_000;
  expect(await delay(channel, "other", 10, 5_000)).toBe(true);
  let stored = 0;
  // Without a delay, a message would reach "both" at once, although the full queue rejects it.
  while (stored < 100 && (await delay(channel, "full", 40_000, Math.max(1, dueAt - Date.now())))) stored++;
  expect(stored).toBeLessThan(100);
  let copies = 0;
  await channel.consume("both", () => copies++, { noAck: true });
  await expect.poll(() => countOf(channel, "other")).toBe(1);
  await consume(channel, "full", stored + 1);
  expect(copies).toBe(stored);
});
