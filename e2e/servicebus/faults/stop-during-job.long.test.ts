// A stop waits for the whole job, not only for its unsettled delivery. .NET does not run here, so other clients send
// its SDK's frames.

import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { fields } from "@amqp/codec10";
import { type CreateQueueOptions, ServiceBusAdministrationClient } from "@azure/service-bus";
import amqplib, { type ConsumeMessage, type SocketOptions } from "amqplib";
import { beforeAll, expect, it, onTestFinished } from "vitest";
import type { BootedGateway } from "../../harness/gateways/booted.ts";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { startNats } from "../../harness/nats/server.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { temporaryFolder } from "../../harness/owned.ts";
import { PATIENCE, until } from "../../harness/patience.ts";
import { connectTo, openReceiver } from "../../harness/rhea/links.ts";
import { entityFile, tokenFor } from "../../harness/servicebus/entity-file.ts";
import {
  connect,
  connectionString,
  manage,
  putToken,
  receiveOne,
  startNamespace,
} from "../../harness/servicebus/namespace.ts";
import { Transactor } from "../../harness/transactor.ts";

type Running = Pick<BootedGateway, "port" | "stop">;

const SESSION_FILTER = "com.microsoft:session-filter";
const ACCEPTED = { type: "accepted" } as const;
/** Longer than every wait of a stop for something other than a job. */
const JOB_MS = 1_500;
let other: BootedGateway;
let queues = 0;

beforeAll(async () => {
  other = await startNamespace([], { env: { AMQP_PROFILE: "rabbitmq" } });
});

const clientOf = ({ port }: Running) => connect(connectionString(port));
/** By default it would wait for longer than any test, so each test also shows that the stop ends with the job. */
const startStopping = (timeout = "900") =>
  startNamespace([], { env: { NATS_URL: other.natsUrl, AMQP_SHUTDOWN_TIMEOUT: timeout } });

/** Creates a queue with these messages, in the session "a" if it has sessions. */
async function queueWith(bodies: readonly string[], options: CreateQueueOptions = {}) {
  const name = `q${++queues}`;
  await new ServiceBusAdministrationClient(connectionString(other.port)).createQueue(name, options);
  const sender = clientOf(other).createSender(name);
  for (const body of bodies) await sender.sendMessages({ body, ...(options.requiresSession && { sessionId: "a" }) });
  return name;
}

async function dotNet({ port }: Running, tokenSeconds?: number) {
  const properties = fields({ "user-agent": "azsdk-net-Messaging.ServiceBus/7.21.0" });
  const client = await Transactor.connect(port, putToken(port, undefined, tokenSeconds), { properties });
  onTestFinished(() => client.destroy());
  return client;
}

/** Starts a stop, and resolves to its end after checking that it lasts. */
async function expectWaiting(gateway: Running) {
  const stopped = gateway.stop();
  expect(await Promise.race([stopped.then(() => "stopped"), sleep(JOB_MS, "waiting")])).toBe("waiting");
  return { stopped };
}

const acceptWhenFree = (queue: string) =>
  until(() =>
    clientOf(other)
      .acceptSession(queue, "a")
      .catch(() => false as const),
  );

it.for([
  ["the defaults", { first: 1, afterSettlement: 0, afterState: 1 }],
  ["a prefetch of 1", { first: 1, afterSettlement: 1, afterState: 0 }],
  ["a prefetch of 10", { first: 10, afterSettlement: 0, afterState: 0 }],
  ["two concurrent calls", { first: 2, afterSettlement: 0, afterState: 0 }],
] as const)("a session's state is stored after its settlement, with the credit of %s", async ([, credit]) => {
  const queue = await queueWith(["job"], { requiresSession: true });
  const gateway = await startStopping();
  const client = await dotNet(gateway);
  const link = await client.receiver(queue, credit.first, true, fields({ [SESSION_FILTER]: "a" }));
  const taken = await client.take(link);
  const { stopped } = await expectWaiting(gateway);
  await client.settle(taken, undefined, ACCEPTED);
  link.grant(credit.afterSettlement);
  await sleep(200);
  const state = { "session-id": "a", "session-state": Buffer.from('"done"') };
  expect(await manage(client, queue, "set-session-state", state)).toMatchObject({ statusCode: 200 });
  link.grant(credit.afterState);
  await stopped;
  expect(await (await clientOf(other).acceptSession(queue, "a")).getSessionState()).toBe("done");
});

