// With AMQP_SERVICEBUS_TIER=standard, the gateway refuses what Azure's Standard tier refuses.
import { randomUUID } from "node:crypto";
import { arrayOf, encodeMessage, fields, type MessageInput, typed, type Value } from "@amqp/codec10";
import { type CreateQueueOptions, ServiceBusAdministrationClient } from "@azure/service-bus";
import { afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { connect, connectionString, putToken, startNamespace } from "../harness/servicebus/namespace.ts";
import { Transactor } from "../harness/transactor.ts";

const BODY = Buffer.from("x");
const ACCEPTED = { type: "accepted" };
const NOT_ALLOWED = { type: "rejected", error: { condition: "amqp:not-allowed" } };
const range = (length: number): number[] => Array.from({ length }, (_, n) => n);

let port = 0;
let admin: ServiceBusAdministrationClient;
let client: Transactor;

beforeAll(async () => {
  const Properties = { FilterType: "Sql", SqlFilter: { SqlExpression: "1=0" } };
  const Rules = range(1_999).map((n) => ({ Name: `r${n}`, Properties }));
  const topics = [
    { Name: "events", Subscriptions: [{ Name: "s" }] },
    { Name: "filtered", Subscriptions: [{ Name: "s", Rules }] },
    { Name: "crowded", Subscriptions: range(2_000).map((n) => ({ Name: `s${n}` })) },
  ];
  ({ port } = await startNamespace([], { env: { AMQP_SERVICEBUS_TIER: "standard" } }, topics));
  admin = new ServiceBusAdministrationClient(connectionString(port));
});
beforeEach(async () => {
  client = await Transactor.connect(port, putToken(port));
});
afterEach(() => client.destroy());

async function open(options: CreateQueueOptions = {}): Promise<string> {
  return (await admin.createQueue(randomUUID(), options)).name;
}

async function send(entity: string, message: Omit<MessageInput, "body">): Promise<unknown> {
  return await client.sendOctets(await client.sender(entity), encodeMessage({ ...message, body: BODY }));
}

describe("a message", () => {
  it.each<[string, Value]>([
    ["a list", [1, 2]],
    ["an array", arrayOf("int", [1, 2])],
    ["a map", typed("map", [["a", 1]])],
    ["a string above 32 KiB", "x".repeat(33_000)],
  ])("for a topic is refused if a property is %s", async (_, value) => {
    expect(await send("events", { applicationProperties: [["p", value]] })).toMatchObject({
      error: { description: expect.stringContaining("'p'") },
    });
  });

  it("has an id of at most 128 characters", async () => {
    expect(await send("events", { properties: { messageId: "x".repeat(128) } })).toEqual(ACCEPTED);
    expect(await send("events", { properties: { messageId: "x".repeat(129) } })).toMatchObject(NOT_ALLOWED);
  });

  it("is one of at most 250 in a peek", async () => {
    const queue = await open();
    const sdk = connect(connectionString(port));
    await sdk.createSender(queue).sendMessages(range(251).map((body) => ({ body })));
    expect(await sdk.createReceiver(queue).peekMessages(300)).toHaveLength(250);
  });
});

describe("a partitioned queue", () => {
  it.each([
    ["session ids", { requiresSession: true }, (sessionId: string) => ({ sessionId })],
    ["partition keys", {}, (partitionKey: string) => ({ partitionKey })],
    [
      "message ids under duplicate detection",
      { requiresDuplicateDetection: true },
      (messageId: string) => ({ messageId }),
    ],
  ])("refuses a batch with two %s, which another queue takes", async (_, options, keyed) => {
    const sdk = connect(connectionString(port));
    const batch = (...keys: string[]) => keys.map((key) => ({ body: 1, ...keyed(key) }));
    const partitioned = sdk.createSender(await open({ ...options, enablePartitioning: true }));
    await expect(partitioned.sendMessages(batch("a", "b"))).rejects.toThrow("is partitioned");
    await partitioned.sendMessages(batch("a", "a"));
    await sdk.createSender(await open(options)).sendMessages(batch("a", "b"));
  });

  it("refuses a partition key that differs from the session id", async () => {
    const message = { properties: { groupId: "a" }, messageAnnotations: fields({ "x-opt-partition-key": "b" }) };
    expect(await send(await open({ enablePartitioning: true }), message)).toMatchObject(NOT_ALLOWED);
  });

  it.each([
    [["a", "a"], ACCEPTED],
    [["a", "b"], NOT_ALLOWED],
    [[undefined], NOT_ALLOWED],
  ])("needs one key in a transaction: %j", async (keys, outcome) => {
    const [queue, txn] = [await open({ enablePartitioning: true }), await client.declare()];
    const answers: unknown[] = [];
    client.onOutcome = (state) => answers.push(state.type === "transactional-state" ? state.outcome : state);
    for (const groupId of keys) await client.request(queue, { properties: { groupId }, body: BODY }, txn);
    expect(answers.at(-1)).toMatchObject(outcome);
    expect((await client.discharge(txn)).type).toBe(outcome.type);
  });

  it("is one of at most 100", async () => {
    const creating = async (): Promise<void> => {
      for (const _ of range(101)) await admin.createTopic(randomUUID(), { enablePartitioning: true });
    };
    await expect(creating()).rejects.toThrow("Azure allows 100 partitioned");
  });
});

describe("a transaction that completes a message and sends one", () => {
  it.each([
    ["to the same queue", ACCEPTED],
    ["to another queue", NOT_ALLOWED],
    ["via the same queue", ACCEPTED],
    ["with cross-entity transactions", ACCEPTED],
  ])("%s ends as %j", async (how, outcome) => {
    const [source, other] = [await open(), await open()];
    await connect(connectionString(port)).createSender(source).sendMessages({ body: 1 });
    client.sharesSession = how === "with cross-entity transactions";
    const [taken, txn] = [await client.take(await client.receiver(source, 1)), await client.declare()];
    const via =
      how === "via the same queue" ? fields({ "com.microsoft:transfer-destination-address": other }) : undefined;
    client.accept(taken, txn);
    expect(
      await client.send(await client.sender(how.endsWith("same queue") ? source : other, via), "x", txn),
    ).toMatchObject(outcome);
    expect((await client.discharge(txn)).type).toBe(outcome.type);
  });
});

describe("a rule", () => {
  const statements = (count: number): string => "SET a = 'SET';".repeat(count);

  it.each([
    ["a name of 51 characters", "n".repeat(51), "1=1", undefined],
    ["a filter of 1,025 characters", "r", "1=".padEnd(1_024).concat("1"), undefined],
    ["an action of 33 statements", "r", "1=1", statements(33)],
  ])("with %s is refused, over HTTP and by the rule manager", async (_, name, sqlExpression, action) => {
    const rule = [{ sqlExpression }, { ...(action && { sqlExpression: action }) }] as const;
    await expect(admin.createRule("events", "s", name, ...rule)).rejects.toMatchObject({ statusCode: 400 });
    const manager = connect(connectionString(port)).createRuleManager("events", "s");
    await expect(manager.createRule(name, ...rule)).rejects.toThrow("in Azure");
  });

  it("at these limits is accepted", async () => {
    const filter = { sqlExpression: "1=".padEnd(1_023).concat("1") };
    const rule = await admin.createRule("events", "s", "n".repeat(50), filter, { sqlExpression: statements(32) });
    expect(rule.name).toHaveLength(50);
  });

  it("is one of at most 2,000 SQL filters in its topic", async () => {
    await admin.createSubscription("filtered", "last");
    await expect(admin.createRule("filtered", "last", "r", { sqlExpression: "1=1" })).rejects.toThrow(
      "2000 SQL filters",
    );
    await admin.updateRule("filtered", "last", await admin.getRule("filtered", "last", "$Default"));
  });
});

it("a topic has at most 2,000 subscriptions", async () => {
  await expect(admin.createSubscription("crowded", "more")).rejects.toThrow("2000 subscriptions");
});

it("MaxSizeInMegabytes is a whole number of gigabytes up to five", async () => {
  for (const maxSizeInMegabytes of [1_000, 6_144])
    await expect(open({ maxSizeInMegabytes })).rejects.toMatchObject({ statusCode: 400 });
  await open({ maxSizeInMegabytes: 5_120 });
});
