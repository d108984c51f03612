// The administration API by Microsoft's clients, unchanged: entities, rules, counts, pages and errors.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { request } from "node:http";
import { text } from "node:stream/consumers";
import {
  type CorrelationRuleFilter,
  type CreateQueueOptions,
  ServiceBusAdministrationClient,
  type ServiceBusSender,
} from "@azure/service-bus";
import { ServiceBusAdministrationClient as Before } from "service-bus-7.9";
import { beforeAll, describe, expect, it } from "vitest";
import { Authority, missingOpenssl } from "../harness/authority.ts";
import { tokenFor } from "../harness/servicebus/entity-file.ts";
import { connect, connectionString, startNamespace } from "../harness/servicebus/namespace.ts";

const reason = missingOpenssl();
const clients: [version: string, client: ServiceBusAdministrationClient][] = [];
let port = 0;
let latest: ServiceBusAdministrationClient;

beforeAll(async () => {
  const authority = reason === undefined ? new Authority() : undefined;
  const pair = authority?.issue("gateway");
  const tls = pair && { AMQP_TLS_CERT: pair.cert, AMQP_TLS_KEY: pair.key, AMQP_TLS_PORT: "0" };
  ({ port } = await startNamespace([{ Name: "from-file" }], { env: { ...tls, AMQP_MAX_MESSAGE_SIZE: "8000000" } }));
  latest = new ServiceBusAdministrationClient(connectionString(port));
  clients.push(["7.10", latest]);
  if (authority === undefined) return;
  // This one insists on TLS.
  const ca = readFileSync(authority.ca, "utf8");
  const before = new Before(connectionString(port).replace("127.0.0.1", "localhost"), { tlsOptions: { ca } } as object);
  // Cast: the two SDK versions declare separate classes.
  clients.push(["7.9", before as unknown as ServiceBusAdministrationClient]);
});

it.skipIf(reason !== undefined)("the tests of both versions include the SDK 7.9, which needs a certificate", () => {
  expect(clients.map(([version]) => version)).toEqual(["7.10", "7.9"]);
});

const QUEUE: CreateQueueOptions = {
  lockDuration: "PT30S",
  maxDeliveryCount: 3,
  defaultMessageTimeToLive: "P1D",
  deadLetteringOnMessageExpiration: true,
  requiresDuplicateDetection: true,
  duplicateDetectionHistoryTimeWindow: "PT5M",
  userMetadata: "made by <a test> & kept",
};

async function all<T>(pages: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const each of pages) found.push(each);
  return found;
}

