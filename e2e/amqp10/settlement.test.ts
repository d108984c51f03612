// Outcomes, credit and drain of AMQP 1.0, beside consumers of AMQP 0-9-1 on the same queue.
import type { Channel, ConsumeMessage } from "amqplib";
import type { EventContext } from "rhea";
import { describe, expect, it } from "vitest";
import { openConfirmChannel, queueName, until } from "../harness/amqplib/session.ts";
import { connect10, openReceiver, openSender, send } from "../harness/rhea/session.ts";

/** A queue with so many messages: "0", "1", … */
async function filled(count: number): Promise<{ readonly queue: string; readonly channel: Channel }> {
  const [channel, queue] = [await openConfirmChannel(), queueName()];
  await channel.assertQueue(queue);
  for (let n = 0; n < count; n++) channel.sendToQueue(queue, Buffer.from(`${n}`));
  await channel.waitForConfirms();
  return { queue, channel };
}

const ALL = { autoaccept: false, credit_window: 100 };

describe("an outcome", () => {
  it("counts failed deliveries, but not released or merely modified ones", async () => {
    const { queue } = await filled(1);
    const { deliveries, messages } = await openReceiver(await connect10(), { source: queue, ...ALL });
    const settle = [
      () => deliveries[0]?.release(),
      () => deliveries[1]?.modified({ delivery_failed: true, undeliverable_here: false }),
      () => deliveries[2]?.modified({ delivery_failed: false, undeliverable_here: false }),
      () => deliveries[3]?.accept(),
    ];
    for (const [place, next] of settle.entries()) {
      await until(() => deliveries.length === place + 1);
      next();
    }
    expect(messages.map((message) => message.delivery_count)).toEqual([0, 0, 1, 1]);
    expect(messages.map((message) => message.first_acquirer)).toEqual([true, false, false, false]);
  });

  it("of rejected, or of modified with undeliverable-here, removes the message", async () => {
    const { queue, channel } = await filled(3);
    const { deliveries } = await openReceiver(await connect10(), { source: queue, ...ALL });
    await until(() => deliveries.length === 3);
    deliveries[0]?.reject();
    deliveries[1]?.modified({ delivery_failed: true, undeliverable_here: true });
    deliveries[2]?.accept();
    await until(async () => (await channel.checkQueue(queue)).messageCount === 0);
    expect(deliveries).toHaveLength(3);
  });

  it("of rejected dead-letters the same message if the queue has a dead-letter exchange", async () => {
    const [channel, queue, dead] = [await openConfirmChannel(), queueName(), queueName()];
    await channel.assertQueue(dead);
    await channel.assertQueue(queue, { deadLetterExchange: "", deadLetterRoutingKey: dead });
    const connection = await connect10();
    const sent = { message_id: "m", subject: "s", to: "t", application_properties: { "x-a": 1 }, body: "1" };
    await send(await openSender(connection, queue), { ...sent, ttl: 600_000 });
    const { deliveries } = await openReceiver(connection, { source: queue, ...ALL });
    await until(() => deliveries.length === 1);
    deliveries[0]?.reject();
    const letter = await until(() => channel.get(dead));
    const deaths = [{ queue, reason: "rejected", count: 1, "original-expiration": "600000" }];
    expect(letter.properties).toMatchObject({ expiration: undefined, headers: { "x-death": deaths } });
    channel.nack(letter);
    const { messages } = await openReceiver(connection, dead);
    await until(() => messages.length === 1);
    expect(messages[0]).toMatchObject({ ...sent, message_annotations: { "x-death": deaths } });
  });

  it("is confirmed to a receiver that settles second", async () => {
    const { queue } = await filled(2);
    const second = { source: queue, ...ALL, rcv_settle_mode: 1 };
    const { receiver, deliveries } = await openReceiver(await connect10(), second);
    const confirmed: unknown[] = [];
    receiver.on("settled", ({ delivery }: EventContext) => {
      const state = delivery?.remote_state as
        | { readonly constructor: { readonly composite_type?: string } }
        | undefined;
      confirmed.push(state?.constructor.composite_type);
    });
    await until(() => deliveries.length === 2);
    deliveries[0]?.accept();
    await until(() => confirmed.length === 1); // of two outcomes in one turn rhea sends the first for both
    deliveries[1]?.modified({ delivery_failed: true, undeliverable_here: true });
    await until(() => confirmed.length === 2);
    expect(confirmed).toEqual(["accepted", "modified"]);
  });

  it("that is missing requeues the messages in order, for either protocol", async () => {
    const { queue, channel } = await filled(20);
    const connection = await connect10();
    const { deliveries } = await openReceiver(connection, { source: queue, ...ALL });
    await until(() => deliveries.length === 20);
    deliveries[0]?.accept();
    connection.close();
    const got: ConsumeMessage[] = [];
    await channel.consume(queue, (message) => message !== null && got.push(message), { noAck: true });
    await until(() => got.length === 19);
    expect(got.map(({ content }) => Number(content))).toEqual(Array.from({ length: 19 }, (_, place) => place + 1));
    expect(got.every(({ fields }) => fields.redelivered)).toBe(true);
  });

  it("counts as a failure if the client lost its connection", async () => {
    const { queue } = await filled(1);
    const connection = await connect10();
    const { deliveries } = await openReceiver(connection, { source: queue, ...ALL });
    await until(() => deliveries.length === 1);
    // Cast: rhea's types omit the socket.
    (connection as unknown as { readonly socket: { destroy(): void } }).socket.destroy();
    const { messages } = await openReceiver(await connect10(), queue);
    await until(() => messages.length === 1);
    expect(messages[0]?.delivery_count).toBe(1);
  });
});

