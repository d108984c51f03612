// What clients see of our gateway stopping and crashing: a reason, and everything that was confirmed.
// It starts gateways of its own; a reference broker has no part in it.
import { type ChannelModel, type ConfirmChannel, connect as connectTo } from "amqplib";
import { afterEach, describe, expect, it } from "vitest";
import { type Gateway, type GatewayOptions, startGateway } from "../../harness/gateways/gateway.ts";
import { isReference } from "../../harness/gateways/reference.ts";
import { releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";

const gateways: Gateway[] = [];

afterEach(async () => {
  await Promise.all(gateways.splice(0).map((gateway) => gateway.stop()));
  await releaseAll();
});

async function start(options: GatewayOptions): Promise<Gateway> {
  const gateway = await startGateway(options);
  gateways.push(gateway);
  return gateway;
}

async function open({ url }: Gateway): Promise<{ connection: ChannelModel; channel: ConfirmChannel }> {
  const connection = await connectTo(url, { noDelay: true });
  connection.on("error", () => undefined);
  const channel = await connection.createConfirmChannel();
  channel.on("error", () => undefined);
  return { connection, channel };
}

async function exists(gateway: Gateway, queue: string): Promise<boolean> {
  const { connection, channel } = await open(gateway);
  const found = await channel.checkQueue(queue).then(
    () => true,
    () => false,
  );
  await connection.close();
  return found;
}

/** Consumes so many, and what comes in half a second after them. */
async function take(gateway: Gateway, queue: string, count: number): Promise<{ text: string; redelivered: boolean }[]> {
  const { connection, channel } = await open(gateway);
  const taken: { text: string; redelivered: boolean }[] = [];
  await channel.consume(queue, (message) => {
    if (message === null) return;
    taken.push({ text: message.content.toString(), redelivered: message.fields.redelivered });
    channel.ack(message);
  });
  await until(() => taken.length >= count);
  await new Promise((resolve) => setTimeout(resolve, 500));
  await connection.close();
  return taken;
}

describe.runIf(!isReference)("our gateway", () => {
  it("tells its clients why it stops: 320", async () => {
    const gateway = await start({});
    const { connection } = await open(gateway);
    const reason = new Promise<Error | undefined>((resolve) => {
      connection.once("close", resolve);
    });
    await gateway.stop();
    expect((await reason)?.message).toContain("320 (CONNECTION-FORCED)");
  });

  it("keeps durable queues, bindings and messages through a stop, and lets the others go", async () => {
    const dataDir = temporaryFolder("amqp-restart");
    const first = await start({ dataDir });
    const { channel } = await open(first);
    await channel.assertQueue("durable");
    await channel.assertQueue("transient", { durable: false });
    await channel.assertQueue("exclusive", { exclusive: true });
    await channel.assertExchange("kept", "topic");
    await channel.assertExchange("gone", "topic", { durable: false });
    await channel.bindQueue("durable", "kept", "a.#");
    for (const text of ["handed back", "held", "ready"]) channel.publish("kept", "a.b", Buffer.from(text));
    await channel.waitForConfirms();
    const back = await channel.get("durable");
    await channel.get("durable");
    if (back !== false) channel.nack(back);
    await first.stop();

    const second = await start({ dataDir });
    expect(await exists(second, "transient")).toBe(false);
    expect(await exists(second, "exclusive")).toBe(false);
    const { channel: again } = await open(second);
    await again.checkExchange("kept");
    again.publish("kept", "a", Buffer.from("new"));
    await again.waitForConfirms();
    expect(await take(second, "durable", 4)).toEqual([
      { text: "handed back", redelivered: true },
      { text: "held", redelivered: true },
      { text: "ready", redelivered: false },
      { text: "new", redelivered: false },
    ]);
    await expect(again.checkExchange("gone")).rejects.toThrow("NOT_FOUND");
  });

  it("counts no deliveries towards a limit that no client had", async () => {
    const dataDir = temporaryFolder("amqp-restart");
    const first = await start({ dataDir });
    const { channel } = await open(first);
    await channel.assertQueue("limited", {
      deadLetterExchange: "",
      arguments: { "x-queue-type": "quorum", "x-delivery-limit": 3 },
    });
    channel.sendToQueue("limited", Buffer.from("held"), { expiration: "100" });
    for (const text of ["handed back", "ready"]) channel.sendToQueue("limited", Buffer.from(text));
    await channel.waitForConfirms();
    await channel.get("limited");
    const back = await channel.get("limited");
    if (back !== false) channel.nack(back);
    // The gateway looks for expired messages several times meanwhile.
    await new Promise((resolve) => setTimeout(resolve, 4_000));
    await first.stop();

    const second = await start({ dataDir });
    const taken = await take(second, "limited", 2);
    expect(taken.map(({ text }) => text)).toEqual(["handed back", "ready"]);
  });

  it("loses none of 5,000 confirmed messages when it and its NATS server are killed; what was acked stays away", async () => {
    const dataDir = temporaryFolder("amqp-restart");
    const first = await start({ dataDir });
    const { channel } = await open(first);
    await channel.assertQueue("work");
    await channel.assertQueue("exclusive", { exclusive: true });
    const texts = Array.from({ length: 5_000 }, (_, i) => `${i}`);
    for (const text of texts) channel.sendToQueue("work", Buffer.from(text));
    await channel.waitForConfirms();
    for (let i = 0; i < 100; i++) {
      const message = await channel.get("work");
      if (message !== false && i < 90) channel.ack(message);
    }
    await new Promise((resolve) => setTimeout(resolve, 1_100));
    await first.crash();

    const second = await start({ dataDir });
    expect(await exists(second, "exclusive")).toBe(false);
    // The held messages are ready at the first count. They do not wait for the ack wait or for any other timer.
    const { messageCount } = await (await open(second)).channel.checkQueue("work");
    expect(messageCount).toBe(texts.length - 90);
    const taken = await take(second, "work", texts.length - 90);
    const left = new Set(taken.map(({ text }) => text));
    expect([...texts.slice(90)].filter((text) => !left.has(text))).toEqual([]);
    expect(texts.slice(0, 90).filter((text) => left.has(text))).toEqual([]);
  });
});