it.for([false, true])(
  "a receive-and-delete link is served until its client leaves; with sessions: %s",
  async (requiresSession) => {
    const address = await queueWith([..."12345678"], { requiresSession });
    const gateway = await startStopping();
    const connection = await connectTo(gateway.port, {
      username: "RootManageSharedAccessKey",
      password: "SAS_KEY_VALUE",
    });
    const source = { address, ...(requiresSession && { filter: { [SESSION_FILTER]: "a" } }) };
    const { receiver, texts } = await openReceiver(connection, { source, snd_settle_mode: 1, credit_window: 10 });
    await expect.poll(() => texts.length).toBe(8);
    const { stopped } = await expectWaiting(gateway);
    expect(receiver.is_open()).toBe(true);
    if (requiresSession)
      await expect(clientOf(other).acceptSession(address, "a")).rejects.toMatchObject({
        code: "SessionCannotBeLocked",
      });
    receiver.close();
    await stopped;
  },
);

it("a receive-and-delete session whose job outlasts the stop stays locked", async () => {
  const queue = await queueWith(["first", "second"], { requiresSession: true });
  const gateway = await startStopping("0");
  await receiveOne(await clientOf(gateway).acceptSession(queue, "a", { receiveMode: "receiveAndDelete" }));
  await gateway.stop();
  await expect(clientOf(other).acceptSession(queue, "a")).rejects.toMatchObject({ code: "SessionCannotBeLocked" });
});

it.for([false, true])("a deferred message is a job; with sessions: %s", async (requiresSession) => {
  const queue = await queueWith(["job"], { requiresSession });
  const gateway = await startStopping();
  const client = clientOf(gateway);
  const receiver = requiresSession ? await client.acceptSession(queue, "a") : client.createReceiver(queue);
  const message = await receiveOne(receiver);
  await receiver.deferMessage(message);
  const deferred = await receiver.receiveDeferredMessages(message.sequenceNumber ?? []);
  const { stopped } = await expectWaiting(gateway);
  for (const each of deferred) await receiver.completeMessage(each);
  if (requiresSession) await receiver.close();
  await stopped;
  expect(deferred).toHaveLength(1);
});

it("an adopted lock is a job", async () => {
  const queue = await queueWith(["job"]);
  const [first, gateway] = [await startStopping("0"), await startStopping()];
  const message = await receiveOne(clientOf(first).createReceiver(queue));
  await first.stop();
  const receiver = clientOf(gateway).createReceiver(queue);
  await receiver.renewMessageLock(message);
  const { stopped } = await expectWaiting(gateway);
  await receiver.completeMessage(message);
  await stopped;
});

it("a lock that was taken over REST is a job, and its connection gets no further message", async () => {
  const queue = await queueWith(["job", "next"]);
  const gateway = await startStopping();
  const call = async (method: string, path: string) => {
    const headers = { Authorization: tokenFor(gateway.port).token };
    const response = await fetch(new URL(path, `http://127.0.0.1:${gateway.port}`), { method, headers });
    await response.arrayBuffer();
    // Lets the connection return to the client's pool.
    await sleep(10);
    return response;
  };
  const locked = await call("POST", `/${queue}/messages/head`);
  const { stopped } = await expectWaiting(gateway);
  expect((await call("POST", `/${queue}/messages/head`)).status).toBe(503);
  expect((await call("DELETE", locked.headers.get("Location") ?? "")).status).toBe(200);
  await stopped;
});

it.for(["expired", "moved"])("a lock that has %s is no job", async (end) => {
  const queue = await queueWith(["job"], { lockDuration: end === "expired" ? "PT5S" : "PT5M" });
  const gateway = await startStopping();
  const message = await receiveOne(clientOf(gateway).createReceiver(queue, { maxAutoLockRenewalDurationInMs: 0 }));
  const receiver = clientOf(other).createReceiver(queue);
  if (end === "moved") await receiver.renewMessageLock(message);
  const current = end === "moved" ? message : await receiveOne(receiver);
  await gateway.stop();
  await receiver.completeMessage(current);
});

