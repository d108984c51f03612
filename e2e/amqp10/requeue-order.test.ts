// Messages that are requeued one by one return to their positions in the queue, in both protocols.

import type { ConfirmChannel, Message } from "amqplib";
import { beforeAll, expect, it } from "vitest";
import { openChannel } from "../harness/amqplib/traffic.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { until } from "../harness/patience.ts";
import { connectTo, openReceiver } from "../harness/rhea/links.ts";
import { Transactor } from "../harness/transactor.ts";

const TEXTS = ["a", "b", "c", "d"];
const gateways: BootedGateway[] = [];

beforeAll(async () => {
  const leader = await bootGateway();
  gateways.push(leader, await bootGateway({ env: { NATS_URL: leader.natsUrl } }));
  return () => gateways[1]?.stop();
});

async function filled(at: number): Promise<{ channel: ConfirmChannel; queue: string; port: number }> {
  const { url, port } = gateways[at] as BootedGateway;
  const channel = await openChannel(url);
  const { queue } = await channel.assertQueue(`order-${crypto.randomUUID()}`);
  for (const text of TEXTS) channel.sendToQueue(queue, Buffer.from(text));
  await channel.waitForConfirms();
  return { channel, queue, port };
}

it.each([0, 1])("0-9-1 on gateway %i: get and consume see the queue's order", async (at) => {
  const { channel, queue } = await filled(at);
  const get = async (): Promise<Message> => (await channel.get(queue)) as Message;
  for (const message of [await get(), await get(), await get()].reverse()) {
    channel.reject(message, true);
    await channel.checkQueue(queue);
  }
  for (let round = 0; round < 3; round++) {
    const head = await get();
    expect(`${head.content}`).toBe("a");
    channel.reject(head, true);
  }
  const seen: string[] = [];
  await channel.consume(queue, (message) => seen.push(`${message?.content} ${message?.fields.redelivered}`));
  await until(() => seen.length === TEXTS.length);
  expect(seen).toEqual(["a true", "b true", "c true", "d false"]);
});

it.each([0, 1])("1.0 on gateway %i: released messages keep their order and their delivery count", async (at) => {
  const { channel, queue, port } = await filled(at);
  const options = { source: `/queues/${queue}`, credit_window: 0, autoaccept: false };
  const { receiver, deliveries, messages, texts } = await openReceiver(await connectTo(port), options);
  receiver.add_credit(3);
  await until(() => deliveries.length === 3);
  for (const [released, delivery] of deliveries.toReversed().entries()) {
    delivery.release();
    await until(async () => (await channel.checkQueue(queue)).messageCount === released + 2);
  }
  receiver.add_credit(4);
  await until(() => texts.length === 7);
  expect(texts.slice(3)).toEqual(TEXTS);
  expect(messages.filter((message) => (message.delivery_count ?? 0) > 0)).toEqual([]);
});

// Qpid JMS releases its prefetched messages after a rollback, or before it if the consumer is closed first, as Spring's
// listener does.
it.each([
  [0, "before"],
  [0, "after"],
  [1, "before"],
  [1, "after"],
])("1.0 on gateway %i: a rolled back message precedes those released %s the rollback", async (at, when) => {
  const { channel, queue, port } = await filled(at);
  const client = await Transactor.connect(port);
  const [link, txnId] = [await client.receiver(queue, 3), await client.declare()];
  const [first, ...prefetched] = [await client.take(link), await client.take(link), await client.take(link)] as const;
  first.delivery.settle({ type: "transactional-state", txnId, outcome: { type: "accepted" } });
  if (when === "after") await client.discharge(txnId, true);
  for (const { delivery } of prefetched) delivery.settle({ type: "released" });
  await until(async () => (await channel.checkQueue(queue)).messageCount >= 3);
  if (when === "before") await client.discharge(txnId, true);
  link.detach();
  const next = await client.receiver(queue, 9);
  const seen: string[] = [];
  while (seen.length < TEXTS.length) {
    const { text, deliveryCount } = await client.take(next);
    seen.push(`${text} ${deliveryCount}`);
  }
  client.destroy();
  expect(seen).toEqual(["a 1", "b 0", "c 0", "d 0"]);
});
