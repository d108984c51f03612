// Cases in which frameworks and the SDK for .NET depend on Azure's behavior. The frames that the SDK for JavaScript
// cannot send come from our own client.
import { setTimeout as sleep } from "node:timers/promises";
import { encodeMessage, fields, typed } from "@amqp/codec10";
import {
  ServiceBusAdministrationClient,
  type ServiceBusClient,
  type ServiceBusReceivedMessage,
} from "@azure/service-bus";
import { connect as connectNats, type NatsConnection } from "@nats-io/transport-node";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import type { BootedGateway } from "../harness/gateways/booted.ts";
import { connect, connectionString, putToken, receiveOne, startNamespace } from "../harness/servicebus/namespace.ts";
import { Transactor } from "../harness/transactor.ts";

let gateway: BootedGateway;
let admin: ServiceBusAdministrationClient;
let client: ServiceBusClient;
let nats: NatsConnection;

beforeAll(async () => {
  const Rules = [{ Name: "bare", Properties: { FilterType: "Sql", SqlFilter: { SqlExpression: "urgent" } } }];
  const topics = [
    { Name: "wide", Subscriptions: Array.from({ length: 20 }, (_, n) => ({ Name: `s${n}` })) },
    { Name: "lenient", Subscriptions: [{ Name: "s", Rules }] },
  ];
  gateway = await startNamespace(
    [{ Name: "carts", Properties: { RequiresSession: true } }, { Name: "plain" }],
    { env: { AMQP_SERVICEBUS_TIER: "standard" } },
    topics,
  );
  admin = new ServiceBusAdministrationClient(connectionString(gateway.port));
  nats = await connectNats({ servers: gateway.natsUrl });
});
beforeEach(() => {
  client = connect(connectionString(gateway.port));
});
afterAll(() => nats.close());

async function transactor(): Promise<Transactor> {
  const own = await Transactor.connect(gateway.port, putToken(gateway.port));
  onTestFinished(() => own.destroy());
  return own;
}

/** The number of messages on each subject. */
async function countsOn(filter: string): Promise<number[]> {
  const info = await nats.request("$JS.API.STREAM.INFO.AMQP_SB", JSON.stringify({ subjects_filter: filter }), {
    timeout: 30_000,
  });
  return Object.values(info.json<{ state: { subjects?: Record<string, number> } }>().state.subjects ?? {});
}

it("a name may end in - or _, as those of generic types do", async () => {
  await admin.createTopic("MassTransit/Fault--Shop/Order--");
  await admin.createSubscription("MassTransit/Fault--Shop/Order--", "Order__");
  await client.createSender("MassTransit/Fault--Shop/Order--").sendMessages({ body: 1 });
  expect((await receiveOne(client.createReceiver("MassTransit/Fault--Shop/Order--", "Order__"))).body).toBe(1);
});

it("a message at the size limit fits the link that delivers it", async () => {
  await client.createSender("plain").sendMessages({ body: Buffer.alloc(262_000) });
  const own = await transactor();
  const link = await own.receiver("plain", 1);
  const { length } = (await own.take(link)).message.octets;
  expect(length).toBeGreaterThan(262_144);
  expect(link.peer?.maxMessageSize || Number.POSITIVE_INFINITY).toBeGreaterThan(length);
});

it("a missing entity is no failed login", async () => {
  await expect(client.createSender("missing").sendMessages({ body: 1 })).rejects.toMatchObject({
    code: "MessagingEntityNotFound",
  });
  expect(gateway.lines.map(({ msg }) => msg)).not.toContain("token refused");
});

it("AccessedAt is the last use", async () => {
  await admin.createTopic("used");
  const [sender, before] = [client.createSender("used"), Date.now()];
  await sender.sendMessages({ body: 1 });
  await sender.close();
  const after = Date.now();
  await sleep(1_000);
  const accessedAt = (await admin.getTopicRuntimeProperties("used")).accessedAt.getTime();
  expect(accessedAt).toBeGreaterThanOrEqual(before);
  expect(accessedAt).toBeLessThan(after + 900);
});

