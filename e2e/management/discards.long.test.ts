// Provokes each way of discarding a message, and each way of returning one, through two gateways in the virtual host
// `shop`.
import { setTimeout as sleep } from "node:timers/promises";
import type { ServiceBusClient } from "@azure/service-bus";
import { connect as connectNats } from "@nats-io/transport-node";
import type { ConfirmChannel, GetMessage, Options } from "amqplib";
import { afterAll, beforeAll, expect, it } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { freePort } from "../harness/free-ports.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { start } from "../harness/gateways/command.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { scrape } from "../harness/gateways/ops.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { consumerOf } from "../harness/rhea/jms.ts";
import { connectTo, openReceiver, openSender } from "../harness/rhea/links.ts";
import { connect, connectionString, receiveOne } from "../harness/servicebus/namespace.ts";

const QUORUM = { "x-queue-type": "quorum" };
const LOGIN_10 = { username: "admin", password: "secret", hostname: "vhost:shop" };
const BODY = Buffer.from("confidential");
const POLL = { interval: 100 };

let gateways: readonly [BootedGateway, BootedGateway];
let opsPorts: readonly [number, number];
let http: Http;
let natsUrl: string;

beforeAll(async () => {
  natsUrl = (await startNats()).url;
  const env = {
    AMQP_SERVICEBUS_EXCHANGES: "bulky",
    ...{ NATS_URL: natsUrl, AMQP_PROFILE: "rabbitmq", AMQP_USER: "admin:secret", AMQP_VHOSTS: "shop" },
    ...{ AMQP_SERVICEBUS_ADMIN_PORT: "none", AMQP_SERVICEBUS_EMULATOR_KEY: "always" },
  };
  const boot = (opsPort: number): Promise<BootedGateway> =>
    bootGateway({ env, args: ["--servicebus", "--management-port", "0", "--ops-port", `${opsPort}`] });
  opsPorts = [await freePort(), await freePort()];
  gateways = [await boot(opsPorts[0]), await boot(opsPorts[1])];
  http = new Http(managementUrl(gateways[1]), "admin:secret");
  await http.ask("PUT", "permissions/shop/admin", { configure: ".*", write: ".*", read: ".*" });
  await http.ask("PUT", "queues/shop/dead", {});
  await http.ask("PUT", "queues/shop/full", { arguments: { "x-max-length": 0, "x-overflow": "reject-publish" } });
  await http.ask("PUT", "servicebus/parked", {});
  await http.ask("PUT", "servicebus/ordered", { properties: { RequiresSession: true } });
});

afterAll(releaseAll);

async function open({ port }: BootedGateway): Promise<ConfirmChannel> {
  return await channelOf(await login(port, { user: "admin", password: "secret", vhost: "shop" }));
}

/** Also resolves after a nack. */
function publish(channel: ConfirmChannel, exchange: string, key: string, options: Options.Publish): Promise<unknown> {
  return new Promise((resolve) => channel.publish(exchange, key, BODY, options, resolve));
}

/** The sum of the per-object series with that text, over both gateways. */
async function metric(part: string): Promise<number> {
  const scraped = await Promise.all(opsPorts.map((port) => scrape(port, "/per-object")));
  const samples = scraped
    .flatMap((each) => [...each])
    .filter(([name]) => /^amqp_\w+(discarded|dropped)_total/.test(name));
  return samples.reduce((sum, [name, value]) => sum + (name.includes(part) ? value : 0), 0);
}

async function countsOf(path: string): Promise<object> {
  const { discards, dead_lettered } = await http.get(path);
  return { discards, dead_lettered };
}

const twice = (reason: string, outcome: string): object => ({
  [outcome === "dead_lettered" ? outcome : "discards"]: { [reason]: 2 },
});

type Act = (channel: ConfirmChannel, queue: string) => Promise<unknown>;
const take = (channel: ConfirmChannel, queue: string): Promise<GetMessage> => until(() => channel.get(queue));
const reject: Act = async (channel, queue) => channel.reject(await take(channel, queue), false);
const requeue: Act = async (channel, queue) => channel.reject(await take(channel, queue), true);
const to = (key: string, exchange = ""): object => ({
  "x-dead-letter-exchange": exchange,
  "x-dead-letter-routing-key": key,
});

