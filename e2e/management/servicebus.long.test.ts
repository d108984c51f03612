// Service Bus in the management API and on the command line.
import type { ServiceBusClient } from "@azure/service-bus";
import { afterAll, beforeAll, beforeEach, expect, it } from "vitest";
import { type Ran, runCommand } from "../harness/gateways/command.ts";
import { releaseAll } from "../harness/owned.ts";
import { connect, connectionString, receiveOne } from "../harness/servicebus/namespace.ts";
import { poisonEntity, type Site, startSite } from "./incident.ts";

let site: Site;
let client: ServiceBusClient;

beforeAll(async () => {
  site = await startSite({ args: ["--stream-per-vhost", "--vhosts", "acme"] });
});
beforeEach(() => {
  client = connect(connectionString(site.gateway.port));
});
afterAll(async () => {
  await site.connection.close();
  await releaseAll();
});

const at = (entity: string): string => `servicebus/${encodeURIComponent(entity)}`;
const run = (...args: string[]): Promise<Ran> => runCommand(args, { NATS_URL: site.gateway.natsUrl });

it("sends a dead letter back as it was sent, past duplicate detection", async () => {
  const sent = {
    body: { order: 1 },
    bodyType: "value",
    properties: { messageId: "once", subject: "paid" },
    applicationProperties: { at: new Date(1e12), amount: 1.5 },
  };
  await poisonEntity(client, ["payments"], sent, "CardDeclined");
  await poisonEntity(client, ["payments"], { body: "other" }, "Timeout");
  const groups = JSON.parse((await run("queue", "dead-letters", "payments", "--dead-letters", "--json")).out);
  expect(groups).toMatchObject(["CardDeclined", "Timeout"].map((reason) => ({ reason, origin: "payments", count: 1 })));
  expect(await run("queue", "move", "payments", "--dead-letters", "--reason", "CardDeclined")).toMatchObject({
    code: 0,
  });
  const [back] = await client.createReceiver("payments", { receiveMode: "receiveAndDelete" }).receiveMessages(1);
  expect(back).toMatchObject({ body: sent.body, messageId: "once", subject: "paid", deliveryCount: 0 });
  expect(back?._rawAmqpMessage.bodyType).toBe("value");
  expect(back?._rawAmqpMessage.applicationProperties).toEqual({ at: 1e12, amount: 1.5 });
  expect([back?.deadLetterReason, back?.deadLetterSource]).toEqual([undefined, undefined]);
  const left = await client.createReceiver("payments", { subQueueType: "deadLetter" }).receiveMessages(1);
  expect(left).toMatchObject([{ body: "other" }]);
  expect(await site.http.get(at("payments"))).toMatchObject({ active: 0, dead_letters: 1 });
});

it.for(["command", "API"])("a move by the %s leaves locked dead letters in place, and counts them", async (way) => {
  const queue = `repaired-${way}`;
  await site.http.ask("PUT", at(queue), { kind: "queue" });
  for (const body of ["locked", "deferred", "free"]) await poisonEntity(client, [queue], { body }, "Bad");
  const letters = client.createReceiver(queue, { subQueueType: "deadLetter" });
  const [locked, second] = [await receiveOne(letters), await receiveOne(letters)];
  await letters.deferMessage(second);
  const deferred = await letters.receiveDeferredMessages(second.sequenceNumber ?? []);
  const report =
    way === "command"
      ? await run("queue", "move", queue, "--dead-letters")
      : await site.http.ask("POST", `${at(`${queue}/$DeadLetterQueue`)}/move`, {});
  expect(JSON.stringify(report)).toMatch(/\b2\b[^}]*a receiver has locked them|a receiver has locked them\D*2\b/);
  for (const letter of [locked, ...deferred]) await letters.completeMessage(letter);
  expect(await client.createReceiver(queue).peekMessages(9)).toMatchObject([{ body: "free" }]);
});

it("reports a send that stores no copy", async () => {
  await site.http.ask("PUT", at("unheard"), { kind: "topic" });
  await site.http.ask("PUT", at("once"), { kind: "queue", properties: { RequiresDuplicateDetection: true } });
  const properties = { message_id: "1" };
  const post = async (entity: string): Promise<unknown> =>
    (await site.http.ask("POST", `${at(entity)}/send`, { payload: "x", properties })).body;
  const send = async (entity: string): Promise<string> =>
    (await run("servicebus", "send", entity, "--body", "x", "--properties", JSON.stringify(properties))).out;
  expect([await post("unheard"), await post("once"), await post("once")]).toEqual(
    ["unmatched", "stored", "duplicate"].map((result) => ({ result })),
  );
  expect(await send("unheard")).toContain("not stored: no subscription");
  expect(await send("once")).toContain("not stored: duplicate detection");
});

