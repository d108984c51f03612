// AMQP_NAMES=escaped: names and routing keys of every kind, as RabbitMQ takes them.
import { describe, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { refusalOf } from "../harness/amqplib/refusal.ts";
import { exchangeName, get, openChannel, openConfirmChannel, publish, queueName } from "../harness/amqplib/session.ts";
import { differs } from "../harness/differences.ts";
import { hasProfile } from "../harness/gateways/reference.ts";
import { ownTarget } from "../harness/gateways/target.ts";

ownTarget({ AMQP_NAMES: "escaped" });

const NAMES = [
  "orders.eu",
  "celery@host.celery.pidbox",
  "Shop.Orders:OrderCreated",
  "a b/c",
  "ä.日本",
  "*",
  "#.>",
  "a..b.",
  "=2E",
  "_",
  "x".repeat(255),
].map((name) => (name.length > 200 ? name : `${name} ${process.pid} ${Date.now()}`.trim()));

describe("a name", () => {
  it.each(NAMES)("%s names a queue and an exchange in every operation", async (name) => {
    const channel = await openConfirmChannel();
    expect((await channel.assertQueue(name, { exclusive: true })).queue).toBe(name);
    await channel.assertExchange(name, "topic", { durable: false, autoDelete: true });
    await channel.checkExchange(name);
    await channel.bindQueue(name, name, "a.*");
    await publish(channel, name, "a.b", "by its exchange");
    await publish(channel, "", name, "by its name");
    expect(await channel.checkQueue(name)).toEqual({ queue: name, messageCount: 2, consumerCount: 0 });
    expect((await get(channel, name)).fields).toMatchObject({ exchange: name, routingKey: "a.b" });
    expect((await get(channel, name)).fields).toMatchObject({ exchange: "", routingKey: name });
    await channel.unbindQueue(name, name, "a.*");
    // It was auto-delete.
    expect((await refusalOf(channel, () => channel.checkExchange(name))).code).toBe(404);
  });

  it("is distinct from similar ones", async () => {
    const channel = await openConfirmChannel();
    const alike = ["a.b", "a=2Eb", "a=b", "a-b", "a#2Eb"].map((name) => `alike-${process.pid}-${name}`);
    for (const queue of alike) await channel.assertQueue(queue, { exclusive: true });
    for (const queue of alike) await publish(channel, "", queue, queue);
    for (const queue of alike) expect(await drain(channel, queue)).toEqual([queue]);
  });

  it("of the server begins with amq.gen-", async () => {
    const channel = await openChannel();
    const { queue } = await channel.assertQueue("", { exclusive: true });
    expect(queue).toMatch(/^amq\.gen-[\w-]{22}$/);
    expect(await channel.checkQueue(queue)).toMatchObject({ queue });
  });
});

it.each(["a\tb", "a\r\nb", "a\u0000b"])("%j is a key, but no name", async (text) => {
  const channel = await openConfirmChannel();
  for (const exchange of ["amq.direct", "amq.topic"]) {
    const { queue } = await channel.assertQueue("", { exclusive: true });
    await channel.bindQueue(queue, exchange, text);
    for (const key of ["ab", text]) await publish(channel, exchange, key, "x");
    expect(await channel.get(queue)).toMatchObject({ fields: { routingKey: text } });
  }
  const declare = () => channel.assertQueue(text, { exclusive: true });
  // The profile removes line breaks from names, as RabbitMQ does.
  if (differs("control-characters") && !(hasProfile() && text.includes("\n")))
    expect((await refusalOf(channel, declare)).code).toBe(406);
});

describe("a routing key", () => {
  const KEYS = ["", ".", "a.", ".a", "a..b", "*", "a.*", "#", "a.#", ">", "a>b", "a b", "a*", "#2A", "é ü"];

  it("reaches a direct exchange's queue that is bound with the same, and no other", async () => {
    const channel = await openConfirmChannel();
    const exchange = exchangeName();
    await channel.assertExchange(exchange, "direct");
    const queues = new Map(KEYS.map((key) => [key, queueName()]));
    for (const [key, queue] of queues) {
      await channel.assertQueue(queue);
      await channel.bindQueue(queue, exchange, key);
    }
    for (const key of KEYS) await publish(channel, exchange, key, key);
    for (const [key, queue] of queues) {
      const message = await get(channel, queue);
      expect(message.fields.routingKey).toBe(key);
      expect(message.content.toString()).toBe(key);
      expect(await drain(channel, queue)).toEqual([]);
    }
  });

  // As RabbitMQ 4 answers.
  it.each([
    ["*", ["*", "#", ">", "a>b", "a b", "a*", "#2A", "é ü"]],
    ["a.*", ["a.", "a.*", "a.#"]],
    ["a.#", ["a.", "a..b", "a.*", "a.#"]],
    ["a..b", ["a..b"]],
    ["a*", ["a*"]],
    ["*.*", [".", "a.", ".a", "a.*", "a.#"]],
    ["#", KEYS],
  ])("matches the topic binding %s as in RabbitMQ", async (bound, taken) => {
    const channel = await openConfirmChannel();
    const [exchange, queue] = [exchangeName(), queueName()];
    await channel.assertExchange(exchange, "topic");
    await channel.assertQueue(queue);
    await channel.bindQueue(queue, exchange, bound);
    await publish(channel, exchange, "a", "a");
    for (const key of KEYS) await publish(channel, exchange, key, key);
    const alone = ["*", "#", "a.#"].includes(bound) ? ["a"] : [];
    expect(await drain(channel, queue)).toEqual([...alone, ...taken]);
  });
});