it.each<[queue: string, reason: string, outcome: string, args: object, act?: Act]>([
  ["ttl", "expired", "dropped", { "x-message-ttl": 1 }],
  ["ttl.quorum", "expired", "dead_lettered", { ...QUORUM, "x-message-ttl": 1, ...to("dead") }],
  ["length", "maxlen", "dropped", { "x-max-length": 0 }],
  ["bytes", "maxlen", "dropped", { ...QUORUM, "x-max-length-bytes": 1 }],
  ["priority", "maxlen", "dead_lettered", { "x-max-length": 0, "x-max-priority": 5, ...to("dead") }],
  ["refusing", "queue_full", "dropped", { "x-max-length": 0, "x-overflow": "reject-publish" }],
  ["refusing.dlx", "maxlen", "dead_lettered", { "x-max-length": 0, "x-overflow": "reject-publish-dlx", ...to("dead") }],
  ["reject", "rejected", "dropped", {}, reject],
  ["limit", "delivery_limit", "dropped", { ...QUORUM, "x-delivery-limit": 0 }, requeue],
  ["limit.dlx", "delivery_limit", "dead_lettered", { ...QUORUM, "x-delivery-limit": 0, ...to("dead") }, requeue],
  ["no.exchange", "rejected", "dead_letter_exchange_missing", to("dead", "missing"), reject],
  ["no.binding", "rejected", "dead_letter_unroutable", to("dead", "amq.direct"), reject],
  ["no.room", "rejected", "dead_letter_refused", to("full"), reject],
  ["cycle", "expired", "dead_letter_cycle", { "x-message-ttl": 1, ...to("cycle") }],
  ["operator", "removed", "dropped", {}, (_, queue) => http.ask("POST", `queues/shop/${queue}/discard`, {})],
  ["purge", "purged", "dropped", {}, (channel, queue) => channel.purgeQueue(queue)],
])("the queue %s counts and lists each message once: %s, %s", async (queue, reason, outcome, args, act = undefined) => {
  for (const [index, gateway] of gateways.entries()) {
    const channel = await open(gateway);
    await channel.assertQueue(queue, { arguments: args });
    await publish(channel, "", queue, { messageId: `${queue}-${index}`, priority: index });
    await act?.(channel, queue);
    await expect.poll(() => http.get(`discards/shop?queue=${queue}`), POLL).toHaveLength(index + 1);
  }
  expect(await countsOf(`queues/shop/${queue}`)).toEqual(twice(reason, outcome));
  expect(await metric(`vhost="shop",queue="${queue}",reason="${reason}",outcome="${outcome}"`)).toBe(2);
  if (reason !== "purged")
    expect(await http.get(`discards?message_id=${queue}-0`)).toMatchObject([
      { vhost: "shop", kind: "queue", name: queue, reason, outcome, exchange: "", routing_key: queue },
    ]);
});

it("counts a burst exactly under RabbitMQ's metric, while its queue changes its owner", async () => {
  const series =
    'rabbitmq_global_messages_dead_lettered_rejected_total{queue_type="rabbit_quorum_queue",dead_letter_strategy="disabled"}';
  // Both gateways run in this process, and share its totals.
  const total = async (): Promise<number> => (await scrape(opsPorts[0])).get(series) ?? Number.NaN;
  const [before, first, second] = [await total(), await open(gateways[0]), await open(gateways[1])];
  await first.assertQueue("burst", { arguments: QUORUM });
  await first.checkQueue("burst");
  await second.consume("burst", (message) => message && second.reject(message, false));
  const {
    consumer_details: [
      {
        channel_details: { node },
      },
    ],
  } = await http.get("queues/shop/burst");
  let count = 0;
  do await Promise.all(Array.from({ length: 20 }, () => publish(first, "", "burst", { messageId: `${count++}` })));
  while ((await sleep(50, await http.get("queues/shop/burst"))).owner_gateway !== node);
  await expect
    .poll(() => http.get("queues/shop/burst"), POLL)
    .toMatchObject({ messages: 0, discards: { rejected: count } });
  expect((await total()) - before).toBe(count);
});

