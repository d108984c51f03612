// Searching a queue and repairing a message through the API and the command line, and the reports of what waits.
import { once } from "node:events";
import { decodeProperties, encodeProperties, type FieldTable } from "@amqp/codec";
import { encodeMessage, fields, lookup, Message, typed } from "@amqp/codec10";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect as connectNats, headers as natsHeaders } from "@nats-io/transport-node";
import rhea from "rhea";
import { afterAll, beforeAll, expect, it } from "vitest";
import { start } from "../harness/gateways/command.ts";
import { Http, type Reply } from "../harness/gateways/http.ts";
import { releaseAll } from "../harness/owned.ts";
import { connect, connectionString } from "../harness/servicebus/namespace.ts";
import { declareWork, poison, poisonEntity, type Site, startSite } from "./incident.ts";

const LOGIN = "admin:secret-1";
let site: Site;

beforeAll(async () => {
  const env = { AMQP_USER: LOGIN, AMQP_SERVICEBUS_EMULATOR_KEY: "always" };
  site = await startSite({ env, args: ["--profile", "rabbitmq"] }, LOGIN);
});
afterAll(async () => {
  await site.connection.close();
  await releaseAll();
});

const payloads = async (path: string, query = ""): Promise<string[]> =>
  (await site.http.get(`${path}/peek?${query}`)).map(({ payload }: { payload: string }) => payload);

/** Repairs the first message of a queue. */
async function repair(path: string, edit: object, http: Http = site.http): Promise<Reply> {
  const [{ sequence }] = await site.http.get(`${path}/peek`);
  return await http.ask("POST", `${path}/repair`, { sequence, ...edit });
}

async function userWith(name: string, read: string, write: string): Promise<Http> {
  await site.http.ask("PUT", `users/${name}`, { password: name, tags: "management" });
  await site.http.ask("PUT", `permissions/%2F/${name}`, { configure: "^$", read, write });
  return new Http(site.http.url, `${name}:${name}`);
}

function connectRhea(): rhea.Connection {
  const login = { username: "admin", password: "secret-1", reconnect: false };
  return rhea.create_container().connect({ host: "127.0.0.1", port: site.gateway.port, ...login });
}

it("finds messages by id, header and text in both kinds of queue, and changes nothing", async () => {
  const sent = [
    { id: "m-1", headers: { region: "eu", "a=b": "c=d" }, body: "Grüße" },
    { id: "m-10", headers: { region: "europe", tries: 3 }, body: "order A-1" },
    { id: "m-2", headers: {}, body: "order a-1" },
  ];
  await site.channel.assertQueue("found");
  const sender = connect(connectionString(site.gateway.port)).createSender("bulk");
  for (const { id: messageId, headers, body } of sent) {
    site.channel.sendToQueue("found", Buffer.from(body), { messageId, headers });
    await sender.sendMessages({
      messageId,
      applicationProperties: headers as Record<string, string>,
      body: Buffer.from(body),
    });
  }
  await site.channel.waitForConfirms();
  for (const path of ["queues/%2F/found", "servicebus/bulk"]) {
    for (const [filter, found] of [
      [{ message_id: "m-1" }, ["Grüße"]],
      [{ header: "region" }, ["Grüße", "order A-1"]],
      [{ header: "region=eu" }, ["Grüße"]],
      [{ header: "a=b=c=d" }, ["Grüße"]],
      [{ header: "tries=3" }, ["order A-1"]],
      [{ header: "constructor" }, []],
      [{ text: "üß" }, ["Grüße"]],
      [{ text: "order", header: "region" }, ["order A-1"]],
      [{ text: "a-1" }, ["order a-1"]],
    ] as const)
      expect(await payloads(path, `${new URLSearchParams(filter)}`), JSON.stringify(filter)).toEqual(found);
    expect((await site.http.ask("POST", `${path}/discard`, { text: "" })).status).toBe(400);
  }
  expect(await site.http.get("queues/%2F/found/peek")).toMatchObject(sent.map(() => ({ redelivered: false })));
  await site.http.ask("POST", "servicebus/bulk/discard", { text: "order" });
  expect(await payloads("servicebus/bulk")).toEqual(["Grüße"]);
});

