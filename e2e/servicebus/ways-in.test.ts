// Each check of a message applies on each way into an entity, and refuses the operation itself, not a later commit.
import { randomUUID } from "node:crypto";
import { arrayOf, encodeMessage, fields, typed } from "@amqp/codec10";
import { type CreateQueueOptions, ServiceBusAdministrationClient } from "@azure/service-bus";
import { afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { tokenFor } from "../harness/servicebus/entity-file.ts";
import { connect, connectionString, manage, putToken, startNamespace } from "../harness/servicebus/namespace.ts";
import { Transactor } from "../harness/transactor.ts";

const ACCEPTED = { type: "accepted" };
const LATER = fields({ "x-opt-scheduled-enqueue-time": typed("timestamp", BigInt(Date.now() + 86_400_000)) });
const MAX_BYTES = 262_144;

let port = 0;
let page: Http;
let admin: ServiceBusAdministrationClient;
let client: Transactor;

beforeAll(async () => {
  const queues = Object.entries({
    plain: {},
    full: { MaxSizeInMegabytes: 1 },
    small: { MaxSizeInMegabytes: 1 },
    sessions: { RequiresSession: true },
  }).map(([Name, Properties]) => ({ Name, Properties }));
  const options = { env: { AMQP_SERVICEBUS_TIER: "standard" }, args: ["--management-port", "0"] };
  const gateway = await startNamespace(queues, options, [{ Name: "events", Subscriptions: [{ Name: "s" }] }]);
  ({ port } = gateway);
  page = new Http(managementUrl(gateway));
  admin = new ServiceBusAdministrationClient(connectionString(port));
  await admin.createQueue("tiny", { maxMessageSizeInKilobytes: 1 });
  await admin.createQueue("keyed", { enablePartitioning: true, requiresDuplicateDetection: true });
  for (let n = 0; n < 4; n++) await WAYS.HTTP("full", 260_000);
});
beforeEach(async () => {
  client = await Transactor.connect(port, putToken(port));
});
afterEach(() => client.destroy());

/** Sends a body of that size, and resolves to "taken" or the text of the refusal. */
type Way = (entity: string, bytes: number, messageId?: string, txn?: Uint8Array) => Promise<string>;

const toMessage = (bytes: number, messageId?: string) => ({
  ...(messageId && { properties: { messageId } }),
  body: Buffer.alloc(bytes),
});

const link: Way = async (entity, bytes, messageId, txn) => {
  let answer = "";
  client.onOutcome = (state) => {
    const outcome = state.type === "transactional-state" ? state.outcome : state;
    answer = outcome?.type === "accepted" ? "taken" : JSON.stringify(outcome);
  };
  await client.request(entity, toMessage(bytes, messageId), txn);
  return answer;
};

const schedule: Way = async (entity, bytes, messageId, txn) => {
  const message = encodeMessage({ ...toMessage(bytes, messageId), messageAnnotations: LATER });
  const answer = await manage(
    client,
    entity,
    "schedule-message",
    { messages: [typed("map", [["message", message]])] },
    txn,
  );
  return answer.statusCode === 200 ? "taken" : JSON.stringify(answer);
};

const WAYS = {
  "a link": link,
  "a schedule": schedule,
  "a link in a transaction": async (entity, bytes, id) => link(entity, bytes, id, await client.declare()),
  "a schedule in a transaction": async (entity, bytes, id) => schedule(entity, bytes, id, await client.declare()),
  HTTP: async (entity, bytes, MessageId?) => {
    const headers = { Authorization: tokenFor(port).token, BrokerProperties: JSON.stringify({ MessageId }) };
    const response = await fetch(`http://127.0.0.1:${port}/${entity}/messages`, {
      method: "POST",
      headers,
      body: Buffer.alloc(bytes),
    });
    return response.ok ? "taken" : await response.text();
  },
  "the page": async (entity, bytes, message_id) => {
    const { status, body } = await page.ask("POST", `servicebus/${entity}/send`, {
      payload: "x".repeat(bytes),
      properties: { message_id },
    });
    return status < 300 ? "taken" : JSON.stringify(body);
  },
} satisfies Record<string, Way>;

describe.for(Object.entries(WAYS))("by %s, a message", ([name, way]) => {
  // The sections around the body take up to this much. The id that the gateway adds would exceed the limit.
  const overhead = name.includes("schedule")
    ? encodeMessage({ ...toMessage(1_000), messageAnnotations: LATER }).length - 1_000
    : 31;

  it.for<[string, Parameters<Way>, RegExp]>([
    ["that just fits, without an id", ["plain", MAX_BYTES - overhead], /^taken$/],
    ["above its entity's size limit", ["tiny", 2_000], /1024/],
    ["without the session id that it needs", ["sessions", 1], /requires sessions/],
    ["with an id that the tier refuses", ["plain", 1, "x".repeat(129)], /128 characters/],
    ["without the key that the tier needs", ["keyed", 1], /an id or a partition key/],
    ["with that key", ["keyed", 1, name], /^taken$/],
    ["for a full entity", ["full", 20_000], /MaxSizeInMegabytes/],
  ])("%s", async ([, message, answer]) => {
    expect(await (way as Way)(...message)).toMatch(answer);
  });
});

const open = async (options: CreateQueueOptions = {}): Promise<string> =>
  (await admin.createQueue(randomUUID(), options)).name;

it("the send with which a transaction outgrows its entity is refused", async () => {
  const txn = await client.declare();
  for (let n = 0; n < 4; n++) expect(await link("small", 250_000, undefined, txn)).toBe("taken");
  expect(await link("small", 250_000, undefined, txn)).toMatch(/amqp:resource-limit-exceeded.*'small'/);
  expect((await client.discharge(txn)).type).toBe("rejected");
});

it("only its size limits a batch", async () => {
  const headers = { Authorization: tokenFor(port).token, "Content-Type": "application/vnd.microsoft.servicebus.json" };
  const body = JSON.stringify(Array(4_501).fill({ Body: "" }));
  const response = await fetch(`http://127.0.0.1:${port}/plain/messages`, { method: "POST", headers, body });
  expect([response.status, await response.text()]).toEqual([201, ""]);
});

it("a completion in a second partition is refused", async () => {
  const queue = await open({ enablePartitioning: true });
  const sender = connect(connectionString(port)).createSender(queue);
  for (const partitionKey of ["a", "b"]) await sender.sendMessages({ body: 1, partitionKey });
  const [source, txn] = [await client.receiver(queue, 2, true), await client.declare()];
  const complete = async () => client.settle(await client.take(source), txn, { type: "accepted" });
  expect(await complete()).toMatchObject({ outcome: ACCEPTED });
  expect(await complete()).toMatchObject({ error: { condition: "amqp:not-allowed" } });
});

describe("a client with cross-entity transactions", () => {
  it("schedules to two queues", async () => {
    client.sharesSession = true;
    const txn = await client.declare();
    for (const queue of [await open(), await open()]) expect(await schedule(queue, 1, "id", txn)).toBe("taken");
    expect(await client.discharge(txn)).toEqual(ACCEPTED);
  });

  it("receives from the entity whose $management it used first", async () => {
    client.sharesSession = true;
    const first = await open();
    await manage(client, first, "receive-by-sequence-number", {
      "sequence-numbers": arrayOf("long", [1n]),
      "receiver-settle-mode": 1,
    });
    await client.sender("plain");
    expect((await client.receiver(first, 1)).peer?.source?.address).toBe(first);
  });

  it.for([
    ["a subscription's", link],
    ["another queue's", schedule],
    ["its own", link],
  ] as const)("sends without a key to a partitioned queue, and completes %s message", async ([whose, way]) => {
    const target = await open({ enablePartitioning: true });
    const source = { "a subscription's": "events", "another queue's": await open(), "its own": target }[whose];
    await WAYS.HTTP(source, 1);
    client.sharesSession = true;
    const [receiver, txn] = [
      await client.receiver(source.replace("events", "events/Subscriptions/s"), 1, true),
      await client.declare(),
    ];
    await client.settle(await client.take(receiver), txn, { type: "accepted" });
    expect(await way(target, 1, "id", txn)).toBe("taken");
    expect(await client.discharge(txn)).toEqual(ACCEPTED);
  });
});
