// The default topologies of MassTransit 8, NServiceBus.RabbitMQ and Rebus, with the names and arguments of their
// sources. One gateway declares and consumes, the other publishes.
import type { ConfirmChannel, Options } from "amqplib";
import { expect, it } from "vitest";
import { publish } from "../../harness/amqplib/logins.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { twoGateways } from "../../harness/gateways/two-gateways.ts";
import { until } from "../../harness/patience.ts";

const { open, http } = twoGateways(bootGateway);
const QUORUM = { "x-queue-type": "quorum" };
const WORKLOAD = Array.from({ length: 300 }, (_, n) => `${n}`);

/** A queue behind a fanout exchange of the same name. */
async function endpoint(channel: ConfirmChannel, name: string, options: Options.AssertQueue = {}) {
  await channel.assertExchange(name, "fanout", {
    durable: options.durable ?? true,
    autoDelete: options.autoDelete ?? false,
  });
  await channel.assertQueue(name, options);
  await channel.bindQueue(name, name, "");
}

async function chain(channel: ConfirmChannel, source: string, destination: string) {
  for (const name of [source, destination]) await channel.assertExchange(name, "fanout");
  await channel.bindExchange(destination, source, "");
}

/** Each of the queues gets every message once, in order. */
async function expectWorkload(exchange: string, key: string, queues: readonly string[]) {
  const [consumer, publisher] = [await open(0), await open(1)];
  await consumer.prefetch(50);
  const received = queues.map((): string[] => []);
  for (const [n, queue] of queues.entries()) {
    await consumer.consume(queue, (message) => {
      received[n]?.push(`${message?.content}`);
      if (message !== null) consumer.ack(message);
    });
  }
  for (const text of WORKLOAD) publisher.publish(exchange, key, Buffer.from(text), { persistent: true });
  await publisher.waitForConfirms();
  await expect.poll(() => received).toEqual(queues.map(() => WORKLOAD));
  await consumer.close();
}

it("MassTransit: events by type and base type, the error queue, and responses to the bus endpoint", async () => {
  const channel = await open();
  const bus = "host_Shop_bus_yryoyyrdyybdqzrebdpjkxu3ry";
  for (const name of ["Billing", "Audit", "Billing_error"]) await endpoint(channel, name);
  await endpoint(channel, bus, { durable: false, autoDelete: true, expires: 60_000 });
  await chain(channel, "Shop.Contracts:OrderPlaced", "Shop.Contracts:IOrderEvent");
  for (const name of ["Billing", "Audit"]) await chain(channel, "Shop.Contracts:OrderPlaced", name);
  await chain(channel, "Shop.Contracts:IOrderEvent", "Audit");
  await expectWorkload("Shop.Contracts:OrderPlaced", "", ["Billing", "Audit"]);
  await expectWorkload("Billing_error", "", ["Billing_error"]);
  await expectWorkload(bus, "", [bus]);
});

it("NServiceBus: the broker checks, the delivery limit policy, events, and 28 levels of delay", async () => {
  const channel = await open();
  expect(await http().get("overview")).toMatchObject({
    rabbitmq_version: expect.stringMatching(/^4\./),
    disable_stats: false,
  });
  expect(await http().get("feature-flags")).toContainEqual(
    expect.objectContaining({ name: "stream_queue", state: "enabled" }),
  );
  const level = (n: number) => (n < 0 ? "nsb.v2.delay-delivery" : `nsb.v2.delay-level-${`${n}`.padStart(2, "0")}`);
  await channel.assertExchange(level(-1), "topic");
  for (let n = 0; n < 28; n++) {
    await channel.assertExchange(level(n), "topic");
    const strategy = { "x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish" };
    await channel.assertQueue(level(n), {
      messageTtl: 2 ** n * 1_000,
      deadLetterExchange: level(n - 1),
      arguments: { ...QUORUM, ...strategy },
    });
    await channel.bindQueue(level(n), level(n), `${"*.".repeat(27 - n)}1.#`);
    await channel.bindExchange(level(n - 1), level(n), `${"*.".repeat(27 - n)}0.#`);
  }
  await endpoint(channel, "Shop.Sales", { arguments: QUORUM });
  await channel.bindExchange("Shop.Sales", level(-1), "#.Shop.Sales");

  const details = await http().get("queues/%2F/Shop.Sales");
  expect([details.policy, details.effective_policy_definition]).toEqual([null, {}]);
  const policy = {
    pattern: "^Shop\\.Sales$",
    "apply-to": "quorum_queues",
    priority: 0,
    definition: { "delivery-limit": 100_000 },
  };
  expect((await http().ask("PUT", "policies/%2F/nsb.Shop.Sales.delivery-limit", policy)).status).toBe(201);
  expect(await http().get("queues/%2F/Shop.Sales")).toMatchObject({ delivery_limit: 100_000 });

  for (const name of ["System:Object", "NServiceBus:IEvent", "Shop.Sales"])
    await chain(channel, "Shop:OrderPlaced", name);
  await expectWorkload("Shop:OrderPlaced", "", ["Shop.Sales"]);
  const sent = Date.now();
  await publish(await open(1), level(2), `${"0.".repeat(25)}1.0.1.Shop.Sales`, "after five seconds");
  expect(`${(await until(() => channel.get("Shop.Sales"))).content}`).toBe("after five seconds");
  expect(Date.now() - sent).toBeGreaterThanOrEqual(5_000);
});

it("Rebus: sends by address, and events by type name", async () => {
  const channel = await open();
  const topic = "Shop.Messages.OrderPlaced, Shop.Messages";
  await channel.assertExchange("RebusDirect", "direct");
  await channel.assertExchange("RebusTopics", "topic");
  for (const queue of ["orders", "shipping"]) {
    await channel.assertQueue(queue, { arguments: { "x-ha-policy": "all" } });
    await channel.bindQueue(queue, "RebusDirect", queue);
    await channel.bindQueue(queue, "RebusTopics", topic);
  }
  await expectWorkload("RebusDirect", "orders", ["orders"]);
  await expectWorkload("RebusTopics", topic, ["orders", "shipping"]);
});
