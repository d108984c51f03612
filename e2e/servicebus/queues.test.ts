// @azure/service-bus, unchanged, on queues: sending, receiving, and settling in all ways.
import type { ServiceBusClient, ServiceBusReceivedMessage, ServiceBusReceiver } from "@azure/service-bus";
import { beforeAll, describe, expect, it } from "vitest";
import { PATIENCE, until } from "../harness/patience.ts";
import { connect, connectionString, startNamespace } from "../harness/servicebus/namespace.ts";

const WAIT = { maxWaitTimeInMs: PATIENCE };
const BRIEFLY = { maxWaitTimeInMs: 500 };
const NAMES = ["batch", "delete", "abandon", "defer", "dead", "stream", "restart"] as const;
/** A NATS consumer name has at most 255 characters, and a dot takes three of them. */
const UNUSUAL_NAMES = [
  ["every kind of character", "Some/Path.With-All_Signs"],
  ["one character", "q"],
  ["255 characters", "q".repeat(255)],
  ["260 characters", "q".repeat(260)],
  ["260 characters, of which only the last differs", `${"q".repeat(259)}2`],
  ["260 characters that need escaping", `q${".".repeat(258)}q`],
] as const;
const LONG_SESSION_QUEUE = "s".repeat(260);
const LONG_TOPIC = "t".repeat(260);
const LONG_SUBSCRIPTION = "s".repeat(50);

let port = 0;
let client: ServiceBusClient;

beforeAll(async () => {
  const short = { LockDuration: "PT3S", MaxDeliveryCount: 2 };
  const expiring = { DefaultMessageTimeToLive: "PT1S", DeadLetteringOnMessageExpiration: true };
  ({ port } = await startNamespace(
    [
      { Name: "plain" },
      // These locks outlast a receive, so a message that returns only when its lock expires fails the test.
      ...NAMES.map((Name) => ({ Name, Properties: { LockDuration: "PT5M" } })),
      { Name: "short", Properties: short },
      { Name: "expiring", Properties: expiring },
      ...UNUSUAL_NAMES.map(([, Name]) => ({ Name })),
      { Name: LONG_SESSION_QUEUE, Properties: { RequiresSession: true } },
    ],
    {},
    [{ Name: LONG_TOPIC, Subscriptions: [{ Name: LONG_SUBSCRIPTION }] }],
  ));
});

function open(queue: string): { send: (...bodies: unknown[]) => Promise<void>; receiver: ServiceBusReceiver } {
  client = connect(connectionString(port));
  const sender = client.createSender(queue);
  const send = async (...bodies: unknown[]): Promise<void> => {
    for (const body of bodies) await sender.sendMessages({ body });
  };
  // Otherwise the client renews its locks by itself.
  return { send, receiver: client.createReceiver(queue, { maxAutoLockRenewalDurationInMs: 0 }) };
}

async function one(receiver: ServiceBusReceiver): Promise<ServiceBusReceivedMessage> {
  const [message] = await receiver.receiveMessages(1, WAIT);
  if (message === undefined) throw new Error("no message came");
  return message;
}

async function expectEmpty(receiver: ServiceBusReceiver): Promise<void> {
  expect(await receiver.receiveMessages(1, BRIEFLY)).toEqual([]);
}

