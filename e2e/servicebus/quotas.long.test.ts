// A send that MaxSizeInMegabytes refuses stores nothing, whatever its size and whichever gateway has filled the entity.
import { setTimeout as sleep } from "node:timers/promises";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { expect, it } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { NatsTap } from "../harness/nats/tap.ts";
import { connect, connectionString, entityFile, receiveOne, startNamespace } from "../harness/servicebus/namespace.ts";

const Properties = { MaxSizeInMegabytes: 1 };
const QUOTA_EXCEEDED = { code: "QuotaExceeded" };

it.each([
  ["30 subscriptions", 30, 60, undefined],
  ["one subscription", 1, 1_500, undefined],
  ["scheduled messages", 1, 1_500, new Date(Date.now() + 3_600_000)],
])("a batch above 1,000 copies is all or nothing, with %s", async (_, width, length, scheduledEnqueueTimeUtc) => {
  const Subscriptions = Array.from({ length: width }, (_, n) => ({ Name: `s${n}` }));
  const { port } = await bootGateway({
    env: { AMQP_SERVICEBUS_CONFIG: entityFile([], [{ Name: "events", Properties, Subscriptions }]) },
  });
  const sender = connect(connectionString(port)).createSender("events");
  const administration = new ServiceBusAdministrationClient(connectionString(port));
  const batchOf = (size: number) =>
    Array.from({ length }, () => ({
      body: Buffer.alloc(size),
      ...(scheduledEnqueueTimeUtc && { scheduledEnqueueTimeUtc }),
    }));
  const stored = async (): Promise<number | undefined> =>
    scheduledEnqueueTimeUtc === undefined
      ? (await administration.getSubscriptionRuntimeProperties("events", "s0")).activeMessageCount
      : (await administration.getTopicRuntimeProperties("events")).scheduledMessageCount;
  await sender.sendMessages(batchOf(100));
  expect(await stored()).toBe(length);
  await expect(sender.sendMessages(batchOf(600))).rejects.toMatchObject(QUOTA_EXCEEDED);
  expect(await stored()).toBe(length);
});

it("an idle gateway refuses a send to a queue that another gateway has filled", async () => {
  const env = { AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "jobs", Properties }]) };
  const first = await bootGateway({ env });
  const second = await bootGateway({ env: { ...env, NATS_URL: first.natsUrl } });
  const [busy, idle] = [first, second].map(({ port }) => connect(connectionString(port)).createSender("jobs"));
  const message = { body: Buffer.alloc(100_000) };
  await idle?.sendMessages(message);
  for (let n = 1; n < 10; n++) await busy?.sendMessages(message);
  await sleep(1_100);
  for (const sender of [busy, idle]) await expect(sender?.sendMessages(message)).rejects.toMatchObject(QUOTA_EXCEEDED);
  for (const gateway of [second, first]) await gateway.stop();
});

it.for(["send", "schedule", "forward"])("a queue that another gateway has just emptied takes a %s", async (way) => {
  const queues = [
    { Name: "jobs", Properties },
    { Name: "front", Properties: { ForwardTo: "jobs" } },
  ];
  const other = await startNamespace(queues);
  const tap = await NatsTap.start(Number(new URL(other.natsUrl).port));
  const gateway = await startNamespace(queues, { env: { NATS_URL: tap.url } });
  const sdk = connect(connectionString(gateway.port));
  const sender = sdk.createSender("jobs");
  const receiver = connect(connectionString(other.port)).createReceiver("jobs", { receiveMode: "receiveAndDelete" });
  const message = { body: Buffer.alloc(600_000) };
  await sender.sendMessages(message);
  // The slower a check is, the longer its sizes are reused.
  tap.deafen();
  setTimeout(() => tap.release(), 300);
  for (const _ of [1, 2]) await expect(sender.sendMessages(message)).rejects.toMatchObject(QUOTA_EXCEEDED);
  await receiveOne(receiver);
  if (way === "schedule") await sender.scheduleMessages(message, new Date(Date.now() + 3_600_000));
  else await sdk.createSender(way === "send" ? "jobs" : "front").sendMessages(message);
  expect((await receiver.peekMessages(2)).length).toBe(1);
  for (const each of [gateway, other]) await each.stop();
});
