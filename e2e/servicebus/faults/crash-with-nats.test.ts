// What a queue holds is there after the gateway and its nats-server were killed.

import { encodeValue, typed } from "@amqp/codec10";
import { afterAll, expect, it } from "vitest";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { type Gateway, startGateway } from "../../harness/gateways/gateway.ts";
import { openNats } from "../../harness/nats/client.ts";
import { startNats } from "../../harness/nats/server.ts";
import { releaseAll, temporaryFolder } from "../../harness/owned.ts";
import {
  connect,
  connectionString,
  entityFile,
  type QueueEntry,
  receiveOne,
  startNamespace,
} from "../../harness/servicebus/namespace.ts";

/** Of a message whose copies lie elsewhere, or that nobody needs any more. */
const MOVED = 2;

afterAll(releaseAll);

it("keeps messages, deferred and scheduled ones, through a crash", async () => {
  const env = { AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "orders", Properties: { LockDuration: "PT5S" } }]) };
  const dataDir = temporaryFolder("amqp-data");
  const before = await startGateway({ env, dataDir });
  const client = connect(connectionString(before.port));
  const sender = client.createSender("orders");
  const receiver = client.createReceiver("orders");
  await sender.sendMessages(["deferred", "locked", "waiting"].map((body) => ({ body })));
  const due = Date.now() + 1_000;
  await sender.scheduleMessages({ body: "scheduled" }, new Date(due));
  const [deferred, locked] = await receiver.receiveMessages(2);
  if (deferred === undefined || locked === undefined) throw new Error("two messages were there");
  await receiver.deferMessage(deferred);
  await before.crash();

  const { port } = await bootGateway({ env, dataDir });
  const again = connect(connectionString(port));
  const deleting = again.createReceiver("orders", { receiveMode: "receiveAndDelete" });
  const [found] = await deleting.receiveDeferredMessages(deferred.sequenceNumber ?? expect.unreachable());
  expect(found?.body).toBe("deferred");
  const bodies: unknown[] = [];
  while (bodies.length < 3) bodies.push(...(await deleting.receiveMessages(3)).map(({ body }) => body));
  expect(bodies.sort()).toEqual(["locked", "scheduled", "waiting"]);
  expect(await deleting.receiveMessages(1, { maxWaitTimeInMs: 500 })).toEqual([]);
});

it("does not deliver again what another gateway has completed in a transaction, though it died before the message was deleted", async () => {
  const nats = await startNats();
  const { port } = await startNamespace([{ Name: "orders" }], { env: { NATS_URL: nats.url } });
  const client = connect(connectionString(port));
  const receiver = client.createReceiver("orders");
  expect(await receiver.receiveMessages(1, { maxWaitTimeInMs: 100 })).toEqual([]);
  await client.createSender("orders").sendMessages({ body: "completed" });
  const [message] = await receiver.peekMessages(1);
  // What the other gateway had stored; the server has forgotten that it delivered the message.
  const natsClient = await openNats(nats.url);
  await natsClient.stream.publish(
    `amqp-sb.orders.r.${message?.sequenceNumber}`,
    encodeValue([MOVED, typed("map", []), 0]),
  );
  await natsClient.close();
  await nats.restart();
  const again = connect(connectionString(port), { retryOptions: { maxRetries: 20, retryDelayInMs: 100 } });
  await again.createSender("orders").sendMessages({ body: "next" });
  const [next] = await again.createReceiver("orders").receiveMessages(1);
  expect(next?.body).toBe("next");
});