it("repairs a dead letter of AMQP 0-9-1, and keeps it if the copy is invalid or not stored", async () => {
  const { channel, http } = site;
  const path = "queues/%2F/work-dead";
  await declareWork(channel, "work", "work-dead");
  const untouched = { at: { "!": "timestamp", value: 1e9 }, bytes: Buffer.from([0xff, 0]), nothing: null };
  const headers = { ...untouched, region: "xx", obsolete: true };
  await poison(channel, ["work", "work-dead"], "bad", { messageId: "m", type: "t", userId: "admin", headers });
  await channel.assertQueue("full", { maxLength: 0, overflow: "reject-publish" });
  for (const [edit, status, reason] of [
    [{ properties: { colour: "red" } }, 400, "'colour' is not a message property"],
    [{ properties: { priority: 300 } }, 400, "the edit is invalid"],
    [{ properties: { message_id: 7 } }, 400, "the edit is invalid"],
    [{ properties: { expiration: "soon" } }, 400, "expiration"],
    [{ properties: { headers: [1] } }, 400, "headers must be a JSON object"],
    [{ payload: "{not base64}", payload_encoding: "base64" }, 400, "invalid base64"],
    [{ body: "x" }, 400, "unknown field"],
    [{ payload: "x", sequence: 2 ** 40 }, 404, "no ready message"],
    [{ payload: "x", to_exchange: "orders", routing_key: "nobody" }, 400, "no queue is bound"],
    [{ payload: "x", to_queue: "full" }, 503, "the queue 'full' is full"],
  ] as const)
    expect(await repair(path, edit)).toMatchObject({ status, body: { reason: expect.stringContaining(reason) } });
  expect((await repair(path, { payload: "x" }, await userWith("reader", ".*", "^$"))).status).toBe(403);
  const fixer = await userWith("fixer", "^work-dead$", "^amq\\.default$");
  expect((await repair(path, { payload: "x" }, fixer)).body.reason).toContain("cannot keep the user_id 'admin'");
  expect(await payloads(path)).toEqual(["bad"]);

  const [shown] = await http.get(`${path}/peek`);
  const { at, bytes } = shown.properties.headers;
  const properties = { type: null, user_id: null, priority: 3, headers: { at, bytes, region: "eu", obsolete: null } };
  expect((await repair(path, { payload: "s3cret", properties }, fixer)).body).toMatchObject({ moved: 1 });
  const message = await channel.get("work", { noAck: true });
  expect(message).toMatchObject({
    content: Buffer.from("s3cret"),
    fields: { exchange: "orders", routingKey: "work.eu" },
    properties: { messageId: "m", type: undefined, priority: 3, headers: { ...untouched, region: "eu" } },
  });
  expect(message).toHaveProperty("properties.headers.x-death.0.count", 1);
  expect(message).not.toHaveProperty("properties.headers.obsolete");
  expect(await payloads(path)).toEqual([]);
  await expect.poll(() => site.gateway.lines).toContainEqual(expect.objectContaining({ user: "fixer", status: 200 }));
  expect(JSON.stringify(site.gateway.lines)).not.toContain("s3cret");
});

it("keeps an AMQP 1.0 message in its format, with the fields that 0-9-1 lacks", async () => {
  await site.channel.assertQueue("v10-parked");
  await site.channel.assertQueue("v10");
  const connection = connectRhea();
  const sender = connection.open_sender("/queues/v10-parked");
  await once(sender, "sendable");
  const kept = { group_sequence: 4, reply_to_group_id: "r", message_annotations: { "x-own": "a" } };
  const application = { at: new Date(1_234), "x-kind": "old", gone: 1 };
  sender.send({ ...kept, body: "bad", subject: "s", correlation_id: "c", application_properties: application });
  await once(sender, "accepted");
  const properties = { correlation_id: null, message_id: "new", headers: { "x-kind": "new", gone: null } };
  expect((await repair("queues/%2F/v10-parked", { payload: "gut ✓", properties, to_queue: "v10" })).status).toBe(200);
  const [{ message }] = await once(connection.open_receiver("/queues/v10"), "message");
  expect(message).toMatchObject({ ...kept, body: "gut ✓", subject: "s", message_id: "new" });
  expect(message.correlation_id).toBeUndefined();
  expect(message.application_properties).toEqual({ at: new Date(1_234), "x-kind": "new" });
  connection.close();
});