describe("a session", () => {
  it("delivers an abandoned message again after a batch that found nothing", async () => {
    const session = await client.acceptSession("carts", "batch");
    expect(await session.receiveMessages(10, { maxWaitTimeInMs: 300 })).toEqual([]);
    await client
      .createSender("carts")
      .sendMessages(Array.from({ length: 10 }, (_, body) => ({ sessionId: "batch", body })));
    await session.abandonMessage(await receiveOne(session));
    for (let body = 0; body < 10; body++) {
      // Without a drain, which would bring the message too.
      const messages = await session.receiveMessages(1, { maxWaitTimeInMs: 3_600_000 });
      expect(messages).toMatchObject([{ body }]);
      for (const message of messages) await session.completeMessage(message);
    }
  });

  it("has one lock, order and state in whichever case", async () => {
    await admin.createQueue("cases", { requiresSession: true });
    for (const sessionId of ["CART-A", "Cart-A"])
      await client.createSender("cases").sendMessages({ sessionId, body: sessionId });
    const next = await client.acceptNextSession("cases");
    await next.setSessionState("kept");
    await expect(client.acceptSession("cases", "cart-a")).rejects.toMatchObject({ code: "SessionCannotBeLocked" });
    expect(next.sessionId).toBe("Cart-A");
    await next.close();
    const session = await client.acceptSession("cases", "cart-a");
    expect([
      (await receiveOne(session)).body,
      (await receiveOne(session)).body,
      await session.getSessionState(),
    ]).toEqual(["CART-A", "Cart-A", "kept"]);
  });

  it("keeps the messages and the state that a release stored under an id with capitals", async () => {
    await admin.createQueue("earlier", { requiresSession: true });
    const token = `_${Buffer.from("Old").toString("base64url")}`;
    nats.publish(
      `amqp-sb.earlier.m.session.${token}`,
      encodeMessage({ properties: { messageId: "1", groupId: "Old" }, body: Buffer.from("1") }),
    );
    await nats.request(`amqp-sb.earlier.state.${token}`, '"kept"', { timeout: 30_000 });
    await client.createSender("earlier").sendMessages({ sessionId: "Old", body: 2 });
    const session = await client.acceptNextSession("earlier");
    expect([session.sessionId, await session.getSessionState(), (await session.peekMessages(1))[0]?.body]).toEqual([
      "Old",
      "kept",
      1,
    ]);
    const [first, second] = [await receiveOne(session), await receiveOne(session)];
    await session.deferMessage(first);
    const messages = [...(await session.receiveDeferredMessages(first.sequenceNumber ?? [])), second];
    expect(messages.map(({ body }) => body)).toEqual([1, 2]);
    for (const message of messages) await session.completeMessage(message);
    expect(await countsOn("amqp-sb.earlier.m.>")).toEqual([]);
  });

  it("that is not exclusive is refused as not implemented", async () => {
    const own = await transactor();
    const filter = fields({
      "com.microsoft:non-exclusive-session-filter": {
        type: "described",
        descriptor: typed("ulong", 0x137000000en),
        value: ["a", null],
      },
    });
    expect(await own.ended(await own.receiver("carts", 1, true, filter))).toMatchObject({
      condition: "amqp:not-implemented",
    });
  });
});

describe("other entities are not stalled", () => {
  // A purge of two or more messages makes NATS recount every consumer.
  it("by the records and leases of a message, of which NATS keeps one each", async () => {
    await admin.createQueue("versions");
    await client.createSender("versions").sendMessages({ body: 1 });
    const receiver = client.createReceiver("versions");
    await receiver.abandonMessage(await receiveOne(receiver), { tried: 1 });
    const message = await receiveOne(receiver);
    await receiver.deferMessage(message);
    expect(await countsOn("amqp-sb.versions.r.*")).toEqual([1]);
    for (const deferred of await receiver.receiveDeferredMessages(message.sequenceNumber ?? []))
      await Promise.all([1, 2, 3].map(() => receiver.renewMessageLock(deferred)));
    expect(await countsOn("amqp-sb.versions.l.*")).toEqual([1]);
  });

  it("by a topic's due messages, which keep their order", async () => {
    for (const name of ["busy", "other"]) {
      await admin.createTopic(name);
      await admin.createSubscription(name, "s");
    }
    const bodies = Array.from({ length: 1_000 }, (_, n) => n);
    for (const body of bodies) nats.publish("amqp-sb.busy.m.due", `${body}`);
    nats.publish("amqp-sb.other.m.due", "0");
    const other = await receiveOne(client.createReceiver("other", "s"));
    await expect.poll(() => countsOn("amqp-sb.busy$s.m.active")).toEqual([1_000]);
    const [receiver, busy] = [client.createReceiver("busy", "s"), [] as ServiceBusReceivedMessage[]];
    while (busy.length < bodies.length) busy.push(...(await receiver.peekMessages(250)));
    expect(busy.map(({ body }) => body)).toEqual(bodies);
    expect(Number(other.sequenceNumber)).toBeLessThan(Number(busy.at(-1)?.sequenceNumber));
  });
});