it("lists a deleted and an expired queue, and starts a new queue of that name at zero", async () => {
  const channel = await open(gateways[1]);
  await channel.assertQueue("gone", { maxLength: 2 });
  for (let count = 0; count < 3; count++) await publish(channel, "", "gone", {});
  await channel.deleteQueue("gone");
  await channel.assertQueue("gone");
  expect(await countsOf("queues/shop/gone")).toEqual({});
  await channel.assertQueue("empty", { expires: 1 });
  await channel.assertQueue("unused", { expires: 3_000 });
  await publish(channel, "", "unused", {});
  await expect
    .poll(() => http.get("discards/shop?reason=deleted"), POLL)
    .toMatchObject([
      { name: "unused", messages: 1 },
      { name: "gone", messages: 2 },
    ]);
});

it("counts unroutable messages for their exchange and channel, and names their publishers", async () => {
  const channel = await open(gateways[0]);
  await channel.assertExchange("parcels", "topic");
  await channel.bindQueue("dead", "parcels", "right");
  await publish(channel, "parcels", "right", {});
  await publish(channel, "parcels", "wrong", { messageId: "plain", correlationId: "order-1042" });
  await publish(channel, "parcels", "wrong", { messageId: "copied", CC: ["other"] });
  await publish(channel, "parcels", "wrong", { messageId: "returned", mandatory: true });
  const connection = await connectTo(gateways[1].port, LOGIN_10);
  (await openSender(connection, { target: "/exchanges/parcels/wrong", snd_settle_mode: 1 })).send({
    message_id: 7,
    body: "m",
  });
  await expect
    .poll(() => http.get("discards/shop?exchange=parcels&search=wro"), POLL)
    .toMatchObject(
      ["7", "copied", "plain"].map((id) => ({ message_id: id, reason: "unroutable", publisher: { user: "admin" } })),
    );
  expect(await http.get("discards/shop?search=order-1042")).toMatchObject([
    { message_id: "plain", correlation_id: "order-1042" },
  ]);
  expect((await http.get("exchanges/shop/parcels")).message_stats).toMatchObject({
    publish_in: 5,
    publish_out: 1,
    drop_unroutable: 3,
    return_unroutable: 1,
  });
  expect(await http.get("channels?sort=message_stats.publish")).toMatchObject([
    { message_stats: { drop_unroutable: 1 } },
    { message_stats: { drop_unroutable: 2, return_unroutable: 1 } },
  ]);
  expect(await metric('exchange="parcels"')).toBe(3);
});

it.each<[id: string, reason: string, act: (channel: ConfirmChannel, options: Options.Publish) => Promise<unknown>]>([
  [
    "delayed",
    "unroutable",
    async (channel, options) => {
      await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "direct" } });
      await publish(channel, "later", "nobody", { ...options, headers: { "x-delay": 1 } });
    },
  ],
  ["reply", "unroutable", (channel, options) => publish(channel, "", "amq.rabbitmq.reply-to.nobody", options)],
  [
    "shovelled",
    "unroutable",
    async (channel, options) => {
      await channel.assertQueue("source");
      await publish(channel, "", "source", options);
      const value = {
        "src-uri": "amqp:///shop",
        "src-queue": "source",
        "dest-uri": "amqp:///shop",
        "dest-exchange": "amq.fanout",
      };
      await http.ask("PUT", "parameters/shovel/shop/nowhere", { value });
    },
  ],
  [
    "unselected",
    "filtered",
    async (channel, options) => {
      await openReceiver(
        await connectTo(gateways[0].port, LOGIN_10),
        consumerOf("/exchanges/amq.topic/news", "topic", "region = 'eu'"),
      );
      await publish(channel, "amq.topic", "news", options);
    },
  ],
])("lists the %s message that nobody takes as %s", async (messageId, reason, act) => {
  await act(await open(gateways[1]), { messageId });
  await expect.poll(() => http.get(`discards?message_id=${messageId}`), POLL).toMatchObject([{ reason }]);
});

