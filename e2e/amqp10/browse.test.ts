// Browsing a queue by AMQP 1.0 (distribution-mode copy): what is ready is seen, and stays.
import { setImmediate as turn } from "node:timers/promises";
import type { Connection } from "rhea";
import { expect, it } from "vitest";
import {
  exchangeName,
  openConfirmChannel,
  publish,
  queueName,
  send as sendTexts,
  until,
} from "../harness/amqplib/session.ts";
import { connect10, openReceiver, type Received } from "../harness/rhea/session.ts";

const ALL = { autoaccept: false, credit_window: 100 };
const NONE = { autoaccept: false, credit_window: 0 };

async function browse(connection: Connection, queue: string, credit: object = ALL): Promise<Received> {
  return await openReceiver(connection, { source: { address: queue, distribution_mode: "copy" }, ...credit });
}

/** Drains the link, which gives back what credit is left. */
async function drain({ receiver }: Received, credit: number): Promise<void> {
  const drained = new Promise((resolve) => receiver.once("receiver_drained", resolve));
  receiver.drain_credit();
  receiver.add_credit(credit);
  await drained;
}

it("shows ready and later messages, and removes none, whatever their outcome", async () => {
  const [channel, queue] = [await openConfirmChannel(), queueName()];
  await channel.assertQueue(queue);
  await sendTexts(channel, queue, "0", "1", "2");
  const connection = await connect10();
  const { receiver, deliveries, texts } = await browse(connection, queue);
  expect(String(receiver.source.distribution_mode)).toBe("copy");
  await until(() => texts.length === 3);
  deliveries[0]?.accept();
  deliveries[1]?.reject();
  await sendTexts(channel, queue, "3");
  await until(() => texts.length === 4);
  expect(texts).toEqual(["0", "1", "2", "3"]);
  expect((await channel.checkQueue(queue)).messageCount).toBe(4);
  const consumer = await openReceiver(connection, { source: queue, ...ALL });
  await until(() => consumer.texts.length === 4);
  expect(consumer.messages.map(({ delivery_count, first_acquirer }) => [delivery_count, first_acquirer])).toEqual(
    Array.from({ length: 4 }, () => [0, true]),
  );
});

it("shows no unacknowledged or settled message, but shows a released one", async () => {
  const [channel, queue] = [await openConfirmChannel(), queueName()];
  await channel.assertQueue(queue);
  await sendTexts(channel, queue, "0", "1", "2", "3", "4", "5");
  const connection = await connect10();
  const consumer = await openReceiver(connection, { source: queue, ...NONE });
  consumer.receiver.add_credit(4);
  await until(() => consumer.texts.length === 4);
  const before = await browse(connection, queue, NONE);
  await drain(before, 100);
  expect(before.texts).toEqual(["4", "5"]);

  consumer.deliveries[1]?.release();
  await turn(); // rhea takes what is settled in one for one outcome
  for (const place of [0, 2]) consumer.deliveries[place]?.accept();
  await until(async () => (await channel.checkQueue(queue)).messageCount === 3);
  const after = await browse(connection, queue, NONE);
  await drain(after, 100);
  expect(after.texts).toEqual(["1", "4", "5"]);
});

it("answers a drain with the ready messages up to the credit, and returns the rest of the credit", async () => {
  const [channel, queue] = [await openConfirmChannel(), queueName()];
  await channel.assertQueue(queue);
  const browser = await browse(await connect10(), queue, NONE);
  await drain(browser, 10);
  expect(browser.texts).toEqual([]);
  await sendTexts(channel, queue, "0", "1", "2");
  browser.receiver.add_credit(2);
  await until(() => browser.texts.length === 2);
  await drain(browser, 10);
  expect(browser.texts).toEqual(["0", "1", "2"]);
});

it("shows the messages of all bindings, including later ones, and ends with the queue", async () => {
  const [channel, queue, exchange] = [await openConfirmChannel(), queueName(), exchangeName()];
  await channel.assertExchange(exchange, "topic");
  await channel.assertQueue(queue);
  const other = queueName(); // so that every message is stored
  await channel.assertQueue(other);
  await channel.bindQueue(other, exchange, "#");
  await publish(channel, exchange, "a", "before");
  await channel.bindQueue(queue, exchange, "a");
  await publish(channel, exchange, "a", "0");
  const { receiver, texts } = await browse(await connect10(), queue);
  await until(() => texts.length === 1);
  await channel.bindQueue(queue, exchange, "b");
  await publish(channel, exchange, "b", "1");
  await until(() => texts.length === 2);
  expect(texts).toEqual(["0", "1"]);
  const closed = new Promise((resolve) => receiver.once("receiver_close", () => resolve(receiver.error)));
  await channel.deleteQueue(queue);
  expect(await closed).toMatchObject({ condition: "amqp:resource-deleted" });
});
