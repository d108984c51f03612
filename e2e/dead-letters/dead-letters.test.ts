// What queues give up: expired, rejected and too often returned messages, dead-letter exchanges, x-death.
import type { ConfirmChannel, Message, Options } from "amqplib";
import { describe, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import {
  exchangeName,
  get,
  newExchange,
  newQueue,
  openChannel,
  openConfirmChannel,
  pause,
  publish,
  queueName,
  send,
  until,
} from "../harness/amqplib/session.ts";

async function declare(channel: ConfirmChannel, options: Options.AssertQueue): Promise<string> {
  return (await channel.assertQueue(queueName(), options)).queue;
}

/** The next message, which may take its time. */
async function next(channel: ConfirmChannel, queue: string, noAck = true): Promise<Message> {
  let message = false as Message | false;
  await until(async () => {
    message = await channel.get(queue, { noAck });
    return message !== false;
  });
  return message as Message;
}

const headersOf = (message: Message) => message.properties.headers as Record<string, unknown>;

describe("a time to live", () => {
  it("of the queue ends ready messages, in their order, and no others", async () => {
    const channel = await openConfirmChannel();
    const dead = await newQueue(channel);
    const queue = await declare(channel, { messageTtl: 300, deadLetterExchange: "", deadLetterRoutingKey: dead });
    const since = performance.now();
    await send(channel, queue, "1", "2", "3");
    const letters = [await next(channel, dead), await next(channel, dead), await next(channel, dead)];
    expect(performance.now() - since).toBeGreaterThanOrEqual(300);
    expect(letters.map(({ content }) => content.toString())).toEqual(["1", "2", "3"]);
    expect(await channel.checkQueue(queue)).toMatchObject({ messageCount: 0 });
    expect(letters[0]?.fields).toMatchObject({ exchange: "", routingKey: dead, redelivered: false });
  });

  it("is the shorter one of the queue's and the message's", async () => {
    const channel = await openConfirmChannel();
    const dead = await newQueue(channel);
    const queue = await declare(channel, { messageTtl: 60_000, deadLetterExchange: "", deadLetterRoutingKey: dead });
    channel.sendToQueue(queue, Buffer.from("short"), { expiration: "100" });
    channel.sendToQueue(queue, Buffer.from("long"), { expiration: "100000" });
    const letter = await next(channel, dead);
    expect(letter.content.toString()).toBe("short");
    expect(letter.properties.expiration).toBeUndefined();
    expect(headersOf(letter)["x-death"]).toMatchObject([{ reason: "expired", "original-expiration": "100", queue }]);
    expect(await drain(channel, queue)).toEqual(["long"]);
  });

  it("removes waiting messages on time while the consumer is busy", async () => {
    const channel = await openConfirmChannel();
    const dead = await newQueue(channel);
    const letters = { deadLetterExchange: "", deadLetterRoutingKey: dead };
    const queue = await declare(channel, { messageTtl: 1_000, ...letters });
    const unread = await declare(channel, { messageTtl: 3_000, ...letters });
    await channel.prefetch(1);
    await channel.consume(queue, () => undefined);
    // It is consumed for a while before it gets its first message.
    await pause(1_000);
    await send(channel, queue, "held", "sooner");
    await send(channel, unread, "later");
    expect((await next(channel, dead)).content.toString()).toBe("sooner");
    expect((await next(channel, dead)).content.toString()).toBe("later");
  });

  it("removes a new message while a client holds all others", async () => {
    const channel = await openConfirmChannel();
    const dead = await newQueue(channel);
    const queue = await declare(channel, { messageTtl: 300, deadLetterExchange: "", deadLetterRoutingKey: dead });
    // On a busy machine, a message can expire before the client has taken it.
    for (;;) {
      await send(channel, queue, "held");
      if ((await channel.get(queue)) !== false) break;
      await next(channel, dead);
    }
    await pause(1_500);
    await send(channel, queue, "late");
    expect((await next(channel, dead)).content.toString()).toBe("late");
  });

  it("drops messages without a dead-letter exchange", async () => {
    const channel = await openConfirmChannel();
    const queue = await declare(channel, { messageTtl: 100 });
    await send(channel, queue, "1", "2");
    await until(async () => (await channel.checkQueue(queue)).messageCount === 0);
    expect(await drain(channel, queue)).toEqual([]);
  });

  it("delays messages for a queue that is consumed, without a consumer of the first one", async () => {
    const channel = await openConfirmChannel();
    const exchange = await newExchange(channel, "topic");
    const due = await newQueue(channel);
    await channel.bindQueue(due, exchange, "order.*");
    const waiting = await declare(channel, { deadLetterExchange: exchange });
    const delays = await newExchange(channel, "fanout");
    await channel.bindQueue(waiting, delays, "");
    const received: Message[] = [];
    await channel.consume(due, (message) => message !== null && received.push(message), { noAck: true });
    const since = performance.now();
    for (const n of [1, 2, 3]) channel.publish(delays, `order.${n}`, Buffer.from(`${n}`), { expiration: "400" });
    await until(() => received.length === 3);
    expect(performance.now() - since).toBeGreaterThanOrEqual(400);
    expect(received.map(({ fields }) => fields.routingKey)).toEqual(["order.1", "order.2", "order.3"]);
    expect(received[0]?.fields.exchange).toBe(exchange);
  });
});

describe("a dead letter", () => {
  it("records its queue, reason and time in RabbitMQ's form", async () => {
    const channel = await openConfirmChannel();
    const exchange = await newExchange(channel, "direct");
    const dead = await newQueue(channel);
    const queue = await declare(channel, { deadLetterExchange: "", deadLetterRoutingKey: dead });
    await channel.bindQueue(queue, exchange, "key");
    const before = Math.floor(Date.now() / 1000) - 1;
    channel.publish(exchange, "key", Buffer.from("x"), { headers: { own: 1 }, correlationId: "c", persistent: true });
    await channel.waitForConfirms();
    channel.reject(await get(channel, queue), false);
    const letter = await next(channel, dead);
    expect(letter.properties).toMatchObject({ correlationId: "c", deliveryMode: 2 });
    const headers = headersOf(letter);
    expect(headers).toMatchObject({
      own: 1,
      "x-death": [{ count: 1, reason: "rejected", queue, exchange, "routing-keys": ["key"] }],
      "x-first-death-exchange": exchange,
      "x-first-death-queue": queue,
      "x-first-death-reason": "rejected",
      "x-last-death-exchange": exchange,
      "x-last-death-queue": queue,
      "x-last-death-reason": "rejected",
    });
    const [{ time }] = headers["x-death"] as [{ time: { "!": "timestamp"; value: number } }];
    expect(time.value).toBeGreaterThanOrEqual(before);
  });

  it("counts how often it went round, and lists the latest queue first", async () => {
    const channel = await openConfirmChannel();
    const [first, second] = [queueName(), queueName()];
    await channel.assertQueue(first, { deadLetterExchange: "", deadLetterRoutingKey: second });
    await channel.assertQueue(second, { deadLetterExchange: "", deadLetterRoutingKey: first });
    await send(channel, first, "x");
    for (let round = 0; round < 3; round++) {
      for (const queue of [first, second]) {
        channel.nack(await next(channel, queue, false), false, false);
      }
    }
    const letter = await next(channel, first);
    expect(headersOf(letter)["x-death"]).toMatchObject([
      { queue: second, count: 3, reason: "rejected" },
      { queue: first, count: 3, reason: "rejected" },
    ]);
    expect(headersOf(letter)).toMatchObject({ "x-first-death-queue": first, "x-last-death-queue": second });
  });

  it("records its first death, however often it was retried", async () => {
    const channel = await openConfirmChannel();
    const exchange = await newExchange(channel, "topic");
    const [work, retry] = [queueName(), queueName()];
    await channel.assertQueue(work, { deadLetterExchange: "", deadLetterRoutingKey: retry });
    await channel.assertQueue(retry, { deadLetterExchange: "", deadLetterRoutingKey: work, messageTtl: 1 });
    await channel.bindQueue(work, exchange, "order.*");
    channel.publish(exchange, "order.paid", Buffer.from("x"));
    for (let round = 0; round < 2; round++) channel.nack(await next(channel, work, false), false, false);
    const { fields, properties } = await next(channel, work);
    expect(fields).toMatchObject({ exchange: "", routingKey: work });
    expect(properties.headers?.["x-death"]).toMatchObject([
      { queue: retry, reason: "expired", count: 2, exchange: "", "routing-keys": [retry] },
      { queue: work, reason: "rejected", count: 2, exchange, "routing-keys": ["order.paid"] },
    ]);
  });

  it("keeps its original exchange and key after a round trip", async () => {
    const channel = await openConfirmChannel();
    const [work, wait] = [queueName(), queueName()];
    await channel.assertQueue(work, { deadLetterExchange: "", deadLetterRoutingKey: wait });
    await channel.assertQueue(wait, { messageTtl: 50, deadLetterExchange: "", deadLetterRoutingKey: work });
    channel.sendToQueue(work, Buffer.from("x"), { expiration: "60000", CC: ["copy"] });
    const first = { queue: work, reason: "rejected", "original-expiration": "60000", "routing-keys": [work, "copy"] };
    for (let count = 0; count < 3; count++) {
      let message = false as Message | false;
      await until(async () => {
        message = await channel.get(work);
        return message !== false;
      });
      const deaths = headersOf(message as Message)["x-death"];
      if (count > 0)
        expect(deaths).toMatchObject([
          { queue: wait, count },
          { ...first, count },
        ]);
      channel.nack(message as Message, false, false);
    }
  });

  it("that would go round by itself is dropped", async () => {
    const channel = await openConfirmChannel();
    const queue = queueName();
    await channel.assertQueue(queue, { messageTtl: 100, deadLetterExchange: "", deadLetterRoutingKey: queue });
    await send(channel, queue, "x");
    await until(async () => (await channel.checkQueue(queue)).messageCount === 0);
    await pause(1_000);
    expect(await channel.checkQueue(queue)).toMatchObject({ messageCount: 0 });
  });

  it("is dropped if its exchange is missing, and follows an alternate exchange", async () => {
    const channel = await openConfirmChannel();
    const [left, exchange] = [await newQueue(channel), exchangeName()];
    const queue = await declare(channel, { deadLetterExchange: exchange });
    await send(channel, queue, "1", "2");
    channel.reject(await get(channel, queue), false);
    await until(async () => (await channel.checkQueue(queue)).messageCount === 1);
    const alternate = await newExchange(channel, "fanout");
    await channel.bindQueue(left, alternate, "");
    await channel.assertExchange(exchange, "direct", { alternateExchange: alternate });
    channel.reject(await get(channel, queue), false);
    expect((await next(channel, left)).content.toString()).toBe("2");
    expect(await drain(channel, left)).toEqual([]);
  });
});

describe("a delivery limit", () => {
  it("ends a message that is always returned", async () => {
    const channel = await openConfirmChannel();
    const dead = await newQueue(channel);
    const queue = await declare(channel, {
      arguments: { "x-queue-type": "quorum", "x-delivery-limit": 2 },
      deadLetterExchange: "",
      deadLetterRoutingKey: dead,
    });
    const counts: unknown[] = [];
    await channel.consume(queue, (message) => {
      if (message === null) return;
      counts.push(headersOf(message)?.["x-delivery-count"]);
      // Since 4.3 RabbitMQ does not count what comes back by basic.nack.
      channel.reject(message, true);
    });
    await send(channel, queue, "poison");
    const letter = await next(channel, dead);
    expect(counts).toEqual([undefined, 1, 2]);
    expect(headersOf(letter)["x-death"]).toMatchObject([{ reason: "delivery_limit", queue, count: 1 }]);
  });
});

it("a delivery limit of -1 is none", async () => {
  const channel = await openConfirmChannel();
  const queue = await declare(channel, { arguments: { "x-queue-type": "quorum", "x-delivery-limit": -1 } });
  await send(channel, queue, "poison");
  // RabbitMQ has a limit of 20 where none is declared.
  for (let delivery = 0; delivery < 25; delivery++) channel.reject(await next(channel, queue, false), true);
  expect((await next(channel, queue)).fields.redelivered).toBe(true);
});

describe("an unused queue", () => {
  it("is deleted after its x-expires, and not while it is used", async () => {
    const channel = await openChannel();
    const [idle, consumed] = [queueName(), queueName()];
    await channel.assertQueue(consumed, { expires: 1_500 });
    const { consumerTag } = await channel.consume(consumed, () => undefined);
    // Later and with a longer time, so that the other one would be gone before it.
    await channel.assertQueue(idle, { expires: 2_500 });
    // Asking for a queue would be a use, but a publish is none.
    const publisher = await openConfirmChannel();
    const returned = new Set<string>();
    publisher.on("return", ({ fields }: Message) => returned.add(fields.routingKey));
    const isUnroutable = async (queue: string): Promise<boolean> => {
      publisher.sendToQueue(queue, Buffer.alloc(0), { mandatory: true });
      await publisher.waitForConfirms();
      return returned.has(queue);
    };
    await until(() => isUnroutable(idle));
    const exists = async (queue: string): Promise<boolean> => {
      const asking = await openChannel();
      return asking.checkQueue(queue).then(
        () => true,
        () => false,
      );
    };
    expect(await exists(idle)).toBe(false);
    expect(await exists(consumed)).toBe(true);
    await channel.cancel(consumerTag);
    await until(() => isUnroutable(consumed));
    expect(await exists(consumed)).toBe(false);
  });
});

it("x-death of a client is not believed", async () => {
  const channel = await openConfirmChannel();
  const dead = await newQueue(channel);
  const queue = await declare(channel, { deadLetterExchange: "", deadLetterRoutingKey: dead });
  const forged = [{ queue: "other", reason: "expired", count: 99 }, "nonsense"];
  await publish(channel, "", queue, "warm-up");
  channel.reject(await get(channel, queue), false);
  await next(channel, dead);
  channel.sendToQueue(queue, Buffer.from("x"), { headers: { "x-death": forged } });
  await channel.waitForConfirms();
  channel.reject(await get(channel, queue), false);
  expect(headersOf(await next(channel, dead))["x-death"]).toMatchObject([{ queue, reason: "rejected", count: 1 }]);
});
