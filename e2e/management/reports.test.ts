// What the management API reports is true, and an action changes only what it names.
import { once } from "node:events";
import { request } from "node:http";
import { ServiceBusAdministrationClient, type ServiceBusClient } from "@azure/service-bus";
import { type ChannelModel, type ConfirmChannel, connect } from "amqplib";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { releaseAll } from "../harness/owned.ts";
import { connectionString, connect as connectServiceBus } from "../harness/servicebus/namespace.ts";

const HOUR_MS = 3_600_000;

let http: Http;
let connection: ChannelModel;
let channel: ConfirmChannel;
let client: ServiceBusClient;
let port: number;

beforeAll(async () => {
  const gateway = await bootGateway({ args: ["--management-port", "0", "--profile", "rabbitmq", "--servicebus"] });
  http = new Http(managementUrl(gateway));
  port = gateway.port;
  connection = await connect(gateway.url);
  channel = await connection.createConfirmChannel();
});
beforeEach(() => {
  client = connectServiceBus(connectionString(port));
});
afterAll(async () => {
  await connection?.close();
  await releaseAll();
});

const entity = (name: string): string => `servicebus/${encodeURIComponent(name)}`;
const ready = async (queue: string): Promise<number> => (await channel.checkQueue(queue)).messageCount;

async function fill(queue: string, count: number): Promise<void> {
  for (let n = 0; n < count; n++) channel.sendToQueue(queue, Buffer.from(`m${n}`));
  await channel.waitForConfirms();
}