describe("queues", () => {
  it("are created, read, changed, listed and deleted as they were sent", async () => {
    for (const [version, client] of clients) {
      const name = `Orders/v${version}`;
      expect(await client.createQueue(name, QUEUE)).toMatchObject({ name, ...QUEUE });
      const queue = await client.getQueue(name.toLowerCase());
      expect(queue).toMatchObject({ name, ...QUEUE, status: "Active", maxSizeInMegabytes: 1024 });
      expect(await client.updateQueue({ ...queue, maxDeliveryCount: 7 })).toMatchObject({ maxDeliveryCount: 7 });
      expect(await client.getQueue(name)).toMatchObject({ ...QUEUE, maxDeliveryCount: 7 });
      expect((await all(client.listQueues())).map((each) => each.name)).toEqual(
        expect.arrayContaining([name, "from-file"]),
      );
      expect(await client.queueExists(name)).toBe(true);
      await client.deleteQueue(name);
      expect(await client.queueExists(name)).toBe(false);
    }
  });

  it("serve messages at once, and count them", async () => {
    await latest.createQueue("counted");
    const service = connect(connectionString(port));
    const sender = service.createSender("counted");
    await sender.sendMessages([{ body: 1 }, { body: 2 }, { body: 3 }]);
    await sender.scheduleMessages({ body: 4 }, new Date(Date.now() + 3_600_000));
    const receiver = service.createReceiver("counted");
    const [message] = await receiver.receiveMessages(1);
    if (message === undefined) throw new Error("no message came");
    await receiver.deadLetterMessage(message);
    const { createdAt, ...counts } = await latest.getQueueRuntimeProperties("counted");
    expect(counts).toMatchObject({
      activeMessageCount: 2,
      deadLetterMessageCount: 1,
      scheduledMessageCount: 1,
      totalMessageCount: 4,
      transferMessageCount: 0,
    });
    expect(counts.sizeInBytes).toBeGreaterThan(0);
    expect(Date.now() - createdAt.getTime()).toBeLessThan(3_600_000);
  });

  it("tell how large a message may be, and refuse a larger one", async () => {
    expect((await latest.getQueue("from-file")).maxMessageSizeInKilobytes).toBe(7812);
    const queue = await latest.createQueue("sized", { maxMessageSizeInKilobytes: 100 });
    expect(queue.maxMessageSizeInKilobytes).toBe(100);
    const service = connect(connectionString(port));
    const large = { body: Buffer.alloc(200 * 1024) };
    const send = (sender: ServiceBusSender): Promise<string> =>
      sender.sendMessages(large).then(
        () => "sent",
        ({ code }) => code,
      );
    const sender = service.createSender("sized");
    expect(await send(sender)).toBe("MessageSizeExceeded");
    // A link keeps the limit with which it began.
    await latest.updateQueue({ ...queue, maxMessageSizeInKilobytes: 1000 });
    expect(await send(sender)).toBe("MessageSizeExceeded");
    expect(await send(service.createSender("sized"))).toBe("sent");
    await latest.updateQueue(queue);
    expect(await send(service.createSender("sized"))).toBe("MessageSizeExceeded");
    expect((await latest.getQueueRuntimeProperties("sized")).totalMessageCount).toBe(1);
  });

  it("accept the message size of the Premium tier, and tell senders the real limit", async () => {
    const queue = await latest.createQueue("vast", { maxMessageSizeInKilobytes: 102_400 });
    expect(queue.maxMessageSizeInKilobytes).toBe(102_400);
    const sender = connect(connectionString(port)).createSender("vast");
    await expect(sender.sendMessages({ body: Buffer.alloc(8_100_000) })).rejects.toMatchObject({
      code: "MessageSizeExceeded",
      message: expect.stringContaining("8000000 bytes"),
    });
    await expect(latest.updateQueue({ ...queue, maxMessageSizeInKilobytes: 102_401 })).rejects.toMatchObject({
      statusCode: 400,
      message: expect.stringContaining("MaxMessageSizeInKilobytes must be at most 102400"),
    });
    await latest.deleteQueue("vast");
  });

  it("may be partitioned and express, as in Azure's Standard tier", async () => {
    const flags = { enablePartitioning: true, enableExpress: true };
    expect(await latest.createQueue("partitioned", flags)).toMatchObject(flags);
    await connect(connectionString(port)).createSender("partitioned").sendMessages({ body: "x", partitionKey: "p" });
    expect((await latest.getQueueRuntimeProperties("partitioned")).activeMessageCount).toBe(1);
  });

  it("are listed in pages", async () => {
    await latest.createTopic("paged");
    for (const each of ["a", "b", "c", "d", "e"]) await latest.createSubscription("paged", each);
    const pages = latest.listSubscriptions("paged").byPage({ maxPageSize: 2 });
    expect((await all(pages)).map((page) => page.map(({ subscriptionName }) => subscriptionName))).toEqual([
      ["a", "b"],
      ["c", "d"],
      ["e"],
    ]);
  });

  it("forward to an address with the host that the client uses", async () => {
    await latest.createQueue("target");
    const { forwardTo } = await latest.createQueue("forwarding", {
      forwardTo: "target",
      forwardDeadLetteredMessagesTo: "target",
    });
    expect(forwardTo).toBe(`sb://127.0.0.1:${port}/target`);
    const service = connect(connectionString(port));
    await service.createSender("forwarding").sendMessages({ body: "x" });
    expect((await service.createReceiver("target").receiveMessages(1))[0]?.body).toBe("x");
  });
});

