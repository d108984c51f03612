// What a broker tells about itself, asked by a program that has only NATS, of two gateway processes.
import { isRefusal } from "@amqp/core/ports";
import { type ChannelModel, connect } from "amqplib";
import rhea from "rhea";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { releaseAll } from "../harness/owned.ts";
import { type Visitor, visit } from "./visitor.ts";

let gateway: Gateway;
let visitor: Visitor;
let connections: readonly ChannelModel[];

beforeAll(async () => {
  gateway = await startGateway({ args: ["--workers", "2"] });
  // They are given out in turn: one to each.
  connections = [await connect(gateway.url), await connect(gateway.url)];
  visitor = await visit(gateway.natsUrl);
});
afterAll(async () => {
  await visitor?.close();
  await releaseAll();
});

describe("a visitor", () => {
  it("sees queues with what clients of all gateways have of them", async () => {
    const { management } = visitor;
    const channels = await Promise.all(connections.map((connection) => connection.createConfirmChannel()));
    const [one, other] = channels;
    if (one === undefined || other === undefined) throw new Error("two channels");
    await one.assertExchange("orders", "topic");
    await one.assertQueue("seen", { arguments: { "x-message-ttl": 600_000 } });
    await one.bindQueue("seen", "orders", "*.paid");
    for (let n = 0; n < 10; n++) one.publish("orders", "eu.paid", Buffer.from(`${n}`));
    one.publish("orders", "nobody", Buffer.from("dropped"));
    await one.waitForConfirms();
    for (const channel of channels) await channel.prefetch(2);
    for (const channel of channels) await channel.consume("seen", () => undefined, { consumerTag: "idle" });

    await expect.poll(() => management.queue("seen")).toMatchObject({ ready: 6, unacked: 4, consumers: 2 });
    const queue = await management.queue("seen");
    expect(queue).toMatchObject({ durable: true, type: "classic", arguments: { "x-message-ttl": 600_000 } });
    expect(Math.abs(Date.now() - (queue?.oldest ?? 0))).toBeLessThan(120_000);
    await expect
      .poll(async () => (await management.queues()).items.find(({ name }) => name === "seen"))
      .toMatchObject({ ready: 6, unacked: 4, consumers: 2 });
    expect(management.bindings("seen")).toEqual([{ queue: "seen", exchange: "orders", key: "*.paid", arguments: {} }]);
    const exchanges = management.exchanges().map(({ name, kind }) => [name, kind]);
    expect(exchanges).toContainEqual(["orders", "topic"]);
    expect(exchanges).toContainEqual(["amq.fanout", "fanout"]);
    expect(await management.inspector.queuesFor("orders", "us.paid")).toEqual(["seen"]);
    expect(await management.inspector.queuesFor("orders", "us.open")).toEqual([]);
    expect(await management.inspector.queuesFor("missing", "us.open")).toBeUndefined();

    const { items, missing } = await management.inspector.gateways();
    expect(missing).toEqual([]);
    expect(items.map(({ connections, consumers }) => [connections, consumers])).toEqual([
      [1, 1],
      [1, 1],
    ]);
    expect(items.filter(({ leads }) => leads)).toHaveLength(1);
    const total = (of: "received" | "confirmed" | "unroutableDropped" | "deliveredConsumeManualAck") =>
      items.reduce((all, { traffic }) => all + traffic[of], 0);
    expect([total("received"), total("confirmed"), total("unroutableDropped")]).toEqual([11, 11, 1]);
    expect(total("deliveredConsumeManualAck")).toBe(4);
  });

  it("sees connections, channels and consumers, of AMQP 1.0 too", async () => {
    const { inspector } = visitor.management;
    const client = rhea.create_container({ id: "inspected" }).connect({ port: gateway.port, reconnect: false });
    client.open_receiver({ source: "/queues/seen", credit_window: 0 });
    await expect.poll(async () => (await inspector.consumers()).items.length).toBe(3);
    const all = (await inspector.connections()).items;
    expect(all.map(({ protocol }) => protocol).sort()).toEqual(["AMQP 0-9-1", "AMQP 0-9-1", "AMQP 1.0"]);
    const [first] = all.filter(({ protocol }) => protocol === "AMQP 0-9-1");
    expect(first).toMatchObject({ user: "guest", vhost: "/", channels: 1, unacked: 2, channelMax: 2047 });
    expect(first?.clientProperties).toMatchObject({ product: "amqplib" });
    expect(all.find(({ protocol }) => protocol === "AMQP 1.0")?.clientProperties).toMatchObject({
      connection_name: "inspected",
    });
    const channels = (await inspector.channels()).items.filter(({ connection }) => connection === first?.id);
    expect(channels).toMatchObject([{ number: 1, prefetch: 2, unacked: 2, confirms: true, consumers: 1 }]);
    const consumers = (await inspector.consumers()).items.filter(({ connection }) => connection === first?.id);
    expect(consumers).toMatchObject([{ channel: 1, tag: "idle", queue: "seen", acknowledge: true, prefetch: 2 }]);
    client.close();
  });

  it("declares, binds, publishes, peeks, gets, consumes, purges and deletes", async () => {
    const { management } = visitor;
    expect(await management.declareQueue("own", { arguments: { "x-queue-type": "quorum" } })).toMatchObject({
      messages: 0,
    });
    expect(await management.declareExchange("events", { type: "fanout" })).toBeUndefined();
    expect(await management.bind({ exchange: "events", queue: "own" })).toBeUndefined();
    const properties = { content_type: "text/plain", delivery_mode: 2, headers: { tries: 3, tags: ["a"] } };
    for (const text of ["1", "2", "3"])
      expect(
        await management.publish({ exchange: "events", routingKey: "k", properties, body: Buffer.from(text) }),
      ).toEqual({ routed: true });
    expect(await management.publish({ routingKey: "nobody", body: Buffer.from("") })).toEqual({ routed: false });
    const texts = (messages: Awaited<ReturnType<typeof management.peek>>) =>
      isRefusal(messages) ? messages.text : messages.map(({ body }) => Buffer.from(body).toString());
    expect(texts(await management.peek("own", 10))).toEqual(["1", "2", "3"]);
    const got = await management.get("own", 1, "acknowledge");
    expect(got).toMatchObject([{ exchange: "events", routingKey: "k", redelivered: false, properties }]);
    expect(texts(await management.get("own", 5, "requeue"))).toEqual(["2", "3"]);
    const received: string[] = [];
    const consumption = await management.consume("own", ({ body }) => void received.push(Buffer.from(body).toString()));
    await expect.poll(() => received).toEqual(["2", "3"]);
    if (!isRefusal(consumption)) await consumption.cancel();
    await management.publish({ routingKey: "own", body: Buffer.from("4") });
    expect(await management.purgeQueue("own")).toEqual({ messages: 1 });
    expect(await management.deleteQueue("own")).toEqual({ messages: 0 });
    expect(await management.peek("own", 1)).toMatchObject({ name: "no-queue" });
    expect(await management.declareQueue("own", { arguments: { "x-max-length": 1 } })).toMatchObject({ code: 540 });
  });

  it("is told why clients were refused", async () => {
    const channel = await connections[0]?.createChannel();
    channel?.on("error", () => undefined);
    await channel?.checkQueue("missing").catch(() => undefined);
    await expect
      .poll(async () => (await visitor.management.inspector.gateways()).items.flatMap(({ refusals }) => refusals))
      .toMatchObject([{ name: "no-queue", code: 404, user: "guest" }]);
  });
});