describe("credit", () => {
  it("is never exceeded, and a link without credit blocks no other", async () => {
    const { queue } = await filled(10);
    const connection = await connect10();
    const idle = await openReceiver(connection, { source: queue, ...ALL, credit_window: 0 });
    const some = await openReceiver(connection, { source: queue, ...ALL, credit_window: 0 });
    some.receiver.add_credit(3);
    await until(() => some.texts.length === 3);
    some.receiver.add_credit(2);
    await until(() => some.texts.length === 5);
    const rest = await openReceiver(connection, { source: queue, ...ALL });
    await until(() => rest.texts.length === 5);
    expect([idle.texts, some.texts]).toEqual([[], ["0", "1", "2", "3", "4"]]);
  });

  it("shares a queue among links and consumers of AMQP 0-9-1", async () => {
    const [channel, queue] = [await openConfirmChannel(), queueName()];
    await channel.assertQueue(queue);
    const connection = await connect10();
    const links = [await openReceiver(connection, queue), await openReceiver(connection, queue)];
    let old = 0;
    await channel.consume(queue, (message) => message !== null && ++old && channel.ack(message));
    for (let n = 0; n < 300; n++) channel.sendToQueue(queue, Buffer.from(`${n}`));
    await until(() => old + links.reduce((sum, { texts }) => sum + texts.length, 0) === 300);
    for (const share of [old, ...links.map(({ texts }) => texts.length)]) expect(share).toBeGreaterThanOrEqual(90);
  });

  it("that is drained on an empty queue returns at once, although other consumers wait", async () => {
    const { queue, channel } = await filled(0);
    await channel.consume(queue, () => undefined);
    const { receiver } = await openReceiver(await connect10(), { source: queue, ...ALL, credit_window: 0 });
    // A count asks NATS as much as a drain does. A drain that waits for a timer or a pull is overtaken by many counts.
    const overtaking: number[] = [];
    for (let round = 0; round < 9; round++) {
      let isDrained = false;
      receiver.once("receiver_drained", () => {
        isDrained = true;
      });
      receiver.drain_credit();
      receiver.add_credit(10);
      let counts = 0;
      for (; !isDrained; counts++) await channel.checkQueue(queue);
      overtaking.push(counts);
    }
    expect(overtaking.sort((a, b) => a - b)[4]).toBeLessThan(5);
  });

  it("that is drained delivers the ready messages, and the rest is returned", async () => {
    const { queue, channel } = await filled(3);
    const { receiver, texts } = await openReceiver(await connect10(), { source: queue, ...ALL, credit_window: 0 });
    // First as much as there is, then more.
    for (const [credit, expected] of [
      [3, 3],
      [10, 3],
      [10, 4],
    ] as const) {
      if (expected === 4) {
        channel.sendToQueue(queue, Buffer.from("3"));
        await until(async () => (await channel.checkQueue(queue)).messageCount === 1);
      }
      const drained = new Promise((resolve) => receiver.once("receiver_drained", resolve));
      receiver.drain_credit();
      receiver.add_credit(credit);
      await drained;
      expect(texts.length).toBe(expected);
      expect(receiver).toHaveProperty("credit", 0);
    }
  });
});

it("a queue that is deleted ends its links with the reason", async () => {
  const { queue, channel } = await filled(0);
  const { receiver } = await openReceiver(await connect10(), queue);
  const closed = new Promise((resolve) => receiver.once("receiver_close", () => resolve(receiver.error)));
  await channel.deleteQueue(queue);
  expect(await closed).toMatchObject({ condition: "amqp:resource-deleted" });
});

it("a presettled message is stored, and one that cannot be ends the link", async () => {
  const { queue } = await filled(0);
  const connection = await connect10();
  const sender = await openSender(connection, { target: queue, snd_settle_mode: 1 });
  sender.send({ body: "1" });
  const { texts } = await openReceiver(connection, queue);
  await until(() => texts.length === 1);
  const closed = new Promise((resolve) =>
    sender.once("sender_close", (context: EventContext) => resolve(context.sender?.error)),
  );
  sender.send({ body: "2", user_id: "somebody else" });
  expect(await closed).toMatchObject({ description: expect.stringContaining("somebody else") });
  expect(await send(await openSender(connection, queue), { body: "3" })).toBe("accepted");
});