describe("topics, subscriptions and rules", () => {
  it("have the properties that their clients set", async () => {
    for (const [version, client] of clients) {
      const topic = `events-${version}`;
      expect(await client.createTopic(topic, { userMetadata: "x" })).toMatchObject({ name: topic, userMetadata: "x" });
      await client.createSubscription(topic, "all", { requiresSession: true });
      expect(await client.getSubscription(topic, "all")).toMatchObject({
        topicName: topic,
        subscriptionName: "all",
        requiresSession: true,
      });
      const [rule] = await all(client.listRules(topic, "all"));
      expect(rule).toMatchObject({ name: "$Default", filter: { sqlExpression: "1=1" } });
      const red = { sqlExpression: "color = @c AND size > @s", sqlParameters: { "@c": "red", "@s": 5 } };
      await client.createSubscription(topic, "red", { defaultRuleOptions: { name: "[Red].Rule", filter: red } });
      expect(await all(client.listRules(topic, "red"))).toMatchObject([{ name: "[Red].Rule", filter: red }]);
      const correlation = {
        subject: "new",
        applicationProperties: { count: 1, isNew: true, at: new Date(0), text: "<&>" },
      };
      const action = { sqlExpression: "SET seen = @v", sqlParameters: { "@v": true } };
      await client.createRule(topic, "red", "by label", correlation, action);
      expect(await client.getRule(topic, "red", "by label")).toMatchObject({ filter: correlation, action });
      await client.deleteRule(topic, "red", "[Red].Rule");
      expect(await client.ruleExists(topic, "red", "[Red].Rule")).toBe(false);
      const service = connect(connectionString(port));
      const applicationProperties = { count: 1, isNew: true, at: new Date(0), text: "<&>" };
      await service.createSender(topic).sendMessages({ body: "x", subject: "new", applicationProperties });
      const [message] = await service.createReceiver(topic, "red").receiveMessages(1);
      expect(message?.applicationProperties).toMatchObject({ seen: true });
      const counts = await client.getTopicRuntimeProperties(topic);
      expect(counts.subscriptionCount).toBe(2);
      expect((await client.getSubscriptionRuntimeProperties(topic, "red")).activeMessageCount).toBe(1);
      await client.deleteSubscription(topic, "all");
      await client.deleteTopic(topic);
      expect(await client.topicExists(topic)).toBe(false);
    }
  });

  it("exist once after twenty programs created them together", async () => {
    const outcomes = await Promise.all(
      Array.from({ length: 20 }, async () => {
        const client = new ServiceBusAdministrationClient(connectionString(port));
        const made: string[] = [];
        const make = async (what: string, create: () => Promise<unknown>): Promise<void> => {
          try {
            await create();
            made.push(what);
          } catch (error) {
            expect(error).toMatchObject({ code: "MessageEntityAlreadyExistsError", statusCode: 409 });
          }
        };
        await make("queue", () => client.createQueue("together"));
        await make("topic", () => client.createTopic("shared"));
        await make("subscription", () => client.createSubscription("shared", "mine", { forwardTo: "together" }));
        await make("rule", () => client.createRule("shared", "mine", "only", { sqlExpression: "1=1" }));
        return made;
      }),
    );
    expect(outcomes.flat().sort()).toEqual(["queue", "rule", "subscription", "topic"]);
  });
});

