// A rolling upgrade as Kubernetes makes it: a new gateway is ready before an old one stops, behind HAProxy, which goes
// by /readyz. Clients that connect again, as their libraries do by themselves, lose nothing.
import { setTimeout as sleep } from "node:timers/promises";
import { Connection } from "rabbitmq-client";
import { afterAll, expect, it } from "vitest";
import { freePort } from "../harness/free-ports.ts";
import { type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { ask } from "../harness/gateways/ops.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { missingHaproxy, startHaproxy } from "./haproxy.ts";

afterAll(releaseAll);

/** Publishes at a time. */
const PUBLISHERS = 20;
/** Messages that are confirmed between two steps of the upgrade. */
const BETWEEN = 500;

it.skipIf(missingHaproxy())("loses no message while two gateways are replaced under load", async () => {
  const nats = await startNats();
  // The balancer knows the addresses of all four from the start, as it knows a service's names.
  const places = await Promise.all(
    Array.from({ length: 4 }, async () => ({
      port: await freePort(),
      ops: await freePort(),
    })),
  );
  const start = async ({ port, ops }: (typeof places)[number]): Promise<Gateway> => {
    const args = ["--port", `${port}`, "--ops-port", `${ops}`, "--trusted-proxies", "127.0.0.1"];
    const gateway = await startGateway({ env: { NATS_URL: nats.url }, args });
    await expect.poll(async () => (await ask(ops, "/readyz")).status).toBe(200);
    return gateway;
  };
  const gateways = await Promise.all(places.slice(0, 2).map(start));
  const port = await startHaproxy([
    "option httpchk GET /readyz",
    "default-server check inter 100 send-proxy-v2",
    ...places.map(({ port, ops }) => `server gateway-${port} 127.0.0.1:${port} port ${ops}`),
  ]);
  const connectAs = (): Connection => {
    const connection = new Connection({ url: `amqp://guest:guest@127.0.0.1:${port}`, retryLow: 20, retryHigh: 500 });
    connection.on("error", () => undefined);
    return connection;
  };

  const [publishing, consuming] = [connectAs(), connectAs()];
  const queue = "orders";
  await publishing.queueDeclare({ queue, durable: true });
  const received = new Set<string>();
  const subscription = { queue, queueOptions: { durable: true }, qos: { prefetchCount: 50 } };
  const consumer = consuming.createConsumer(subscription, async ({ body }) => {
    received.add(String(body));
  });
  consumer.on("error", () => undefined);

  const confirmed = new Set<string>();
  let isOver = false;
  const publisher = publishing.createPublisher({ confirm: true });
  const publish = async (name: number): Promise<void> => {
    for (let number = 0; !isOver; number++) {
      const text = `${name}.${number}`;
      // What is not confirmed is sent again, as any publisher has to.
      while (!confirmed.has(text)) {
        await publisher.send({ routingKey: queue, durable: true }, text).then(
          () => confirmed.add(text),
          () => sleep(20),
        );
      }
    }
  };
  const publishers = Array.from({ length: PUBLISHERS }, (_, name) => publish(name));
  const more = async (): Promise<void> => {
    const before = confirmed.size;
    await expect.poll(() => confirmed.size).toBeGreaterThan(before + BETWEEN);
  };

  await more();
  const successors: Gateway[] = [];
  for (const [number, place] of places.slice(2).entries()) {
    successors.push(await start(place));
    await gateways[number]?.stop();
    expect(await gateways[number]?.exited).toEqual({ code: 0, signal: null });
    await more();
  }
  isOver = true;
  await Promise.all(publishers);
  await expect.poll(() => [...confirmed].filter((text) => !received.has(text)).slice(0, 5)).toEqual([]);

  await consumer.close();
  await publisher.close();
  await Promise.all([publishing.close(), consuming.close()]);
  await Promise.all(successors.map((gateway) => gateway.stop()));
  await nats.stop();
});
