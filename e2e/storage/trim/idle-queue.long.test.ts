// A queue that nobody reads stands at its first message. What else passes through the stream does not pile up behind
// it, and who keeps what cannot go is named.
import { type JetStreamManager, jetstreamManager } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import amqp from "amqplib";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type BootedGateway, bootGateway } from "../../harness/gateways/booted.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";

let gateway: BootedGateway;
let natsClient: NatsConnection;
let manager: JetStreamManager;

beforeAll(async () => {
  gateway = await bootGateway();
  natsClient = await connect({ servers: gateway.natsUrl });
  manager = await jetstreamManager(natsClient);
});
afterAll(async () => {
  await natsClient.close();
  await releaseAll();
});

const stored = async (): Promise<number> => (await manager.streams.info("AMQP")).state.messages;

it("keeps less than a tenth of what passes beside a queue that stands still", async () => {
  const connection = await amqp.connect(gateway.url);
  const channel = await connection.createConfirmChannel();
  await channel.assertExchange("events", "topic");
  for (const queue of ["forgotten", "work"]) await channel.assertQueue(queue);
  await channel.bindQueue("work", "events", "busy.#");
  channel.sendToQueue("forgotten", Buffer.from("first"));
  await channel.waitForConfirms();

  let passed = 0;
  const worker = await connection.createChannel();
  await worker.prefetch(500);
  await worker.consume("work", (message) => {
    if (message === null) return;
    worker.ack(message);
    passed++;
  });
  let published = 0;
  const pass = async (): Promise<void> => {
    for (let n = 0; n < 500; n++, published++) {
      if (n % 2 === 0) channel.sendToQueue("work", Buffer.alloc(100));
      else channel.publish("events", `busy.${published % 7}`, Buffer.alloc(100));
    }
    await channel.waitForConfirms();
    await until(() => passed === published);
  };
  while (passed < 25_000 || (await stored()) * 10 > passed) await pass();

  await expect.poll(stored).toBe(1);
  const first = await channel.get("forgotten", { noAck: true });
  expect(first === false ? undefined : first.content.toString()).toBe("first");
  await connection.close();
});

it("names the queue that keeps what cannot go, and since when", async () => {
  const before = Date.now();
  const connection = await amqp.connect(gateway.url);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue("unread");
  const named = (): unknown => gateway.lines.find(({ queue, since }) => queue === "unread" && since !== undefined);
  for (let times = 0; times < 200 && named() === undefined; times++) {
    for (let n = 0; n < 1_000; n++) channel.sendToQueue("unread", Buffer.alloc(100));
    await channel.waitForConfirms();
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  const since = Date.parse(String((named() as { since?: string } | undefined)?.since));
  expect(since).toBeGreaterThanOrEqual(before - 1_000);
  expect(since).toBeLessThanOrEqual(Date.now());
  await connection.close();
});
