// The frames of Microsoft's .NET and Java SDKs in their order, sent by our own client: the coordinator and the declare
// come before $cbs, and receivers settle second. For cross-entity transactions all links share the coordinator's
// session.
import { randomUUID } from "node:crypto";
import { arrayOf, encodeMessage, fields, lookup, typed, type Value } from "@amqp/codec10";
import { type CreateQueueOptions, ServiceBusAdministrationClient } from "@azure/service-bus";
import amqplib from "amqplib";
import { afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { tokenFor } from "../harness/servicebus/entity-file.ts";
import { connect, connectionString, manage, putToken, startNamespace } from "../harness/servicebus/namespace.ts";
import { Transactor } from "../harness/transactor.ts";

const ACCEPTED = { type: "accepted" } as const;
const ROLLED_BACK = { type: "rejected", error: { condition: "amqp:transaction:rollback" } };
const SESSION = fields({ "com.microsoft:session-filter": "a" });

let port = 0;
let admin: ServiceBusAdministrationClient;
let client: Transactor;

beforeAll(async () => {
  ({ port } = await startNamespace([]));
  admin = new ServiceBusAdministrationClient(connectionString(port));
});
beforeEach(async () => {
  client = await Transactor.connect(port);
});
afterEach(() => client.destroy());

/** Creates a queue, and puts the client's token. */
async function open(options: CreateQueueOptions = {}): Promise<string> {
  await putToken(port)(client);
  return (await admin.createQueue(randomUUID(), options)).name;
}

async function count(queue: string): Promise<number | undefined> {
  return (await admin.getQueueRuntimeProperties(queue)).totalMessageCount;
}

function call(
  entity: string,
  operation: string,
  body: Record<string, Value>,
  txn?: Uint8Array,
): ReturnType<typeof manage> {
  return manage(client, entity, operation, body, txn);
}

async function schedule(queue: string, txn?: Uint8Array, delayMs = 3_600_000): Promise<Record<string, Value>> {
  const messageAnnotations = fields({
    "x-opt-scheduled-enqueue-time": typed("timestamp", BigInt(Date.now() + delayMs)),
  });
  const messages = [typed("map", [["message", encodeMessage({ messageAnnotations, body: Buffer.from("later") })]])];
  const { statusCode, "sequence-numbers": numbers = null } = await call(queue, "schedule-message", { messages }, txn);
  expect(statusCode).toBe(200);
  return { "sequence-numbers": numbers };
}

describe.each([false, true])("a transaction (cross-entity: %s)", (sharesSession) => {
  beforeEach(() => {
    client.sharesSession = sharesSession;
  });

  it("commits as the first operation of a client, and so does the next one", async () => {
    const first = await client.declare();
    const queue = await open();
    const sender = await client.sender(queue);
    for (const [before, txn] of [first, await client.declare()].entries()) {
      expect(await client.send(sender, "x", txn)).toEqual(ACCEPTED);
      expect(await count(queue)).toBe(before);
      expect(await client.discharge(txn)).toEqual(ACCEPTED);
    }
    expect(await count(queue)).toBe(2);
  });

  it.each([false, true])(
    "leaves messages locked and unsettled after a rollback (sessions: %s)",
    async (requiresSession) => {
      const queue = await open({ requiresSession });
      await connect(connectionString(port))
        .createSender(queue)
        .sendMessages([1, 2].map((body) => ({ body, sessionId: "a" })));
      const receiver = await client.receiver(queue, 2, true, requiresSession ? SESSION : undefined);
      const [one, two] = [await client.take(receiver), await client.take(receiver)];
      const undone = await client.declare();
      for (const each of [one, two]) await client.settle(each, undone, ACCEPTED);
      await client.discharge(undone, true);
      expect(receiver.unsettled).toBe(2);
      expect(await client.settle(one, undefined, ACCEPTED)).toEqual(ACCEPTED);
      const txn = await client.declare();
      expect(await client.settle(two, txn, ACCEPTED)).toMatchObject({ type: "transactional-state", outcome: ACCEPTED });
      expect(await client.discharge(txn)).toEqual(ACCEPTED);
      await expect.poll(async () => [await count(queue), receiver.unsettled]).toEqual([0, 0]);
    },
  );
});

describe("a transaction", () => {
  it("sets and clears a session's state at its commit, while the session is held", async () => {
    const queue = await open({ requiresSession: true });
    const receiver = await client.receiver(queue, 0, true, SESSION);
    const state = async (): Promise<string> =>
      String((await call(queue, "get-session-state", { "session-id": "a" }))["session-state"]);
    const set = async (...states: readonly (string | null)[]): Promise<Uint8Array> => {
      const txn = await client.declare();
      for (const each of states) {
        const body = { "session-id": "a", "session-state": each && Buffer.from(each) };
        expect(await call(queue, "set-session-state", body, txn)).toMatchObject({ statusCode: 200 });
      }
      return txn;
    };
    await client.discharge(await set("first", "second"));
    await client.discharge(await set("undone"), true);
    expect(await state()).toBe("second");
    await client.discharge(await set(null));
    expect(await state()).toBe("null");
    const late = await set("late");
    receiver.detach();
    await client.receiver(queue, 0, true, SESSION);
    expect(await client.discharge(late)).toMatchObject(ROLLED_BACK);
    expect(await state()).toBe("null");
  });

  it("schedules and cancels at its commit", async () => {
    const queue = await open();
    let numbers: Record<string, Value> = {};
    for (const fail of [true, false]) {
      const txn = await client.declare();
      numbers = await schedule(queue, txn);
      await client.discharge(txn, fail);
      expect(await count(queue)).toBe(fail ? 0 : 1);
    }
    const other = await schedule(queue);
    for (const fail of [true, false]) {
      const txn = await client.declare();
      for (const each of [numbers, other]) await call(queue, "cancel-scheduled-message", each, txn);
      expect(await client.discharge(txn, fail)).toEqual(ACCEPTED);
      await expect.poll(() => count(queue)).toBe(fail ? 2 : 0);
    }
    const txn = await client.declare();
    await schedule(queue, txn, 1);
    await client.discharge(txn);
    expect((await client.take(await client.receiver(queue, 1))).text).toBe("later");
  });

  it("fails as a whole if a message that it cancels is no longer scheduled", async () => {
    const queue = await open();
    const [numbers, txn] = [await schedule(queue), await client.declare()];
    await client.send(await client.sender(queue), "never", txn);
    for (const each of [txn, undefined]) await call(queue, "cancel-scheduled-message", numbers, each);
    const description = expect.stringContaining("no longer scheduled");
    expect(await client.discharge(txn)).toMatchObject({ error: { ...ROLLED_BACK.error, description } });
    expect(await count(queue)).toBe(0);
  });

  it("covers either entities or other queues", async () => {
    const connection = await amqplib.connect(`amqp://127.0.0.1:${port}`);
    const channel = await connection.createChannel();
    await channel.assertQueue("plain");
    const plain = await client.sender("/queues/plain");
    const queue = await open();
    const [both, one] = [await client.declare(), await client.declare()];
    for (const sender of [plain, await client.sender(queue)]) await client.send(sender, "both", both);
    await client.send(plain, "one", one);
    expect(await client.discharge(both)).toMatchObject(ROLLED_BACK);
    expect(await client.discharge(one)).toEqual(ACCEPTED);
    expect(await channel.get("plain")).toMatchObject({ content: Buffer.from("one") });
    expect(await count(queue)).toBe(0);
    await connection.close();
  });
});

it("a message without a body section keeps its properties, also through a rule's action", async () => {
  const queue = await open();
  await admin.createTopic("bodiless");
  const defaultRuleOptions = {
    name: "r",
    filter: { sqlExpression: "1=1" },
    action: { sqlExpression: "SET sys.To = 'x'" },
  };
  await admin.createSubscription("bodiless", "s", { forwardTo: queue, defaultRuleOptions });
  const properties = { messageId: "id", subject: "label" };
  const receiver = await client.receiver(queue, 2);
  for (const address of [queue, "bodiless"]) {
    await client.request(address, { properties, applicationProperties: [["a", 1]], body: { type: "data", value: [] } });
    const { message } = await client.take(receiver);
    expect([message.bodyType, message.properties, message.applicationProperties]).toMatchObject([
      undefined,
      properties,
      [["a", 1], ...(address === queue ? [] : [["RuleName", "r"]])],
    ]);
  }
});

it("a credit of 1,500 that is drained at once yields 1,500 messages", async () => {
  const queue = await open();
  await connect(connectionString(port))
    .createSender(queue)
    .sendMessages(Array.from({ length: 1_500 }, (_, body) => ({ body })));
  const receiver = await client.receiver(queue, 1_500);
  receiver.drain();
  await expect.poll(() => receiver.credit).toBe(0);
  expect(client.takeReady(receiver).length).toBe(1_500);
});

it("errors have the status and condition from which .NET derives its exception types", async () => {
  const queue = await open();
  expect(await call(queue, "peek-message", {})).toMatchObject({
    errorCondition: { value: "com.microsoft:argument-error" },
  });
  expect(await call(queue, "renew-lock", { "lock-tokens": arrayOf("uuid", [randomUUID()]) })).toMatchObject({
    statusCode: 410,
    statusDescription: expect.stringMatching(/^The lock supplied is invalid/),
  });
  const answers = await client.receiver("$cbs", 1);
  const { audience, token } = tokenFor(port);
  const applicationProperties = Object.entries({ operation: "put-token", name: `${audience}missing` });
  await client.request("$cbs", { applicationProperties, body: { type: "amqp-value", value: token } });
  expect(lookup((await client.take(answers)).message.applicationProperties, "status-code")).toBe(404);
});

it("the default rule is listed as a true filter", async () => {
  await open();
  await admin.createTopic("listed");
  await admin.createSubscription("listed", "s");
  const { rules } = await call("listed/Subscriptions/s", "enumerate-rules", { skip: 0, top: 1 });
  expect(rules).toHaveProperty("0.value.0.1.value.0.descriptor.value", 0x1370000007n);
});

it("refuses a JMS selector instead of ignoring it", async () => {
  const descriptor = { type: "ulong", value: 0x468c_0000_0004n } as const;
  const link = await client.receiver(
    await open(),
    1,
    false,
    fields({ "jms-selector": { type: "described", descriptor, value: "a = 1" } }),
  );
  expect((await client.ended(link))?.description).toContain("a subscription with a SQL rule");
});

it.each([
  ["azsdk-net-Messaging.ServiceBus/7.21.0", [false, true]],
  ["azsdk-java-azure-messaging-servicebus/7.17.0", [true]],
])("%s gets a refusal and a new transaction's id in dispositions whose `settled` is %j", async (agent, flags) => {
  const queue = await open({ requiresSession: true });
  const own = await Transactor.connect(port, putToken(port), { properties: fields({ "user-agent": agent }) });
  const link = await own.sender(queue);
  const seen: unknown[] = [];
  own.onOutcome = (state, settled) => seen.push([state.type, settled]);
  await own.sendOctets(link, encodeMessage({ body: Buffer.from("no session") }));
  await own.send(link, "no session", await own.declare());
  await own.sendOctets(link, encodeMessage({ properties: { groupId: "a" }, body: Buffer.from("stored") }));
  own.destroy();
  const others = ["rejected", "declared", "transactional-state"].flatMap((type) => flags.map((flag) => [type, flag]));
  expect(seen).toEqual([...others, ["accepted", true]]);
});