it("the connections of one address close together, and an SDK's idle connection leaves at once", async () => {
  const queue = await queueWith([], { requiresSession: true });
  const gateway = await startStopping();
  const open = async (localAddress: string) => {
    const connection = (await amqplib.connect(gateway.url, { localAddress } as SocketOptions)).on(
      "error",
      () => undefined,
    );
    const channel = await connection.createChannel();
    const jobs: ConsumeMessage[] = [];
    const { queue } = await channel.assertQueue("", { exclusive: true });
    await channel.consume(queue, (message) => message && jobs.push(message));
    return { channel, queue, jobs, closed: once(channel, "close") };
  };
  const [busy, idle, foreign] = [await open("127.0.0.1"), await open("127.0.0.1"), await open("127.0.0.2")];
  const link = await (await dotNet(gateway)).receiver(queue, 1, true, fields({ [SESSION_FILTER]: "a" }));
  busy.channel.sendToQueue(busy.queue, Buffer.from("job"));
  await expect.poll(() => busy.jobs.length).toBe(1);
  const { stopped } = await expectWaiting(gateway);
  await Promise.all([foreign.closed, acceptWhenFree(queue)]);
  await idle.channel.checkQueue(idle.queue);
  await expect.poll(() => link.detached).toBe(true);
  busy.channel.ackAll();
  await Promise.all([stopped, idle.closed]);
});

it("an idle receive-and-delete link holds up no other connection of its address", async () => {
  const [deleted, queue] = [await queueWith(["job"]), await queueWith([])];
  const gateway = await startStopping();
  const deleting = clientOf(gateway).createReceiver(deleted, { receiveMode: "receiveAndDelete" });
  await receiveOne(deleting);
  const client = await dotNet(gateway);
  const link = await client.receiver(queue, 1, true);
  const { stopped } = await expectWaiting(gateway);
  await expect.poll(() => link.detached).toBe(true);
  await deleting.close();
  await stopped;
});

it("an open transaction is a job, and an idle sender with a coordinator does not wait for it", async () => {
  const queue = await queueWith([]);
  const gateway = await startStopping();
  const [client, idle] = [await dotNet(gateway), await dotNet(gateway)];
  const [sender, idleSender] = [await client.sender(queue), await idle.sender(queue)];
  const txnId = await client.declare();
  await client.send(sender, "result", txnId);
  const { stopped } = await expectWaiting(gateway);
  await expect.poll(() => idleSender.detached).toBe(true);
  expect(await client.discharge(txnId)).toMatchObject(ACCEPTED);
  await stopped;
});

it.for([false, true])("an idle worker that has sent leaves at once; with sessions: %s", async (requiresSession) => {
  const [queue, empty] = [await queueWith(["job"]), await queueWith([], { requiresSession })];
  const gateway = await startStopping();
  const [busy, idle] = [clientOf(gateway).createReceiver(queue), clientOf(gateway)];
  await idle.createSender(await queueWith([])).sendMessages({ body: "result" });
  const waiting = requiresSession ? await idle.acceptSession(empty, "a") : idle.createReceiver(empty);
  let hasLeft = false;
  void Promise.allSettled([waiting.receiveMessages(1, { maxWaitTimeInMs: 3_600_000 })]).then(() => (hasLeft = true));
  const message = await receiveOne(busy);
  const { stopped } = await expectWaiting(gateway);
  try {
    await expect.poll(() => hasLeft, { timeout: 15_000 }).toBe(true);
  } finally {
    await busy.completeMessage(message);
  }
  await stopped;
});

it("a sender stays for another connection's job", async () => {
  const [queue, results] = [await queueWith(["job"]), await queueWith([])];
  const gateway = await startStopping();
  const [worker, sender] = [clientOf(gateway).createReceiver(queue), clientOf(gateway).createSender(results)];
  await sender.sendMessages({ body: "first" });
  const message = await receiveOne(worker);
  const { stopped } = await expectWaiting(gateway);
  // The port is closed, so no new connection could send this.
  await sender.sendMessages({ body: "result" });
  await worker.completeMessage(message);
  await stopped;
});

it("a stopping gateway is no successor", async () => {
  const start = (env: object) => startNamespace([{ Name: "jobs" }], { env: { AMQP_SHUTDOWN_TIMEOUT: "900", ...env } });
  const env = { NATS_URL: (await startNats()).url };
  const gateways = [await start(env), await start(env)] as const;
  await clientOf(gateways[0])
    .createSender("jobs")
    .sendMessages([{ body: "first" }, { body: "second" }]);
  const [first, second, idle] = [await dotNet(gateways[0]), await dotNet(gateways[1]), await dotNet(gateways[1])];
  const firstJob = await first.take(await first.receiver("jobs", 1, true));
  const secondJob = await second.take(await second.receiver("jobs", 1, true));
  const link = await idle.receiver("jobs", 1, true);
  const stops = [await expectWaiting(gateways[0]), await expectWaiting(gateways[1])];
  expect(link.detached).toBe(false);
  await Promise.all([first.settle(firstJob, undefined, ACCEPTED), second.settle(secondJob, undefined, ACCEPTED)]);
  await Promise.all(stops.map(({ stopped }) => stopped));
});