async function delay(exchange: string, count: number, body = "x"): Promise<void> {
  await channel.assertExchange(exchange, "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
  for (let n = 0; n < count; n++) channel.publish(exchange, "", Buffer.from(body), { headers: { "x-delay": HOUR_MS } });
  await channel.waitForConfirms();
}

async function storedDelayed(): Promise<number> {
  const streams: { name: string; messages: number }[] = await http.get("storage");
  return streams.find(({ name }) => name.endsWith("_DELAY"))?.messages ?? 0;
}

describe("delayed messages", () => {
  it("leave the storage with their exchange, unlike those of another or a new exchange", async () => {
    await delay("other", 2);
    await delay("again", 100);
    expect((await http.ask("DELETE", "exchanges/%2F/again")).headers.get("deleted-messages")).toBe("100");
    await delay("again", 3);
    await expect.poll(storedDelayed).toBeLessThanOrEqual(5);
    const waiting = async (name: string) => (await http.get(`exchanges/%2F/${name}/delayed`)).messages;
    expect({ other: await waiting("other"), again: await waiting("again") }).toEqual({ other: 2, again: 3 });
  });

  it("leave the storage with the queue that was to retry them", async () => {
    const before = await storedDelayed();
    const retries = { "x-queue-type": "quorum", "x-delayed-retry-type": "all", "x-delayed-retry-min": HOUR_MS };
    for (const queue of ["retried", "kept"]) {
      await channel.assertQueue(queue, { arguments: retries });
      await fill(queue, 1);
      const message = await channel.get(queue);
      if (message !== false) channel.reject(message, true);
    }
    await expect.poll(storedDelayed).toBe(before + 2);
    await http.ask("DELETE", "queues/%2F/retried");
    await expect.poll(storedDelayed).toBe(before + 1);
    expect(await http.get("queues/%2F/kept/delayed")).toMatchObject({ messages: 1 });
  });
});

it("storage names a delayed exchange, and a topic with scheduled messages", async () => {
  await delay("heavy", 4, "x".repeat(50_000));
  await http.ask("PUT", entity("planned"), { kind: "topic" });
  await client.createSender("planned").scheduleMessages({ body: "x".repeat(50_000) }, new Date(Date.now() + HOUR_MS));
  const largest = async () => (await http.get("storage")).flatMap((stream: { largest: object[] }) => stream.largest);
  await expect
    .poll(largest)
    .toEqual(
      expect.arrayContaining([
        expect.objectContaining({ kind: "exchange", name: "heavy", messages: 4 }),
        expect.objectContaining({ kind: "entity", name: "planned", messages: 1 }),
      ]),
    );
});

it.for([
  ["a policy", "amq.fanout", { deleted: "0", lettered: "6" }],
  ["an import", "amq.fanout", { deleted: "0", lettered: "6" }],
  ["a policy", "absent", { deleted: "6", lettered: null }],
] as const)("%s that dead-letters to %s counts only lost messages as deleted", async ([way, exchange, counts]) => {
  const name = `${way.slice(-6)}-${exchange}`;
  await channel.assertQueue("overflow");
  await channel.bindQueue("overflow", "amq.fanout", "");
  await channel.assertQueue(name, { deadLetterExchange: exchange });
  await fill(name, 10);
  const policy = { pattern: `^${name}$`, definition: { "max-length": 4 } };
  const { headers } =
    way === "a policy"
      ? await http.ask("PUT", `policies/%2F/${name}`, policy)
      : await http.ask("POST", "definitions", { policies: [{ vhost: "/", name, ...policy }] });
  expect({ deleted: headers.get("deleted-messages"), lettered: headers.get("dead-lettered-messages") }).toEqual(counts);
});

it("a message that was sent back is no dead letter, and its deliveries are counted anew", async () => {
  await channel.assertQueue("failed", { arguments: { "x-queue-type": "quorum" } });
  const dying = { deadLetterExchange: "", deadLetterRoutingKey: "failed" };
  await channel.assertQueue("worker", { ...dying, arguments: { "x-queue-type": "quorum", "x-delivery-limit": 1 } });
  await fill("worker", 1);
  const { consumerTag } = await channel.consume("worker", (message) => message && channel.reject(message, true));
  await expect.poll(() => ready("failed")).toBe(1);
  await channel.cancel(consumerTag);
  expect((await http.ask("POST", "queues/%2F/failed/move", {})).body).toMatchObject({ moved: 1 });
  expect.soft(await http.get("queues/%2F/worker/dead-letters")).toMatchObject({ groups: [], scanned: 1 });
  const message = await channel.get("worker", { noAck: true });
  const headers = Object.keys(message === false ? {} : (message.properties.headers ?? {}));
  expect(headers.filter((name) => /death$|count$/.test(name))).toEqual(["x-death"]);
});

it("counts the messages that a move would select", async () => {
  await channel.assertQueue("counted");
  await fill("counted", 12);
  expect(await http.get("queues/%2F/counted/count?text=m1")).toEqual({ messages: 3, scanned: 12, complete: true });
  expect(await http.get("queues/%2F/counted/count?limit=5")).toEqual({ messages: 5, scanned: 5, complete: false });
});

it("does not delete an object that differs from the one that was read", async () => {
  const put = (ttl: number) =>
    http.ask("PUT", "policies/%2F/p", { pattern: "^p$", definition: { "message-ttl": ttl } });
  await put(1);
  const tag = String((await http.ask("GET", "policies/%2F/p")).headers.get("etag"));
  await put(2);
  expect((await http.ask("DELETE", "policies/%2F/p", undefined, { "if-match": tag })).status).toBe(412);
  await put(1);
  expect((await http.ask("DELETE", "policies/%2F/p", undefined, { "if-match": tag })).status).toBe(204);
});

it("takes a dot in a path for a name", async () => {
  for (const queue of [".", "contents"]) {
    await channel.assertQueue(queue);
    await fill(queue, 1);
  }
  // `fetch` would resolve the dot itself.
  const purge = request(http.url, { method: "DELETE", path: "/api/queues/%2F/./contents", auth: "guest:guest" });
  (await once(purge.end(), "response"))[0].resume();
  expect((await http.ask("GET", "queues/%2F/contents")).body.messages, "the queue named contents").toBe(1);
  expect(await http.get("queues/%2F/%FF.")).toMatchObject({ name: ".", messages: 0 });
});

it("counts the messages that a purge removes although they have expired behind the first", async () => {
  await channel.assertQueue("stale");
  await fill("stale", 1);
  channel.sendToQueue("stale", Buffer.from("expired"), { expiration: 1 });
  await channel.waitForConfirms();
  await expect.poll(() => http.get("queues/%2F/stale/count")).toMatchObject({ messages: 1 });
  expect(await ready("stale")).toBe(2);
  expect((await http.ask("DELETE", "queues/%2F/stale/contents")).headers.get("deleted-messages")).toBe("2");
});

it("previews a policy without storing it, and refuses a pattern that would take too long", async () => {
  const queue = `${"a".repeat(40)}!`;
  await channel.assertQueue(queue, { maxLength: 5 });
  await fill(queue, 3);
  const preview = (pattern: string) => {
    const policy = JSON.stringify({ pattern, "apply-to": "queues", definition: { "max-length": 1 } });
    return http.ask("GET", `policies/%2F/tried/preview?${new URLSearchParams({ policy })}`);
  };
  expect((await preview("^a+!$")).body.queues).toMatchObject([
    { name: queue, messages_ready: 3, before: { max_length: 5 }, after: { policy: "tried", max_length: 1 } },
  ]);
  expect(await ready(queue)).toBe(3);
  expect(await preview("^(a+)+$")).toMatchObject({
    status: 400,
    body: { reason: expect.stringContaining("too long") },
  });
});

describe("the testers", () => {
  const route = async (exchange: string, headers: object): Promise<unknown> =>
    await http.get(`exchanges/%2F/${exchange}/route?routing_key=a&properties=${JSON.stringify({ headers })}`);

  it("follow CC, BCC and a delay", async () => {
    await delay("later", 0);
    for (const key of ["a", "b", "c"]) {
      await channel.assertQueue(`to-${key}`);
      await channel.bindQueue(`to-${key}`, "amq.direct", key);
    }
    await channel.bindQueue("to-a", "later", "");
    expect.soft(await route("amq.direct", { CC: ["b"], BCC: ["c"] })).toEqual({ queues: ["to-a", "to-b", "to-c"] });
    expect.soft(await route("later", { "x-delay": 5_000 })).toEqual({ queues: ["to-a"] });
    await expect(route("amq.direct", { CC: "b" })).rejects.toThrow(/400.*CC/);
  });

  it("say that a subscription with sessions dead-letters a message without a session id", async () => {
    await http.ask("PUT", entity("tested"), { kind: "topic" });
    await http.ask("PUT", entity("tested/Subscriptions/s"), { properties: { RequiresSession: true } });
    const match = (properties: object) =>
      http.get(`${entity("tested")}/match?properties=${JSON.stringify(properties)}`);
    expect(await match({})).toMatchObject([{ rules: [], errors: [expect.stringContaining("without a session id")] }]);
    expect(await match({ session_id: "1" })).toEqual([{ subscription: "tested/Subscriptions/s", rules: ["$Default"] }]);
  });
});

describe("definitions", () => {
  it("name the virtual host of a refused item", async () => {
    await http.ask("PUT", "vhosts/shop");
    await http.ask("PUT", "queues/shop/q", { durable: true });
    const queues = [{ vhost: "shop", name: "q", durable: true, arguments: { "x-message-ttl": 1 } }];
    expect((await http.ask("POST", "definitions", { queues })).body.reason).toContain("in vhost 'shop'");
  });

  it("keep a virtual host's deletion protection", async () => {
    await http.ask("PUT", "vhosts/safe");
    await http.ask("POST", "vhosts/safe/deletion/protection");
    const { vhosts } = await http.get("definitions");
    await http.ask("DELETE", "vhosts/safe/deletion/protection");
    await http.ask("POST", "definitions", { vhosts });
    expect((await http.ask("DELETE", "vhosts/safe")).status).toBe(412);
  });
});

it("says how to turn logins on when a user is saved without them", async () => {
  expect((await http.ask("PUT", "users/a", { password: "b" })).body.reason).toMatch(/has no logins.*AMQP_USER/);
});

describe("Service Bus", () => {
  const administration = (): ServiceBusAdministrationClient =>
    new ServiceBusAdministrationClient(connectionString(port));
  const storedProperties = async (name: string): Promise<unknown> =>
    (await http.get("definitions")).servicebus_entities.find(({ path }: { path: string }) => path === name).properties;

  it("stores only the property that an edit names, and resets one that is null", async () => {
    await http.ask("PUT", entity("edited"), { properties: { MaxDeliveryCount: 3 } });
    await http.ask("PUT", entity("edited"), { properties: { UserMetadata: "note", MaxDeliveryCount: null } });
    expect(await storedProperties("edited")).toEqual({ UserMetadata: "note" });
  });

  it("does not store the size limit that an SDK sends back", async () => {
    const admin = administration();
    const queue = await admin.createQueue("echoed");
    await admin.updateQueue({ ...queue, maxDeliveryCount: 2 });
    expect(await storedProperties("echoed")).not.toHaveProperty("MaxMessageSizeInKilobytes");
  });

  it("refuses to forward a queue to itself", async () => {
    await http.ask("PUT", entity("selfish"), {});
    await client.createSender("selfish").sendMessages({ body: 1 });
    const { body } = await http.ask("PUT", entity("selfish"), { properties: { ForwardTo: "Selfish" } });
    expect(await http.get(entity("selfish"))).toMatchObject({ active: 1, dead_letters: 0 });
    expect(body.reason).toContain("to itself");
  });

  it.for(["queue", "session"])("a move leaves the locked message of a %s", async (kind) => {
    const [source, target] = [`locked-${kind}`, `target-${kind}`];
    await http.ask("PUT", entity(source), { properties: { RequiresSession: kind === "session" } });
    await http.ask("PUT", entity(target), {});
    await client.createSender(source).sendMessages({ body: "locked", sessionId: "A" });
    const receiver = kind === "session" ? await client.acceptSession(source, "A") : client.createReceiver(source);
    const locked = await receiver.receiveMessages(1);
    await client.createSender(source).sendMessages({ body: "free", sessionId: "B" });
    const { body } = await http.ask("POST", `${entity(source)}/move`, { to_queue: target });
    expect(body).toMatchObject({ moved: 1, skipped: [{ count: 1, cause: expect.stringContaining("locked") }] });
    for (const message of locked) await receiver.completeMessage(message);
    expect(await client.createReceiver(target).peekMessages(9)).toMatchObject([{ body: "free" }]);
    await receiver.close();
  });

  it("cancels a message that is scheduled on a topic", async () => {
    await http.ask("PUT", entity("agenda"), { kind: "topic" });
    const messages = ["wrong", "right"].map((messageId) => ({ body: 1, messageId }));
    await client.createSender("agenda").scheduleMessages(messages, new Date(Date.now() + HOUR_MS));
    const { body } = await http.ask("POST", `${entity("agenda")}/discard`, { message_id: "wrong" });
    expect(body).toMatchObject({ total: 1, moved: 1 });
    expect(await http.get(`${entity("agenda")}/peek`)).toMatchObject([{ properties: { message_id: "right" } }]);
  });

  it("selects all messages of a listed session, whatever the case of its id", async () => {
    await http.ask("PUT", entity("cased"), { properties: { RequiresSession: true } });
    await client.createSender("cased").sendMessages({ body: 1, sessionId: "Cart" });
    await client.createSender("cased").sendMessages({ body: 2, sessionId: "cart" });
    const [{ name, messages }] = await http.get(`${entity("cased")}/sessions`);
    expect(messages).toBe(2);
    expect((await http.ask("POST", `${entity("cased")}/discard`, { session: name })).body).toMatchObject({ moved: 2 });
  });
});
