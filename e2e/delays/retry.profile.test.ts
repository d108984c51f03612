// The delayed retry of RabbitMQ 4.3's quorum queues. A delay is shown by an hour's wait, or by a lower bound.
import type { ConfirmChannel } from "amqplib";
import { expect, it } from "vitest";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { get, openConfirmChannel, queueName, send, until } from "../harness/amqplib/session.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { ownTarget } from "../harness/gateways/target.ts";
import { connect10, openReceiver } from "../harness/rhea/session.ts";

ownTarget({ AMQP_PROFILE: "rabbitmq" });

const HOUR = 3_600_000;

async function declare(type: string, min: number, more = {}): Promise<[ConfirmChannel, string]> {
  const [channel, queue] = [await openConfirmChannel(), queueName()];
  const retry = { "x-delayed-retry-type": type, "x-delayed-retry-min": min, ...more };
  await channel.assertQueue(queue, { arguments: { "x-queue-type": "quorum", ...retry } });
  await send(channel, queue, "returned");
  return [channel, queue];
}

const RETURNS: Readonly<Record<string, (channel: ConfirmChannel, queue: string) => Promise<void>>> = {
  "basic.reject": async (channel, queue) => channel.reject(await get(channel, queue)),
  "basic.nack": async (channel, queue) => channel.nack(await get(channel, queue)),
  "modified with delivery-failed": (_, queue) => returnOver10(queue, true),
  released: (_, queue) => returnOver10(queue, false),
};

async function returnOver10(queue: string, hasFailed: boolean): Promise<void> {
  const options = { source: `/queues/${queue}`, autoaccept: false, credit_window: 0 };
  const { receiver, deliveries } = await openReceiver(await connect10(), options);
  receiver.add_credit(1);
  const delivery = await until(() => deliveries[0] ?? false);
  if (hasFailed) delivery.modified({ delivery_failed: true });
  else delivery.release();
  // The answer to this attach follows the outcome.
  await openReceiver(receiver.connection, { ...options, name: "later" });
  await openReceiver(receiver.connection, { ...options, name: "still later" });
}

it.each([
  ["all", "basic.reject", true],
  ["all", "released", true],
  ["failed", "modified with delivery-failed", true],
  ["failed", "basic.nack", false],
  ["failed", "released", false],
  ["returned", "basic.nack", true],
  ["returned", "basic.reject", false],
  ["disabled", "basic.reject", false],
])("with the type %s, %s delays the message: %s", async (type, how, isDelayed) => {
  const [channel, queue] = await declare(type, HOUR);
  await RETURNS[how]?.(channel, queue);
  await send(channel, queue, "next");
  expect(`${(await until(() => channel.get(queue))).content}`).toBe(isDelayed ? "next" : "returned");
});

it("the delay grows with each failure, and the delivery limit still applies", async () => {
  const dead = queueName();
  const lettering = { "x-delivery-limit": 2, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead };
  const [channel, queue] = await declare("failed", 200, { "x-delayed-retry-max": HOUR, ...lettering });
  await channel.assertQueue(dead);
  let message = await get(channel, queue);
  for (const failures of [1, 2]) {
    const returnedAt = Date.now();
    channel.reject(message);
    message = await until(() => channel.get(queue));
    expect(Date.now() - returnedAt).toBeGreaterThanOrEqual(200 * failures);
    expect(message).toMatchObject({
      fields: { redelivered: true },
      properties: { headers: { "x-delivery-count": failures } },
    });
  }
  channel.reject(message);
  expect((await until(() => channel.get(dead))).properties.headers?.["x-first-death-reason"]).toBe("delivery_limit");
});

it.each(["all", "failed", "returned"])("with the type %s, every return counts in x-acquired-count", async (type) => {
  const [channel, queue] = await declare(type, 50);
  let message = await get(channel, queue);
  const counts: unknown[] = [];
  for (const how of ["nack", "reject", "nack", "reject"] as const) {
    channel[how](message);
    message = await until(() => channel.get(queue));
    const { headers = {} } = message.properties;
    counts.push(`${headers["x-acquired-count"]} ${headers["x-delivery-count"] ?? 0}`);
  }
  expect(counts).toEqual(["1 0", "2 1", "3 1", "4 2"]);
});

it("a dead letter keeps the failures of its former queue through a delay", async () => {
  const [channel, queue] = await declare("all", 50);
  await channel.purgeQueue(queue);
  const lettering = { "x-queue-type": "quorum", "x-dead-letter-exchange": "", "x-dead-letter-routing-key": queue };
  const { queue: former } = await channel.assertQueue(queueName(), { arguments: lettering });
  await send(channel, former, "letter");
  channel.reject(await get(channel, former), false);
  channel.reject(await until(() => channel.get(queue)));
  const { headers } = (await until(() => channel.get(queue))).properties;
  expect(headers).toMatchObject({ "x-delivery-count": 2, "x-acquired-count": 2 });
});

it("a policy sets the delay on every gateway, and its maximum limits it", async () => {
  const first = await bootGateway({ args: ["--profile=rabbitmq"] });
  const second = await bootGateway({
    args: ["--profile=rabbitmq", "--management-port=0"],
    env: { NATS_URL: first.natsUrl },
  });
  const [one, other] = (await Promise.all(
    [first, second].map(async ({ port }) => await channelOf(await login(port, { user: "guest", password: "guest" }))),
  )) as unknown as [ConfirmChannel, ConfirmChannel]; // Cast: the list has one channel for each of two gateways.
  const put = async (definition: object): Promise<number> =>
    (await new Http(managementUrl(second)).ask("PUT", "policies/%2F/retry", { pattern: "^jobs$", definition })).status;
  await one.assertQueue("jobs", { arguments: { "x-queue-type": "quorum", "x-delayed-retry-max": 300 } });
  expect(await put({ "delayed-retry-type": "all" })).toBe(400);
  expect(await put({ "delayed-retry-type": "all", "delayed-retry-min": 9, "delayed-retry-max": 8 })).toBe(400);
  expect(await put({ "delayed-retry-type": "all", "delayed-retry-min": HOUR })).toBe(201);
  await publish(one, "", "jobs", "job");
  await get(other, "jobs");
  const closedAt = Date.now();
  await other.close();
  await until(() => one.get("jobs", { noAck: true }));
  expect(Date.now() - closedAt).toBeGreaterThanOrEqual(300);
  expect(await one.checkQueue("jobs")).toMatchObject({ messageCount: 0 });
  for (const gateway of [second, first]) await gateway.stop();
});
