// An orderly stop lets the jobs in progress finish, and does no more harm than a crash.
import { setTimeout as sleep } from "node:timers/promises";
import amqplib, { type ConsumeMessage } from "amqplib";
import { beforeAll, expect, it, onTestFinished } from "vitest";
import type { BootedGateway } from "../../harness/gateways/booted.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { connect, connectionString, receiveOne, startNamespace } from "../../harness/servicebus/namespace.ts";

const QUEUES = [
  { Name: "jobs" },
  { Name: "later" },
  { Name: "carts", Properties: { RequiresSession: true, MaxDeliveryCount: 1, LockDuration: "PT10S" } },
];
/** Longer than the half second that every stop waits. */
const JOB_MS = 1_500;
let other: BootedGateway;

beforeAll(async () => {
  other = await startNamespace(QUEUES, { env: { AMQP_PROFILE: "rabbitmq" } });
});

const clientOf = ({ port }: BootedGateway) => connect(connectionString(port));
/** By default it would wait for longer than any test. */
const startStopping = (env: Record<string, string> = {}) =>
  startNamespace(QUEUES, { env: { NATS_URL: other.natsUrl, AMQP_SHUTDOWN_TIMEOUT: "900", ...env } });

it("a stop waits for a job, while new messages and idle sessions go to the other gateway", async () => {
  const gateway = await startStopping();
  const [client, elsewhere] = [clientOf(gateway), clientOf(other)];
  const [sender, receiver] = [elsewhere.createSender("jobs"), client.createReceiver("jobs")];
  await sender.sendMessages({ body: "running" });
  const running = await receiveOne(receiver);
  const late: unknown[] = [];
  const handlers = {
    processMessage: async ({ body }: { body: unknown }) => void late.push(body),
    processError: async () => undefined,
  };
  client.createReceiver("jobs").subscribe(handlers);
  (await client.acceptSession("carts", "idle")).subscribe(handlers);
  const stopped = gateway.stop();
  await sleep(JOB_MS);
  await sender.sendMessages({ body: "new" });
  expect((await receiveOne(elsewhere.createReceiver("jobs", { receiveMode: "receiveAndDelete" }))).body).toBe("new");
  await elsewhere.acceptSession("carts", "idle");
  await receiver.completeMessage(running);
  await stopped;
  expect(late).toEqual([]);
});

it("a session with an unfinished job stays locked and uncounted, and any other is free", async () => {
  const gateway = await startStopping({ AMQP_SHUTDOWN_TIMEOUT: "0" });
  const [client, elsewhere] = [clientOf(gateway), clientOf(other)];
  await elsewhere.createSender("carts").sendMessages({ body: "long", sessionId: "busy" });
  await client.acceptSession("carts", "empty");
  await receiveOne(await client.acceptSession("carts", "busy"));
  await gateway.stop();
  await elsewhere.acceptSession("carts", "empty");
  await expect.soft(elsewhere.acceptSession("carts", "busy")).rejects.toMatchObject({ code: "SessionCannotBeLocked" });
  expect(await elsewhere.createReceiver("carts", { subQueueType: "deadLetter" }).peekMessages(1)).toEqual([]);
  expect(await receiveOne(await elsewhere.acceptNextSession("carts"))).toMatchObject({
    body: "long",
    deliveryCount: 0,
  });
});

it("a stop answers a request that it has read", async () => {
  const tap = await NatsTap.start(Number(new URL(other.natsUrl).port));
  const gateway = await startStopping({ NATS_URL: tap.url });
  const client = connect(connectionString(gateway.port), { retryOptions: { maxRetries: 0, timeoutInMs: 20_000 } });
  let stopped: Promise<void> | undefined;
  tap.intercept = ({ command }) => {
    if (stopped !== undefined || !command.includes("amqp-sb.later.m.scheduled.")) return false;
    tap.deafen();
    stopped = gateway.stop();
    setTimeout(() => tap.release(), 300);
    return false;
  };
  expect(
    await client.createSender("later").scheduleMessages({ body: "" }, new Date(Date.now() + 3_600_000)),
  ).toHaveLength(1);
  await stopped;
});

it("an AMQP 0-9-1 job can publish and acknowledge during a stop, which holds up no single active consumer", async () => {
  const gateway = await startStopping();
  const open = async ({ url }: BootedGateway) => {
    const connection = (await amqplib.connect(url)).on("error", () => undefined);
    onTestFinished(() => connection.close().catch(() => undefined));
    return await connection.createConfirmChannel();
  };
  const [worker, publisher, idle, standby] = [
    await open(gateway),
    await open(gateway),
    await open(gateway),
    await open(other),
  ];
  await worker.assertQueue("work");
  await idle.assertQueue("results", { arguments: { "x-single-active-consumer": true } });
  const [jobs, results]: [ConsumeMessage[], unknown[]] = [[], []];
  await worker.consume("work", (message) => message && jobs.push(message));
  await idle.consume("results", () => undefined);
  await standby.consume("results", (message) => results.push(message), { noAck: true });
  publisher.sendToQueue("work", Buffer.from("job"));
  await expect.poll(() => jobs.length).toBe(1);
  const stopped = gateway.stop();
  await sleep(JOB_MS);
  publisher.sendToQueue("results", Buffer.from("result"));
  await expect.poll(() => results.length).toBe(1);
  for (const job of jobs) worker.ack(job);
  await stopped;
  expect(await standby.get("work")).toBe(false);
});
