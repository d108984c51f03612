// Two programs on one NATS server, of which one knows AMQP and the other only NATS (HIP §2.2): the native reader gets
// the body a publisher sent, on the subject its exchange and key say; the native publisher reaches the queue; and what
// other adaptors put on NATS never comes near an AMQP queue.
import { decodeProperties, encodeProperties, toPlain } from "@amqp/codec";
import { Message } from "@amqp/codec10";
import { headers, type Msg } from "@nats-io/transport-node";
import type { ConfirmChannel } from "amqplib";
import { message as amqp10 } from "rhea";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { exchangeName, get, newExchange, newQueue, openConfirmChannel, until } from "../harness/amqplib/session.ts";
import { target } from "../harness/gateways/target.ts";
import { type NatsClient, openNats } from "../harness/nats/client.ts";
import { connect10, openSender, send } from "../harness/rhea/session.ts";

let natsClient: NatsClient;
let endings: (() => Promise<void>)[] = [];

beforeAll(async () => {
  natsClient = await openNats(target().natsUrl ?? "");
});
afterEach(async () => {
  for (const end of endings) await end();
  endings = [];
});
afterAll(async () => await natsClient?.close());

/** A native subscriber and what it has read. */
async function listen(subject: string): Promise<readonly Msg[]> {
  const messages: Msg[] = [];
  const subscription = natsClient.nats.subscribe(subject, { callback: (_, message) => void messages.push(message) });
  await natsClient.nats.flush();
  endings.push(async () => await subscription.drain());
  return messages;
}

/** Publishes and waits for the confirm: NATS has it. */
async function publish(
  channel: ConfirmChannel,
  exchange: string,
  key: string,
  body: Buffer,
  options = {},
): Promise<void> {
  channel.publish(exchange, key, body, options);
  await channel.waitForConfirms();
}

describe("a native reader", () => {
  it("reads the body verbatim on amqp.<exchange>.<routing key>", async () => {
    const channel = await openConfirmChannel();
    const exchange = await newExchange(channel, "topic");
    const read = await listen(`amqp.${exchange}.>`);
    const bodies = [
      Buffer.from("plain text"),
      Buffer.from([0, 255, 10, 13, 0xce]),
      Buffer.alloc(0),
      Buffer.alloc(300_000, 7),
    ];
    for (const [number, body] of bodies.entries()) await publish(channel, exchange, `a.b.${number}`, body);
    await until(() => read.length === bodies.length);
    for (const [number, body] of bodies.entries()) {
      expect(read[number]?.subject).toBe(`amqp.${exchange}.a.b.${number}`);
      expect(Buffer.from(read[number]?.data ?? []).equals(body)).toBe(true);
    }
  });

  it("reads the text or binary body of an AMQP 1.0 message, and the whole message with the header Amqp10-Head", async () => {
    const queue = await newQueue(await openConfirmChannel());
    const read = await listen(`amqp._.${queue}`);
    const sender = await openSender(await connect10(), `/queues/${queue}`);
    const properties = { message_id: "m", subject: "s", application_properties: { region: "eu" } };
    await send(sender, { ...properties, body: "text" });
    await send(sender, { ...properties, body: amqp10.data_section(Buffer.from([0, 255])) });
    await until(() => read.length === 2);
    expect(read.map(({ data }) => Buffer.from(data).toString("hex"))).toEqual(["74657874", "00ff"]);
    for (const { headers, data } of read) {
      const head = Buffer.from(headers?.get("Amqp10-Head") ?? "", "base64");
      const whole = new Message(Buffer.concat([head, data]));
      expect(whole.properties).toMatchObject({ messageId: "m", subject: "s" });
      expect(whole.applicationProperties).toEqual([["region", "eu"]]);
    }
  });

  it("finds every property in one header, Amqp-Props, as base64 of property flags and list", async () => {
    const channel = await openConfirmChannel();
    const exchange = await newExchange(channel, "fanout");
    const read = await listen(`amqp.${exchange}.>`);
    await publish(channel, exchange, "k", Buffer.from("body"), {
      contentType: "text/plain",
      contentEncoding: "utf-8",
      headers: { text: "é", number: 7, nested: { list: [1, "two", true] } },
      persistent: true,
      priority: 3,
      correlationId: "c",
      replyTo: "r",
      expiration: "60000",
      messageId: "m",
      timestamp: 1_700_000_000,
      type: "t",
      userId: "guest",
      appId: "a",
    });
    const [message] = await until(() => read.length > 0 && read);
    expect(message?.headers?.keys()).toEqual(["Amqp-Props"]);
    const octets = Buffer.from(message?.headers?.get("Amqp-Props") ?? "", "base64");
    const { headers: table = [], ...rest } = decodeProperties(octets);
    expect(rest).toEqual({
      contentType: "text/plain",
      contentEncoding: "utf-8",
      deliveryMode: 2,
      priority: 3,
      correlationId: "c",
      replyTo: "r",
      expiration: "60000",
      messageId: "m",
      timestamp: 1_700_000_000n,
      type: "t",
      userId: "guest",
      appId: "a",
    });
    expect(toPlain(table)).toEqual({ text: "é", number: 7, nested: { list: [1, "two", true] } });
  });

  it("finds the default exchange under _, and the empty key under no word at all", async () => {
    const channel = await openConfirmChannel();
    const exchange = await newExchange(channel, "topic");
    const queue = await newQueue(channel);
    const [straight, all, bare] = [
      await listen(`amqp._.${queue}`),
      await listen(`amqp.${exchange}.>`),
      await listen(`amqp.${exchange}`),
    ];
    await publish(channel, "", queue, Buffer.from("to the queue"));
    await publish(channel, exchange, "", Buffer.from("no key"));
    await publish(channel, exchange, "_", Buffer.from("a literal _"));
    await until(() => straight.length === 1 && bare.length === 1 && all.length === 1);
    expect(straight[0]?.string()).toBe("to the queue");
    expect(bare[0]?.string()).toBe("no key");
    expect(all[0]?.subject).toBe(`amqp.${exchange}._`);
    await drain(channel, queue);
  });

  it("reads unroutable messages, except for returned mandatory ones", async () => {
    const channel = await openConfirmChannel();
    const exchange = await newExchange(channel, "direct");
    const read = await listen(`amqp.${exchange}.>`);
    const returned: string[] = [];
    channel.on("return", (message) => returned.push(message.content.toString()));
    await publish(channel, exchange, "k", Buffer.from("for whom it may concern"));
    await publish(channel, exchange, "k", Buffer.from("for a queue"), { mandatory: true });
    await publish(channel, exchange, "k", Buffer.from("the last"));
    await until(() => read.length >= 2);
    expect(read.map((message) => message.string())).toEqual(["for whom it may concern", "the last"]);
    expect(returned).toEqual(["for a queue"]);
  });

  it("is shown two equal message-ids as two messages", async () => {
    const channel = await openConfirmChannel();
    const queue = await newQueue(channel);
    for (const body of ["1", "2"]) await publish(channel, "", queue, Buffer.from(body), { messageId: "same" });
    expect(await drain(channel, queue)).toEqual(["1", "2"]);
  });
});