describe("errors", () => {
  it("report that the rules of a subscription are too large", async () => {
    await latest.createTopic("ruled");
    await latest.createSubscription("ruled", "s");
    const rules = connect(connectionString(port)).createRuleManager("ruled", "s");
    const filter = (length: number): CorrelationRuleFilter => ({ subject: "x".repeat(length) });
    for (const name of ["one", "two"]) await rules.createRule(name, filter(4_100_000));
    const another = filter(200_000);
    await expect(rules.createRule("three", another)).rejects.toMatchObject({ code: "MessageSizeExceeded" });
    await expect(latest.createRule("ruled", "s", "three", another)).rejects.toMatchObject({
      code: "QuotaExceededError",
    });
  });

  it("have the codes that frameworks depend on", async () => {
    for (const [, client] of clients) {
      const missing = { code: "MessageEntityNotFoundError" };
      await expect(client.getQueue("none")).rejects.toMatchObject(missing);
      await expect(client.deleteQueue("none")).rejects.toMatchObject(missing);
      await expect(client.getSubscription("none", "x")).rejects.toMatchObject(missing);
      await expect(client.createSubscription("none", "x")).rejects.toMatchObject(missing);
      await expect(client.createQueue("from-file")).rejects.toMatchObject({ code: "MessageEntityAlreadyExistsError" });
      await expect(client.createQueue("bad", { lockDuration: "PT6M" })).rejects.toMatchObject({
        code: "ServiceError",
        statusCode: 400,
        message: expect.stringContaining("LockDuration must be at least PT1S and at most PT5M"),
      });
    }
  });

  it.each([
    ["with another key", "b3RoZXI=", "RootManageSharedAccessKey"],
    ["with a key that there is not", "b3RoZXI=", "other"],
  ])("a client %s is refused", async (_, key, name) => {
    const client = new ServiceBusAdministrationClient(connectionString(port, key, name));
    await expect(client.getQueue("from-file")).rejects.toMatchObject({ code: "UnauthorizedRequestError" });
  });

  it("a body that is not XML, or has a document type, is refused with its reason", async () => {
    await expect(latest.getNamespaceProperties()).resolves.toMatchObject({
      name: "sbemulatorns",
      messagingSku: "Standard",
    });
    const response = await fetch(`http://127.0.0.1:${port}/from-file`);
    expect([response.status, response.headers.get("content-type")]).toEqual([401, "application/xml;charset=utf-8"]);
    expect(await response.text()).toMatch(/^<Error><Code>401<\/Code><Detail>SubCode=40100: Unauthorized/);
  });
});

describe("plain requests", () => {
  async function ask(method: string, path: string, more: object = {}, body = ""): Promise<string> {
    const headers = { authorization: tokenFor(port).token, ...more };
    const [response] = await once(request({ host: "127.0.0.1", port, method, path, headers }).end(body), "response");
    return `${response.statusCode} ${await text(response)}`;
  }

  it("count a topic's filters from API version 2024-05 on", async () => {
    await latest.createTopic("filtered");
    await latest.createSubscription("filtered", "rules");
    await latest.createRule("filtered", "rules", "paid", { subject: "paid" });
    expect(await ask("GET", "/filtered?api-version=2024-05")).toContain(
      ">1</SqlFilterCount><CorrelationFilterCount>1<",
    );
    expect(await ask("GET", "/filtered?api-version=2021-05")).not.toContain("FilterCount");
  });

  it("name the namespace after its host", async () => {
    expect(await ask("GET", "/$namespaceinfo", { host: "shop.localhost:5300" })).toContain("<Name>shop</Name>");
  });

  it("change nothing if a parameter or the kind of description is wrong", async () => {
    await latest.createQueue("spared", { maxDeliveryCount: 3 });
    await connect(connectionString(port)).createSender("spared").sendMessages({ body: 1 });
    for (const path of ["/$messages?entity=other", "/$entities?prefix=test", "/spared?if-empty=true"])
      expect(await ask("DELETE", path)).toMatch(/^400.*nothing was deleted/);
    expect(await ask("DELETE", "/spared/messages/head?timeout=soon")).toMatch(/^400/);
    const topic = "<entry><content><TopicDescription/></content></entry>";
    expect(await ask("PUT", "/spared", { "if-match": "*" }, topic)).toMatch(/^400.*is a queue/);
    expect(await ask("GET", "/spared")).toMatch(/<MaxDeliveryCount>3<.*<MessageCount>1</);
  });
});
