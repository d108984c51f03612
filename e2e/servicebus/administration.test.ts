// Entities that are made, changed and deleted while two gateways run: Microsoft's client finds them at once, on either.
import { AdministrationError, type ServiceBusAdministration } from "@amqp/servicebus";
import type { ServiceBusReceivedMessage } from "@azure/service-bus";
import { beforeAll, beforeEach, describe, expect, it } from "vitest";
import { openNats } from "../harness/nats/client.ts";
import { type NatsServer, startNats } from "../harness/nats/server.ts";
import { type BusGateway, openBusGateway } from "../harness/servicebus/bus-gateway.ts";
import { connect, ruleNames } from "../harness/servicebus/namespace.ts";

let nats: NatsServer;
let one: BusGateway;
let other: BusGateway;
let administration: ServiceBusAdministration;

beforeAll(async () => {
  nats = await startNats();
});
beforeEach(async () => {
  [one, other] = await Promise.all([openBusGateway(nats.url), openBusGateway(nats.url)]);
  ({ administration } = one);
});

/** Why it is not done. */
async function failure(work: Promise<unknown>): Promise<string> {
  try {
    await work;
  } catch (error) {
    if (error instanceof AdministrationError) return `${error.failure}: ${error.message}`;
    throw error;
  }
  return "none";
}

async function received(
  connection: string,
  ...entity: [string] | [string, string]
): Promise<ServiceBusReceivedMessage> {
  const client = connect(connection);
  const [name, subscription] = entity;
  const receiver = subscription === undefined ? client.createReceiver(name) : client.createReceiver(name, subscription);
  const [message] = await receiver.receiveMessages(1);
  if (message === undefined) throw new Error("a message was there");
  return message;
}