it("repairs a dead letter of Service Bus for its subscription alone", async () => {
  const client = connect(connectionString(site.gateway.port));
  const applicationProperties = { amount: 500, at: new Date(1_234), region: "xx", obsolete: true };
  const sent = { body: { price: null }, messageId: "m", subject: "s", applicationProperties };
  await poisonEntity(client, ["events", "billing"], sent, "Invalid");
  const path = `servicebus/${encodeURIComponent("events/Subscriptions/billing/$DeadLetterQueue")}`;
  for (const [edit, reason] of [
    [{ properties: { delivery_count: 99 } }, "'delivery_count' cannot be edited"],
    [{ properties: { headers: { list: [] } } }, "must be a string, number or boolean"],
    [{ properties: { session_id: "a", partition_key: "b" } }, "must be equal"],
    [{ properties: { time_to_live: 0 } }, "positive number"],
    [{ payload: "x", to_queue: "carts" }, "the message stays unchanged"],
  ] as const)
    expect(await repair(path, edit)).toMatchObject({ status: 400, body: { reason: expect.stringContaining(reason) } });
  const properties = { subject: null, time_to_live: 600, headers: { region: "eu", obsolete: null } };
  expect((await repair(path, { payload: '{"price":5}', properties })).body).toMatchObject({ moved: 1 });
  const receiver = client.createReceiver("events", "billing", { receiveMode: "receiveAndDelete" });
  const [message] = await receiver.receiveMessages(1);
  expect(message).toMatchObject({ body: { price: 5 }, messageId: "m", timeToLive: 600_000 });
  expect([message?.subject, message?.deadLetterReason]).toEqual([undefined, undefined]);
  expect(Object.keys(message?.applicationProperties ?? {}).sort()).toEqual(["amount", "at", "region"]);
  expect([await payloads(path), await payloads("servicebus/events%2FSubscriptions%2Faudit")]).toEqual([
    [],
    ['{"price":null}'],
  ]);
});