describe("a dead letter", () => {
  it("that is forwarded names its source in lower case", async () => {
    await admin.createQueue("errors");
    await admin.createQueue("Sales", { forwardDeadLetteredMessagesTo: "errors" });
    await client.createSender("Sales").sendMessages({ body: 1 });
    const receiver = client.createReceiver("Sales");
    await receiver.deadLetterMessage(await receiveOne(receiver));
    expect((await receiveOne(client.createReceiver("errors"))).deadLetterSource).toBe("sales");
  });

  it("is made of an expired deferred message when a client asks for it", async () => {
    await admin.createQueue("late", { deadLetteringOnMessageExpiration: true });
    await client.createSender("late").sendMessages({ body: 1, timeToLive: 3_000 });
    const receiver = client.createReceiver("late");
    const message = await receiveOne(receiver);
    await receiver.deferMessage(message);
    await sleep(3_000);
    await expect(receiver.receiveDeferredMessages(message.sequenceNumber ?? [])).rejects.toMatchObject({
      code: "MessageNotFound",
    });
    expect((await receiveOne(client.createReceiver("late", { subQueueType: "deadLetter" }))).deadLetterReason).toBe(
      "TTLExpiredException",
    );
  });

  it("ends a forwarding circle, which must not multiply messages without bound", async () => {
    const circle = await admin.createQueue("circle", { requiresDuplicateDetection: true });
    await admin.createQueue("circle-back", { forwardTo: "circle" });
    await admin.updateQueue({ ...circle, forwardTo: "circle-back" });
    await client.createSender("circle").sendMessages({ body: 1 });
    expect((await receiveOne(client.createReceiver("circle", { subQueueType: "deadLetter" }))).deadLetterReason).toBe(
      "MaxTransferHopCountExceeded",
    );
    await admin.createTopic("echo");
    for (const name of "abcde") await admin.createSubscription("echo", name, { forwardTo: "echo" });
    await expect(admin.createSubscription("echo", "f", { forwardTo: "echo" })).rejects.toThrow("in a circle");
  });

  it("is made by a filter that fails, while a stored rule that Azure refuses still applies", async () => {
    await admin.createRule("lenient", "s", "failing", { sqlExpression: "urgent = 1" });
    await client.createSender("lenient").sendMessages({ body: 1, applicationProperties: { urgent: true } });
    expect((await receiveOne(client.createReceiver("lenient", "s"))).body).toBe(1);
    expect(await client.createReceiver("lenient", "s", { subQueueType: "deadLetter" }).peekMessages(2)).toMatchObject([
      { deadLetterReason: "FilterException", deadLetterErrorDescription: expect.stringContaining("'bool' and 'long'") },
    ]);
    expect(gateway.lines.filter(({ msg }) => msg.includes("Azure would refuse"))).toMatchObject([{ rule: "bare" }]);
    await expect(admin.createRule("lenient", "s", "new", { sqlExpression: "urgent" })).rejects.toMatchObject({
      statusCode: 400,
    });
  });
});

describe("the Standard tier", () => {
  it("takes 100 messages in a transaction, whatever the number of subscriptions, and no more", async () => {
    const own = await transactor();
    const link = await own.sender("wide");
    const [refused, committed] = [await own.declare(), await own.declare()];
    const bodies = Array.from({ length: 100 }, (_, n) => n);
    for (const id of [refused, committed]) await Promise.all(bodies.map((body) => own.send(link, `${body}`, id)));
    expect(await own.discharge(committed)).toEqual({ type: "accepted" });
    expect(await own.send(link, "100", refused)).toMatchObject({
      error: { condition: "amqp:resource-limit-exceeded" },
    });
    expect((await own.discharge(refused)).type).toBe("rejected");
    expect(await countsOn("amqp-sb.wide$s19.m.active")).toEqual([100]);
    expect((await client.createReceiver("wide", "s0").peekMessages(200)).map(({ body }) => body)).toEqual(bodies);
  });

  it("refuses large properties, a binary one on a topic, and a larger message size", async () => {
    const own = await transactor();
    for (const [entity, value] of [
      ["plain", "x".repeat(66_000)],
      ["wide", Buffer.from("x")],
    ] as const) {
      const message = encodeMessage({ applicationProperties: [["p", value]], body: Buffer.from("x") });
      expect(await own.sendOctets(await own.sender(entity), message)).toMatchObject({
        error: { condition: "amqp:link:message-size-exceeded" },
      });
    }
    await expect(admin.createQueue("large", { maxMessageSizeInKilobytes: 1_024 })).rejects.toThrow("Premium");
  });

  it("refuses a receiver on a second entity of cross-entity transactions", async () => {
    const own = await transactor();
    own.sharesSession = true;
    await own.receiver("plain", 0);
    expect((await own.sender("wide")).peer?.target).toBeDefined();
    const second = await own.receiver("wide/Subscriptions/s0", 0);
    expect(second.peer?.source).toBeUndefined();
    expect((await own.ended(second))?.description).toContain("cannot span");
  });
});
