// Frameworks for Node.js, unchanged, with the names that their users give: a gateway with AMQP_NAMES=escaped.
import "reflect-metadata";
import { randomBytes } from "node:crypto";
import { AmqpConnection } from "@golevelup/nestjs-rabbitmq";
import { Controller, Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { ClientProxyFactory, EventPattern, MessagePattern, Transport } from "@nestjs/microservices";
import { connect as connectManaged } from "amqp-connection-manager";
import type { ConfirmChannel } from "amqplib";
import rascal from "rascal";
import { firstValueFrom } from "rxjs";
import { expect, it } from "vitest";
import { startProxy } from "../../harness/faults/proxy.ts";
import { ownTarget, target } from "../../harness/gateways/target.ts";
import { until } from "../../harness/patience.ts";

ownTarget({ AMQP_NAMES: "escaped" });

const unique = (name: string): string => `test.${name}.${randomBytes(6).toString("hex")}`;

/** What `@decorate` above a method does: TypeScript's own syntax for it is not among what Node.js strips. */
function decorate<T extends object>(target: T, name: keyof T & string, decorator: MethodDecorator): void {
  const descriptor = Object.getOwnPropertyDescriptor(target, name);
  if (descriptor === undefined) throw new Error(`there is no method ${name}`);
  decorator(target, name, descriptor);
}

it("@nestjs/microservices: requests, events and errors", async () => {
  const events: string[] = [];
  class Shop {
    total(prices: readonly number[]): number {
      return prices.reduce((sum, price) => sum + price, 0);
    }
    paid(order: string): void {
      events.push(order);
    }
  }
  decorate(Shop.prototype, "total", MessagePattern("total"));
  decorate(Shop.prototype, "paid", EventPattern("order.paid") as MethodDecorator);
  Controller()(Shop);
  class App {}
  Module({ controllers: [Shop] })(App);

  const { url } = target();
  const options = { urls: [url], queue: unique("nest"), queueOptions: { durable: false } };
  const server = await NestFactory.createMicroservice(App, { transport: Transport.RMQ, options, logger: false });
  await server.listen();
  const client = ClientProxyFactory.create({ transport: Transport.RMQ, options });
  const totals = Array.from({ length: 50 }, (_, n) => firstValueFrom(client.send<number>("total", [n, 1])));
  expect(await Promise.all(totals)).toEqual(totals.map((_, n) => n + 1));
  await firstValueFrom(client.emit("order.paid", "17"));
  await until(() => events.length === 1);
  expect(events).toEqual(["17"]);
  await expect(firstValueFrom(client.send("nobody's", {}))).rejects.toBeDefined();
  await client.close();
  await server.close();
});

it("@golevelup/nestjs-rabbitmq: subscribers and remote calls", async () => {
  const { url } = target();
  const exchange = unique("shop");
  const connection = new AmqpConnection({
    uri: url,
    exchanges: [{ name: exchange, type: "topic", options: { autoDelete: true } }],
    connectionInitOptions: { wait: true },
  });
  await connection.init();
  const queueOptions = { autoDelete: true };
  const seen: unknown[] = [];
  await connection.createSubscriber(
    async (message) => {
      seen.push(message);
    },
    { exchange, routingKey: "order.*", queue: unique("orders"), queueOptions },
    "orders",
  );
  await connection.createRpc(async (request) => ({ double: 2 * (request as { n: number }).n }), {
    exchange,
    routingKey: "double",
    queue: unique("double"),
    queueOptions,
  });
  await connection.publish(exchange, "order.paid", { id: 1 });
  const request = { exchange, routingKey: "double", payload: { n: 21 }, timeout: 20_000 };
  expect(await connection.request(request)).toEqual({ double: 42 });
  await until(() => seen.length === 1);
  expect(seen).toEqual([{ id: 1 }]);
  await connection.close();
});

it("rascal: publications, subscriptions, and a message that is retried and given up", async () => {
  const { url } = target();
  const [exchange, queue, dead] = [unique("events"), unique("work"), unique("dead")];
  const broker = await rascal.BrokerAsPromised.create(
    rascal.withDefaultConfig({
      vhosts: {
        "/": {
          connection: { url },
          exchanges: { [exchange]: { type: "topic" } },
          queues: {
            [queue]: { options: { arguments: { "x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead } } },
            [dead]: {},
          },
          bindings: [`${exchange}[order.#] -> ${queue}`],
          publications: { paid: { exchange, routingKey: "order.paid", confirm: true } },
          subscriptions: { work: { queue }, dead: { queue: dead } },
        },
      },
    }),
  );
  const [worked, left]: [string[], string[]] = [[], []];
  const work = await broker.subscribe("work");
  work.on("message", (_, content: string, acknowledge) => {
    worked.push(content);
    if (content !== "poison") acknowledge();
    // Twice more, then to the queue of the dead.
    else acknowledge(new Error("again"), [{ strategy: "republish", attempts: 2 }, { strategy: "nack" }]);
  });
  const buried = await broker.subscribe("dead");
  buried.on("message", (_, content: string, acknowledge) => {
    left.push(content);
    acknowledge();
  });
  for (const content of ["good", "poison"]) await broker.publish("paid", content);
  await until(() => left.length === 1);
  expect(worked).toEqual(["good", "poison", "poison", "poison"]);
  await broker.nuke();
});

it("amqp-connection-manager: comes back with its channels, and loses nothing", async () => {
  const { host, port } = target();
  const proxy = await startProxy(host, port);
  const queue = unique("managed");
  const connection = connectManaged([`amqp://guest:guest@${proxy.host}:${proxy.port}`], {
    reconnectTimeInSeconds: 0.1,
  });
  const seen = new Set<number>();
  const channel = connection.createChannel({
    json: true,
    setup: async (each: ConfirmChannel) => {
      await each.assertQueue(queue, { durable: true });
      await each.consume(queue, (message) => {
        if (message === null) return;
        seen.add(JSON.parse(message.content.toString()).n);
        each.ack(message);
      });
    },
  });
  await channel.waitForConnect();
  for (let n = 0; n < 30; n++) {
    if (n % 10 === 5) proxy.cut();
    // What was not confirmed before the cut is its user's to send again.
    await until(() =>
      channel.sendToQueue(queue, { n }).then(
        () => true,
        () => false,
      ),
    );
  }
  await until(() => seen.size === 30);
  await channel.deleteQueue(queue);
  await connection.close();
  await proxy.close();
});
