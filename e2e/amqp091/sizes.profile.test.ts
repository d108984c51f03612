// RabbitMQ's size limits, under the profile.
import { randomBytes } from "node:crypto";
import { expect, it } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";
import { until } from "../harness/patience.ts";
import { connectTo, openReceiver, openSender, send } from "../harness/rhea/links.ts";

const { gateway, open } = twoGateways(bootGateway);

it("delivers bodies of 16 MiB", async () => {
  const [publisher, consumer] = [await open(0), await open(1)];
  await publisher.assertQueue("large");
  const body = randomBytes(16 * 1024 * 1024);
  const intact: unknown[] = [];
  for (let n = 0; n < 5; n++) publisher.sendToQueue("large", body);
  await publisher.waitForConfirms();
  await consumer.consume("large", (message) => intact.push(message?.content.equals(body)), { noAck: true });
  await expect.poll(() => intact).toEqual(Array(5).fill(true));
});

it.for([48_600, 58_000, 111_000])("keeps a header of %i bytes through expiry, in both protocols", async (size) => {
  const channel = await open();
  const [queue, dead, trace] = [`wait-${size}`, `dead-${size}`, "t".repeat(size)];
  await channel.assertQueue(dead);
  await channel.assertQueue(queue, { deadLetterExchange: "", deadLetterRoutingKey: dead });
  const connection = await connectTo(gateway(1).port);
  const sender = await openSender(connection, `/queues/${queue}`);
  expect(await send(sender, { body: "body", ttl: 1, application_properties: { trace } })).toBe("accepted");
  const letter = await until(() => channel.get(dead));
  expect(letter.properties.headers).toMatchObject({ trace, "x-first-death-reason": "expired" });
  channel.reject(letter, true);
  const { messages } = await openReceiver(connection, `/queues/${dead}`);
  await expect.poll(() => messages).toMatchObject([{ body: "body", application_properties: { trace } }]);
  connection.close();
});

it("leaves AMQP 1.0 senders room for the properties of a 16 MiB body", async () => {
  const connection = await connectTo(gateway(0).port);
  expect((await openSender(connection, "/exchanges/amq.topic")).max_message_size).toBeGreaterThan(2 ** 24 + 65_536);
});