describe("a queue", () => {
  it("delivers a message unchanged, and locks it until it is completed", async () => {
    const { receiver } = open("plain");
    const sent = {
      body: { order: 1 },
      messageId: "id-1",
      correlationId: "c",
      subject: "s",
      contentType: "application/json",
      applicationProperties: { priority: 5, customer: "acme" },
      timeToLive: 60_000,
    };
    const before = Date.now();
    await client.createSender("PLAIN").sendMessages(sent);
    const message = await one(receiver);
    expect(message).toMatchObject(sent);
    expect(message.deliveryCount).toBe(0);
    expect(message.state).toBe("active");
    expect(message.sequenceNumber?.toNumber()).toBeGreaterThan(0);
    expect(Number(message.enqueuedTimeUtc)).toBeGreaterThan(before - 1_000);
    expect(Number(message.lockedUntilUtc)).toBeGreaterThan(before + 50_000);
    await expectEmpty(client.createReceiver("plain"));
    await receiver.completeMessage(message);
    await expectEmpty(receiver);
  });

  it.each(UNUSUAL_NAMES)("has any name that Azure allows: %s", async (body, name) => {
    const { send, receiver } = open(name);
    await send(body);
    await receiver.abandonMessage(await one(receiver));
    const message = await one(receiver);
    expect(message).toMatchObject({ body, deliveryCount: 1 });
    await receiver.deadLetterMessage(message);
    const deadLetters = client.createReceiver(name, { subQueueType: "deadLetter" });
    const letter = await one(deadLetters);
    expect(letter.body).toBe(body);
    await deadLetters.completeMessage(letter);
    expect([await receiver.peekMessages(1), await deadLetters.peekMessages(1)]).toEqual([[], []]);
  });

  it("keeps its sessions apart under the longest name", async () => {
    client = connect(connectionString(port));
    const sessions = await Promise.all(["a", "b"].map((id) => client.acceptSession(LONG_SESSION_QUEUE, id)));
    const sender = client.createSender(LONG_SESSION_QUEUE);
    for (const session of sessions) {
      const { sessionId } = session;
      await sender.sendMessages({ body: sessionId, sessionId });
      const message = await one(session);
      expect(message.body).toBe(sessionId);
      await session.completeMessage(message);
    }
  });

  it("delivers as a subscription with the longest names", async () => {
    client = connect(connectionString(port));
    await client.createSender(LONG_TOPIC).sendMessages({ body: "x" });
    const receiver = client.createReceiver(LONG_TOPIC, LONG_SUBSCRIPTION);
    const message = await one(receiver);
    expect(message.body).toBe("x");
    await receiver.completeMessage(message);
  });

  it("takes a batch as a whole, in its order", async () => {
    const { receiver } = open("batch");
    const sender = client.createSender("batch");
    const batch = await sender.createMessageBatch();
    const bodies = Array.from({ length: 300 }, (_, index) => index);
    for (const body of bodies) expect(batch.tryAddMessage({ body })).toBe(true);
    await sender.sendMessages(batch);
    const received: unknown[] = [];
    while (received.length < bodies.length) {
      const messages = await receiver.receiveMessages(bodies.length - received.length, WAIT);
      for (const message of messages) {
        received.push(message.body);
        await receiver.completeMessage(message);
      }
    }
    expect(received).toEqual(bodies);
    await expectEmpty(receiver);
  });

  it("deletes messages on delivery in receive-and-delete mode", async () => {
    const { send } = open("delete");
    await send(1, 2, 3);
    const receiver = client.createReceiver("delete", { receiveMode: "receiveAndDelete" });
    const bodies: unknown[] = [];
    while (bodies.length < 3) bodies.push(...(await receiver.receiveMessages(3, WAIT)).map(({ body }) => body));
    expect(bodies).toEqual([1, 2, 3]);
    await expectEmpty(client.createReceiver("delete"));
  });

  it("redelivers an abandoned message with its changed properties", async () => {
    const { send, receiver } = open("abandon");
    await send("x");
    await receiver.abandonMessage(await one(receiver), { attempt: "first" });
    const again = await one(receiver);
    expect(again).toMatchObject({ body: "x", deliveryCount: 1, applicationProperties: { attempt: "first" } });
    await receiver.completeMessage(again);
  });

  it("keeps a deferred message until it is requested by its number", async () => {
    const { send, receiver } = open("defer");
    await send("later", "now");
    const later = await one(receiver);
    await receiver.deferMessage(later, { why: "too early" });
    const now = await one(receiver);
    expect(now.body).toBe("now");
    await receiver.completeMessage(now);
    await expectEmpty(receiver);
    const number = later.sequenceNumber as NonNullable<typeof later.sequenceNumber>;
    const [deferred] = await receiver.receiveDeferredMessages(number);
    const facts = { body: "later", state: "deferred", applicationProperties: { why: "too early" } };
    expect(deferred).toMatchObject({ ...facts, deliveryCount: 1 });
    await expect(receiver.receiveDeferredMessages(number)).rejects.toMatchObject({ code: "MessageNotFound" });
    await receiver.abandonMessage(deferred as ServiceBusReceivedMessage);
    expect(await receiver.peekMessages(1)).toMatchObject([{ ...facts, deliveryCount: 2 }]);
    const [again] = await receiver.receiveDeferredMessages(number);
    expect(again).toMatchObject({ ...facts, deliveryCount: 2 });
    await receiver.completeMessage(again as ServiceBusReceivedMessage);
    await expect(receiver.receiveDeferredMessages(number)).rejects.toMatchObject({ code: "MessageNotFound" });
  });

  it("dead-letters a message with the client's reason", async () => {
    const { send, receiver } = open("dead");
    await send("x");
    const options = { deadLetterReason: "why", deadLetterErrorDescription: "because", tried: 3 };
    await receiver.deadLetterMessage(await one(receiver), options);
    await expectEmpty(receiver);
    const dead = client.createReceiver("dead", { subQueueType: "deadLetter" });
    const message = await one(dead);
    expect(message).toMatchObject({
      body: "x",
      deadLetterReason: "why",
      deadLetterErrorDescription: "because",
      deadLetterSource: undefined,
      applicationProperties: { tried: 3 },
    });
    await dead.completeMessage(message);
    await expectEmpty(dead);
  });

  it("takes a lock back when its time is up, and gives up after MaxDeliveryCount", async () => {
    const { send, receiver } = open("short");
    await send("x");
    const first = await one(receiver);
    const second = await one(receiver);
    expect(second).toMatchObject({ body: "x", deliveryCount: 1 });
    await expect(receiver.completeMessage(first)).rejects.toMatchObject({ code: "MessageLockLost" });
    await receiver.abandonMessage(second);
    const dead = client.createReceiver("short", { subQueueType: "deadLetter" });
    const message = await one(dead);
    expect(message).toMatchObject({ body: "x", deadLetterReason: "MaxDeliveryCountExceeded", deliveryCount: 2 });
    await dead.completeMessage(message);
    await expectEmpty(receiver);
  });

  it("dead-letters expired messages if it is configured to", async () => {
    const { send, receiver } = open("expiring");
    await send("x");
    const [peeked] = await receiver.peekMessages(1);
    await until(() => Number(peeked?.enqueuedTimeUtc) + 1_000 < Date.now());
    await expectEmpty(receiver);
    const dead = client.createReceiver("expiring", { subQueueType: "deadLetter" });
    expect(await one(dead)).toMatchObject({ body: "x", deadLetterReason: "TTLExpiredException" });
  });

  it("streams messages to a subscriber", async () => {
    const { receiver } = open("stream");
    const bodies = Array.from({ length: 500 }, (_, index) => index);
    await client.createSender("stream").sendMessages(bodies.map((body) => ({ body })));
    const received: unknown[] = [];
    const subscription = receiver.subscribe(
      {
        processMessage: async ({ body }) => {
          received.push(body);
        },
        processError: async ({ error }) => {
          throw error;
        },
      },
      { maxConcurrentCalls: 20 },
    );
    await until(() => received.length === bodies.length);
    await subscription.close();
    expect(new Set(received).size).toBe(bodies.length);
    await expectEmpty(client.createReceiver("stream"));
  });
});
