// Transactions over entities: a message is completed and others are sent together, or nothing is.
// Microsoft's SDK for JavaScript has none, so this is an own client, and the SDK looks at what it did.
import { arrayOf, fields, type MessageInput, typed } from "@amqp/codec10";
import type { Sender } from "@amqp/engine10";
import type { ServiceBusClient, ServiceBusReceivedMessage } from "@azure/service-bus";
import { beforeAll, describe, expect, it } from "vitest";
import { connect, connectionString, putToken, startNamespace } from "../harness/servicebus/namespace.ts";
import { Transactor } from "../harness/transactor.ts";

let port = 0;

beforeAll(async () => {
  const topics = [{ Name: "topic", Subscriptions: [{ Name: "one" }] }];
  const queues = ["committed", "rolled", "target", "mixed", "through", "reached"].map((Name) => ({ Name }));
  const short = { Name: "short", Properties: { LockDuration: "PT1S" } };
  const once = { Name: "once", Properties: { RequiresDuplicateDetection: true } };
  ({ port } = await startNamespace([...queues, short, once], {}, topics));
});

async function bodies(client: ServiceBusClient, ...entity: [string] | [string, string]): Promise<string[]> {
  const [name, subscription] = entity;
  const options = { skipParsingBodyAsJson: true };
  const receiver =
    subscription === undefined
      ? client.createReceiver(name, options)
      : client.createReceiver(name, subscription, options);
  return (await receiver.peekMessages(10)).map(({ body }) => String(body));
}