describe("an entity", () => {
  it("is served by every gateway as soon as it is created, and listed unchanged", async () => {
    const properties = { LockDuration: "PT30S", UserMetadata: "of billing", EnableBatchedOperations: "false" };
    const made = await administration.create("queue", "Billing/Orders", properties);
    expect(made.properties).toMatchObject({ ...properties, MaxDeliveryCount: "10", Status: "Active" });
    await connect(other.connection).createSender("billing/orders").sendMessages({ body: "first" });
    expect((await received(one.connection, "billing/orders")).body).toBe("first");

    await administration.create("topic", "events", {});
    for (const name of ["b", "a"]) {
      await administration.create("subscription", `events/Subscriptions/${name}`, {});
      await connect(other.connection).createSender("events").sendMessages({ body: name });
    }
    expect((await received(other.connection, "events", "a")).body).toBe("a");
    const unread = { active: 2, deadLetter: 0, accessedAt: 0 };
    expect(await other.administration.counts("events/subscriptions/b")).toMatchObject(unread);
    expect((await one.administration.counts("events/subscriptions/a")).accessedAt).toBeGreaterThan(made.createdAt);
    const listed = (await other.administration.subscriptions("events", { skip: 0, top: 1 })).map(({ path }) => path);
    expect(listed).toEqual(["events/Subscriptions/a"]);
    expect(await other.administration.get("BILLING/orders")).toEqual(made);
  });

  it("is created once by twenty programs that start together", async () => {
    const administrations = Array.from({ length: 20 }, (_, index) => (index % 2 === 0 ? one : other).administration);
    const topology = async (each: ServiceBusAdministration): Promise<readonly string[]> => [
      await failure(each.create("topic", "shared", {})),
      await failure(each.create("subscription", "shared/Subscriptions/s", {})),
      await failure(each.createRule("shared/Subscriptions/s", { name: "[r]", filter: "a = 1", createdAt: 0 })),
    ];
    const results = await Promise.all(administrations.map(topology));
    for (const step of [0, 1, 2]) {
      const outcomes = results.map((result) => result[step]?.split(":")[0]);
      expect(outcomes.filter((outcome) => outcome === "none")).toHaveLength(1);
      expect(outcomes.filter((outcome) => outcome === "already-exists")).toHaveLength(19);
    }
    const rules = connect(other.connection).createRuleManager("shared", "s");
    expect(await ruleNames(rules)).toEqual(["$Default", "[r]"]);
  });

  it("that is deleted ends its links, and is empty when it is created again", async () => {
    await administration.create("queue", "deleted", { RequiresDuplicateDetection: "true" });
    const client = connect(other.connection);
    const sender = client.createSender("deleted");
    await sender.sendMessages([{ body: 1, messageId: "same" }, { body: 2 }]);
    await sender.scheduleMessages({ body: 3 }, new Date(Date.now() + 3_600_000));
    const receiver = client.createReceiver("deleted");
    const [message] = await receiver.receiveMessages(1);
    await receiver.deadLetterMessage(message as ServiceBusReceivedMessage);
    const counts = await administration.counts("deleted");
    expect(counts).toMatchObject({ active: 1, deadLetter: 1, scheduled: 1 });
    expect(counts.size).toBeGreaterThan(0);

    await administration.delete("Deleted");
    await expect(receiver.receiveMessages(1)).rejects.toMatchObject({ code: "MessagingEntityNotFound" });
    await expect(sender.sendMessages({ body: 4 })).rejects.toMatchObject({ code: "MessagingEntityNotFound" });
    const natsClient = await openNats(nats.url);
    const info = await natsClient.manager.streams.info("AMQP_SB", { subjects_filter: "amqp-sb.deleted.>" });
    expect(info.state.subjects ?? {}).toEqual({});
    await natsClient.close();

    await administration.create("queue", "deleted", {});
    expect(await administration.counts("deleted")).toMatchObject({ active: 0, deadLetter: 0, scheduled: 0, size: 0 });
  });

  it("names the fault of an invalid description", async () => {
    const create = (path: string, properties = {}, kind: "queue" | "subscription" = "queue"): Promise<string> =>
      failure(administration.create(kind, path, properties));
    expect(await create("q?")).toMatch(/^invalid: "q\?" is not a valid entity name/);
    expect(await create("q", { LockDuration: "PT6M" })).toBe(
      "invalid: q: LockDuration must be at least PT1S and at most PT5M",
    );
    expect(await create("q", { MaxMessageSizeInKilobytes: "1.5" })).toContain("must be a positive whole number");
    expect(await create("q", { DuplicateDetectionHistoryTimeWindow: "P8D" })).toContain("at most P7D");
    expect(await create("q", { MaxSizeInMegabytes: "-5" })).toContain("must be a positive whole number");
    expect(await create("q", { ForwardTo: "nowhere" })).toBe(
      "invalid: q forwards to nowhere, which is not a queue or topic",
    );
    expect(await create("none/Subscriptions/s", {}, "subscription")).toMatch(/^not-found/);
    expect(await failure(administration.delete("none"))).toMatch(/^not-found/);
    await administration.create("queue", "fixed", {});
    expect(await failure(administration.update("fixed", { RequiresSession: "true" }))).toContain("cannot be changed");
    const bad = { name: "r", filter: "a ==", createdAt: 0 };
    await administration.create("topic", "ruled", {});
    await administration.create("subscription", "ruled/Subscriptions/s", {});
    const long = `ruled/Subscriptions/${"s".repeat(51)}`;
    expect(await create(long, {}, "subscription")).toContain(
      "is not a valid subscription name: use up to 50 characters",
    );
    expect(await failure(administration.createRule("ruled/Subscriptions/s", bad))).toMatch(/^invalid/);
  });
});

