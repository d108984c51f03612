// Service Bus on three NATS servers with three copies, one of which is killed under load: what was stored is delivered,
// what was completed never comes again, and deferred messages, sessions and entities stay.
import type { ServiceBusReceivedMessage } from "@azure/service-bus";
import { connect as connectNats } from "@nats-io/transport-node";
import { afterAll, beforeAll, expect, it } from "vitest";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { isLongRun } from "../../harness/long-run.ts";
import { type ClusterServer, NatsCluster } from "../../harness/nats/cluster.ts";
import { releaseAll } from "../../harness/owned.ts";
import { PATIENCE, until } from "../../harness/patience.ts";
import { openBusGateway } from "../../harness/servicebus/bus-gateway.ts";
import { connect, connectionString, entityFile } from "../../harness/servicebus/namespace.ts";

const STREAM = "AMQP_SB";
const COUNT = 600;

let cluster: NatsCluster;

beforeAll(async () => {
  cluster = await NatsCluster.start();
});
afterAll(async () => {
  for (const server of cluster.servers) server.resume();
  await releaseAll();
  await cluster.stop();
});

it("nothing is lost, and nothing comes twice, when the server that leads the stream is killed", async () => {
  const long = { LockDuration: "PT5M" };
  const queues = [
    { Name: "work", Properties: long },
    { Name: "ordered", Properties: { ...long, RequiresSession: true } },
  ];
  const env = { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", AMQP_SERVICEBUS_CONFIG: entityFile(queues) };
  const { port } = await startGateway({ env });
  // A client of Azure tries again too, what was not answered.
  const client = connect(connectionString(port), { retryOptions: { maxRetries: 10, retryDelayInMs: 500 } });
  const [sender, receiver] = [client.createSender("work"), client.createReceiver("work")];
  await sender.sendMessages({ body: -1 });
  const [deferred] = await receiver.receiveMessages(1);
  await receiver.deferMessage(deferred as ServiceBusReceivedMessage);
  await client.createSender("ordered").sendMessages([0, 1, 2].map((body) => ({ sessionId: "a", body })));
  const session = await client.acceptSession("ordered", "a");
  await session.setSessionState("half done");

  const completed: number[] = [];
  const consuming = (async () => {
    while (new Set(completed).size < COUNT) {
      for (const message of await receiver.receiveMessages(20, { maxWaitTimeInMs: 2_000 })) {
        await receiver.completeMessage(message);
        completed.push(message.body as number);
      }
    }
  })();
  for (let body = 0; body < COUNT; body++) {
    await sender.sendMessages({ body });
    if (body !== COUNT / 3) continue;
    const { leader } = await cluster.stream(STREAM);
    const server = cluster.servers.find(({ name }) => name === leader);
    await server?.kill();
    setTimeout(() => void server?.start(), 5_000);
  }
  await consuming;
  // A message whose sending was not answered may have been sent twice, but none that was completed comes again.
  expect(new Set(completed).size).toBe(COUNT);
  expect(await receiver.receiveMessages(1, { maxWaitTimeInMs: 2_000 })).toEqual([]);
  const { sequenceNumber } = deferred ?? {};
  if (sequenceNumber === undefined) throw new Error("every message has one");
  expect((await receiver.receiveDeferredMessages(sequenceNumber)).map(({ body }) => body)).toEqual([-1]);
  expect(Buffer.from(await session.getSessionState()).toString()).toBe("half done");
  expect((await session.receiveMessages(3)).map(({ body }) => body)).toEqual([0, 1, 2]);
  expect((await cluster.stream(STREAM)).replicas).toBe(3);
});

it("what was completed while a server was away does not come again when that has yet to catch up", async () => {
  const queues = [{ Name: "visits", Properties: { RequiresSession: true } }];
  const env = { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", AMQP_SERVICEBUS_CONFIG: entityFile(queues) };
  const { port } = await startGateway({ env });
  const client = connect(connectionString(port), { retryOptions: { maxRetries: 10, retryDelayInMs: 500 } });
  // Any server may answer a read, so some of these meet the one that was away.
  const sessions = Array.from({ length: 12 }, (_, n) => `s${n}`);
  await client.createSender("visits").sendMessages(sessions.map((sessionId) => ({ sessionId, body: sessionId })));
  /** What comes of each session, and is completed. */
  const receiveAll = (maxWaitTimeInMs: number): Promise<unknown[]> =>
    Promise.all(
      sessions.map(async (id) => {
        const session = await client.acceptSession("visits", id);
        const messages = await session.receiveMessages(1, { maxWaitTimeInMs });
        for (const message of messages) await session.completeMessage(message);
        await session.close();
        return messages.map(({ body }) => body);
      }),
    );
  await cluster.whole([STREAM]);
  const { leader } = await cluster.stream(STREAM);
  const away = cluster.servers.find(({ name }) => name !== leader);
  await away?.kill();
  // It has to read all this before it learns what was completed.
  const large = Buffer.alloc(1_000_000);
  const store = (): Promise<boolean> =>
    cluster.connection.request("amqp-sb.others", large, { timeout: 5_000 }).then(
      () => true,
      () => false, // it was connected to the one that is away
    );
  for (let n = 0; n < 100; n++) await until(store);
  expect(await receiveAll(PATIENCE)).toEqual(sessions.map((id) => [id]));
  await away?.start();
  expect(await receiveAll(3_000)).toEqual(sessions.map(() => []));
});

it("a session stays in order when its messages are lost with a server on their way to the gateway", async () => {
  const [victim, other] = cluster.servers as [ClusterServer, ClusterServer];
  const urls = [victim, ...cluster.servers.slice(1)].map(({ url }) => url);
  const { connection } = await openBusGateway(urls, [{ Name: "steps", Properties: { RequiresSession: true } }]);
  const client = connect(connection);
  await client.createSender("steps").sendMessages({ sessionId: "a", body: "0" });
  const session = await client.acceptSession("steps", "a", { maxAutoLockRenewalDurationInMs: PATIENCE });
  const received: string[] = [];
  const processMessage = async ({ body }: ServiceBusReceivedMessage) => void received.push(`${body}`);
  session.subscribe({ processMessage, processError: async () => undefined }, { maxConcurrentCalls: 10 });
  await until(() => received.length === 1);
  // The cluster's own connection may be to the one that is about to stand still.
  const nats = await connectNats({ servers: other.url });
  const subject = "amqp-sb.steps.m.session._YQ";
  await cluster.whole([STREAM]);
  // The server that the gateway is connected to only passes on what it is sent.
  await cluster.moveLeader(other.name, STREAM);

  const store = (body: string) => nats.request(subject, body, { timeout: PATIENCE });
  victim.freeze();
  for (const body of ["1", "2", "3"]) await store(body);
  await victim.kill();
  for (const body of ["4", "5"]) await store(body);
  await nats.close();
  await until(() => received.includes("5"));
  expect(received).toEqual(["0", "1", "2", "3", "4", "5"]);
  await victim.start();
});

if (isLongRun)
  it("two gateways dead-letter each expired message once, also when the stream's leader is killed", async () => {
    const urls = cluster.servers.map(({ url }) => url);
    const [one, other] = [await openBusGateway(urls), await openBusGateway(urls.toReversed())];
    await one.administration.create("queue", "unread", { DeadLetteringOnMessageExpiration: "true" });
    const client = connect(other.connection, { retryOptions: { maxRetries: 10, retryDelayInMs: 500 } });
    const bodies = Array.from({ length: COUNT }, (_, body) => body);
    await client.createSender("unread").sendMessages(bodies.map((body) => ({ body, timeToLive: 1 })));
    const counts = (): Promise<number[]> =>
      one.administration.counts("unread").then(({ active, deadLetter }) => [active, deadLetter]);
    const { leader } = await cluster.stream(STREAM);
    const server = cluster.servers.find(({ name }) => name === leader);
    await until(async () => (await counts())[1] !== 0);
    await server?.kill();
    await expect.poll(counts).toEqual([0, COUNT]);
    await server?.start();
    const letters = await client.createReceiver("unread", { subQueueType: "deadLetter" }).peekMessages(COUNT + 1);
    expect(letters.map(({ body }) => body as number).toSorted((a, b) => a - b)).toEqual(bodies);
    await client.close();
  });
