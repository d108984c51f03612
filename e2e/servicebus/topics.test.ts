// @azure/service-bus, unchanged, on topics: subscriptions, their rules, and forwarding.
import {
  ServiceBusAdministrationClient,
  type ServiceBusClient,
  type ServiceBusMessage,
  type ServiceBusReceivedMessage,
} from "@azure/service-bus";
import { beforeAll, describe, expect, it } from "vitest";
import type { BootedGateway } from "../harness/gateways/booted.ts";
import { openNats } from "../harness/nats/client.ts";
import { PATIENCE, until } from "../harness/patience.ts";
import { connect, connectionString, receiveOne, ruleNames, startNamespace } from "../harness/servicebus/namespace.ts";

const WAIT = { maxWaitTimeInMs: PATIENCE };

let port = 0;
let natsUrl = "";
let lines: BootedGateway["lines"] = [];
let client: ServiceBusClient;

beforeAll(async () => {
  const sql = (Name: string, SqlExpression: string, action?: string): object => {
    const Action = action === undefined ? {} : { Action: { SqlExpression: action } };
    return { Name, Properties: { FilterType: "Sql", SqlFilter: { SqlExpression }, ...Action } };
  };
  const CorrelationFilter = { Label: "order", Properties: { region: "eu" } };
  const Subscriptions = [
    { Name: "all" },
    { Name: "large", Rules: [sql("large", "amount > 100 AND sys.Label = 'order'")] },
    { Name: "eu", Rules: [{ Name: "eu", Properties: { FilterType: "Correlation", CorrelationFilter } }] },
    { Name: "marked", Rules: [sql("a", "amount > 0", "SET mark = 'a'"), sql("b", "1=1"), sql("c", "1=1")] },
    { Name: "forwarding", Properties: { ForwardTo: "target" }, Rules: [sql("large", "amount > 100")] },
  ];
  const failing = sql("r", "1=1", "SET sys.TimeToLive = ttl; SET long = text + text");
  const topics = [
    { Name: "orders", Subscriptions },
    { Name: "failing", Subscriptions: [{ Name: "all" }, { Name: "failing", Rules: [failing] }] },
    { Name: "managed", Subscriptions: [{ Name: "one" }] },
    { Name: "typed", Subscriptions: [{ Name: "one" }] },
    { Name: "later", Subscriptions: [{ Name: "one" }] },
    { Name: "wide", Subscriptions: [{ Name: "one" }, { Name: "two" }] },
    { Name: "busy", Subscriptions: [{ Name: "all" }, { Name: "large", Rules: [sql("large", "amount > 0")] }] },
  ];
  const first = { Name: "first", Properties: { ForwardTo: "second" } };
  const second = { Name: "second", Properties: { ForwardTo: "chained" } };
  const window = { RequiresDuplicateDetection: true, DuplicateDetectionHistoryTimeWindow: "PT1M" };
  const queues = [
    { Name: "target" },
    first,
    second,
    { Name: "chained" },
    { Name: "once", Properties: window },
    { Name: "to-once", Properties: { ForwardTo: "once", ForwardDeadLetteredMessagesTo: "once" } },
  ];
  ({ port, natsUrl, lines } = await startNamespace(queues, {}, topics));
});

async function send(entity: string, ...messages: readonly ServiceBusMessage[]): Promise<void> {
  client = connect(connectionString(port));
  for (const message of messages) await client.createSender(entity).sendMessages(message);
}

/** All that a queue or subscription has, in order. */
async function drain(...entity: [string] | [string, string]): Promise<ServiceBusReceivedMessage[]> {
  const options = { receiveMode: "receiveAndDelete" } as const;
  const [name, subscription] = entity;
  const receiver =
    subscription === undefined
      ? client.createReceiver(name, options)
      : client.createReceiver(name, subscription, options);
  const messages: ServiceBusReceivedMessage[] = [];
  for (;;) {
    const more = await receiver.receiveMessages(100, { maxWaitTimeInMs: 500 });
    if (more.length === 0) return messages;
    messages.push(...more);
  }
}

