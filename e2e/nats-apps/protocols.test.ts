// What a native NATS reader of all subjects sees of each protocol's messages (HIP §2.2).
import type { Msg } from "@nats-io/transport-node";
import { afterAll, beforeAll, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import type { BootedGateway } from "../harness/gateways/booted.ts";
import { type NatsClient, openNats } from "../harness/nats/client.ts";
import { connectTo, openSender, send } from "../harness/rhea/links.ts";
import { connect, connectionString, startNamespace } from "../harness/servicebus/namespace.ts";

let gateway: BootedGateway;
let reader: NatsClient;
const seen: Msg[] = [];

beforeAll(async () => {
  gateway = await startNamespace([{ Name: "jobs" }], { env: { AMQP_VHOSTS: "shop" } });
  reader = await openNats(gateway.natsUrl);
  reader.nats.subscribe(">", { callback: (_, message) => void seen.push(message) });
  await reader.nats.flush();
});
afterAll(() => reader.close());

/** The subject and the payload of every NATS message that contains the text. */
async function sightings(text: string) {
  await reader.nats.flush();
  return seen
    .filter((message) => message.string().includes(text))
    .map((message) => [message.subject, message.string()]);
}

/** A channel of a virtual host that has the topic exchange `orders`. */
async function openChannel(vhost = "/") {
  const channel = await channelOf(await login(gateway.port, { user: "guest", password: "guest", vhost }));
  await channel.assertExchange("orders", "topic");
  return channel;
}

it("an AMQP 0-9-1 body appears verbatim on amqp.<exchange>.<key>, and nowhere else", async () => {
  await publish(await openChannel(), "orders", "eu.paid", "from amqplib");
  expect(await sightings("from amqplib")).toEqual([["amqp.orders.eu.paid", "from amqplib"]]);
});

it("so does an AMQP 1.0 body", async () => {
  const channel = await openChannel();
  await channel.assertQueue("invoices");
  await channel.bindQueue("invoices", "orders", "us.*");
  await send(await openSender(await connectTo(gateway.port), "/exchanges/orders/us.paid"), { body: "from rhea" });
  expect(await sightings("from rhea")).toEqual([["amqp.orders.us.paid", "from rhea"]]);
});

it("another tenant's body appears only below that tenant's prefix", async () => {
  await publish(await openChannel("shop"), "orders", "eu.paid", "from the shop");
  expect(await sightings("from the shop")).toEqual([["amqp.@shop.orders.eu.paid", "from the shop"]]);
});

it("a Service Bus body appears only below amqp-sb., inside its AMQP 1.0 message", async () => {
  await connect(connectionString(gateway.port)).createSender("jobs").sendMessages({ body: "from the SDK" });
  expect(await sightings("from the SDK")).toEqual([["amqp-sb.jobs.m.active", expect.any(String)]]);
});

it("a binding with # has two filters, because NATS's > does not match zero words", async () => {
  const channel = await openChannel();
  await channel.assertQueue("europe");
  await channel.bindQueue("europe", "orders", "eu.#");
  expect(await reader.filters("europe")).toEqual(["amqp._.europe", "amqp.orders.eu", "amqp.orders.eu.>"]);

  await publish(channel, "orders", "eu", "zero words");
  await publish(channel, "orders", "eu.de.paid", "two words");
  expect(await sightings("zero words")).toEqual([["amqp.orders.eu", "zero words"]]);
  expect(await drain(channel, "europe")).toEqual(["zero words", "two words"]);
});

it("the widest binding receives nothing from another wire's or tenant's subjects", async () => {
  const channel = await openChannel();
  await channel.assertQueue("everything");
  await channel.bindQueue("everything", "orders", "#");

  reader.nats.publish("kafka-orders-0.eu", "another wire");
  await reader.stream.publish("amqp.@shop.orders.eu", "another tenant");
  await reader.stream.publish("amqp.orders.eu", "a native publisher");
  expect(await drain(channel, "everything")).toEqual(["a native publisher"]);
});