it("sends a subscription's dead letter back to that subscription alone", async () => {
  await poisonEntity(client, ["events", "billing"], { body: "x", applicationProperties: { amount: 500 } }, "Bad");
  await site.http.ask("POST", `${at("events/Subscriptions/billing/$DeadLetterQueue")}/move`, {});
  expect((await site.http.get(at("events"))).subscriptions).toMatchObject([
    { name: "events/Subscriptions/audit", active: 1 },
    { name: "events/Subscriptions/billing", active: 1, dead_letters: 0 },
  ]);
});

it("tells which subscriptions a message would reach, as a send then does", async () => {
  const properties = JSON.stringify({ subject: "small", headers: { amount: 5 } });
  expect(JSON.parse((await run("servicebus", "match", "events", "--properties", properties, "--json")).out)).toEqual([
    { subscription: "events/Subscriptions/audit", rules: ["$Default"] },
    { subscription: "events/Subscriptions/billing", rules: [] },
  ]);
  await run("servicebus", "send", "events", "--body", "x", "--properties", properties);
  const subjects = async (name: string): Promise<unknown[]> =>
    (await client.createReceiver("events", name).peekMessages(9)).map(({ subject }) => subject);
  expect(await subjects("audit")).toContain("small");
  expect(await subjects("billing")).not.toContain("small");
  expect((await run("servicebus", "show", "events/Subscriptions/billing")).out).toMatch(/large +amount > 100/);
  expect((await run("servicebus", "send", "events", "--body", "x", "--properties", '{"lable":1}')).err).toContain(
    "unknown property",
  );
});

it("shows active, scheduled and deferred messages, and sessions", async () => {
  const { http } = site;
  const send = (entity: string, payload: string, properties: object = {}): ReturnType<typeof http.ask> =>
    http.ask("POST", `${at(entity)}/send`, { payload, properties });
  for (const payload of ["deferred", "active"]) await send("bulk", payload);
  await send("bulk", "scheduled", { scheduled_enqueue_time: "2100-01-01T00:00:00Z" });
  const receiver = client.createReceiver("bulk");
  for (const message of await receiver.receiveMessages(1)) await receiver.deferMessage(message);
  for (const state of ["active", "scheduled", "deferred"])
    expect(await http.get(`${at("bulk")}/peek?state=${state}`)).toMatchObject([{ state, payload: state }]);

  expect((await send("carts", "x")).body.reason).toContain("requires sessions");
  for (const id of ["a", "a", "b"]) await send("carts", id, { session_id: id });
  await (await client.acceptSession("carts", "b")).setSessionState("open");
  expect(await http.get(`${at("carts")}/sessions`)).toEqual([
    { name: "a", messages: 2, locked: false, has_state: false },
    { name: "b", messages: 1, locked: true, has_state: true },
  ]);
  expect((await http.ask("POST", `${at("bulk")}/move`, { to_queue: "carts" })).body).toMatchObject({
    moved: 0,
    skipped: [{ count: 2 }, { count: 1 }],
  });
  await http.ask("POST", `${at("bulk")}/discard`, {});
  expect(await http.get(at("bulk"))).toMatchObject({ active: 0, scheduled: 0 });
});

it("reaches a namespace and a virtual host that have their own streams, and lists those", async () => {
  const { http } = site;
  await poisonEntity(
    connect(connectionString(site.gateway.port, "SAS_KEY_VALUE", "run-1")),
    ["bulk"],
    { body: "x" },
    "Bad",
  );
  expect((await run("servicebus", "list")).out).toMatch(/run-1:bulk +queue +0 +0 +1/);
  expect(await run("queue", "move", "run-1:bulk", "--dead-letters")).toMatchObject({ code: 0, err: "" });
  expect(await http.get(at("run-1:bulk"))).toMatchObject({ active: 1, dead_letters: 0 });
  await http.ask("PUT", "queues/acme/slow", {});
  await http.ask("POST", "exchanges/acme/amq.default/publish", { routing_key: "slow", payload: "x" });
  const names = (await http.get("storage")).map(({ name }: { name: string }) => name);
  expect(names).toEqual(expect.arrayContaining(["AMQP", "AMQP_SB", "AMQP_SB_run-1", "KV_amqp"]));
  await expect
    .poll(() => http.get("storage"), { interval: 500 })
    .toContainEqual(expect.objectContaining({ messages: 1, held_by: { vhost: "acme", name: "slow" } }));
});
