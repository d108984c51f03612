// Direct reply-to: requests and replies without a reply queue, through the pseudo-queue amq.rabbitmq.reply-to.
import type { Channel, ConsumeMessage } from "amqplib";
import { describe, expect, it } from "vitest";
import { refusalOf } from "../harness/amqplib/refusal.ts";
import { newQueue, openChannel, openConfirmChannel, until } from "../harness/amqplib/session.ts";

const REPLY_TO = "amq.rabbitmq.reply-to";

/** Answers each request with its text and a `!`. */
async function serve(queue: string): Promise<Channel> {
  const channel = await openChannel();
  await channel.consume(queue, (request) => {
    if (request === null) return;
    const { replyTo, correlationId } = request.properties as { replyTo: string; correlationId: string };
    channel.sendToQueue(replyTo, Buffer.from(`${request.content}!`), { correlationId, headers: { by: "server" } });
    channel.ack(request);
  });
  return channel;
}

async function replies(channel: Channel): Promise<ConsumeMessage[]> {
  const received: ConsumeMessage[] = [];
  await channel.consume(REPLY_TO, (message) => message !== null && received.push(message), { noAck: true });
  return received;
}

async function exists(queue: string): Promise<boolean> {
  const channel = await openChannel();
  return channel.checkQueue(queue).then(
    () => true,
    () => false,
  );
}

describe("direct reply-to", () => {
  it("brings each client its own replies, in order", async () => {
    const queue = await newQueue(await openChannel());
    await serve(queue);
    const clients = await Promise.all([openChannel(), openChannel()]);
    const received = await Promise.all(clients.map(replies));
    for (let n = 0; n < 50; n++)
      for (const [client, channel] of clients.entries())
        channel.sendToQueue(queue, Buffer.from(`${client}-${n}`), { replyTo: REPLY_TO, correlationId: `${n}` });
    await until(() => received.every((own) => own.length === 50));
    for (const [client, own] of received.entries()) {
      expect(own.map(({ content }) => content.toString())).toEqual(own.map((_, n) => `${client}-${n}!`));
      expect(own.map(({ properties }) => properties.correlationId)).toEqual(own.map((_, n) => `${n}`));
      expect(own[0]?.properties.headers).toEqual({ by: "server" });
      expect(own[0]?.fields).toMatchObject({ exchange: "", redelivered: false });
    }
  });

  it("replaces the reply address, and keeps the other properties", async () => {
    const channel = await openConfirmChannel();
    const queue = await newQueue(channel);
    await replies(channel);
    const told = { contentType: "text/plain", headers: { a: 1 }, correlationId: "c", messageId: "m", type: "t" };
    channel.sendToQueue(queue, Buffer.from("x"), { ...told, replyTo: REPLY_TO });
    await channel.waitForConfirms();
    const request = await channel.get(queue, { noAck: true });
    if (request === false) throw new Error("no request");
    expect(request.properties).toMatchObject(told);
    expect(request.properties.replyTo).toMatch(/^amq\.rabbitmq\.reply-to\..{10,}$/);
  });

  it("lets the server check whether its client is still connected", async () => {
    const client = await openChannel();
    const received = await replies(client);
    const server = await openConfirmChannel();
    const queue = await newQueue(server);
    client.sendToQueue(queue, Buffer.from("x"), { replyTo: REPLY_TO });
    let request: Awaited<ReturnType<Channel["get"]>> = false;
    await until(async () => {
      request = await server.get(queue, { noAck: true });
      return request !== false;
    });
    // Cast: the compiler does not see the assignment in the callback.
    const { replyTo = "" } = (request as unknown as ConsumeMessage).properties as { replyTo?: string };
    expect(await server.checkQueue(replyTo)).toMatchObject({ messageCount: 0, consumerCount: 1 });
    server.sendToQueue(replyTo, Buffer.from("first"));
    await until(() => received.length === 1);
    await client.close();
    await until(async () => !(await exists(replyTo)));
    server.sendToQueue(replyTo, Buffer.from("to nobody"));
    await server.waitForConfirms();
  });

  it("ends with its consumer, after which the client can start another", async () => {
    const channel = await openChannel();
    const { consumerTag } = await channel.consume(REPLY_TO, () => undefined, { noAck: true });
    await channel.cancel(consumerTag);
    await replies(channel);
    const refusal = await refusalOf(channel, () => channel.consume(REPLY_TO, () => undefined, { noAck: true }));
    expect(refusal.text).toBe("PRECONDITION_FAILED - reply consumer already set");
  });
});