it("a waiting session is no job, although its client schedules messages for other sessions", async () => {
  const queue = await queueWith([], { requiresSession: true, lockDuration: "PT5M" });
  const gateway = await startStopping();
  const client = clientOf(gateway);
  const session = await client.acceptSession(queue, "a");
  // The receive, the session's lock and the stop's timeout all outlast the test's patience.
  const waiting = session.receiveMessages(1, { maxWaitTimeInMs: 3_600_000 }).catch(() => undefined);
  const sender = client.createSender(queue);
  const schedule = () => sender.scheduleMessages({ body: "", sessionId: "b" }, new Date(Date.now() + 60_000));
  await schedule();
  const timer = setInterval(() => schedule().catch(() => undefined), 200);
  const stopped = gateway.stop().then(() => "stopped");
  const outcome = await Promise.race([stopped, sleep(PATIENCE, "waiting", { ref: false })]);
  clearInterval(timer);
  expect(outcome).toBe("stopped");
  await waiting;
});

it("the last gateway keeps a sender open for the jobs of its address", async () => {
  const gateway = await startNamespace([{ Name: "jobs" }], { env: { AMQP_SHUTDOWN_TIMEOUT: "900" } });
  const [sender, receiver] = [clientOf(gateway).createSender("jobs"), clientOf(gateway).createReceiver("jobs")];
  await sender.sendMessages({ body: "job" });
  const message = await receiveOne(receiver);
  const { stopped } = await expectWaiting(gateway);
  await sender.sendMessages({ body: "result" });
  await receiver.completeMessage(message);
  await stopped;
});

it("a worker of the last gateway does not take the other worker for its successor", async () => {
  const env = { AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "jobs" }]), AMQP_SHUTDOWN_TIMEOUT: "900" };
  const gateway = await startGateway({ env, args: ["--workers=2"] });
  onTestFinished(() => gateway.crash().then(gateway.stop));
  const client = await dotNet(gateway);
  await clientOf(gateway).createSender("jobs").sendMessages({ body: "job" });
  const taken = await client.take(await client.receiver("jobs", 1, true));
  // Some of these connections reach the worker that has the job.
  const senders = await Promise.all(Array.from({ length: 24 }, async () => (await dotNet(gateway)).sender("jobs")));
  const { stopped } = await expectWaiting(gateway);
  expect(senders.filter(({ detached }) => !detached).length).toBeGreaterThan(0);
  await client.settle(taken, undefined, ACCEPTED);
  await stopped;
});

it("a restart of the only gateway keeps a client's lock, and returns the message of one that had left", async () => {
  const queues = [{ Name: "jobs", Properties: { LockDuration: "PT5M" } }];
  const options = { env: { AMQP_SHUTDOWN_TIMEOUT: "0" }, dataDir: temporaryFolder("amqp-data") };
  const gateway = await startNamespace(queues, options);
  const [working, leaving] = [clientOf(gateway), clientOf(gateway)];
  await working.createSender("jobs").sendMessages([{ body: "running" }, { body: "left" }]);
  const running = await receiveOne(working.createReceiver("jobs"));
  await receiveOne(leaving.createReceiver("jobs"));
  await leaving.close();
  await gateway.stop();
  const receiver = clientOf(await startNamespace(queues, options)).createReceiver("jobs");
  expect(await receiveOne(receiver)).toMatchObject({ body: "left", deliveryCount: 0 });
  await receiver.completeMessage(running);
});

it.for(["deleted", "disabled", "unauthorized"])(
  "the end of a session's link also ends .NET's AMQP session: %s",
  async (cause) => {
    const queue = await queueWith([], { requiresSession: true, lockDuration: "PT5M" });
    const admin = new ServiceBusAdministrationClient(connectionString(other.port));
    const client = await dotNet(other, cause === "unauthorized" ? 4 : undefined);
    const link = await client.receiver(queue, 1, true, fields({ [SESSION_FILTER]: "a" }));
    if (cause === "deleted") await admin.deleteQueue(queue);
    if (cause === "disabled") await admin.updateQueue({ ...(await admin.getQueue(queue)), status: "ReceiveDisabled" });
    expect(await client.ended(link)).toHaveProperty("condition");
    expect(link.session.ended).toBe(true);
    if (cause === "unauthorized") await acceptWhenFree(queue);
  },
);

