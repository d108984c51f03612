// Selectors, destinations and subscriptions, with the frames of Qpid JMS and of Broker-J's protocol tests.

import { once } from "node:events";
import { type EventContext, filter, type Message, type Sender, types } from "rhea";
import { describe, expect, it } from "vitest";
import { exchangeName, openChannel, queueName, until } from "../harness/amqplib/session.ts";
import { hasProfile } from "../harness/gateways/reference.ts";
import { target } from "../harness/gateways/target.ts";
import { ANONYMOUS_PRODUCER, browserOf, consumerOf, textMessage } from "../harness/rhea/jms.ts";
import { connect10, openReceiver, openSender, send } from "../harness/rhea/session.ts";
import { Transactor } from "../harness/transactor.ts";

async function queueWith(...names: string[]): Promise<string> {
  const { queue } = await (await openChannel()).assertQueue(queueName());
  const sender = await openSender(await connect10(), queue);
  sender.setMaxListeners(0);
  await Promise.all(
    names.map((who, place) => send(sender, { body: `${who} ${place}`, application_properties: { who } })),
  );
  return queue;
}

/** The condition with which a message is rejected. */
async function rejection(sender: Sender, message: Message | Buffer, format?: number): Promise<string> {
  sender.send(message, undefined, format);
  const [{ delivery }] = (await once(sender, "settled")) as [EventContext];
  return delivery?.remote_state?.error?.condition;
}

it("a consumer of a missing topic is refused with the exchange's name", async () => {
  await expect(openReceiver(await connect10(), consumerOf(exchangeName(), "topic"))).rejects.toMatchObject({
    condition: "amqp:not-found",
    description: expect.stringContaining("no exchange"),
  });
});

describe("a selector", () => {
  it.each([1, 1_000])("is applied by a browser with credit %i", async (credit) => {
    const queue = await queueWith(...Array(150).fill("alice"), "bob", "bob", "alice", "bob", "alice");
    const { receiver, texts } = await openReceiver(await connect10(), browserOf(queue, "who = 'bob'"));
    expect(Object.keys(receiver.source.filter ?? {})).toEqual(["jms-selector"]);
    for (const count of [1, 2]) {
      receiver.add_credit(credit);
      await until(() => texts.length >= count);
    }
    receiver.add_credit(10);
    receiver.drain_credit();
    await once(receiver, "receiver_drained");
    expect(texts).toEqual(["bob 150", "bob 151", "bob 153"]);
  });

  it("on a queue's consumer leaves other messages in the queue, unflagged", async () => {
    const [queue, connection] = [await queueWith("alice", "bob", "carol", "bob"), await connect10()];
    const bob = await openReceiver(connection, consumerOf(queue, "queue", "who = 'bob'"));
    await expect.poll(() => bob.texts).toEqual(["bob 1", "bob 3"]);
    const { texts, messages } = await openReceiver(connection, consumerOf(queue, "queue", " "));
    await expect.poll(() => texts).toEqual(["alice 0", "carol 2"]);
    expect(messages.map(({ first_acquirer }) => first_acquirer)).toEqual([true, true]);
  });

  it("on a queue's consumer looks past 999 messages, and a drain finds none beyond them", async () => {
    const queue = await queueWith(...Array.from({ length: 1_000 }, () => "alice"), "bob");
    const bob = await openReceiver(await connect10(), {
      ...consumerOf(queue, "queue", "who = 'bob'"),
      credit_window: 0,
    });
    bob.receiver.add_credit(1);
    bob.receiver.drain_credit();
    await once(bob.receiver, "receiver_drained");
    expect(bob.texts).toEqual([]);
    bob.receiver.drain = false;
    bob.receiver.add_credit(1);
    await (await openChannel()).get(queue, { noAck: true });
    await expect.poll(() => bob.texts).toEqual(["bob 1000"]);
  });

  it.each([
    ["malformed", filter.selector("who ="), "amqp:invalid-field"],
    [
      "given twice",
      { ...filter.selector("a = 1"), second: filter.selector("b = 1")["jms-selector"] },
      "amqp:invalid-field",
    ],
    ["binary", { selector: types.wrap_described(Buffer.from("a = 1"), 0x468c_0000_0004) }, "amqp:invalid-field"],
    ["an SQL filter expression", { "sql-filter": types.wrap_described("a = 1", 0x120) }, "amqp:not-implemented"],
  ])("that is %s is refused on browsers and subscriptions", async (_, filter, condition) => {
    for (const address of [await queueWith(), "amq.topic"]) {
      const source = { address, filter, distribution_mode: "copy" };
      await expect(openReceiver(await connect10(), { source })).rejects.toMatchObject({ condition });
    }
  });
});

