// A message with several routing keys: the headers CC and BCC, which RabbitMQ calls sender-selected distribution.
import { expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { exchangeName, get, newExchange, newQueue, openConfirmChannel } from "../harness/amqplib/session.ts";
import { until } from "../harness/patience.ts";

it("reaches each queue once that any of its keys reaches, with its own key", async () => {
  const channel = await openConfirmChannel();
  const exchange = await newExchange(channel, "topic");
  const queues = [await newQueue(channel), await newQueue(channel), await newQueue(channel), await newQueue(channel)];
  const [own, copied, hidden, all] = queues as [string, string, string, string];
  await channel.bindQueue(own, exchange, "own");
  await channel.bindQueue(copied, exchange, "copied.*");
  await channel.bindQueue(hidden, exchange, "hidden");
  for (const key of ["own", "copied.#", "hidden"]) await channel.bindQueue(all, exchange, key);
  const headers = { CC: ["copied.a", "copied.b"], BCC: ["hidden"], other: "kept" };
  channel.publish(exchange, "own", Buffer.from("x"), { headers });
  await channel.waitForConfirms();
  for (const queue of queues) {
    const message = await get(channel, queue);
    expect(message.fields).toMatchObject({ exchange, routingKey: "own", redelivered: false });
    expect(message.properties.headers).toEqual({ CC: ["copied.a", "copied.b"], other: "kept" });
    expect(await drain(channel, queue)).toEqual([]);
  }
});

it("reaches queues by their names", async () => {
  const channel = await openConfirmChannel();
  const [first, second] = [await newQueue(channel), await newQueue(channel)];
  channel.sendToQueue(first, Buffer.from("x"), { headers: { BCC: [second, first] } });
  await channel.waitForConfirms();
  expect(await drain(channel, first)).toEqual(["x"]);
  const copy = await get(channel, second);
  expect(copy.fields).toMatchObject({ exchange: "", routingKey: first });
});

it("is returned only if none of its keys reaches a queue", async () => {
  const channel = await openConfirmChannel();
  const exchange = exchangeName();
  await channel.assertExchange(exchange, "direct");
  const queue = await newQueue(channel);
  await channel.bindQueue(queue, exchange, "bound");
  const returned: string[] = [];
  channel.on("return", ({ content }: { content: Buffer }) => returned.push(content.toString()));
  channel.publish(exchange, "nobody's", Buffer.from("taken"), { mandatory: true, headers: { CC: ["bound"] } });
  channel.publish(exchange, "nobody's", Buffer.from("left"), { mandatory: true, headers: { CC: ["nor-his"] } });
  await channel.waitForConfirms();
  expect(returned).toEqual(["left"]);
  expect(await drain(channel, queue)).toEqual(["taken"]);
});

it.each([0, 1_500])("is dead-lettered by its BCC key, again and again, beside %i other keys", async (count) => {
  const channel = await openConfirmChannel();
  const queues: string[] = [];
  let exchange = await newExchange(channel, "direct");
  const first = exchange;
  for (let stage = 0; stage < 3; stage++) {
    const deadLetterExchange = await newExchange(channel, "direct");
    const { queue } = await channel.assertQueue("", { exclusive: true, deadLetterExchange });
    await channel.bindQueue(queue, exchange, "hidden");
    queues.push(queue);
    exchange = deadLetterExchange;
  }
  const others = Array.from({ length: count }, (_, index) => `another-recipient-${index}`);
  channel.publish(first, "open", Buffer.from("x"), { headers: { BCC: [...others, "hidden"] } });
  for (const queue of queues) {
    const message = await until(() => channel.get(queue));
    expect(message.fields.routingKey).toBe("open");
    expect(JSON.stringify(message.properties)).not.toContain("hidden");
    channel.reject(message, false);
  }
});
