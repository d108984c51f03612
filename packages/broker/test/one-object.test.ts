// A question about one object describes no others. The tests count the descriptions of an in-process gateway.

import { channelOf, login, publish } from "@amqp/harness/amqplib/logins.ts";
import { bootGateway } from "@amqp/harness/gateways/booted.ts";
import { Http, managementUrl } from "@amqp/harness/gateways/http.ts";
import { expect, it, onTestFinished, vi } from "vitest";
import { GatewayInspector } from "../../core/src/monitoring/inspector.ts";
import { SizeScan } from "../../core/src/monitoring/size-scan.ts";
import { HeaderScan } from "../../core/src/storage/header-scan.ts";
import { Meter } from "../../core/src/util/meter.ts";
import { Consumer } from "../../protocols/src/amqp091/channel/consumer.ts";

const CROWD = 30;
const BACKLOG = 10_000;
const GUEST = { user: "guest", password: "guest" };

it("a question about one object costs no more beside a crowd", async () => {
  const running = await bootGateway({ env: { AMQP_PROFILE: "rabbitmq", AMQP_MANAGEMENT_PORT: "0" } });
  onTestFinished(() => running.stop());
  const http = new Http(managementUrl(running));
  /** Adds an exchange, a queue and a connection whose consumer holds a message. */
  const addClient = async (name: string): Promise<void> => {
    const channel = await channelOf(await login(running.port, GUEST));
    await channel.assertExchange(name, "fanout");
    await channel.bindQueue((await channel.assertQueue(name)).queue, name, "");
    await publish(channel, name, "", "m");
    await new Promise((resolve) => channel.consume(name, resolve));
  };
  await addClient("one");
  await http.ask("PUT", "vhost-limits/%2F/max-connections", { value: 1_000 });
  const connection = encodeURIComponent((await http.get("connections"))[0].name);
  const paths = [
    ...["queues/%2F/one", "exchanges/%2F/one", "exchanges/%2F/one/bindings/source"],
    ...["exchanges/%2F/one/bindings/destination", `connections/${connection}`, `connections/${connection}/channels`],
    `channels/${connection}%20(1)`,
  ];
  const questions: Record<string, () => Promise<unknown>> = {
    ...Object.fromEntries(
      paths.map((path) => [path, async () => expect((await http.ask("GET", path)).status).toBe(200)]),
    ),
    "declare an exchange": () => http.ask("PUT", "exchanges/%2F/one", { type: "fanout", durable: true }),
    connect: async () => (await login(running.port, GUEST)).close(),
  };

  // Each description of a connection, a channel or an exchange's traffic reads its meters.
  const descriptions = [vi.spyOn(Meter.prototype, "read"), vi.spyOn(Consumer.prototype, "describe")];
  const lists = (["exchanges", "bindings"] as const).map((name) => vi.spyOn(GatewayInspector.prototype, name));
  onTestFinished(() => void vi.restoreAllMocks());
  const costOf = async (ask: () => Promise<unknown>): Promise<number> => {
    vi.clearAllMocks();
    await ask();
    const listed = lists.flatMap(({ mock }) => mock.results.flatMap(({ value }) => value));
    return descriptions.reduce((sum, { mock }) => sum + mock.calls.length, listed.length);
  };
  // The samples of the health checks describe everything now and then.
  const leastCosts = async (): Promise<Record<string, number>> => {
    const costs: Record<string, number> = {};
    for (const [name, ask] of Object.entries(questions))
      costs[name] = Math.min(await costOf(ask), await costOf(ask), await costOf(ask));
    return costs;
  };

  const alone = await leastCosts();
  expect(alone["queues/%2F/one"]).toBeGreaterThan(0);
  for (let index = 0; index < CROWD; index++) await addClient(`other${index}`);
  expect(await leastCosts()).toEqual(alone);
});

it("a question about one queue waits for one batch of a long stream's sizes", async () => {
  const running = await bootGateway({ env: { AMQP_PROFILE: "rabbitmq", AMQP_MANAGEMENT_PORT: "0" } });
  onTestFinished(() => running.stop());
  const channel = await channelOf(await login(running.port, GUEST));
  await channel.assertQueue("long");
  for (let count = 0; count < BACKLOG; count++) channel.sendToQueue("long", Buffer.alloc(10));
  await channel.waitForConfirms();

  const reads = vi.spyOn(HeaderScan.prototype, "read");
  const answers = vi.spyOn(SizeScan.prototype, "runsOf");
  onTestFinished(() => void vi.restoreAllMocks());
  await new Http(managementUrl(running)).get("queues/%2F/long");
  expect(answers).toHaveBeenCalled();
  const [answeredAt = 0] = answers.mock.invocationCallOrder;
  // The second batch is requested before the answer is made.
  expect(reads.mock.invocationCallOrder.filter((at) => at < answeredAt).length).toBeLessThanOrEqual(2);
  const sizeOf = async () => (await new Http(managementUrl(running)).get("queues/%2F/long")).message_bytes;
  await expect.poll(sizeOf).toBe(10 * BACKLOG);
});
