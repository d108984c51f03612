// Rules from Microsoft's articles on Service Bus that hold in every tier, and that no other file tests.
import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { arrayOf, fields, textOf } from "@amqp/codec10";
import { type CreateQueueOptions, ServiceBusAdministrationClient, type ServiceBusClient } from "@azure/service-bus";
import { beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import type { BootedGateway } from "../harness/gateways/booted.ts";
import { temporaryFolder } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { tokenFor } from "../harness/servicebus/entity-file.ts";
import {
  connect,
  connectionString,
  manage,
  putToken,
  receiveOne,
  ruleNames,
  startNamespace,
} from "../harness/servicebus/namespace.ts";
import { Transactor } from "../harness/transactor.ts";

const KEYS = {
  RootManageSharedAccessKey: { key: "SAS_KEY_VALUE", rights: ["Manage"] },
  listener: { key: "listener", rights: ["Listen"] },
  sender: { key: "sender", rights: ["Send"] },
};
const DEAD = { subQueueType: "deadLetter" } as const;
const IN_AN_HOUR = (): Date => new Date(Date.now() + 3_600_000);

let gateway: BootedGateway;
let admin: ServiceBusAdministrationClient;
let client: ServiceBusClient;

beforeAll(async () => {
  const file = join(temporaryFolder("amqp-keys"), "keys.json");
  writeFileSync(file, JSON.stringify(KEYS));
  const queues = [{ Name: "to" }, { Name: "filed", Properties: { RequiresSession: true, ForwardTo: "to" } }];
  gateway = await startNamespace(queues, { env: { AMQP_SERVICEBUS_KEYS: file } });
  admin = new ServiceBusAdministrationClient(connectionString(gateway.port));
});
beforeEach(() => {
  client = connect(connectionString(gateway.port));
});

async function open(options: CreateQueueOptions = {}) {
  const { name } = await admin.createQueue(randomUUID(), options);
  return { name, sender: client.createSender(name), receiver: client.createReceiver(name) };
}

/** A topic with the subscription `s`. */
async function openTopic(defaultMessageTimeToLive = "P1D"): Promise<string> {
  const { name } = await admin.createTopic(randomUUID(), { defaultMessageTimeToLive });
  await admin.createSubscription(name, "s");
  return name;
}

async function transactor(): Promise<Transactor> {
  const own = await Transactor.connect(gateway.port, putToken(gateway.port));
  onTestFinished(() => own.destroy());
  return own;
}

describe("forwarding", () => {
  it("cannot be set on an entity with sessions, except on a partitioned queue, or by the entity file with a warning", async () => {
    const both = { requiresSession: true, forwardTo: "to" };
    await expect(open(both)).rejects.toMatchObject({ statusCode: 400 });
    await expect(admin.createSubscription(await openTopic(), "t", both)).rejects.toMatchObject({ statusCode: 400 });
    const queue = await admin.getQueue((await open({ requiresSession: true })).name);
    await expect(admin.updateQueue({ ...queue, ...both })).rejects.toMatchObject({ statusCode: 400 });
    await open({ ...both, enablePartitioning: true });
    await admin.updateQueue(await admin.getQueue("filed"));
    expect(gateway.lines.filter(({ msg }) => msg.includes("no ForwardTo"))).toMatchObject([{ entity: "filed" }]);
  });

  it("needs a target that exists, keeps the session id, and leaves nothing to receive at the source", async () => {
    await expect(open({ forwardTo: "nowhere" })).rejects.toMatchObject({ statusCode: 400 });
    const target = await open({ requiresSession: true });
    const { sender, receiver } = await open({ forwardTo: target.name });
    await sender.sendMessages({ sessionId: "a", body: 1 });
    expect((await receiveOne(await client.acceptSession(target.name, "a"))).body).toBe(1);
    await expect(receiveOne(receiver)).rejects.toThrow("forwards its messages");
  });

  it("needs the right Manage on the target too", async () => {
    const create = async (name: keyof typeof KEYS): Promise<number> => {
      const headers = {
        authorization: tokenFor(gateway.port).token,
        servicebussupplementaryauthorization: tokenFor(gateway.port, KEYS[name].key, name).token,
      };
      const description = "<QueueDescription><ForwardTo>sb://host/to</ForwardTo></QueueDescription>";
      const body = `<entry><content>${description}</content></entry>`;
      return (await fetch(`http://127.0.0.1:${gateway.port}/${randomUUID()}`, { method: "PUT", headers, body })).status;
    };
    expect([await create("sender"), await create("RootManageSharedAccessKey")]).toEqual([401, 201]);
  });
});

it("a rule manager needs only the right Listen, while rules over HTTP need Manage", async () => {
  const topic = await openTopic();
  const [listener, sender] = (["listener", "sender"] as const).map((name) =>
    connectionString(gateway.port, name, name),
  );
  const manager = connect(listener ?? "").createRuleManager(topic, "s");
  await manager.createRule("own", { sqlExpression: "1=1" });
  await manager.deleteRule("$Default");
  expect(await ruleNames(manager)).toEqual(["own"]);
  const unauthorized = { code: "UnauthorizedAccess" };
  await expect(ruleNames(connect(sender ?? "").createRuleManager(topic, "s"))).rejects.toMatchObject(unauthorized);
  const overHttp = new ServiceBusAdministrationClient(listener ?? "").getRule(topic, "s", "own");
  await expect(overHttp).rejects.toMatchObject({ statusCode: 401 });
});

describe("a dead letter", () => {
  it("keeps its enqueued time and expiry, does not expire, and cannot be dead-lettered or sent directly", async () => {
    const { name, sender, receiver } = await open({ defaultMessageTimeToLive: "PT3S" });
    await sender.sendMessages({ body: 1 });
    const message = await receiveOne(receiver);
    await sleep(20);
    await receiver.deadLetterMessage(message);
    const dead = client.createReceiver(name, DEAD);
    const times = { enqueuedTimeUtc: message.enqueuedTimeUtc, expiresAtUtc: message.expiresAtUtc };
    expect(await dead.peekMessages(1)).toMatchObject([times]);
    await sleep(3_000);
    const letter = await receiveOne(dead);
    expect(letter.enqueuedTimeUtc).toEqual(message.enqueuedTimeUtc);
    expect(Object.keys(letter._rawAmqpMessage.messageAnnotations ?? {}).join()).not.toContain("gateway");
    await expect(dead.deadLetterMessage(letter)).rejects.toThrow("cannot be dead-lettered again");
    await expect(client.createSender(`${name}/$DeadLetterQueue`).sendMessages({ body: 1 })).rejects.toThrow(
      "nobody can send",
    );
  });

  it("is made of a message without a session id by a subscription with sessions, while the others get it", async () => {
    const topic = await openTopic();
    await admin.createSubscription(topic, "ordered", { requiresSession: true });
    await client.createSender(topic).sendMessages({ body: 1 });
    expect((await receiveOne(client.createReceiver(topic, "ordered", DEAD))).deadLetterReason).toBe(
      "Session ID is null",
    );
    expect((await receiveOne(client.createReceiver(topic, "s"))).body).toBe(1);
  });
});

describe("a time to live", () => {
  it("is the shortest of the message's, the subscription's and the topic's, although a peek shows what was sent", async () => {
    const topic = await openTopic("PT1H");
    await admin.createSubscription(topic, "short", { defaultMessageTimeToLive: "PT10M" });
    await client.createSender(topic).sendMessages([7_200_000, 300_000].map((timeToLive) => ({ body: 1, timeToLive })));
    const peeked = await client.createReceiver(topic, "short").peekMessages(2);
    expect(peeked.map(({ timeToLive }) => timeToLive)).toEqual([7_200_000, 300_000]);
    const minutes = async (name: string): Promise<number[]> => {
      const receiver = client.createReceiver(topic, name);
      return [await receiveOne(receiver), await receiveOne(receiver)].map(({ timeToLive = 0 }) => timeToLive / 60_000);
    };
    expect([await minutes("s"), await minutes("short")]).toEqual([
      [60, 5],
      [10, 5],
    ]);
  });

  it("that is lowered applies only to later messages, also through a topic", async () => {
    const [{ name, sender, receiver }, topic] = [await open({}), await openTopic()];
    const [publisher, subscriber] = [client.createSender(topic), client.createReceiver(topic, "s")];
    const sendAndLower = async (body: string, defaultMessageTimeToLive: string): Promise<void> => {
      for (const each of [sender, publisher]) await each.sendMessages({ body });
      await admin.updateQueue({ ...(await admin.getQueue(name)), defaultMessageTimeToLive });
      await admin.updateTopic({ ...(await admin.getTopic(topic)), defaultMessageTimeToLive });
    };
    await sendAndLower("first", "PT1H");
    await sendAndLower("second", "PT0.001S");
    await sendAndLower("expired", "PT0.001S");
    await expect.poll(() => admin.getQueueRuntimeProperties(name)).toMatchObject({ totalMessageCount: 2 });
    await expect.poll(() => admin.getSubscriptionRuntimeProperties(topic, "s")).toMatchObject({ totalMessageCount: 2 });
    for (const each of [receiver, subscriber]) {
      expect([await receiveOne(each), await receiveOne(each)]).toMatchObject([
        { body: "first" },
        { body: "second", timeToLive: 3_600_000 },
      ]);
    }
  });

  it("spares a locked message, which can be completed, and takes effect when the message is abandoned", async () => {
    const { name, sender, receiver } = await open({ deadLetteringOnMessageExpiration: true, lockDuration: "PT5M" });
    await sender.sendMessages(["completed", "abandoned"].map((body) => ({ body, timeToLive: 3_000 })));
    const [completed, abandoned] = [await receiveOne(receiver), await receiveOne(receiver)];
    await sleep(3_000);
    await receiver.completeMessage(completed);
    await receiver.abandonMessage(abandoned);
    expect(await receiver.receiveMessages(1, { maxWaitTimeInMs: 200 })).toEqual([]);
    expect(await receiveOne(client.createReceiver(name, DEAD))).toMatchObject({
      body: "abandoned",
      deadLetterReason: "TTLExpiredException",
    });
  });
});

it("a peek shows locked, deferred and scheduled messages, but no dead letters, and no scheduled ones in a subscription", async () => {
  const { sender, receiver } = await open();
  await sender.sendMessages(["locked", "deferred", "dead", "active"].map((body) => ({ body })));
  await sender.scheduleMessages({ body: "scheduled" }, IN_AN_HOUR());
  await receiveOne(receiver);
  await receiver.deferMessage(await receiveOne(receiver));
  await receiver.deadLetterMessage(await receiveOne(receiver));
  expect((await receiver.peekMessages(10)).map(({ body }) => body)).toEqual([
    "locked",
    "deferred",
    "active",
    "scheduled",
  ]);
  const topic = await openTopic();
  await client.createSender(topic).scheduleMessages({ body: 1 }, IN_AN_HOUR());
  expect(await client.createReceiver(topic, "s").peekMessages(1)).toEqual([]);
});

it("duplicate detection compares scheduled and other messages, in both orders", async () => {
  const { sender, receiver } = await open({ requiresDuplicateDetection: true });
  await sender.scheduleMessages({ messageId: "a", body: 1 }, IN_AN_HOUR());
  await sender.sendMessages([
    { messageId: "a", body: 2 },
    { messageId: "b", body: 3 },
  ]);
  await sender.scheduleMessages({ messageId: "b", body: 4 }, IN_AN_HOUR());
  expect((await receiver.peekMessages(10)).map(({ body }) => body)).toEqual([1, 3]);
});

it("cancelling a duplicate schedule succeeds, and leaves the first one", async () => {
  const { sender, receiver } = await open({ requiresDuplicateDetection: true });
  await sender.scheduleMessages({ messageId: "a", body: 1 }, IN_AN_HOUR());
  await sender.cancelScheduledMessages(await sender.scheduleMessages({ messageId: "a", body: 2 }, IN_AN_HOUR()));
  expect((await receiver.peekMessages(10)).map(({ body }) => body)).toEqual([1]);
});

it.each([
  ["Disabled", false, false],
  ["SendDisabled", false, true],
  ["ReceiveDisabled", true, false],
] as const)("a queue that is %s keeps its messages (sends: %s, receives: %s)", async (status, sends, receives) => {
  const { name, sender } = await open();
  await sender.sendMessages({ body: 1 });
  await admin.updateQueue({ ...(await admin.getQueue(name)), status });
  const later = connect(connectionString(gateway.port));
  const outcome = (work: Promise<unknown>): Promise<unknown> =>
    work.then(
      () => true,
      ({ code }) => code,
    );
  expect([
    await outcome(later.createSender(name).sendMessages({ body: 2 })),
    await outcome(receiveOne(later.createReceiver(name))),
  ]).toEqual([sends, receives].map((isAllowed) => isAllowed || "MessagingEntityDisabled"));
  expect((await admin.getQueueRuntimeProperties(name)).activeMessageCount).toBe(sends ? 2 : 1);
});

describe("a session", () => {
  it("that is closed raises no delivery count, and keeps its state without messages until that is cleared", async () => {
    const { name, sender } = await open({ requiresSession: true });
    await sender.sendMessages({ sessionId: "a", body: 1 });
    const first = await client.acceptSession(name, "a");
    await receiveOne(first);
    await first.setSessionState("kept");
    await first.close();
    const second = await client.acceptSession(name, "a");
    const message = await receiveOne(second);
    await second.completeMessage(message);
    expect([message.deliveryCount, await second.getSessionState()]).toEqual([0, "kept"]);
    await second.setSessionState(null);
    expect(await second.getSessionState()).toBeNull();
  });

  it("whose lock has expired says so when a client completes one of its messages", async () => {
    const { name, sender } = await open({ requiresSession: true, lockDuration: "PT1S" });
    await sender.sendMessages({ sessionId: "a", body: 1 });
    const own = await transactor();
    // On a busy machine, a lock can expire before the delivery.
    const { delivery } = await until(async () => {
      const link = await own.receiver(name, 1, true, fields({ "com.microsoft:session-filter": "a" }));
      // After a delivery, the link stays until the next flow.
      const asking = setInterval(() => link.grant(1), 100);
      await own.ended(link).finally(() => clearInterval(asking));
      return own.takeReady(link)[0] ?? false;
    });
    const token = Buffer.from(delivery.tag)
      .toString("hex")
      .replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
    const body = { "disposition-status": "completed", "lock-tokens": arrayOf("uuid", [token]), "session-id": "a" };
    expect(textOf((await manage(own, name, "update-disposition", body)).errorCondition)).toBe(
      "com.microsoft:session-lock-lost",
    );
  });
});

it("a message that is deleted on receipt has no lock token", async () => {
  const { name, sender, receiver } = await open();
  await sender.sendMessages([{ body: "deferred" }, { body: "active" }]);
  const locked = await receiveOne(receiver);
  await receiver.deferMessage(locked);
  const deleting = client.createReceiver(name, { receiveMode: "receiveAndDelete" });
  const deleted = [
    await receiveOne(deleting),
    ...(await deleting.receiveDeferredMessages(locked.sequenceNumber ?? [])),
  ];
  const hasToken = [locked, ...deleted].map(
    ({ _rawAmqpMessage }) => "x-opt-lock-token" in (_rawAmqpMessage.deliveryAnnotations ?? {}),
  );
  expect(hasToken).toEqual([true, false, false]);
});

it("AccessedAt changes with traffic, not while a link is merely open", async () => {
  const { name, sender } = await open();
  const read = async (): Promise<number> => {
    await sleep(20);
    return (await admin.getQueueRuntimeProperties(name)).accessedAt.getTime();
  };
  await sender.sendMessages({ body: 1 });
  const first = await read();
  expect(await read()).toBe(first);
  await sender.sendMessages({ body: 2 });
  expect(await read()).toBeGreaterThan(first);
});