it("searches and repairs from the command line, and keeps the types of headers on the wire", async () => {
  const { http, channel, natsUrl } = await startSite().then((own) => ({ ...own, natsUrl: own.gateway.natsUrl }));
  const run = (input: string, ...args: string[]) => start(["queue", ...args], { NATS_URL: natsUrl }, input).end;
  const nats = await connectNats({ servers: natsUrl });
  const { streams } = await jetstreamManager(nats);
  for (const queue of ["parked", "work"]) await channel.assertQueue(queue);
  const table: FieldTable = [
    ["big", { type: "int64", value: 2n ** 60n }],
    ["ratio", { type: "float", value: 2 }],
    ["tries", { type: "int64", value: 5n }],
  ];
  const headers = natsHeaders();
  headers.set("Amqp-Props", encodeProperties({ headers: table }).toString("base64"));
  for (const body of ["other", "bad"]) await jetstream(nats).publish("amqp._.parked", body, { headers });
  const { sequence } = JSON.parse((await run("", "peek", "parked", "--text", "bad", "--json")).out);
  const edit = ["--body-file", "-", "--properties", '{"headers":{"tries":0}}'];
  expect(await run("good", "repair", "parked", "--sequence", `${sequence}`, "--to", "work", ...edit)).toMatchObject({
    code: 0,
    out: `repaired message ${sequence}\n`,
  });
  const copy = await streams.getMessage("AMQP", { last_by_subj: "amqp._.work" });
  expect(copy?.string()).toBe("good");
  expect(decodeProperties(Buffer.from(copy?.header.get("Amqp-Props") ?? "", "base64")).headers).toEqual([
    ...table.slice(0, 2),
    ["tries", { type: "int64", value: 0n }],
  ]);
  expect(await http.get("queues/%2F/parked/peek")).toMatchObject([{ payload: "other" }]);

  const id = typed("uuid", "01234567-89ab-cdef-0123-456789abcdef");
  const applicationProperties = fields({ id, tries: typed("ushort", 5) });
  await http.ask("POST", "servicebus/bulk/send", { payload: "x" });
  const subject = (await streams.getMessage("AMQP_SB", { last_by_subj: "amqp-sb.bulk.m.>" }))?.subject ?? "";
  const { seq } = await jetstream(nats).publish(
    subject,
    encodeMessage({ applicationProperties, body: Buffer.from("bad") }),
  );
  const entity = ["bulk", "--servicebus", "--sequence", `${seq}`, "--to", "parked"];
  expect(await run("good", "repair", ...entity, ...edit)).toMatchObject({ code: 0, err: "" });
  const stored = await streams.getMessage("AMQP_SB", { last_by_subj: "amqp-sb.parked.m.>" });
  const repaired = new Message(stored?.data ?? Buffer.alloc(0));
  expect(["id", "tries"].map((name) => lookup(repaired.applicationProperties, name))).toEqual([id, typed("ushort", 0)]);
  expect(String(repaired.data)).toBe("good");
  await nats.close();
});

it("reports delayed messages by exchange and queue, the earliest first, to those who may read them", async () => {
  const { channel, http } = site;
  await channel.assertQueue("waiting");
  expect(await http.get("queues/%2F/waiting/delayed")).toEqual({ messages: 0, next: [], scanned: 0, complete: true });
  const now = Date.now();
  for (const exchange of ["later.eu", "other"]) {
    await channel.assertExchange(exchange, "x-delayed-message", { arguments: { "x-delayed-type": "topic" } });
    for (let hours = 25; hours > 0; hours--)
      channel.publish(exchange, `in.${hours}`, Buffer.from("abc"), { headers: { "x-delay": hours * 3_600_000 } });
  }
  await channel.waitForConfirms();
  const connection = connectRhea();
  const sender = connection.open_sender("/queues/waiting");
  await once(sender, "sendable");
  sender.send({ body: "x", message_annotations: { "x-opt-delivery-delay": 3_600_000 } });
  await once(sender, "accepted");
  connection.close();
  const report = await http.get("exchanges/%2F/later.eu/delayed");
  expect(report).toMatchObject({ messages: 25, scanned: 51, complete: true });
  expect(report.next).toMatchObject(
    Array.from({ length: 20 }, (_, at) => ({ routing_key: `in.${at + 1}`, payload_bytes: 3 })),
  );
  expect(report.next[0].due_at).toBeGreaterThanOrEqual(now + 3_600_000);
  expect(await http.get("exchanges/%2F/later.eu/delayed?limit=5")).toMatchObject({ messages: 5, complete: false });
  expect(await http.get("queues/%2F/waiting/delayed")).toMatchObject({ messages: 1 });
  const user = await userWith("other", "^other$", "^$");
  const status = async (path: string): Promise<number> => (await user.ask("GET", `${path}/delayed`)).status;
  const paths = ["exchanges/%2F/other", "exchanges/%2F/later.eu", "exchanges/%2F/amq.default", "queues/%2F/waiting"];
  expect(await Promise.all(paths.map(status))).toEqual([200, 403, 403, 403]);
});

it("counts the unacknowledged messages of each consumer, in both protocols", async () => {
  const channel = await site.connection.createConfirmChannel();
  await channel.assertQueue("held");
  for (let n = 0; n < 9; n++) channel.sendToQueue("held", Buffer.from("x"));
  for (const prefetch of [2, 3]) {
    await channel.prefetch(prefetch);
    await channel.consume("held", () => undefined);
  }
  const connection = connectRhea();
  connection.open_receiver({ source: "/queues/held", autoaccept: false, credit_window: 0 }).add_credit(4);
  await expect
    .poll(async () => (await site.http.get("queues/%2F/held")).consumer_details)
    .toMatchObject([2, 3, 4].map((count) => ({ messages_unacknowledged: count })));
  connection.close();
});

