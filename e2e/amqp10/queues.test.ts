// AMQP 1.0 beside AMQP 0-9-1, on the same queues through one port: rhea and amqplib, unchanged.
import { createHash, randomBytes } from "node:crypto";
import { encodeMessage } from "@amqp/codec10";
import { message } from "rhea";
import { describe, expect, it } from "vitest";
import { exchangeName, openChannel, openConfirmChannel, queueName, until } from "../harness/amqplib/session.ts";
import { hasProfile } from "../harness/gateways/reference.ts";
import { connect10, openReceiver, openSender, send } from "../harness/rhea/session.ts";

const digest = (octets: Buffer): string => createHash("sha256").update(octets).digest("hex");

describe("a message", () => {
  it("keeps its properties from AMQP 1.0 to AMQP 0-9-1", async () => {
    const [channel, queue] = [await openChannel(), queueName()];
    await channel.assertQueue(queue);
    const sender = await openSender(await connect10(), `/queues/${queue}`);
    const properties = { message_id: "m1", correlation_id: 7, reply_to: "/queues/answers", content_type: "text/plain" };
    const body = message.data_section(Buffer.from("hello"));
    const outcome = await send(sender, {
      ...properties,
      body,
      durable: true,
      application_properties: { region: "eu" },
    });
    expect(outcome).toBe("accepted");
    const got = await channel.get(queue, { noAck: true });
    expect(got !== false && got.content.toString()).toBe("hello");
    expect(got !== false && got.properties).toMatchObject({
      ...{ messageId: "m1", correlationId: "7", replyTo: "answers", contentType: "text/plain", deliveryMode: 2 },
      headers: { region: "eu" },
    });
  });

  it("keeps its properties from AMQP 0-9-1 to AMQP 1.0, and names its exchange and key", async () => {
    const [channel, queue, exchange] = [await openConfirmChannel(), queueName(), exchangeName()];
    await channel.assertExchange(exchange, "topic");
    await channel.assertQueue(queue);
    await channel.bindQueue(queue, exchange, "a.*");
    const { messages, texts } = await openReceiver(await connect10(), queue);
    const headers = { region: "eu", "x-retry": 3, "x-correlation-id": "trace" };
    const options = { messageId: "m1", correlationId: "c1", type: "order", headers };
    channel.publish(exchange, "a.b", Buffer.from("hello"), options);
    await until(() => messages.length === 1);
    expect(texts).toEqual(["hello"]);
    expect(messages[0]).toMatchObject({
      ...{ message_id: "m1", correlation_id: "c1", subject: "order", application_properties: { region: "eu" } },
      message_annotations: {
        "x-exchange": exchange,
        "x-routing-key": "a.b",
        "x-retry": 3,
        "x-correlation-id": "trace",
      },
    });
  });

  it.each([
    ["a list", ["a", 1, true]],
    ["a text", "text"],
    ["octets", message.data_section(Buffer.from([0, 255]))],
    ["octets larger than a frame", message.data_section(Buffer.alloc(300_000, "x"))],
  ])("with %s is unchanged between AMQP 1.0 clients", async (_, body) => {
    const [channel, queue] = [await openChannel(), queueName()];
    await channel.assertQueue(queue);
    const connection = await connect10();
    const sent = { body, subject: "s", application_properties: { a: 1 }, message_annotations: { "x-opt-b": 2 } };
    await send(await openSender(connection, queue), sent);
    const { messages } = await openReceiver(connection, queue);
    await until(() => messages.length === 1);
    expect(messages[0]).toMatchObject({ subject: "s", application_properties: { a: 1 }, first_acquirer: true });
    expect(JSON.stringify(messages[0]?.body)).toBe(JSON.stringify(body));
  });

  it("with only a body gains no sections", async () => {
    const [channel, queue] = [await openChannel(), queueName()];
    await channel.assertQueue(queue);
    const connection = await connect10();
    const sender = await openSender(connection, queue);
    const octets = encodeMessage({ body: { type: "amqp-value", value: ["a", 1] } }); // rhea itself adds a header
    for (let sent = 0; sent < 2; sent++) sender.send(octets, undefined, 0);
    const got = await until(() => channel.get(queue, { noAck: true }));
    expect(got.properties.type).toBe("amqp-1.0");
    expect(got.content).toEqual(octets);
    const { messages } = await openReceiver(connection, queue);
    await until(() => messages.length === 1);
    expect(messages[0]?.body).toEqual(["a", 1]);
  });

  it("of any size arrives whole among many others, for clients of both protocols", async () => {
    const [channel, queue] = [await openConfirmChannel(), queueName()];
    await channel.assertQueue(queue);
    const sizes = [70_000, 10, 3_000_000, 40_000, 1_000_000, 130_000, 5_000, 2_000_000];
    const connection = await connect10();
    const sender = await openSender(connection, `/queues/${queue}`);
    const sent = Array.from({ length: 2 * sizes.length }, (_, n) => randomBytes(sizes[n % sizes.length] ?? 0));
    // One after another over AMQP 1.0, then all at once; every second one is read by AMQP 0-9-1.
    for (const body of sent.slice(0, sizes.length)) await send(sender, { body: message.data_section(body) });
    const rest = sent.slice(sizes.length).map((body) => send(sender, { body: message.data_section(body) }));
    const got: Buffer[] = [];
    await channel.prefetch(3);
    await channel.consume(queue, (each) => {
      if (each === null) return;
      got.push(each.content);
      channel.ack(each);
    });
    const { messages } = await openReceiver(connection, queue);
    expect(new Set(await Promise.all(rest))).toEqual(new Set(["accepted"]));
    await until(() => got.length + messages.length === sent.length);
    const bodies = [...got, ...messages.map(({ body }) => (body as { content: Buffer }).content)];
    expect(bodies.map(digest).sort()).toEqual(sent.map(digest).sort());
  });

  it("above the size limit is refused before it is complete", async () => {
    const [channel, queue] = [await openChannel(), queueName()];
    await channel.assertQueue(queue);
    const sender = await openSender(await connect10(), queue);
    const closed = new Promise((resolve) => sender.once("sender_close", () => resolve(sender.error)));
    sender.send({ body: message.data_section(Buffer.alloc((hasProfile() ? 18 : 9) * 1024 * 1024)) });
    expect(await closed).toMatchObject({ condition: "amqp:link:message-size-exceeded" });
  });
});

