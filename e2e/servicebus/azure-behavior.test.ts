// Details that Microsoft's own tests and documentation state about Azure, seen through the JavaScript SDK.
import { randomUUID } from "node:crypto";
import { encodeMessage, fields } from "@amqp/codec10";
import {
  type CreateQueueOptions,
  ServiceBusAdministrationClient,
  type ServiceBusClient,
  type ServiceBusReceivedMessage,
  type ServiceBusReceiver,
} from "@azure/service-bus";
import { beforeAll, beforeEach, describe, expect, it } from "vitest";
import { bootGateway, refusalToBoot } from "../harness/gateways/booted.ts";
import { PATIENCE } from "../harness/patience.ts";
import { tokenFor } from "../harness/servicebus/entity-file.ts";
import { connect, connectionString, putToken, startNamespace } from "../harness/servicebus/namespace.ts";
import { Transactor } from "../harness/transactor.ts";

const MINUTE_MS = 60_000;

let port = 0;
let admin: ServiceBusAdministrationClient;
let client: ServiceBusClient;

beforeAll(async () => {
  ({ port } = await startNamespace([]));
  admin = new ServiceBusAdministrationClient(connectionString(port));
});
beforeEach(() => {
  client = connect(connectionString(port));
});

async function open(options: CreateQueueOptions = {}) {
  const { name } = await admin.createQueue(randomUUID(), options);
  return { name, sender: client.createSender(name), receiver: client.createReceiver(name) };
}

async function next(receiver: ServiceBusReceiver): Promise<ServiceBusReceivedMessage> {
  const [message] = await receiver.receiveMessages(1, { maxWaitTimeInMs: PATIENCE });
  if (message === undefined) throw new Error("no message came");
  return message;
}

describe("a message", () => {
  it("keeps its footer, header and delivery annotations, alone and in a batch", async () => {
    const { sender, receiver } = await open();
    const sent = {
      body: "x",
      header: { durable: false, firstAcquirer: false },
      bodyType: "data" as const,
      footer: { a: 1 },
      deliveryAnnotations: { b: 2 },
    };
    for (const each of [sent, [sent]]) {
      await sender.sendMessages(each);
      const { _rawAmqpMessage: raw, body, lockToken = "" } = await next(receiver);
      expect({ ...raw, body }).toMatchObject(sent);
      const token = Buffer.from(Object.values<number>(raw.deliveryAnnotations?.["x-opt-lock-token"]));
      expect(token.toString("hex")).toBe(lockToken.replaceAll("-", ""));
    }
  });

  it.each([
    ["PT10M", { timeToLive: 150 * MINUTE_MS }, 10 * MINUTE_MS],
    ["P366D", {}, 366 * 1_440 * MINUTE_MS],
  ])("reports its expiry in a queue with a time to live of %s", async (defaultMessageTimeToLive, own, ttl) => {
    const { sender, receiver } = await open({ defaultMessageTimeToLive });
    await sender.sendMessages({ body: "x", ...own });
    const { _rawAmqpMessage: raw, enqueuedTimeUtc } = await next(receiver);
    expect([raw.header?.timeToLive, raw.properties?.absoluteExpiryTime]).toEqual([ttl, Number(enqueuedTimeUtc) + ttl]);
  });

  it("that was scheduled says so, unless it is resent, and lives from its enqueueing", async () => {
    const { sender, receiver } = await open();
    await sender.scheduleMessages({ body: "x", timeToLive: 10 * MINUTE_MS }, new Date(Date.now() + 50));
    const { state, _rawAmqpMessage: raw, enqueuedTimeUtc } = await next(receiver);
    expect([state, raw.properties?.absoluteExpiryTime]).toEqual([
      "scheduled",
      Number(enqueuedTimeUtc) + 10 * MINUTE_MS,
    ]);
    await sender.sendMessages(raw);
    expect((await next(receiver)).state).toBe("active");
  });

  it("that is scheduled on a topic can be peeked there", async () => {
    await admin.createTopic("later");
    await client.createSender("later").scheduleMessages({ body: "x" }, new Date(Date.now() + 60 * MINUTE_MS));
    expect(await client.createReceiver("later").peekMessages(2)).toMatchObject([{ body: "x", state: "scheduled" }]);
  });

  it("is peeked without any body on request", async () => {
    const { sender, receiver } = await open();
    await sender.sendMessages({ body: "x", subject: "s" });
    expect(await receiver.peekMessages(1, { omitMessageBody: true } as object)).toMatchObject([
      { body: undefined, subject: "s" },
    ]);
  });

  it("keeps its delivery count when it is abandoned in the dead-letter queue", async () => {
    const { name, sender, receiver } = await open();
    await sender.sendMessages({ body: "x" });
    await receiver.deadLetterMessage(await next(receiver));
    const dead = client.createReceiver(name, { subQueueType: "deadLetter" });
    await dead.abandonMessage(await next(dead));
    expect((await next(dead)).deliveryCount).toBe(0);
  });

  it("that is sent via a queue and cannot be delivered stays in the transfer dead-letter queue, until its entity is deleted", async () => {
    const [disabled, other] = [await open({ status: "SendDisabled" }), await open()];
    const { name } = await open({ forwardDeadLetteredMessagesTo: other.name });
    const transfer = client.createReceiver(name, { subQueueType: "transferDeadLetter" });
    expect(await transfer.peekMessages(1)).toEqual([]);
    const own = await Transactor.connect(port, putToken(port));
    const via = await own.sender(name, fields({ "com.microsoft:transfer-destination-address": disabled.name }));
    for (const text of ["1", "2"]) await own.sendOctets(via, encodeMessage({ body: Buffer.from(text) }));
    own.destroy();
    await transfer.completeMessage(await next(transfer));
    expect(await admin.getQueueRuntimeProperties(name)).toMatchObject({
      transferDeadLetterMessageCount: 1,
      totalMessageCount: 1,
    });
    await admin.deleteQueue(name);
    await admin.createQueue(name);
    expect(await admin.getQueueRuntimeProperties(name)).toMatchObject({ totalMessageCount: 0 });
  });
});