describe("a topic", () => {
  it("gives its subscriptions the messages of a NATS client", async () => {
    const natsClient = await openNats(natsUrl);
    await natsClient.stream.publish("amqp-sb.managed.m.due", "plain");
    await natsClient.close();
    client = connect(connectionString(port));
    const receiver = client.createReceiver("managed", "one");
    const [message] = await receiver.receiveMessages(1, WAIT);
    expect(String(message?.body)).toBe("plain");
    await receiver.completeMessage(message as ServiceBusReceivedMessage);
  });

  it("gives each subscription the messages that its rules match, changed by their actions", async () => {
    const order = (amount: number, region: string): ServiceBusMessage => ({
      body: amount,
      subject: "order",
      applicationProperties: { amount, region },
    });
    await send("orders", order(50, "eu"), order(150, "us"), { body: "plain" });
    const bodies = async (subscription: string): Promise<unknown[]> =>
      (await drain("orders", subscription)).map(({ body }) => body);
    expect(await bodies("all")).toEqual([50, 150, "plain"]);
    expect(await bodies("large")).toEqual([150]);
    expect(await bodies("eu")).toEqual([50]);
    expect((await drain("target")).map(({ body }) => body)).toEqual([150]);
    // One copy for the rule with an action, and one for the two without.
    const marked = await drain("orders", "marked");
    expect(marked.map(({ body, applicationProperties: properties }) => [body, properties?.mark])).toEqual([
      [50, undefined],
      [50, "a"],
      [150, undefined],
      [150, "a"],
      ["plain", undefined],
    ]);
  });

  it("keeps the order of messages that are sent at once, though not all subscriptions take each", async () => {
    const bodies = Array.from({ length: 60 }, (_, number) => number);
    await send("busy", { body: "first" });
    const sender = client.createSender("busy");
    await sender.sendMessages({ body: "second" });
    await Promise.all(
      bodies.map((body) => sender.sendMessages({ body, applicationProperties: { amount: body % 3 === 0 ? 1 : 0 } })),
    );
    const stored = async (subscription: string): Promise<unknown[]> =>
      (await client.createReceiver("busy", subscription).peekMessages(100)).map(({ body }) => body);
    expect(await stored("all")).toEqual(["first", "second", ...bodies]);
    expect(await stored("large")).toEqual(bodies.filter((body) => body % 3 === 0));
  });

  it("takes a batch that is more than can be stored at once, in its order", async () => {
    client = connect(connectionString(port));
    const sender = client.createSender("wide");
    const batch = await sender.createMessageBatch();
    const bodies = Array.from({ length: 1_500 }, (_, number) => number);
    for (const body of bodies) expect(batch.tryAddMessage({ body })).toBe(true);
    await Promise.all([sender.sendMessages(batch), sender.sendMessages({ body: "next" })]);
    for (const subscription of ["one", "two"]) {
      expect((await drain("wide", subscription)).map(({ body }) => body)).toEqual([...bodies, "next"]);
    }
  });

  it("has rules that clients add, list and remove", async () => {
    const manager = connect(connectionString(port)).createRuleManager("managed", "one");
    const names = (): Promise<string[]> => ruleNames(manager);
    expect(await names()).toEqual(["$Default"]);
    await manager.createRule("sql", { sqlExpression: "kind = 'a'" }, { sqlExpression: "SET seen = 1" });
    await manager.createRule("correlation", { subject: "s", applicationProperties: { kind: "b" } });
    await manager.deleteRule("$Default");
    expect(await names()).toEqual(["correlation", "sql"]);
    await expect(manager.createRule("sql", { sqlExpression: "1=1" })).rejects.toThrow("'sql' already exists");
    await expect(manager.createRule("bad", { sqlExpression: "kind ==" })).rejects.toThrow("expected");
    await expect(manager.deleteRule("none")).rejects.toMatchObject({ code: "MessagingEntityNotFound" });
    await send(
      "managed",
      { body: 1, applicationProperties: { kind: "a" } },
      { body: 2, subject: "s", applicationProperties: { kind: "b" } },
      { body: 3, applicationProperties: { kind: "c" } },
    );
    const messages = await drain("managed", "one");
    expect(messages.map(({ body }) => body)).toEqual([1, 2]);
    expect(messages[0]?.applicationProperties).toEqual({ kind: "a", seen: 1, RuleName: "sql" });
  });

  it("has correlation filters with values of each type", async () => {
    const manager = connect(connectionString(port)).createRuleManager("typed", "one");
    await manager.deleteRule("$Default");
    const values = { date: new Date("2026-01-01T00:00:00Z"), ratio: 0.5, large: 2 ** 60, flag: true, text: "x" };
    for (const [name, value] of Object.entries(values)) {
      await manager.createRule(name, { applicationProperties: { [name]: value } });
    }
    const endless = { applicationProperties: { endless: Number.POSITIVE_INFINITY } };
    await expect(manager.createRule("endless", endless)).rejects.toThrow("endless is Infinity");
    // Cast: the input is invalid on purpose.
    await expect(manager.createRule("label", { subject: 5 as never })).rejects.toThrow("label is not a string");
    const listed: string[] = [];
    const administration = new ServiceBusAdministrationClient(connectionString(port));
    for await (const { name } of administration.listRules("typed", "one")) listed.push(name);
    expect(listed).toEqual(Object.keys(values).sort());
    await send(
      "typed",
      ...Object.entries(values).map(([name, value]) => ({ body: name, applicationProperties: { [name]: value } })),
    );
    const messages = await drain("typed", "one");
    expect(messages.map(({ body }) => body)).toEqual(Object.keys(values));
  });

  it("gets scheduled messages when they are due", async () => {
    client = connect(connectionString(port));
    const due = new Date(Date.now() + 1_000);
    await client.createSender("later").scheduleMessages({ body: "x" }, due);
    const receiver = client.createReceiver("later", "one");
    const [message] = await receiver.receiveMessages(1, WAIT);
    expect(message?.body).toBe("x");
    expect(Date.now()).toBeGreaterThanOrEqual(Number(due));
  });

  it("backs off from a message that it can never give to its subscriptions", async () => {
    const natsClient = await openNats(natsUrl);
    await natsClient.stream.publish("amqp-sb.later.m.due", Buffer.alloc(8 * 1024 * 1024 - 10));
    await natsClient.close();
    const tries = (): readonly number[] =>
      lines
        .filter(({ msg }) => msg === "a due message could not be enqueued, and will be retried")
        .map(({ time }) => Number(time));
    await until(() => tries().length === 3);
    const [first = 0, second = 0, third = 0] = tries();
    expect(second - first).toBeGreaterThanOrEqual(1_000);
    expect(third - second).toBeGreaterThanOrEqual(2_000);
  });
});