it("repairs a message behind more than 256 MiB, and leaves the others whole and in order", async () => {
  const { channel, http } = site;
  for (const queue of ["deep", "mended"]) await channel.assertQueue(queue);
  const bodyOf = (index: number): Buffer => Buffer.alloc(2 ** 20, index);
  for (let index = 0; index <= 260; index++) {
    channel.sendToQueue("deep", bodyOf(index), { messageId: `${index}` });
    await channel.waitForConfirms();
  }
  const [{ sequence }] = await http.get("queues/%2F/deep/peek?message_id=260&truncate=0");
  const { body } = await http.ask("POST", "queues/%2F/deep/repair", { sequence, payload: "fixed", to_queue: "mended" });
  expect(body).toMatchObject({ moved: 1 });
  expect(await payloads("queues/%2F/mended")).toEqual(["fixed"]);
  // The owner caches the first 32 MiB, and reads the others again.
  for (let index = 0; index < 40; index++) {
    const message = await channel.get("deep", { noAck: true });
    expect(message && [message.properties.messageId, message.content.equals(bodyOf(index))]).toEqual([
      `${index}`,
      true,
    ]);
  }
  expect(await channel.deleteQueue("deep")).toEqual({ messageCount: 220 });
});

it("applies the size limit to a new body, but not to one that is kept", async () => {
  const limit = { AMQP_MAX_MESSAGE_SIZE: "2000" };
  const { http, channel, gateway } = await startSite({ env: limit });
  const run = (env: object, ...args: string[]) =>
    start(args, { NATS_URL: gateway.natsUrl, ...env }, "x".repeat(2_001)).end;
  for (const queue of ["parked", "work"]) await channel.assertQueue(queue);
  await run({}, "publish", "", "parked");
  const [{ sequence }] = await http.get("queues/%2F/parked/peek");
  const edit = (fields: object) =>
    http.ask("POST", "queues/%2F/parked/repair", { sequence, to_queue: "work", ...fields });
  const reason = "message size 2001 is larger than the maximum (2000)";
  expect(await edit({ payload: "y".repeat(2_001) })).toMatchObject({ status: 400, body: { reason } });
  const command = ["queue", "repair", "parked", "--sequence", `${sequence}`, "--to", "work", "--body-file", "-"];
  expect((await run(limit, ...command)).err).toContain(reason);
  expect((await edit({ properties: { type: "fixed" } })).body).toMatchObject({ moved: 1 });
});

it("names the virtual host that refuses a line of publish --json, or a shovel", async () => {
  const { http, gateway } = await startSite({ args: ["--profile", "rabbitmq"] });
  await http.ask("PUT", "vhosts/shop");
  await http.ask("PUT", "exchanges/shop/inner", { type: "direct", internal: true });
  await http.ask("PUT", "queues/shop/source", {});
  const message = { payload: "x", payload_encoding: "string", properties: {} };
  const command = ["publish", "inner", "key", "--json", "--vhost", "shop"];
  const { err } = await start(command, { NATS_URL: gateway.natsUrl }, JSON.stringify(message)).end;
  const reason = "internal exchange 'inner' in vhost 'shop'";
  expect.soft(err).toContain(reason);
  await http.ask("POST", "exchanges/shop/amq.default/publish", { ...message, routing_key: "source" });
  const value = {
    "src-uri": "amqp:///shop",
    "src-queue": "source",
    "dest-uri": "amqp:///shop",
    "dest-exchange": "inner",
  };
  await http.ask("PUT", "parameters/shovel/shop/blocked", { value });
  await expect.poll(async () => JSON.stringify(await http.get("shovels/shop"))).toContain(reason);
});