it("a second rule of one name is refused in Azure's words", async () => {
  await admin.createTopic("rules");
  await admin.createSubscription("rules", "s");
  const creating = client.createRuleManager("rules", "s").createRule("$Default", { subject: "x" });
  await expect(creating).rejects.toThrow("The messaging entity '$Default' already exists.");
});

describe("administration", () => {
  it("reports the size of all 16 partitions, also after an update", async () => {
    const queue = await admin.createQueue("partitioned", { enablePartitioning: true, maxSizeInMegabytes: 2_048 });
    expect([queue, await admin.updateQueue(queue)].map((each) => each.maxSizeInMegabytes)).toEqual([32_768, 32_768]);
  });

  it("names the namespace, and answers GET /", async () => {
    const own = new ServiceBusAdministrationClient(connectionString(port, "SAS_KEY_VALUE", "run-1"));
    expect((await own.getNamespaceProperties()).name).toBe("run-1");
    expect(
      (await fetch(`http://127.0.0.1:${port}/`, { headers: { Authorization: tokenFor(port).token } })).status,
    ).toBe(200);
  });
});

describe("an entity's own key", () => {
  const rule = (right: "Send" | "Listen" | "Manage") => ({
    claimType: "SharedAccessKey",
    keyName: "own",
    accessRights: [right],
    primaryKey: "one",
    secondaryKey: "two",
  });

  it("grants its rights until it is removed", async () => {
    const queue = await admin.createQueue("keyed", { authorizationRules: [rule("Send")] });
    expect((await admin.getQueue("keyed")).authorizationRules).toEqual([rule("Send")]);
    const holder = (key: string): ServiceBusClient => connect(connectionString(port, key, "own"));
    for (const key of ["one", "two"]) await holder(key).createSender("keyed").sendMessages({ body: key });
    expect((await admin.getQueueRuntimeProperties("keyed")).activeMessageCount).toBe(2);
    await expect(next(holder("one").createReceiver("keyed"))).rejects.toThrow("'Listen' claim(s) are required");
    const reading = new ServiceBusAdministrationClient(connectionString(port, "one", "own")).getQueue("keyed");
    await expect(reading).rejects.toThrow("Manage,EntityRead claims required");
    await admin.updateQueue({ ...queue, authorizationRules: [] });
    await expect(holder("one").createSender("keyed").sendMessages({ body: 3 })).rejects.toMatchObject({
      code: "UnauthorizedAccess",
    });
  });

  it("covers a topic's subscriptions but no other entity, whatever its token names", async () => {
    await admin.createTopic("shop", { authorizationRules: [rule("Manage")] });
    await admin.createQueue("shop/orders");
    const { token } = tokenFor(port, "one", "own");
    await new ServiceBusAdministrationClient(connectionString(port, "one", "own")).createSubscription("shop", "s");
    const holder = connect(
      `Endpoint=sb://127.0.0.1:${port};SharedAccessSignature=${token};UseDevelopmentEmulator=true`,
    );
    await holder.createSender("shop").sendMessages({ body: "x" });
    expect((await next(holder.createReceiver("shop", "s"))).body).toBe("x");
    await expect(holder.createSender("shop/orders").sendMessages({ body: "x" })).rejects.toMatchObject({
      code: "UnauthorizedAccess",
    });
    const reset = await fetch(`http://127.0.0.1:${port}/$entities`, {
      method: "DELETE",
      headers: { Authorization: token },
    });
    expect(reset.status).toBe(401);
  });

  it("needs a name of its own", async () => {
    await expect(open({ authorizationRules: [rule("Send"), rule("Listen")] })).rejects.toThrow("the same KeyName");
  });
});

it("the Standard tier limits messages to 256 KiB, and needs no entity file", async () => {
  const connection = connectionString(
    (await bootGateway({ args: ["--servicebus", "--servicebus-tier", "standard"] })).port,
  );
  const queue = await new ServiceBusAdministrationClient(connection).createQueue("q");
  const sender = connect(connection).createSender("q");
  expect([queue.maxMessageSizeInKilobytes, (await sender.createMessageBatch()).maxSizeInBytes]).toEqual([256, 262_144]);
  await sender.sendMessages({ body: Buffer.alloc(261_000) });
  await expect(sender.sendMessages({ body: Buffer.alloc(262_144) })).rejects.toMatchObject({
    code: "MessageSizeExceeded",
  });
  expect(await refusalToBoot({ args: ["--servicebus", "--servicebus-tier", "gold"] })).toContain("use standard");
  expect(await refusalToBoot({ args: ["--servicebus-tier", "standard"] })).toContain("AMQP_SERVICEBUS=1");
});