it("shows a user only the discards that it may read, even behind newer ones, and no body", async () => {
  await http.ask("PUT", "users/clerk", { password: "secret", tags: "monitoring" });
  await http.ask("PUT", "permissions/shop/clerk", { configure: "", write: "", read: "^(own|amq.topic)$" });
  await http.ask("PUT", "permissions/%2F/clerk", { configure: "", write: "", read: ".*" });
  await http.ask("PUT", "topic-permissions/shop/clerk", { exchange: "amq.topic", write: "", read: "^public" });
  const channel = await open(gateways[0]);
  await channel.assertQueue("own", { maxLength: 0, overflow: "reject-publish" });
  for (const key of ["own", "full"]) await publish(channel, "", key, {});
  for (const key of ["public", "private"]) await publish(channel, "amq.topic", key, {});
  await publish(channel, "amq.direct", "public", {});
  await http.ask("PUT", "servicebus/unheard", { kind: "topic" });
  await http.ask("POST", "servicebus/unheard/send", { payload: "m" });
  expect(await http.get("discards?count=1")).toMatchObject([{ name: "unheard" }]);
  expect(await new Http(http.url, "clerk:secret").get("discards?count=2")).toMatchObject([
    { name: "amq.topic", routing_key: "public" },
    { name: "own" },
  ]);
  expect(JSON.stringify(await http.get("discards?count=1000"))).not.toContain(`${BODY}`);
  for (const query of ["queue=a&exchange=b", "reason=lost", "key=a", "count=0"])
    expect((await http.ask("GET", `discards?${query}`)).status, query).toBe(400);
});

type EntityAct = (client: ServiceBusClient, entity: string, messageId: string) => Promise<unknown>;
const settle =
  (how: "abandonMessage" | "deadLetterMessage"): EntityAct =>
  async (client, entity) => {
    const receiver = client.createReceiver(entity);
    await receiver[how](await receiveOne(receiver));
    await receiver.close();
  };

it.each<[entity: string, reason: string, outcome: string, description: object, act?: EntityAct]>([
  ["Topic", "unroutable", "dropped", { kind: "topic" }],
  [
    "Once",
    "duplicate",
    "dropped",
    { properties: { RequiresDuplicateDetection: true } },
    (client, entity, messageId) =>
      client.createSender(entity).sendMessages({ messageId, subject: "label", body: "again" }),
  ],
  ["Rejected", "rejected", "dead_lettered", {}, settle("deadLetterMessage")],
  ["Limit", "delivery_limit", "dead_lettered", { properties: { MaxDeliveryCount: 1 } }, settle("abandonMessage")],
  ["Forwarding", "undeliverable", "dead_lettered", { properties: { ForwardTo: "ordered" } }],
  ["Operator", "removed", "dropped", {}, (_, entity) => http.ask("POST", `servicebus/${entity}/discard`, {})],
])(
  "the entity %s counts and lists each message once: %s, %s",
  async (entity, reason, outcome, description, act = undefined) => {
    await http.ask("PUT", `servicebus/${entity}`, description);
    for (const [index, { port }] of gateways.entries()) {
      const [client, messageId] = [connect(connectionString(port)), `${entity}-${index}`];
      await client.createSender(entity).sendMessages({ messageId, subject: "label", body: "m" });
      await act?.(client, entity, messageId);
    }
    expect(await countsOf(`servicebus/${entity}`)).toEqual(twice(reason, outcome));
    expect(await metric(`entity="${entity}",reason="${reason}"`)).toBe(2);
    expect(await http.get(`discards?message_id=${entity}-0`)).toMatchObject([
      { kind: "entity", name: entity, reason, outcome, routing_key: "label" },
    ]);
    await http.ask("DELETE", `servicebus/${entity}`);
    expect(await http.get(`discards?entity=${entity}&count=1`)).toMatchObject([{ reason: "deleted" }]);
    expect(await metric(`entity="${entity}"`)).toBe(0);
  },
);

it.each(["exclusive", "autoDelete"])("lists an %s queue only if it ends with messages", async (flag) => {
  const connection = await login(gateways[1].port, { user: "admin", password: "secret", vhost: "shop" });
  const channel = await channelOf(connection);
  await channel.assertQueue(`${flag}.empty`, { [flag]: true });
  await channel.consume(`${flag}.empty`, () => {});
  await channel.assertQueue(flag, { [flag]: true });
  await channel.prefetch(1);
  for (let count = 0; count < 3; count++) await publish(channel, "", flag, {});
  await new Promise((resolve) => channel.consume(flag, resolve));
  await connection.close();
  await expect.poll(() => http.get(`discards/shop?queue=${flag}`), POLL).toMatchObject([{ reason: "deleted" }]);
  expect(await http.get(`discards/shop?queue=${flag}.empty`)).toEqual([]);
});

