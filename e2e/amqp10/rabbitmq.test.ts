// RabbitMQ's additions to AMQP 1.0 that both profiles have.
import { once } from "node:events";
import type { Connection, EventContext, Receiver } from "rhea";
import { describe, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { exchangeName, openConfirmChannel, queueName, until } from "../harness/amqplib/session.ts";
import { connect10, openReceiver, openSender, send } from "../harness/rhea/session.ts";

async function declare(args: object = {}): Promise<string> {
  return (await (await openConfirmChannel()).assertQueue(queueName(), { arguments: args })).queue;
}

describe("the addresses of RabbitMQ 3", () => {
  it("name a queue, and /queue/NAME creates it", async () => {
    const [connection, queue] = [await connect10(), queueName()];
    await expect(openSender(connection, `/amq/queue/${queue}`)).rejects.toMatchObject({ condition: "amqp:not-found" });
    await send(await openSender(connection, { target: { address: `/queue/${queue}`, durable: 2 } }), { body: "a" });
    await send(await openSender(connection, `/amq/queue/${queue}`), { body: "b" });
    await send(await openSender(connection, "/queue"), { subject: queue, body: "c" });
    await (await openConfirmChannel()).assertQueue(queue, { durable: true });
    const { texts } = await openReceiver(connection, `/amq/queue/${queue}`);
    await expect.poll(() => texts).toEqual(["a", "b", "c"]);
  });

  it("name an exchange with a key, for senders and receivers", async () => {
    const connection = await connect10();
    const receivers = [
      await openReceiver(connection, "/topic/eu.*"),
      await openReceiver(connection, "/exchange/amq.topic/*.a%2Fb"),
    ];
    await send(await openSender(connection, "/topic/eu.a%2Fb"), { body: "topic" });
    await send(await openSender(connection, "/exchange/amq.topic/eu.a%2Fb"), { body: "key" });
    await send(await openSender(connection, "/exchange/amq.topic"), { subject: "eu.a/b", body: "subject" });
    for (const { texts } of receivers) await expect.poll(() => texts).toEqual(["topic", "key", "subject"]);
  });
});

describe("the annotation x-cc", () => {
  it("gives each queue of its keys one copy", async () => {
    const [channel, exchange, billing, audit] = [
      await openConfirmChannel(),
      exchangeName(),
      await declare(),
      await declare(),
    ];
    await channel.assertExchange(exchange, "direct");
    for (const queue of [billing, audit]) await channel.bindQueue(queue, exchange, queue);
    const sender = await openSender(await connect10(), `/exchanges/${exchange}/${billing}`);
    expect(await send(sender, { message_annotations: { "x-cc": [audit, billing, audit] }, body: "m" })).toBe(
      "accepted",
    );
    for (const queue of [billing, audit]) expect(await drain(channel, queue)).toHaveLength(1);
  });

  it("gives a direct reply the routing key that it was published with", async () => {
    const [connection, audit] = [await connect10(), await declare()];
    const source = { dynamic: true, capabilities: ["rabbitmq:volatile-queue"] };
    const { receiver, messages } = await openReceiver(connection, { source, snd_settle_mode: 1 });
    const key = decodeURIComponent(receiver.source.address.replace("/queues/", ""));
    const sender = await openSender(connection, `/queues/${audit}`);
    expect(await send(sender, { message_annotations: { "x-cc": [key, key] }, body: "reply" })).toBe("accepted");
    await send(await openSender(connection, receiver.source.address), { body: "last" });
    await expect.poll(() => messages.map(({ body }) => body)).toEqual(["reply", "last"]);
    expect(messages[0]?.message_annotations).toMatchObject({ "x-routing-key": audit });
    expect(await drain(await openConfirmChannel(), audit)).toHaveLength(1);
  });

  it.each([["a key"], [[1]]])("is refused if it is %j", async (value) => {
    const sender = await openSender(await connect10(), `/queues/${await declare()}`);
    sender.on("sender_error", () => undefined).send({ message_annotations: { "x-cc": value }, body: "m" });
    const [{ delivery }] = (await once(sender, "rejected")) as [EventContext];
    expect(delivery?.remote_state?.error.condition).toBe("amqp:invalid-field");
  });
});

it("a quorum queue tells each consumer whether it is the single active one", async () => {
  const queue = await declare({ "x-queue-type": "quorum", "x-single-active-consumer": true });
  const listen = (connection: Connection, priority: number): { receiver: Receiver; notices: unknown[] } => {
    const properties = { "rabbitmq:priority": priority };
    const receiver = connection.open_receiver({ source: `/queues/${queue}`, properties });
    const notices: unknown[] = [];
    // rhea has no event for the properties of a flow.
    Object.assign(receiver, {
      on_flow: ({ performative }: { performative: { properties?: object } }) =>
        notices.push(...Object.entries(performative.properties ?? {}).flat()),
    });
    return { receiver, notices };
  };
  const states = (...all: boolean[]): unknown[] => all.flatMap((isActive) => ["rabbitmq:active", isActive]);
  const first = listen(await connect10(), 0);
  await until(() => first.notices.length > 0);
  const second = listen(await connect10(), 0);
  await expect.poll(() => second.notices).toEqual(states(false));
  first.receiver.close();
  await expect.poll(() => second.notices).toEqual(states(false, true));
  const preferred = listen(await connect10(), 5);
  await expect.poll(() => second.notices).toEqual(states(false, true, false));
  await expect.poll(() => preferred.notices.at(-1)).toBe(true);
  expect(first.notices).toEqual(states(true));
});

it("a redeclaration need not repeat an argument that RabbitMQ does not compare", async () => {
  const queue = await declare({ "x-queue-type": "quorum", "x-queue-mode": "lazy" });
  const channel = await openConfirmChannel();
  expect(await channel.assertQueue(queue, { arguments: { "x-queue-type": "quorum" } })).toMatchObject({ queue });
});
