// The first steps of frameworks, as their sources show them: the entities that they make at their start, and how they
// use them. They are .NET's, which does not run here, so Microsoft's SDK for JavaScript makes the same requests, and an
// own client the transactions.
import { ServiceBusAdministrationClient, type ServiceBusClient } from "@azure/service-bus";
import { beforeAll, expect, it } from "vitest";
import { PATIENCE } from "../../harness/patience.ts";
import { connect, connectionString, putToken, startNamespace } from "../../harness/servicebus/namespace.ts";
import { Transactor } from "../../harness/transactor.ts";

let port = 0;
let admin: ServiceBusAdministrationClient;

beforeAll(async () => {
  ({ port } = await startNamespace([]));
  admin = new ServiceBusAdministrationClient(connectionString(port));
});

async function bodies(client: ServiceBusClient, queue: string): Promise<unknown[]> {
  const receiver = client.createReceiver(queue);
  const messages = await receiver.receiveMessages(10, { maxWaitTimeInMs: PATIENCE });
  for (const message of messages) await receiver.completeMessage(message);
  return messages.map(({ body }) => body);
}

/** What several instances of a service do that start together: look, create, and take a conflict for success. */
async function ensure(exists: () => Promise<boolean>, create: () => Promise<unknown>): Promise<void> {
  if (await exists()) return;
  await create().catch((error: { readonly code?: string }) => {
    if (error.code !== "MessageEntityAlreadyExistsError") throw error;
  });
}

it("MassTransit: a topic for each message type, forwarded to the queue of each endpoint by twenty instances at once", async () => {
  const topic = "shop.contracts/order-submitted";
  const idle = "P427D";
  const start = async (): Promise<void> => {
    const options = { defaultMessageTimeToLive: "P366D", autoDeleteOnIdle: idle, enableBatchedOperations: true };
    await ensure(
      () => admin.queueExists("submit-order"),
      () =>
        admin.createQueue("submit-order", {
          ...options,
          lockDuration: "PT5M",
          maxDeliveryCount: 5,
          deadLetteringOnMessageExpiration: true,
        }),
    );
    await ensure(
      () => admin.topicExists(topic),
      () => admin.createTopic(topic, options),
    );
    await ensure(
      () => admin.subscriptionExists(topic, "submit-order"),
      () => admin.createSubscription(topic, "submit-order", { ...options, forwardTo: "submit-order" }),
    );
  };
  await Promise.all(Array.from({ length: 20 }, start));
  // It compares this with what it would write.
  const { forwardTo } = await admin.getSubscription(topic, "submit-order");
  expect(forwardTo).toBe(`sb://127.0.0.1:${port}/submit-order`);
  const client = connect(connectionString(port));
  const contentType = "application/vnd.masstransit+json";
  await client.createSender(topic).sendMessages({ body: "submitted", contentType });
  expect(await bodies(client, "submit-order")).toEqual(["submitted"]);
});

it("Rebus: subscriptions that forward by an http address, changed where they say something else", async () => {
  await admin.createQueue("rebus-input", { maxDeliveryCount: 100 });
  await admin.createTopic("Shop.OrderPaid, Shop".replace(", ", "_"));
  const topic = "shop.orderpaid_shop";
  const made = await admin.createSubscription(topic, "rebus-input", { userMetadata: "Rebus" });
  await admin.updateSubscription({ ...made, forwardTo: `http://127.0.0.1:${port}/rebus-input` });
  const { forwardTo, userMetadata } = await admin.getSubscription(topic, "rebus-input");
  expect([forwardTo, userMetadata]).toEqual([`http://127.0.0.1:${port}/rebus-input`, "Rebus"]);
  const client = connect(connectionString(port));
  await client.createSender(topic).sendMessages({ body: "paid" });
  expect(await bodies(client, "rebus-input")).toEqual(["paid"]);
});