it("counts expired and scheduled Service Bus messages once, although both gateways look for them", async () => {
  const client = connect(connectionString(gateways[0].port));
  const path = (name: string): string => `servicebus/brief%2FSubscriptions%2F${name}`;
  for (const topic of ["brief", "due"]) await http.ask("PUT", `servicebus/${topic}`, { kind: "topic" });
  await http.ask("PUT", path("drops"), {});
  await http.ask("PUT", path("keeps"), { properties: { DeadLetteringOnMessageExpiration: true } });
  await client.createSender("brief").sendMessages(Array.from({ length: 60 }, (_, body) => ({ body, timeToLive: 1 })));
  await client.createSender("due").scheduleMessages({ body: "m" }, new Date(Date.now() + 500));
  await expect
    .poll(() => Promise.all([path("drops"), path("keeps"), "servicebus/due"].map((each) => http.get(each))), {
      interval: 500,
    })
    .toMatchObject([
      { active: 0, discards: { expired: 60 } },
      { active: 0, dead_lettered: { expired: 60 } },
      { discards: { unroutable: 1 } },
    ]);
});

it("counts a native message that is too large for the topic of its exchange", async () => {
  await http.ask("PUT", "exchanges/%2F/bulky", { type: "topic", durable: true });
  await http.ask("PUT", "servicebus/bulky", { kind: "topic" });
  const native = await connectNats({ servers: natsUrl });
  // The topic takes the exchange's messages only once the gateways have bound it.
  await until(async () => {
    await native.request("amqp.bulky.key", "m");
    return (await http.get("servicebus/bulky")).discards !== undefined;
  });
  await native.request("amqp.bulky.key", Buffer.alloc((native.info?.max_payload ?? 0) - 100));
  await native.close();
  await expect.poll(() => http.get("servicebus/bulky"), POLL).toMatchObject({ discards: { too_large: 1 } });
});

it("counts the messages of an emptied namespace, and lists the subscriptions of a deleted topic", async () => {
  const subscription = "wiped%2FSubscriptions%2Fall";
  await http.ask("PUT", "servicebus/wiped", { kind: "topic" });
  await http.ask("PUT", `servicebus/${subscription}`, {});
  for (const { port } of gateways) {
    await connect(connectionString(port)).createSender("wiped").sendMessages({ body: "m" });
    const response = await fetch(`http://127.0.0.1:${port}/$messages`, { method: "DELETE" });
    expect(response.ok, await response.text()).toBe(true);
  }
  expect(await countsOf(`servicebus/${subscription}`)).toEqual(twice("purged", "dropped"));
  await http.ask("DELETE", "servicebus/wiped");
  expect(await http.get(`discards?entity=${subscription}&count=1`)).toMatchObject([{ reason: "deleted" }]);
});

it("counts how each delivery came back, which decides a loop's remedy", async () => {
  const channel = await open(gateways[0]);
  await channel.assertQueue("returned", { arguments: QUORUM });
  await publish(channel, "", "returned", {});
  channel.nack(await take(channel, "returned"));
  await requeue(channel, "returned");
  await take(channel, "returned");
  await channel.close();
  const { receiver, messages } = await openReceiver(await connectTo(gateways[1].port, LOGIN_10), {
    source: "/queues/returned",
    autoaccept: false,
  });
  await until(() => messages.length > 0);
  receiver.close();
  await (await open(gateways[1])).consume("returned", () => undefined, { arguments: { "x-consumer-timeout": 1 } });

  await http.ask("PUT", "servicebus/session", { properties: { RequiresSession: true } });
  const client = connect(connectionString(gateways[0].port));
  await client.createSender("session").sendMessages({ sessionId: "a", body: "m" });
  const session = await client.acceptSession("session", "a", { maxAutoLockRenewalDurationInMs: 0 });
  await session.abandonMessage(await receiveOne(session));
  const { sequenceNumber = [] } = await receiveOne(session);
  await http.ask("PUT", "servicebus/session", { properties: { LockDuration: "PT1S" } });
  await session.renewSessionLock();
  const returns = (): Promise<unknown> =>
    Promise.all(["queues/shop/returned", "servicebus/session"].map(async (path) => (await http.get(path)).returns));
  await expect.poll(returns, POLL).toEqual([
    { released: 1, failed: 1, closed: 1, detached: 1, timeout: 1 },
    { abandoned: 1, session_lock_expired: 1 },
  ]);
  await expect(client.createReceiver("parked").receiveDeferredMessages(sequenceNumber)).rejects.toThrow();
  expect((await http.get("overview")).refusals).toEqual(
    expect.arrayContaining(
      ["session-lock-lost", "message-not-found"].map((name) =>
        expect.objectContaining({ name: `com.microsoft:${name}` }),
      ),
    ),
  );
});