describe("a transaction over entities", () => {
  it("that is committed completes and sends at once, to queues and topics", async () => {
    const sdk = connect(connectionString(port));
    await sdk.createSender("committed").sendMessages({ body: Buffer.from("in") });
    const client = await Transactor.connect(port, putToken(port));
    const [source, queue, topic] = [
      await client.receiver("committed", 1),
      await client.sender("target"),
      await client.sender("topic"),
    ];
    const txn = await client.declare();
    client.accept(await client.take(source), txn);
    expect(await client.send(queue, "out", txn)).toEqual({ type: "accepted" });
    expect(await client.send(topic, "told", txn)).toEqual({ type: "accepted" });
    expect(await bodies(sdk, "target")).toEqual([]);
    expect(await client.discharge(txn)).toEqual({ type: "accepted" });
    expect(await bodies(sdk, "target")).toEqual(["out"]);
    expect(await bodies(sdk, "topic", "one")).toEqual(["told"]);
    await expect.poll(() => bodies(sdk, "committed")).toEqual([]);
    client.destroy();
  });

  it("sends via the entity whose messages it completes, if its client asks for that", async () => {
    const sdk = connect(connectionString(port));
    const client = await Transactor.connect(port, putToken(port));
    const via = (destination: string): Promise<Sender> =>
      client.sender("through", fields({ "com.microsoft:transfer-destination-address": destination }));
    const txn = await client.declare();
    expect(await client.send(await via("/Reached"), "out", txn)).toEqual({ type: "accepted" });
    expect(await client.discharge(txn)).toEqual({ type: "accepted" });
    expect(await bodies(sdk, "reached")).toEqual(["out"]);
    expect(await bodies(sdk, "through")).toEqual([]);
    expect(await client.ended(await via("none"))).toMatchObject({ condition: "amqp:not-found" });
    client.destroy();
  });

  it("that is committed defers, dead-letters and abandons as well", async () => {
    const sdk = connect(connectionString(port));
    const sent = ["deferred", "dead", "abandoned", "managed"].map((body) => ({ body: Buffer.from(body) }));
    await sdk.createSender("mixed").sendMessages(sent);
    const client = await Transactor.connect(port, putToken(port));
    const source = await client.receiver("mixed", 4, true);
    const [deferred, dead, abandoned, managed] = [
      await client.take(source),
      await client.take(source),
      await client.take(source),
      await client.take(source),
    ];
    const txn = await client.declare();
    // A client of .NET goes on when it is answered, and commits later.
    expect(await client.settle(deferred, txn, { type: "modified", undeliverableHere: true })).toMatchObject({
      type: "transactional-state",
      outcome: { type: "modified", undeliverableHere: true },
    });
    const info = fields({ DeadLetterReason: "odd", DeadLetterErrorDescription: "cannot be read" });
    const error = { condition: "com.microsoft:dead-letter", info };
    expect(await client.settle(dead, txn, { type: "rejected", error })).toMatchObject({
      outcome: { type: "rejected", error: undefined },
    });
    await client.settle(abandoned, txn, { type: "modified", messageAnnotations: fields({ tried: "once" }) });
    const token = typed(
      "uuid",
      Buffer.from(managed.delivery.tag)
        .toString("hex")
        .replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-"),
    );
    const body = { "disposition-status": "completed", "lock-tokens": arrayOf("uuid", [token.value]) };
    const request: MessageInput = {
      applicationProperties: [["operation", "com.microsoft:update-disposition"]],
      body: { type: "amqp-value", value: typed("map", Object.entries(body)) },
    };
    await client.request("mixed/$management", request, txn);

    const [dlq, queue] = [
      sdk.createReceiver("mixed", { subQueueType: "deadLetter", skipParsingBodyAsJson: true }),
      sdk.createReceiver("mixed", { skipParsingBodyAsJson: true }),
    ];
    expect(await dlq.peekMessages(10)).toEqual([]);
    expect(await bodies(connect(connectionString(port)), "mixed")).toEqual([
      "deferred",
      "dead",
      "abandoned",
      "managed",
    ]);
    expect(await client.discharge(txn)).toEqual({ type: "accepted" });
    expect(await dlq.peekMessages(10)).toMatchObject([
      { body: Buffer.from("dead"), deadLetterReason: "odd", deadLetterErrorDescription: "cannot be read" },
    ]);
    await expect.poll(() => bodies(connect(connectionString(port)), "mixed")).toEqual(["deferred", "abandoned"]);
    // A client remembers how far it has looked.
    const [first] = await connect(connectionString(port)).createReceiver("mixed").peekMessages(1);
    expect(first).toMatchObject({ state: "deferred" });
    client.destroy();
    const [again] = await queue.receiveMessages(1);
    expect(again).toMatchObject({ body: Buffer.from("abandoned"), applicationProperties: { tried: "once" } });
    await queue.completeMessage(again as ServiceBusReceivedMessage);
    const { sequenceNumber } = first ?? {};
    if (sequenceNumber === undefined) throw new Error("every message has one");
    const [received] = await queue.receiveDeferredMessages(sequenceNumber);
    expect(received?.body).toEqual(Buffer.from("deferred"));
  });

  it("sends no duplicates to an entity that detects them", async () => {
    const client = await Transactor.connect(port, putToken(port));
    const once = await client.sender("once");
    for (const text of ["first", "second"]) {
      const txn = await client.declare();
      await client.send(once, text, txn, "the same");
      expect(await client.discharge(txn)).toEqual({ type: "accepted" });
    }
    expect(await bodies(connect(connectionString(port)), "once")).toEqual(["first"]);
    client.destroy();
  });

  it("that is rolled back does neither", async () => {
    const sdk = connect(connectionString(port));
    await sdk.createSender("rolled").sendMessages({ body: Buffer.from("in") });
    const client = await Transactor.connect(port, putToken(port));
    const [source, sender] = [await client.receiver("rolled", 1), await client.sender("topic")];
    const txn = await client.declare();
    client.accept(await client.take(source), txn);
    await client.send(sender, "never", txn);
    expect(await client.discharge(txn, true)).toEqual({ type: "accepted" });
    expect(await client.take(source)).toMatchObject({ text: "in", deliveryCount: 1 });
    expect(await bodies(sdk, "topic", "one")).not.toContain("never");
    client.destroy();
  });

  it("fails if a lock was lost before the commit", async () => {
    const sdk = connect(connectionString(port));
    await sdk.createSender("short").sendMessages({ body: Buffer.from("in") });
    const client = await Transactor.connect(port, putToken(port));
    const [source, sender] = [await client.receiver("short", 1), await client.sender("topic")];
    const txn = await client.declare();
    const first = await client.take(source);
    source.grant(1);
    const second = await client.take(source); // the lock of the first has expired
    expect(second).toMatchObject({ text: "in", deliveryCount: 1 });
    client.accept(first, txn);
    await client.send(sender, "lost", txn);
    expect(await client.discharge(txn)).toMatchObject({
      type: "rejected",
      error: { condition: "amqp:transaction:rollback" },
    });
    expect(await bodies(sdk, "short")).toEqual(["in"]);
    expect(await bodies(sdk, "topic", "one")).not.toContain("lost");
    client.destroy();
  });
});