it("NServiceBus: rules named by types in brackets, and a receive that sends elsewhere in one transaction", async () => {
  const received = { lockDuration: "PT5M", maxDeliveryCount: 2_147_483_647, enableBatchedOperations: true };
  const sized = { maxSizeInMegabytes: 5_120, enablePartitioning: false };
  for (const queue of ["sales", "billing"]) await admin.createQueue(queue, { ...received, ...sized });
  await admin.createTopic("bundle-1", { ...sized, enableBatchedOperations: true });
  await admin.createSubscription("bundle-1", "sales", {
    ...received,
    userMetadata: "sales",
    forwardTo: "sales",
    deadLetteringOnFilterEvaluationExceptions: false,
  });
  const name = "[Shop.Events.OrderPlaced]";
  const sqlExpression = "[NServiceBus.EnclosedMessageTypes] LIKE '%Shop.Events.OrderPlaced%'";
  await admin.createRule("bundle-1", "sales", name, { sqlExpression });
  await admin.deleteRule("bundle-1", "sales", "$Default");
  expect(await admin.getRule("bundle-1", "sales", name)).toMatchObject({ name, filter: { sqlExpression } });
  const sdk = connect(connectionString(port));
  const sender = sdk.createSender("bundle-1");
  const typed = (type: string) => ({
    applicationProperties: { "NServiceBus.EnclosedMessageTypes": type },
    body: Buffer.from(type),
  });
  await sender.sendMessages([typed("Shop.Events.OrderPlaced, Shop"), typed("Shop.Events.Other, Shop")]);
  const client = await Transactor.connect(port);
  await putToken(port)(client);
  const [source, target] = [await client.receiver("sales", 1), await client.sender("billing")];
  const transaction = await client.declare();
  const message = await client.take(source);
  expect(message.text).toBe("Shop.Events.OrderPlaced, Shop");
  client.accept(message, transaction);
  await client.send(target, "bill", transaction);
  expect(await client.discharge(transaction)).toEqual({ type: "accepted" });
  const counts = await admin.getQueueRuntimeProperties("billing");
  expect(counts.activeMessageCount).toBe(1);
  await expect.poll(async () => (await admin.getQueueRuntimeProperties("sales")).totalMessageCount).toBe(0);
  client.destroy();
});

it("Azure Functions: how long the queue is, and how old its first message, decide on the number of instances", async () => {
  await admin.createQueue("work");
  const client = connect(connectionString(port));
  const before = Date.now();
  await client.createSender("work").sendMessages([{ body: 1 }, { body: 2 }, { body: 3 }]);
  const receiver = client.createReceiver("work");
  const [first] = await receiver.peekMessages(1);
  expect(first?.body).toBe(1);
  expect(Number(first?.enqueuedTimeUtc)).toBeGreaterThanOrEqual(before);
  expect(Number(first?.enqueuedTimeUtc)).toBeLessThanOrEqual(Date.now());
  const { activeMessageCount, deadLetterMessageCount } = await admin.getQueueRuntimeProperties("work");
  expect([activeMessageCount, deadLetterMessageCount]).toEqual([3, 0]);
  expect((await receiver.receiveMessages(3)).length).toBeGreaterThan(0); // peeking took none
});

it("Wolverine: listeners that each take the next session", async () => {
  await admin.createQueue("sagas", { requiresSession: true });
  const client = connect(connectionString(port));
  const listeners = [1, 2].map(() => client.acceptNextSession("sagas"));
  await client.createSender("sagas").sendMessages(["a", "b"].map((sessionId) => ({ sessionId, body: sessionId })));
  const sessions = await Promise.all(listeners);
  expect(sessions.map(({ sessionId }) => sessionId).sort()).toEqual(["a", "b"]);
  for (const session of sessions) {
    const [message] = await session.receiveMessages(1);
    expect(message?.body).toBe(session.sessionId);
    if (message !== undefined) await session.completeMessage(message);
  }
});