/** Moves the one looping message while its consumer runs. */
async function moveLooping(path: string, target: string): Promise<void> {
  const peek = (): ReturnType<Http["get"]> => http.get(`${path}/peek?looping=true`);
  const [{ sequence, returns, properties }, ...others] = await until(async () => {
    const found = await peek();
    return found.length > 0 && found;
  });
  expect([properties.message_id, returns >= 2, others]).toEqual(["bad", true, []]);
  const body = { looping: true, to_queue: target };
  expect((await http.ask("POST", `${path}/move`, body)).status).toBe(400);
  for (const moved of [1, 0])
    expect((await http.ask("POST", `${path}/move`, { ...body, sequences: [sequence] })).body).toMatchObject({ moved });
  expect(await peek()).toEqual([]);
}

it.each([
  ["classic", "0-9-1", 0],
  ["quorum", "0-9-1", 1],
  ["classic", "1.0", 1],
  ["quorum", "1.0", 0],
] as const)(
  "moves the looping message of a %s queue away from an AMQP %s consumer on gateway %i",
  async (type, protocol, index) => {
    const [queue, channel, done] = [`loop.${type}.${protocol}`, await open(gateways[index]), [] as unknown[]];
    for (const name of [queue, `${queue}.parked`])
      await channel.assertQueue(name, { arguments: { "x-queue-type": type } });
    for (const messageId of ["bad", "good"]) await publish(channel, "", queue, { messageId });
    const accepts = (id: unknown): boolean => id !== "bad" && done.push(id) > 0;
    if (protocol === "0-9-1") {
      await channel.prefetch(1);
      await channel.consume(
        queue,
        (message) => message && channel[accepts(message.properties.messageId) ? "ack" : "nack"](message),
      );
    } else
      (await connectTo(gateways[index].port, LOGIN_10))
        .open_receiver({ source: `/queues/${queue}`, autoaccept: false, credit_window: 1 })
        .on("message", ({ message, delivery }) => delivery[accepts(message.message_id) ? "accept" : "release"]());
    await moveLooping(`queues/shop/${queue}`, `${queue}.parked`);
    await expect.poll(() => http.get(`queues/shop/${queue}`), POLL).toMatchObject({ messages: 0 });
    expect(done).toEqual(["good"]);
    expect(await http.get(`queues/shop/${queue}.parked/peek`)).toMatchObject([{ payload: `${BODY}` }]);
  },
);

it("moves the looping message of a Service Bus queue away from its receiver", async () => {
  await http.ask("PUT", "servicebus/loop", { properties: { MaxDeliveryCount: 2_000 } });
  const client = connect(connectionString(gateways[0].port));
  await client.createSender("loop").sendMessages(["bad", "good"].map((messageId) => ({ messageId, body: "m" })));
  client.createReceiver("loop").subscribe({
    processMessage: async ({ messageId }) => {
      if (messageId === "bad") throw new Error("cannot be processed");
    },
    processError: async () => undefined,
  });
  await moveLooping("servicebus/loop", "parked");
  await expect.poll(() => http.get("servicebus/loop"), POLL).toMatchObject({ active: 0, dead_letters: 0 });
  expect(await http.get("servicebus/parked")).toMatchObject({ active: 1 });
});

it("the command says when it has left matches out", async () => {
  const channel = await open(gateways[0]);
  for (const messageId of ["cut-1", "cut-2", "cut-3"]) await publish(channel, "", "nowhere", { messageId });
  const list = (count: string) =>
    start(["discards", "cut-", "--vhost", "shop", "-n", count], { NATS_URL: natsUrl }).end;
  const { out, err } = await list("2");
  expect(out.match(/cut-\d/g)).toEqual(["cut-3", "cut-2"]);
  expect(err).toContain("raise --count");
  expect((await list("3")).err).toBe("");
});