it("says what the file of entities has changed, and keeps the messages of what is gone", async () => {
  const dataDir = temporaryFolder("amqp-data");
  const start = (queues: readonly QueueEntry[]): Promise<Gateway> =>
    startGateway({ env: { AMQP_SERVICEBUS_CONFIG: entityFile(queues) }, dataDir });
  const before = await start([{ Name: "gone" }, { Name: "stays" }]);
  await connect(connectionString(before.port)).createSender("gone").sendMessages({ body: "kept" });
  await before.stop();

  const between = await start([{ Name: "stays", Properties: { LockDuration: "PT5S" } }]);
  const said = between.lines.map(({ msg }) => msg);
  expect(said).toContain("since the last start stays was changed: LockDuration from PT1M to PT5S");
  expect(said).toContain("since the last start gone was removed");
  expect(between.lines.find(({ msg }) => msg.startsWith("an entity is not in the file"))).toMatchObject({
    messages: 1,
  });
  await between.stop();

  const { port } = await start([{ Name: "gone" }]);
  const [message] = await connect(connectionString(port)).createReceiver("gone").receiveMessages(1);
  expect(message?.body).toBe("kept");
});

it("an abandoned message does not wait for its lock to end after two workers and their server have restarted", async () => {
  const env = { AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "orders", Properties: { LockDuration: "PT5M" } }]) };
  const options = { env, args: ["--workers", "2"], dataDir: temporaryFolder("amqp-data") };
  const before = await startGateway(options);
  const client = connect(connectionString(before.port));
  await client.createSender("orders").sendMessages({ body: "abandoned" });
  const receiver = client.createReceiver("orders");
  await receiver.abandonMessage(await receiveOne(receiver));
  await client.close();
  await before.stop();
  const after = connect(connectionString((await bootGateway(options)).port)).createReceiver("orders");
  expect(await after.receiveMessages(1, { maxWaitTimeInMs: 20_000 })).toMatchObject([
    { body: "abandoned", deliveryCount: 1 },
  ]);
});

it("a message that the only gateway has returned is ready after a second one has joined, and all have restarted", async () => {
  const queues = [{ Name: "orders", Properties: { LockDuration: "PT5M" } }];
  const dataDir = temporaryFolder("amqp-data");
  const first = await startNamespace(queues, { dataDir });
  const client = connect(connectionString(first.port));
  await client.createSender("orders").sendMessages({ body: "abandoned" });
  const receiver = client.createReceiver("orders");
  await receiver.abandonMessage(await receiveOne(receiver));
  await client.close();
  const second = await startNamespace(queues, { env: { NATS_URL: first.natsUrl, AMQP_SHUTDOWN_TIMEOUT: "0" } });
  await first.stop();
  await second.stop();
  const after = connect(connectionString((await startNamespace(queues, { dataDir })).port)).createReceiver("orders");
  expect(await receiveOne(after)).toMatchObject({ body: "abandoned", deliveryCount: 1 });
});

it("brings no completed message back after a crash of nats-server, or has warned that this version does", async () => {
  const nats = await startNats();
  const queues = [{ Name: "orders", Properties: { RequiresSession: true } }];
  const first = await startNamespace(queues, { env: { NATS_URL: nats.url } });
  const client = connect(connectionString(first.port));
  const sender = client.createSender("orders");
  const session = await client.acceptSession("orders", "a");
  const sendRound = async (): Promise<void> => {
    for (let sent = 0; sent < 20; sent++) await sender.sendMessages({ sessionId: "a", body: Buffer.alloc(100_000) });
  };
  // So each block of the stream also holds the tombstones of the block before it.
  await sendRound();
  for (let round = 1; round <= 10; round++) {
    if (round < 10) await sendRound();
    for (let completed = 0; completed < 20;) {
      const messages = await session.receiveMessages(20 - completed);
      for (const message of messages) await session.completeMessage(message);
      completed += messages.length;
    }
  }
  await client.close();
  await first.stop();
  await nats.restart();
  const { port } = await startNamespace(queues, { env: { NATS_URL: nats.url } });
  const returned = await (await connect(connectionString(port)).acceptSession("orders", "a")).peekMessages(1);
  const hasWarned = first.lines.some(({ level, msg }) => level === "warn" && msg.includes("bring back completed"));
  expect({ hasReturned: returned.length > 0 }).toEqual({ hasReturned: hasWarned });
});