describe("a producer", () => {
  it.each([
    ["queue", 0],
    ["queue", 1],
    ["topic", 0],
    ["topic", 1],
  ])("is detached when its %s was deleted (snd-settle-mode %i)", async (type, mode) => {
    const [channel, address] = [await openChannel(), queueName()];
    await (type === "queue" ? channel.assertQueue(address) : channel.assertExchange(address, "topic"));
    const sender = await openSender(await connect10(), {
      snd_settle_mode: mode,
      target: { address, capabilities: [type] },
    });
    await (type === "queue" ? channel.deleteQueue(address) : channel.deleteExchange(address));
    const delivery = sender.send({ body: "late" });
    // RabbitMQ reports a deleted exchange as not found.
    const condition = hasProfile() && type === "topic" ? "amqp:not-found" : "amqp:resource-deleted";
    await expect.poll(() => sender.error).toMatchObject({ condition });
    // RabbitMQ's clients expect an error instead of an outcome.
    expect(delivery.remote_state).toBeUndefined();
  });

  it.each(["queue", "topic"] as const)("without an address gets a rejection for an unknown %s", async (type) => {
    const [connection, message] = [await connect10(), textMessage(queueName(), type, "lost")];
    const sender = await openSender(connection, ANONYMOUS_PRODUCER);
    expect(await rejection(sender, message)).toBe("amqp:not-found");
    expect(await send(sender, textMessage(await queueWith(), "queue", "next"))).toBe("accepted");
    for (const options of [{ snd_settle_mode: 1 }, { source: { outcomes: ["amqp:accepted:list"] } }]) {
      const unanswerable = await openSender(connection, { ...ANONYMOUS_PRODUCER, ...options });
      unanswerable.send(message);
      await expect.poll(() => unanswerable.error).toMatchObject({ condition: "amqp:not-found" });
    }
  });

  it("without an address tells a topic from a queue of the same name", async () => {
    const [channel, connection, name] = [await openChannel(), await connect10(), exchangeName()];
    await channel.assertExchange(name, "topic");
    await channel.assertQueue(name, { autoDelete: true });
    const queue = await openReceiver(connection, consumerOf(name, "queue"));
    const topic = await openReceiver(connection, consumerOf(name, "topic"));
    const sender = await openSender(connection, ANONYMOUS_PRODUCER);
    for (const type of ["topic", "queue"] as const) await send(sender, textMessage(name, type, type));
    await until(() => queue.texts.length + topic.texts.length === 2);
    expect([queue.texts, topic.texts]).toEqual([["queue"], ["topic"]]);
  });

  it("cannot send an unknown message-format", async () => {
    const sender = await openSender(await connect10(), await queueWith());
    expect(await rejection(sender, Buffer.from("00537740", "hex"), 7)).toBe("amqp:not-implemented");
  });
});

it.each([
  [0, "move"],
  [1, "move"],
  [1, "copy"],
])(
  "a message above the receiver's max-message-size stays queued (snd-settle-mode %i, %s)",
  async (mode, distribution) => {
    const [address, connection] = [await queueWith("x".repeat(5_000), "small"), await connect10()];
    const source = { address, distribution_mode: distribution };
    const { receiver } = await openReceiver(connection, { source, snd_settle_mode: mode, max_message_size: 4_000 });
    await expect.poll(() => receiver.error).toMatchObject({ condition: "amqp:link:message-size-exceeded" });
    const { texts } = await openReceiver(connection, address);
    await expect.poll(() => texts.length).toBe(2);
  },
);