describe("an address", () => {
  it("of an exchange routes by its key, and without one by each message's subject", async () => {
    const [channel, queue, exchange] = [await openChannel(), queueName(), exchangeName()];
    await channel.assertExchange(exchange, "direct");
    await channel.assertQueue(queue);
    for (const key of ["a", "b"]) await channel.bindQueue(queue, exchange, key);
    const connection = await connect10();
    const keyed = await openSender(connection, `/exchanges/${exchange}/a`);
    expect(await send(keyed, { body: "1" })).toBe("accepted");
    const bare = await openSender(connection, exchange);
    expect(await send(bare, { body: "2", subject: "b" })).toBe("accepted");
    expect(await send(bare, { body: "3", subject: "nobody" })).toBe("released");
    const { texts } = await openReceiver(connection, queue);
    await until(() => texts.length === 2);
    expect(texts).toEqual(["1", "2"]);
  });

  it("of each message applies if the link has none", async () => {
    const [channel, queue] = [await openChannel(), queueName()];
    await channel.assertQueue(queue);
    const sender = await openSender(await connect10(), { target: {} });
    expect(await send(sender, { to: `/queues/${queue}`, body: "1" })).toBe("accepted");
    expect(await send(sender, { to: "/queues/missing", body: "2" })).toBe("released");
    expect(await send(sender, { to: "/nothing", body: "3" })).toBe("rejected");
    expect((await channel.checkQueue(queue)).messageCount).toBe(1);
  });

  it.each([
    ["/queues/missing", "amqp:not-found"],
    ["missing", "amqp:not-found"],
    ["/exchanges/missing/key", "amqp:not-found"],
    ["/unknown/form", "amqp:invalid-field"],
    ["/queues/not.one.word", "amqp:not-found"],
  ])("%s is refused, and the connection stays open", async (address, condition) => {
    const connection = await connect10();
    await expect(openSender(connection, address)).rejects.toMatchObject({ condition });
    await expect(openReceiver(connection, address)).rejects.toMatchObject({ condition });
    expect(connection.is_open()).toBe(true);
  });

  it("that is dynamic is a queue as long as its link: a reply-to in both protocols", async () => {
    const connection = await connect10();
    const { receiver, texts } = await openReceiver(connection, { source: { dynamic: true } });
    const { address } = receiver.source;
    const channel = await openChannel();
    channel.sendToQueue(address, Buffer.from("from 0-9-1"));
    const sender = await openSender(connection, { target: {} });
    expect(await send(sender, { to: address, body: "from 1.0" })).toBe("accepted");
    await until(() => texts.length === 2);
    expect([...texts].sort()).toEqual(["from 0-9-1", "from 1.0"]);
    receiver.close();
    await until(async () => (await send(sender, { to: address, body: "late" })) === "rejected");
  });
});