it("a drain that fails while NATS is away leaves .NET its session", async () => {
  const tap = await NatsTap.start(Number(new URL(other.natsUrl).port));
  const gateway = await startNamespace([], { env: { NATS_URL: tap.url } });
  onTestFinished(gateway.stop);
  const address = await queueWith([], { requiresSession: true });
  const connection = await connectTo(gateway.port, {
    username: "RootManageSharedAccessKey",
    properties: { "user-agent": "azsdk-net-Messaging.ServiceBus/7.21.0" },
    password: "SAS_KEY_VALUE",
  });
  const source = { address, filter: { [SESSION_FILTER]: "a" } };
  const { receiver, texts } = await openReceiver(connection, { source, snd_settle_mode: 1, credit_window: 0 });
  tap.cut();
  await until(() => gateway.lines.some(({ msg }) => msg.includes("(delivering): connection lost")));
  receiver.add_credit(5);
  receiver.drain_credit();
  await Promise.race([once(receiver, "receiver_drained"), once(receiver, "receiver_error")]);
  tap.release();
  await clientOf(other)
    .createSender(address)
    .sendMessages({ body: Buffer.from("later"), sessionId: "a" });
  expect(receiver.is_open()).toBe(true);
  receiver.drain = false;
  receiver.add_credit(1);
  await expect.poll(() => texts.length).toBe(1);
  receiver.close();
});

it("the releases that answer a stop's detach return the messages uncounted", async () => {
  const address = await queueWith(["running", "prefetched"], { maxDeliveryCount: 1, lockDuration: "PT5M" });
  const gateway = await startStopping("0");
  const connection = await connectTo(gateway.port, {
    username: "RootManageSharedAccessKey",
    properties: { "user-agent": "azsdk-net-Messaging.ServiceBus/7.21.0" },
    password: "SAS_KEY_VALUE",
  });
  const { receiver, deliveries } = await openReceiver(connection, { source: address, autoaccept: false });
  await expect.poll(() => deliveries.length).toBe(2);
  receiver.on("receiver_error", () => deliveries[1]?.release());
  await gateway.stop();
  expect(receiver.error).toMatchObject({ condition: "amqp:link:detach-forced" });
  const again = await receiveOne(clientOf(other).createReceiver(address));
  expect(again).toMatchObject({ body: "prefetched", deliveryCount: 0 });
});

it.for([false, true])(
  "a lost session lock ends .NET's AMQP session, unless links share it: %s",
  async (sharesSession) => {
    const queue = await queueWith([], { requiresSession: true, lockDuration: "PT5S" });
    const client = await dotNet(other);
    client.sharesSession = sharesSession;
    const link = await client.receiver(queue, 1, true, fields({ [SESSION_FILTER]: "a" }));
    expect(await client.ended(link)).toMatchObject({ condition: "com.microsoft:session-lock-lost" });
    expect(link.session.ended).toBe(!sharesSession);
  },
);

it("a session lock that expires just after a settlement does not end the link during the job", async () => {
  const queue = await queueWith(["job"], { requiresSession: true, lockDuration: "PT5S" });
  const client = await dotNet(other);
  const link = await client.receiver(queue, 10, true, fields({ [SESSION_FILTER]: "a" }));
  const taken = await client.take(link);
  await sleep(4_500);
  const settledAt = performance.now();
  await client.settle(taken, undefined, ACCEPTED);
  await client.ended(link);
  expect(performance.now() - settledAt).toBeGreaterThanOrEqual(1_000);
});

it("a drain is answered before the link of a lost session ends", async () => {
  const address = await queueWith([], { requiresSession: true, lockDuration: "PT5S" });
  const connection = await connectTo(other.port, { username: "RootManageSharedAccessKey", password: "SAS_KEY_VALUE" });
  const source = { address, filter: { [SESSION_FILTER]: "a" } };
  const { receiver } = await openReceiver(connection, { source, credit_window: 0 });
  await acceptWhenFree(address);
  const events: string[] = [];
  for (const name of ["receiver_drained", "receiver_error"]) receiver.on(name, () => events.push(name));
  receiver.add_credit(1);
  receiver.drain_credit();
  await expect.poll(() => events.at(-1)).toBe("receiver_error");
  expect(events).toEqual(["receiver_drained", "receiver_error"]);
});