describe("a shared durable subscription", () => {
  const source = { address: "amq.topic", expiry_policy: "never", capabilities: ["topic", "shared", "global"] };

  it("is found by a link without a source or capabilities", async () => {
    const name = `${queueName()}|global`;
    const { receiver } = await openReceiver(await connect10(), { name, source });
    receiver.detach();
    await once(receiver, "receiver_close");
    const found = await openReceiver(await connect10(), { name, source: null });
    expect(found.receiver.source.capabilities).toEqual(source.capabilities);
    found.receiver.close();
    await once(found.receiver, "receiver_close");
  });

  it("reports that closing one of two links does not delete it", async () => {
    const [name, connection] = [queueName(), await connect10()];
    const links = await Promise.all(
      ["global", "global2"].map((suffix) => openReceiver(connection, { name: `${name}|${suffix}`, source })),
    );
    for (const { receiver } of links) {
      receiver.close();
      await once(receiver, "receiver_close");
    }
    expect(links.map(({ receiver }) => receiver.error ?? undefined)).toMatchObject([
      { condition: "amqp:resource-locked" },
      undefined,
    ]);
  });
});

it("a dynamic source can be a temporary topic", async () => {
  const connection = await connect10();
  const own = await openReceiver(connection, { source: { dynamic: true, capabilities: ["temporary-topic"] } });
  const { address } = own.receiver.source;
  const other = await openReceiver(connection, address);
  await send(await openSender(connection, address), { body: "both" });
  await expect.poll(() => [...own.texts, ...other.texts]).toEqual(["both", "both"]);
});

describe("absolute-expiry-time", () => {
  it("expires a message, unless it is 0", async () => {
    const [queue, connection] = [await queueWith(), await connect10()];
    const sender = await openSender(connection, queue);
    const soon = Date.now() + 100;
    for (const [body, time] of Object.entries({ past: 1, soon, zero: 0, later: soon + 3_600_000 })) {
      await send(sender, { body, absolute_expiry_time: new Date(time) });
    }
    await until(() => Date.now() > soon);
    for (const mode of ["copy", "move"]) {
      const { texts } = await openReceiver(connection, { source: { address: queue, distribution_mode: mode } });
      await until(() => texts.includes("later"));
      expect(texts).toEqual(["zero", "later"]);
    }
  });

  it("dead-letters a message without a consumer, and the dead letter does not expire again", async () => {
    const [dead, connection] = [await queueWith(), await connect10()];
    const { queue } = await (await openChannel()).assertQueue(queueName(), {
      deadLetterExchange: "",
      deadLetterRoutingKey: dead,
    });
    await send(await openSender(connection, queue), { body: "old", absolute_expiry_time: new Date(Date.now() + 50) });
    const { messages } = await openReceiver(connection, dead);
    await expect.poll(() => messages[0]?.message_annotations).toMatchObject({ "x-first-death-reason": "expired" });
  });
});

it("a coordinator link that does not take the outcome rejected is detached instead", async () => {
  const client = await Transactor.connect(target().port);
  await client.coordinateWith(["amqp:accepted:list"]);
  await expect(client.discharge(Buffer.from("unknown"))).rejects.toMatchObject({
    condition: "amqp:transaction:unknown-id",
  });
  client.destroy();
});

it("a transfer without a payload is rejected", async () => {
  const client = await Transactor.connect(target().port);
  const outcome = await client.sendOctets(await client.sender(await queueWith()), new Uint8Array(0));
  expect(outcome).toMatchObject({ type: "rejected", error: { condition: "amqp:decode-error" } });
  client.destroy();
});

it("refuses a dynamic node whose lifetime-policy is no policy", async () => {
  const connection = await connect10();
  const terminus = (policy: unknown): object => ({
    dynamic: true,
    dynamic_node_properties: { "lifetime-policy": policy },
  });
  const invalid = { condition: "amqp:invalid-field" };
  await expect(openReceiver(connection, { source: terminus(7) })).rejects.toMatchObject(invalid);
  await expect(openSender(connection, { target: terminus(7) })).rejects.toMatchObject(invalid);
  const sender = await openSender(connection, { target: terminus(types.wrap_described(types.wrap_list([]), 0x2b)) });
  expect(await send(sender, { body: "a" })).toBe("accepted");
});
