// Messages that must not wait for JetStream's ack wait: after a pause of the gateway, a lost connection, or a batch
// deletion.
import { setTimeout as sleep } from "node:timers/promises";
import { typed } from "@amqp/codec10";
import { ServiceBusAdministrationClient, type ServiceBusReceiver } from "@azure/service-bus";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect as connectNats } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { startProxy } from "../../harness/faults/proxy.ts";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { startNats } from "../../harness/nats/server.ts";
import { until } from "../../harness/patience.ts";
import { numbered } from "../../harness/raw-load.ts";
import { connect, connectionString, entityFile, putToken, startNamespace } from "../../harness/servicebus/namespace.ts";
import { Transactor } from "../../harness/transactor.ts";

const QUEUES = [{ Name: "jobs", Properties: { LockDuration: "PT5M" } }];

async function send(port: number, texts: readonly string[]): Promise<void> {
  const sender = connect(connectionString(port)).createSender("jobs");
  for (let at = 0; at < texts.length; at += 500)
    await sender.sendMessages(texts.slice(at, at + 500).map((text) => ({ body: Buffer.from(text) })));
}

/** Leaves the messages locked. */
async function receive(receiver: ServiceBusReceiver, count: number): Promise<unknown[]> {
  const bodies: unknown[] = [];
  await until(async () => {
    const messages = await receiver.receiveMessages(count - bodies.length, { maxWaitTimeInMs: 200 });
    bodies.push(...messages.map(({ body }) => String(body)));
    return bodies.length >= count;
  });
  return bodies;
}

it("stays connected to NATS through pauses of 300 ms, and delivers every message", async () => {
  const gateway = await startGateway({ env: { AMQP_SERVICEBUS_CONFIG: entityFile(QUEUES) } });
  onTestFinished(() => gateway.stop());
  const texts = numbered("job", 6_000);
  await send(gateway.port, texts);
  const client = await Transactor.connect(gateway.port, putToken(gateway.port));
  onTestFinished(() => client.destroy());
  const link = await client.receiver("jobs", 1_000);
  const [released, completed] = [new Set<string>(), new Set<string>()];
  const pausing = (async () => {
    for (let pauses = 0; pauses < 12 && completed.size < texts.length; pauses++) {
      await sleep(30);
      process.kill(gateway.pid, "SIGSTOP");
      await sleep(300);
      process.kill(gateway.pid, "SIGCONT");
    }
  })();
  while (completed.size < texts.length) {
    const { text, delivery } = await client.take(link);
    const isReleased = Number(text.at(-1)) % 2 === 0 && !released.has(text);
    expect(completed.has(text), `${text} came after its completion`).toBe(false);
    (isReleased ? released : completed).add(text);
    delivery.settle({ type: isReleased ? "released" : "accepted" });
    link.grant(1);
  }
  await pausing;
  expect(gateway.lines.filter(({ msg }) => msg.includes("connection lost"))).toEqual([]);
});

it("redelivers messages that were in transit when the connection to NATS was lost, but no locked ones", async () => {
  const nats = await startNats();
  const proxy = await startProxy("127.0.0.1", nats.port);
  const flaky = await startNamespace(QUEUES, { env: { NATS_URL: `nats://127.0.0.1:${proxy.port}` } });
  const steady = await startNamespace(QUEUES, { env: { NATS_URL: nats.url } });
  onTestFinished(async () => {
    await Promise.all([flaky.stop(), steady.stop()]);
    await Promise.all([proxy.close(), nats.stop()]);
  });
  const open = (port: number) =>
    connect(connectionString(port)).createReceiver("jobs", { maxAutoLockRenewalDurationInMs: 0 });
  const [here, there] = [open(flaky.port), open(steady.port)];
  await send(steady.port, ["locked here", "locked there"]);
  expect([await receive(here, 1), await receive(there, 1)]).toEqual([["locked here"], ["locked there"]]);

  const observer = await connectNats({ servers: nats.url });
  onTestFinished(() => observer.close());
  const manager = await jetstreamManager(observer);
  const consumer = () => manager.consumers.info("AMQP_SB", "jobs");
  const received: unknown[] = [];
  const client = await Transactor.connect(flaky.port, putToken(flaky.port));
  onTestFinished(() => client.destroy());
  const link = await client.receiver("jobs", 0, true);
  const texts = numbered("job", 150);
  await send(steady.port, texts);
  proxy.stall(["to-client"]);
  link.grant(200);
  await until(async () => (await consumer()).num_ack_pending > 2);
  proxy.cut();
  proxy.stall([]);
  while (received.length < texts.length) received.push((await client.take(link)).text);
  expect(received.toSorted()).toEqual(texts.toSorted());
});

it("delivers the messages behind a batch deletion's cut-off at once and in order", async () => {
  const { port, stop } = await startNamespace(QUEUES);
  onTestFinished(stop);
  await send(port, numbered("old", 30));
  const cutOff = Date.now() + 1;
  await until(() => Date.now() > cutOff + 1);
  const texts = numbered("new", 150);
  await send(port, texts);
  const client = await Transactor.connect(port, putToken(port));
  onTestFinished(() => client.destroy());
  const answers = await client.receiver("jobs/$management", 1);
  const value = typed("map", [
    ["message-count", 500],
    ["enqueued-time-utc", typed("timestamp", BigInt(cutOff))],
  ]);
  const applicationProperties = [["operation", "com.microsoft:batch-delete-messages"]] as const;
  await client.request("jobs/$management", { applicationProperties, body: { type: "amqp-value", value } });
  await client.take(answers);
  expect(await receive(connect(connectionString(port)).createReceiver("jobs"), texts.length)).toEqual(texts);
});

it("compares partition keys and session ids too when it detects duplicates on a partitioned entity", async () => {
  const Properties = { RequiresDuplicateDetection: true };
  const { port, stop } = await startNamespace([{ Name: "plain", Properties }]);
  onTestFinished(stop);
  const administration = new ServiceBusAdministrationClient(connectionString(port));
  const partitioned = { requiresDuplicateDetection: true, enablePartitioning: true };
  await administration.createQueue("queue", partitioned);
  await administration.createTopic("topic", partitioned);
  await administration.createSubscription("topic", "all");
  const client = connect(connectionString(port));
  const keys = [{ partitionKey: "north" }, { partitionKey: "south" }, { sessionId: "east" }, {}];
  for (const entity of ["plain", "queue", "topic"]) {
    const sender = client.createSender(entity);
    for (const [body, key] of [...keys, ...keys].entries()) await sender.sendMessages({ messageId: "1", body, ...key });
  }
  const bodies = async (receiver: ServiceBusReceiver) => (await receiver.peekMessages(10)).map(({ body }) => body);
  expect(await bodies(client.createReceiver("queue"))).toEqual([0, 1, 2, 3]);
  expect(await bodies(client.createReceiver("topic", "all"))).toEqual([0, 1, 2, 3]);
  expect(await bodies(client.createReceiver("plain"))).toEqual([0]);
});
