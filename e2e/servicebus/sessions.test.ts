// @azure/service-bus, unchanged, on a queue with sessions.
import { setTimeout as sleep } from "node:timers/promises";
import { Message, typed, type Value } from "@amqp/codec10";
import type { ServiceBusClient, ServiceBusReceivedMessage, ServiceBusSessionReceiver } from "@azure/service-bus";
import { beforeAll, describe, expect, it } from "vitest";
import { PATIENCE } from "../harness/patience.ts";
import { connect, connectionString, putToken, startNamespace } from "../harness/servicebus/namespace.ts";
import { Transactor } from "../harness/transactor.ts";

const NAMES = ["named", "next", "busy", "lost", "state", "held", "deferred", "dead"];
const WAIT = { maxWaitTimeInMs: PATIENCE };

let port = 0;
let client: ServiceBusClient;

beforeAll(async () => {
  // This lock outlasts a receive, so a message that returns only when its lock expires fails the test.
  const Properties = { RequiresSession: true, LockDuration: "PT5M" };
  ({ port } = await startNamespace([
    ...NAMES.map((Name) => ({ Name, Properties })),
    { Name: "short", Properties: { ...Properties, LockDuration: "PT4S" } },
    { Name: "renewed", Properties: { ...Properties, LockDuration: "PT4S" } },
    { Name: "poison", Properties: { ...Properties, MaxDeliveryCount: 3 } },
    { Name: "again", Properties: { ...Properties, MaxDeliveryCount: 2_000 } },
  ]));
});

async function send(queue: string, messages: readonly (readonly [sessionId: string, body: unknown])[]): Promise<void> {
  client = connect(connectionString(port));
  await client.createSender(queue).sendMessages(messages.map(([sessionId, body]) => ({ sessionId, body })));
}

async function receive(receiver: ServiceBusSessionReceiver, count: number): Promise<ServiceBusReceivedMessage[]> {
  const messages: ServiceBusReceivedMessage[] = [];
  while (messages.length < count) messages.push(...(await receiver.receiveMessages(count - messages.length, WAIT)));
  return messages;
}