describe("a native publisher", () => {
  it("reaches the queue, over JetStream and plainly, without properties", async () => {
    const channel = await openConfirmChannel();
    const exchange = await newExchange(channel, "topic");
    const queue = await newQueue(channel);
    await channel.bindQueue(queue, exchange, "a.#");
    await natsClient.stream.publish(`amqp.${exchange}.a.b`, "from JetStream");
    natsClient.nats.publish(`amqp.${exchange}.a`, "from NATS");
    await natsClient.nats.flush();
    await natsClient.stream.publish(`amqp._.${queue}`, "over the default exchange");
    const [first, second, third] = [await get(channel, queue), await get(channel, queue), await get(channel, queue)];
    expect([first, second, third].map(({ content }) => content.toString())).toEqual([
      "from JetStream",
      "from NATS",
      "over the default exchange",
    ]);
    expect(first.fields).toMatchObject({ exchange, routingKey: "a.b", redelivered: false });
    expect(second.fields).toMatchObject({ exchange, routingKey: "a" });
    expect(third.fields).toMatchObject({ exchange: "", routingKey: queue });
    expect(Object.values(first.properties).filter((value) => value !== undefined)).toEqual([]);
    for (const message of [first, second, third]) channel.ack(message);
  });

  it("may send properties along", async () => {
    const channel = await openConfirmChannel();
    const queue = await newQueue(channel);
    const octets = encodeProperties({ contentType: "text/html", deliveryMode: 2, correlationId: "7" });
    const properties = headers();
    properties.set("Amqp-Props", octets.toString("base64"));
    await natsClient.stream.publish(`amqp._.${queue}`, "with properties", { headers: properties });
    const message = await get(channel, queue);
    expect(message.content.toString()).toBe("with properties");
    expect(message.properties).toMatchObject({ contentType: "text/html", deliveryMode: 2, correlationId: "7" });
    channel.ack(message);
  });

  it("does no harm with properties that are none", async () => {
    const channel = await openConfirmChannel();
    const queue = await newQueue(channel);
    for (const nonsense of ["not base64 at all!", "/////w==", "AAAA", ""]) {
      const properties = headers();
      properties.set("Amqp-Props", nonsense);
      await natsClient.stream.publish(`amqp._.${queue}`, "odd", { headers: properties });
    }
    await natsClient.stream.publish(`amqp._.${queue}`, "well-formed");
    const bodies = await drain(channel, queue);
    expect(bodies.at(-1)).toBe("well-formed");
    expect(bodies.slice(0, -1).every((body) => body === "odd")).toBe(true);
  });

  it("may add headers of its own, which AMQP clients do not get", async () => {
    const channel = await openConfirmChannel();
    const queue = await newQueue(channel);
    const own = headers();
    own.set("Content-Type", "text/plain");
    own.set("Amqp-Props", encodeProperties({ type: "t" }).toString("base64"));
    await natsClient.stream.publish(`amqp._.${queue}`, "traced", { headers: own });
    const message = await get(channel, queue);
    expect(Object.values(message.properties).filter((value) => value !== undefined)).toEqual(["t"]);
    channel.ack(message);
  });
});

describe("other subtrees of NATS", () => {
  it("never arrive, however widely a queue is bound", async () => {
    const channel = await openConfirmChannel();
    const exchange = await newExchange(channel, "topic");
    const queue = await newQueue(channel);
    await channel.bindQueue(queue, exchange, "#");
    const neighbour = exchangeName();
    for (const subject of ["kafka-orders-0.data", "amqpx.a", "amqp", `amqpx.${exchange}.a`, `amqp.${neighbour}.a`]) {
      natsClient.nats.publish(subject, "foreign");
    }
    await natsClient.nats.flush();
    await publish(channel, exchange, "a", Buffer.from("ours"));
    expect((await channel.checkQueue(queue)).messageCount).toBe(1);
    expect(await drain(channel, queue)).toEqual(["ours"]);
  });

  it("are not in the stream's subjects", async () => {
    expect((await natsClient.streamConfig()).subjects).toEqual(["amqp.>"]);
  });
});