describe("a change", () => {
  it("holds for links that are open", async () => {
    await administration.create("queue", "changing", {});
    const client = connect(other.connection);
    const sender = client.createSender("changing");
    const receiver = client.createReceiver("changing");
    const next = async (): Promise<ServiceBusReceivedMessage> => {
      await sender.sendMessages({ body: "x" });
      const [message] = await receiver.receiveMessages(1);
      return message as ServiceBusReceivedMessage;
    };
    const lockOf = ({ lockedUntilUtc }: ServiceBusReceivedMessage): number => Number(lockedUntilUtc) - Date.now();
    const before = await next();
    expect(lockOf(before)).toBeGreaterThan(30_000);
    await administration.update("changing", { LockDuration: "PT5S" });
    const after = await next();
    expect(lockOf(after)).toBeLessThan(6_000);
    // The one that was promised more keeps it.
    await receiver.completeMessage(before);
    await receiver.completeMessage(after);

    await administration.update("changing", { Status: "ReceiveDisabled" });
    await sender.sendMessages({ body: "y" });
    await expect(receiver.receiveMessages(1)).rejects.toMatchObject({ code: "MessagingEntityDisabled" });
    const deferred = connect(one.connection)
      .createReceiver("changing")
      .receiveDeferredMessages(before.sequenceNumber ?? []);
    await expect(deferred).rejects.toMatchObject({ code: "MessagingEntityDisabled" });
    await administration.update("changing", { Status: "SendDisabled" });
    // The client waits for its time-out where the link ends while it sends: another one does not.
    const late = connect(one.connection).createSender("changing");
    await expect(late.sendMessages({ body: "z" })).rejects.toMatchObject({ code: "MessagingEntityDisabled" });
    const scheduled = late.scheduleMessages({ body: "z" }, new Date(Date.now() + 60_000));
    await expect(scheduled).rejects.toMatchObject({ code: "MessagingEntityDisabled" });
    expect((await receiver.receiveMessages(1)).map(({ body }) => body)).toEqual(["y"]);
  });

  it("of the forwarding target applies to stored and scheduled messages", async () => {
    for (const name of ["from", "to"]) await administration.create("queue", name, {});
    const sender = connect(other.connection).createSender("from");
    await sender.sendMessages([{ body: 1 }, { body: 2 }]);
    await administration.update("from", { ForwardTo: "to" });
    await sender.sendMessages({ body: 3 });
    const receiver = connect(other.connection).createReceiver("to", { receiveMode: "receiveAndDelete" });
    const bodies: unknown[] = [];
    while (bodies.length < 3) bodies.push(...(await receiver.receiveMessages(3)).map(({ body }) => body));
    expect(bodies.sort()).toEqual([1, 2, 3]);
    await administration.delete("to");
    await sender.sendMessages({ body: 4 });
    const dead = connect(other.connection).createReceiver("from", { subQueueType: "deadLetter" });
    expect(await dead.receiveMessages(1)).toMatchObject([{ body: 4, deadLetterReason: "ForwardingTargetNotFound" }]);
  });

  it("stays after a restart, beside the file and until the file changes", async () => {
    // Cast: the entries are raw JSON, which the gateway validates.
    const start = (...queues: readonly object[]): Promise<BusGateway> => openBusGateway(nats.url, queues as never);
    await (await start({ Name: "filed" }, { Name: "refiled" })).close();
    await administration.create("queue", "own", {});
    await administration.update("filed", { LockDuration: "PT7S" });
    await administration.delete("refiled");
    const again = await start({ Name: "filed" }, { Name: "refiled" });
    const lockDuration = async (path: string): Promise<string | undefined> =>
      (await again.administration.get(path))?.properties.LockDuration;
    expect(await lockDuration("own")).toBe("PT1M");
    expect(await lockDuration("filed")).toBe("PT7S");
    expect(await lockDuration("refiled")).toBe("PT1M");
    await again.close();
    await start({ Name: "filed", Properties: { LockDuration: "PT9S" } });
    expect(await administration.get("refiled")).toBeUndefined();
    expect((await administration.get("filed"))?.properties.LockDuration).toBe("PT9S");
    expect(await administration.get("own")).toBeDefined();
  });
});

it("a rule has parameters with types, and is replaced", async () => {
  await administration.create("topic", "typed", {});
  const path = "typed/Subscriptions/s";
  const rule = {
    name: "large",
    filter: "amount >= @least",
    filterParameters: { "@least": { type: "int", value: "5" } },
    createdAt: 1,
  };
  await administration.create("subscription", path, {}, rule);
  expect(await other.administration.rules(path)).toEqual([rule]);
  const sender = connect(other.connection).createSender("typed");
  const send = (amount: number): Promise<void> =>
    sender.sendMessages({ body: amount, applicationProperties: { amount } });
  await send(4);
  await send(5);
  const properties = { amount: { type: "long", value: "7" } };
  await administration.updateRule(path, { name: "LARGE", filter: { properties }, createdAt: 2 });
  await send(6);
  await send(7);
  const receiver = connect(one.connection).createReceiver("typed", "s", { receiveMode: "receiveAndDelete" });
  const bodies: unknown[] = [];
  while (bodies.length < 2) bodies.push(...(await receiver.receiveMessages(2)).map(({ body }) => body));
  expect(bodies).toEqual([5, 7]);
  expect(await failure(administration.deleteRule(path, "none"))).toMatch(/^not-found/);
});

it("a token is checked for a path and a right", async () => {
  const remote = "127.0.0.1:1";
  expect(await administration.authorize("", remote, "q", "Manage")).toBe("this is not a shared access signature");
});