describe("a queue with sessions", () => {
  it("gives the messages of one session, in order, to who accepts it", async () => {
    await send("named", [
      ["a", 1],
      ["b", 2],
      ["a", 3],
    ]);
    const a = await client.acceptSession("named", "a");
    expect(Number(a.sessionLockedUntilUtc)).toBeGreaterThan(Date.now());
    const messages = await receive(a, 2);
    expect(messages.map(({ body, sessionId }) => [sessionId, body])).toEqual([
      ["a", 1],
      ["a", 3],
    ]);
    for (const message of messages) await a.completeMessage(message);
    expect(await a.receiveMessages(1, { maxWaitTimeInMs: 300 })).toEqual([]);
    const b = await client.acceptSession("named", "b");
    expect((await receive(b, 1))[0]?.body).toBe(2);
  });

  it("gives a session with messages to a client that accepts any", async () => {
    const waiting = connect(connectionString(port)).acceptNextSession("next");
    await send("next", [
      ["x", 1],
      ["y", 2],
    ]);
    const [one, two] = [await waiting, await client.acceptNextSession("next")];
    expect([one.sessionId, two.sessionId].sort()).toEqual(["x", "y"]);
    const impatient = connect(connectionString(port), { retryOptions: { timeoutInMs: 1_000, maxRetries: 0 } });
    await expect(impatient.acceptNextSession("next")).rejects.toThrow();
  });

  it("lets one client have a session, and the next one when it is closed", async () => {
    await send("busy", [["a", 1]]);
    const first = await client.acceptSession("busy", "a");
    const [message] = await receive(first, 1);
    expect(message?.deliveryCount).toBe(0);
    const other = connect(connectionString(port));
    await expect(other.acceptSession("busy", "a")).rejects.toMatchObject({ code: "SessionCannotBeLocked" });
    await first.close();
    const second = await other.acceptSession("busy", "a");
    const [again] = await receive(second, 1);
    expect(again).toMatchObject({ body: 1, deliveryCount: 0 });
  });

  it("lets its holder complete a message later than its own lock would have ended", async () => {
    await send("renewed", [["a", 1]]);
    const session = await client.acceptSession("renewed", "a", { maxAutoLockRenewalDurationInMs: 0 });
    const [message] = await receive(session, 1);
    const lockEnd = Number(session.sessionLockedUntilUtc);
    while (Date.now() < lockEnd + 1_000) await Promise.all([session.renewSessionLock(), sleep(100)]);
    await session.completeMessage(message as ServiceBusReceivedMessage);
    expect(await session.peekMessages(1)).toEqual([]);
  });

  it("takes a session back when its lock is not renewed", async () => {
    await send("short", [["a", 1]]);
    const options = { maxAutoLockRenewalDurationInMs: 0 };
    const first = await client.acceptSession("short", "a", options);
    const [held] = await receive(first, 1);
    await first.renewSessionLock();
    const second = await connect(connectionString(port)).acceptNextSession("short");
    const [again] = await receive(second, 1);
    expect(again).toMatchObject({ body: 1, deliveryCount: 1 });
    await expect(first.completeMessage(held as ServiceBusReceivedMessage)).rejects.toThrow();
    await second.completeMessage(again as ServiceBusReceivedMessage);
  });

  it("counts the abandons of all holders, up to the delivery limit", async () => {
    await send("poison", [["a", 1]]);
    for (const deliveryCount of [0, 1, 2]) {
      const session = await client.acceptSession("poison", "a");
      const [message] = await receive(session, 1);
      expect(message?.deliveryCount).toBe(deliveryCount);
      await session.abandonMessage(message as ServiceBusReceivedMessage);
      await session.close();
    }
    const [letter] = await client.createReceiver("poison", { subQueueType: "deadLetter" }).receiveMessages(1, WAIT);
    expect(letter).toMatchObject({ body: 1, deadLetterReason: "MaxDeliveryCountExceeded", deliveryCount: 3 });
  });

  it("redelivers an abandoned message before later ones", async () => {
    const bodies = Array.from({ length: 10 }, (_, index) => index);
    await send(
      "again",
      bodies.map((body) => ["a", body]),
    );
    const session = await client.acceptSession("again", "a");
    for (let round = 0; round < 50; round++) {
      const messages = await receive(session, 5);
      expect(messages.map(({ body }) => body)).toEqual(bodies.slice(0, 5));
      for (const message of messages) await session.abandonMessage(message);
    }
  });

  it("keeps the state of a session", async () => {
    await send("state", [["a", 1]]);
    const first = await client.acceptSession("state", "a");
    expect(await first.getSessionState()).toBeNull();
    await first.setSessionState({ step: 2 });
    await first.close();
    const second = await client.acceptSession("state", "a");
    expect(await second.getSessionState()).toEqual({ step: 2 });
    const large = second.setSessionState(Buffer.alloc(9_000_000));
    await expect(large).rejects.toMatchObject({ code: "MessageSizeExceeded" });
    await second.setSessionState(null);
    expect(await second.getSessionState()).toBeNull();
  });

  it("lets only its holder renew its lock, use its state, or receive its deferred messages", async () => {
    await send("held", [["a", 1]]);
    const session = await client.acceptSession("held", "a");
    await session.setSessionState("the holder's");
    const [message] = await receive(session, 1);
    await session.deferMessage(message as ServiceBusReceivedMessage);

    const stranger = await Transactor.connect(port, putToken(port));
    const answers = await stranger.receiver("held/$management", 10);
    const ask = async (operation: string, ...more: readonly (readonly [string, Value])[]): Promise<unknown> => {
      const value = typed("map", [["session-id", "a"], ...more]);
      const applicationProperties = [["operation", `com.microsoft:${operation}`]] as const;
      await stranger.request("held/$management", { applicationProperties, body: { type: "amqp-value", value } });
      const { delivery } = await stranger.take(answers);
      return new Map(new Message(delivery.message).applicationProperties).get("statusCode");
    };
    const deferred = typed("long", BigInt(String(message?.sequenceNumber)));
    expect([
      await ask("renew-session-lock"),
      await ask("get-session-state"),
      await ask("set-session-state", ["session-state", Buffer.from("a stranger's")]),
      await ask("receive-by-sequence-number", ["sequence-numbers", [deferred]], ["receiver-settle-mode", 1]),
    ]).toEqual([410, 410, 410, 410]);
    stranger.destroy();

    expect(await session.getSessionState()).toBe("the holder's");
    expect(await session.receiveDeferredMessages(message?.sequenceNumber ?? expect.unreachable())).toMatchObject([
      { body: 1 },
    ]);
  });

  it("has a deferred message locked with the session, for as long as that is held", async () => {
    await send("deferred", [["a", 1]]);
    const first = await client.acceptSession("deferred", "a");
    const [message] = await receive(first, 1);
    const number = message?.sequenceNumber ?? expect.unreachable();
    await first.deferMessage(message as ServiceBusReceivedMessage);
    expect(await first.receiveDeferredMessages(number)).toMatchObject([{ body: 1 }]);
    await first.close();
    const second = await client.acceptSession("deferred", "a");
    const [again] = await second.receiveDeferredMessages(number);
    await second.completeMessage(again as ServiceBusReceivedMessage);
    expect(await second.peekMessages(1)).toEqual([]);
  });

  it("defers and dead-letters like other queues, and refuses a message without a session", async () => {
    await send("dead", [
      ["a", "deferred"],
      ["a", "dead"],
    ]);
    const session = await client.acceptSession("dead", "a");
    const [deferred, dead] = await receive(session, 2);
    await session.deferMessage(deferred as ServiceBusReceivedMessage);
    await session.deadLetterMessage(dead as ServiceBusReceivedMessage, {
      deadLetterReason: "why",
      deadLetterErrorDescription: "because",
    });
    const [found] = await session.receiveDeferredMessages(deferred?.sequenceNumber ?? expect.unreachable());
    await session.completeMessage(found as ServiceBusReceivedMessage);
    const [letter] = await client.createReceiver("dead", { subQueueType: "deadLetter" }).receiveMessages(1, WAIT);
    expect(letter).toMatchObject({ body: "dead", sessionId: "a", deadLetterReason: "why" });
    const sender = client.createSender("dead");
    await expect(sender.sendMessages({ body: "x" })).rejects.toThrow("requires sessions");
    await expect(sender.scheduleMessages({ body: "x" }, new Date())).rejects.toThrow("requires sessions");
    await expect(client.createReceiver("dead").receiveMessages(1)).rejects.toThrow("requires sessions");
  });
});