describe("an action that fails", () => {
  const failing: ServiceBusMessage = { body: "x", timeToLive: 3_600_000, applicationProperties: { ttl: -1 } };

  async function letters(count: number): Promise<readonly ServiceBusReceivedMessage[]> {
    const options = { subQueueType: "deadLetter", receiveMode: "receiveAndDelete" } as const;
    const receiver = client.createReceiver("failing", "failing", options);
    const messages: ServiceBusReceivedMessage[] = [];
    while (messages.length < count) messages.push(...(await receiver.receiveMessages(count, WAIT)));
    return messages;
  }

  it("has its own subscription alone dead-letter the message, also one that was scheduled", async () => {
    await send("failing", failing);
    await client.createSender("failing").scheduleMessages(failing, new Date(Date.now() + 500));
    const deadLetterErrorDescription = "Invalid cast from 'int' to 'System.TimeSpan'. (rule 'r')";
    const letter = { body: "x", deadLetterReason: "RuleActionException", deadLetterErrorDescription };
    expect(await letters(2)).toMatchObject([letter, letter]);
    expect(await drain("failing", "all")).toHaveLength(2);
    expect(await drain("failing", "failing")).toEqual([]);
  });

  it("is one that makes the message too large", async () => {
    const body = Buffer.alloc(8 * 1024 * 1024 - 3_000);
    await send("failing", { body, applicationProperties: { text: "x".repeat(1_500) } });
    const [letter] = await letters(1);
    expect(letter?.deadLetterErrorDescription).toMatch(/\d+ bytes exceed the limit \(8388408 bytes\)/);
    const intact = await receiveOne(client.createReceiver("failing", "all", { receiveMode: "receiveAndDelete" }));
    expect(intact.body.length).toBe(body.length);
  });
});

describe("a queue", () => {
  it("forwards its messages along a chain, in order, without a receiver", async () => {
    await send("first", ...[1, 2, 3].map((body) => ({ body })));
    expect((await drain("chained")).map(({ body }) => body)).toEqual([1, 2, 3]);
    await expect(client.createReceiver("first").receiveMessages(1)).rejects.toThrow("forwards its messages");
  });

  it("accepts a message once with duplicate detection", async () => {
    const message = (messageId: string, body: number): ServiceBusMessage => ({ messageId, body });
    await send("once", message("a", 1), message("b", 2), message("a", 3));
    await client.createSender("once").sendMessages([message("b", 4), message("c", 5), message("c", 6)]);
    expect((await drain("once")).map(({ body }) => body)).toEqual([1, 2, 5]);
  });

  it("also accepts a forwarded message once", async () => {
    const message = (messageId: string, body: number): ServiceBusMessage => ({ messageId, body });
    await send("to-once", message("f", 1), message("f", 2));
    await client.createSender("to-once").sendMessages([message("g", 3), message("f", 4), message("g", 5)]);
    await send("once", message("g", 6), message("h", 7));
    expect((await drain("once")).map(({ body }) => body)).toEqual([1, 3, 7]);
  });

  it("accepts the other messages of a batch that has duplicates", async () => {
    await send("once", { messageId: "0", body: 0 });
    const sender = client.createSender("once");
    const ids = [0, 1, 2, 3, 2, 4, 5, 1, 6, 7];
    await Promise.all(ids.map((id) => sender.sendMessages({ messageId: String(id), body: id })));
    expect((await drain("once")).map(({ body }) => body).sort()).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
  });
});
