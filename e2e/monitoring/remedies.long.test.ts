// Causes each trouble among innocent queues in the virtual host `shop`, and applies the printed remedy to the objects
// that it names. The first gateway leads and judges. Clients and the operator use the second one.

import { setTimeout as sleep } from "node:timers/promises";
import { AckPolicy, jetstreamManager } from "@nats-io/jetstream";
import { connect as connectNats } from "@nats-io/transport-node";
import { type ConfirmChannel, type ConsumeMessage, connect } from "amqplib";
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { freePort } from "../harness/free-ports.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { scrape } from "../harness/gateways/ops.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { connectTo, openReceiver } from "../harness/rhea/links.ts";
import { connect as connectBus, connectionString, entityFile } from "../harness/servicebus/namespace.ts";
import { burst } from "../harness/sites/site.ts";

interface Trouble {
  readonly kind: string;
  readonly text: string;
  readonly remedy: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly connection?: { readonly peer: string };
}

const INNOCENT = { "innocent.oldest": 1, "innocent.longest": 200 };
const ALL = { configure: ".*", write: ".*", read: ".*" };
const QUORUM = { arguments: { "x-queue-type": "quorum" } };
const LARGE = 200_000;
const POLL = { interval: 250 };

let leader: BootedGateway;
let gateway: BootedGateway;
let http: Http;
let opsPort: number;

beforeAll(async () => {
  const env = {
    ...{ NATS_URL: (await startNats()).url, AMQP_PROFILE: "rabbitmq", AMQP_USER: "admin:secret", AMQP_VHOSTS: "shop" },
    ...{ AMQP_STREAM_MAX_BYTES: "8MiB", AMQP_QUEUE_TROUBLE_AFTER: "2", AMQP_SERVICEBUS_ADMIN_PORT: "none" },
    AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "jobs" }, { Name: "innocent" }]),
    AMQP_SERVICEBUS_EMULATOR_KEY: "always",
    AMQP_MAX_REPLICATED_QUEUES: "12",
  };
  const args = ["--management-port", "0"];
  // A gateway that saw the innocent queues fill over two readings would report them for five minutes.
  const earlier = await bootGateway({ env, args });
  http = new Http(managementUrl(earlier), "admin:secret");
  await http.ask("PUT", "permissions/shop/admin", ALL);
  await http.ask("POST", "servicebus/innocent/send", { payload: "kept", payload_encoding: "string" });
  const channel = await channelOf(await login(earlier.port, { user: "admin", password: "secret", vhost: "shop" }));
  for (const [queue, count] of Object.entries(INNOCENT)) {
    await channel.assertQueue(queue, queue === "innocent.oldest" ? QUORUM : {});
    await burst(channel, queue, count, 10);
  }
  await earlier.stop();
  opsPort = await freePort();
  leader = await bootGateway({ env, args: [...args, "--ops-port", `${opsPort}`] });
  gateway = await bootGateway({ env, args });
  http = new Http(managementUrl(gateway), "admin:secret");
});

afterEach(async () => {
  for (const [queue, messages] of Object.entries(INNOCENT))
    expect(await http.get(`queues/shop/${queue}`)).toMatchObject({ messages });
  expect(await http.get("servicebus/innocent")).toMatchObject({ active: 1 });
});

afterAll(releaseAll);

async function open(name: string): Promise<ConfirmChannel> {
  const connection = await connect(`amqp://admin:secret@127.0.0.1:${gateway.port}/shop`, {
    clientProperties: { connection_name: name },
    noDelay: true,
  });
  onTestFinished(() => connection.close().catch(() => undefined));
  return await channelOf(connection.on("error", () => undefined));
}

/** Declares queues for this test, and returns their publisher. */
async function declare(queues: Readonly<Record<string, object>>): Promise<ConfirmChannel> {
  const channel = await open("importer");
  for (const [queue, options] of Object.entries(queues)) {
    await channel.assertQueue(queue, options);
    onTestFinished(async () => void (await http.ask("DELETE", `queues/shop/${queue}`)));
  }
  return channel;
}

type Handler = (channel: ConfirmChannel, message: ConsumeMessage) => unknown;

async function work(
  name: string,
  queue: string,
  handle: Handler = (channel, message) => channel.ack(message),
  prefetch = 10,
): Promise<void> {
  const channel = await open(name);
  await channel.prefetch(prefetch);
  // The channel may have closed during the work.
  await channel.consume(queue, (message) => (async () => message && handle(channel, message))().catch(() => undefined));
}

/** Repeats the step until the returned function is called, or the test ends. */
function repeat(step: () => Promise<unknown>): () => Promise<void> {
  let isRunning = true;
  const running = (async () => {
    for (; isRunning; await sleep(100)) await step();
  })();
  const stop = (): Promise<void> => {
    isRunning = false;
    return running;
  };
  onTestFinished(stop);
  return stop;
}

const troubles = async (): Promise<readonly Trouble[]> => (await http.get("status")).troubles;
const ended = (): Promise<void> => expect.poll(troubles, POLL).toEqual([]);

/**
 * Waits until there is one trouble of that kind, and none names an innocent queue or client. An idle queue must not be
 * named meanwhile either. A healthy worker may be, because a busy machine can stop it for the two seconds that make it
 * a hung one.
 */
function reported(kind: string, printed: RegExp): Promise<Trouble> {
  return until(async () => {
    await sleep(POLL.interval);
    const all = await troubles();
    expect(JSON.stringify(all)).not.toMatch(/innocent\.(oldest|longest)|entity innocent/);
    if (/innocent|\d other/.test(JSON.stringify(all))) return false;
    const [found, ...more] = all.filter((each) => each.kind === kind);
    return more.length === 0 && printed.test(`${found?.text}: ${found?.remedy}`) && (found ?? false);
  });
}

async function closeConnectionOf({ connection }: Trouble): Promise<void> {
  const [{ name }] = (await http.get(`connections?page=1&name=${connection?.peer}%20`)).items;
  await http.ask("DELETE", `connections/${encodeURIComponent(name)}`);
}

it("a queue that fills without a consumer: starting one ends it", async () => {
  const channel = await declare({ orphan: {} });
  repeat(() => burst(channel, "orphan", 1, 10));
  const { labels } = await reported("consumers-missing", /^queue orphan in vhost shop .*: start the consumer/);
  await work("worker", `${labels.queue}`);
  await ended();
});

it.each<[string, (queue: string) => Promise<unknown>]>([
  ["consume", (queue) => work("billing", queue, () => undefined, 1)],
  ["get", async (queue) => (await open("billing")).get(queue)],
  [
    "link",
    async (queue) => {
      const login = { username: "admin", password: "secret", hostname: "vhost:shop", container_id: "billing" };
      const connection = (await connectTo(gateway.port, login)).on("connection_error", () => undefined);
      const { receiver } = await openReceiver(connection, {
        source: `/queues/${queue}`,
        autoaccept: false,
        credit_window: 0,
      });
      receiver.add_credit(1);
    },
  ],
])("a hung worker beside a healthy one (%s): closing its connection ends it", async (queue, hang) => {
  const channel = await declare({ [queue]: {} });
  await burst(channel, queue, 1, 5_000);
  await hang(queue);
  await expect.poll(() => http.get(`queues/shop/${queue}`)).toMatchObject({ messages_unacknowledged: 1 });
  const sizes = new Set<number>();
  await work("innocent-worker", queue, (channel, message) => [sizes.add(message.content.length), channel.ack(message)]);
  repeat(() => burst(channel, queue, 1, 10));
  const trouble = await reported(
    "consumers-stuck",
    /1 unacknowledged message that client billing .*close its connection/,
  );
  expect(trouble.labels).toEqual({ vhost: "shop", queue, client: "billing" });
  await expect
    .poll(() => http.get(`queues/shop/${queue}`))
    .toMatchObject({
      message_bytes_unacknowledged: 5_000,
      holders: [{ client: "billing", messages: 1, oldest: [{ routing_key: queue, payload_bytes: 5_000 }] }],
    });
  await closeConnectionOf(trouble);
  await ended();
  await expect.poll(() => sizes).toContain(5_000);
});

it("shows held messages only to those who may see the connection, and their keys only to readers", async () => {
  const channel = await declare({ secret: {} });
  await burst(channel, "secret", 1, 10);
  await channel.get("secret");
  const seen = [];
  for (const tags of ["management", "monitoring"]) {
    await http.ask("PUT", `users/${tags}`, { password: "p", tags });
    await http.ask("PUT", `permissions/shop/${tags}`, { ...ALL, read: "^$" });
    seen.push((await new Http(http.url, `${tags}:p`).get("queues/shop/secret")).holders);
  }
  expect(seen).toMatchObject([[], [{ client: "importer" }]]);
  expect(JSON.stringify(seen)).not.toContain("routing_key");
});

it("a backlog that outgrows its consumer: the rates show the publisher, and another consumer ends it", async () => {
  const channel = await declare({ slow: {} });
  await work("worker", "slow", async (channel, message) => channel.ack(await sleep(200, message)), 1);
  repeat(() => burst(channel, "slow", 10, 100));
  const { labels } = await reported(
    "backlog-growing",
    /^queue slow in vhost shop .* will be full in about \d+ .*: add consumers/,
  );
  const onLeader = new Http(managementUrl(leader), "admin:secret");
  const busiest = (list: string, rate: string) =>
    expect.poll(async () => {
      const [first] = await onLeader.get(`${list}?sort=message_stats.${rate}_details.rate&sort_reverse=true`);
      return first.message_stats[`${rate}_details`].rate > 0 && first;
    }, POLL);
  for (const list of ["connections", "channels"]) {
    await busiest(list, "publish").toMatchObject({ user_provided_name: "importer" });
    await busiest(list, "ack").toMatchObject({ user_provided_name: "worker" });
    expect(await http.get(`${list}?page=1&name=IMPORT`)).toMatchObject({ filtered_count: 1 });
  }
  await busiest("exchanges", "publish_in").toMatchObject({ vhost: "shop", name: "" });
  await work("another", `${labels.queue}`);
  await ended();
});

it("a poison message: dead-lettering ends the loop, and moving it back ends the dead letters", async () => {
  const channel = await declare({ dead: {}, poison: { deadLetterExchange: "", deadLetterRoutingKey: "dead" } });
  let handle: Handler = (channel, message) => channel.nack(message);
  await work("mailer", "poison", async (channel, message) => handle(channel, await sleep(50, message)));
  await burst(channel, "poison", 1, 10);
  await reported(
    "redelivery-loop",
    /^The queue poison in vhost shop .* client mailer .*without a requeue. A classic queue has no delivery limit/,
  );
  handle = (channel, message) => channel.reject(message, false);
  const { labels } = await reported(
    "dead-letters-growing",
    /queue dead in vhost shop.*fix the consumer, and move them back/,
  );
  handle = (channel, message) => channel.ack(message);
  expect((await http.ask("POST", `queues/shop/${labels.queue}/move`, {})).body).toMatchObject({ moved: 1 });
  await ended();
});

it("a nack loop in a quorum queue: the printed command finds the message, and discarding it frees the others", async () => {
  const channel = await declare({ nacked: { arguments: { ...QUORUM.arguments, "x-delivery-limit": 3 } } });
  await work(
    "mailer",
    "nacked",
    async (channel, message) =>
      `${message.content}` === "bad" ? channel.nack(await sleep(50, message)) : channel.ack(message),
    1,
  );
  for (const body of ["bad", "good"]) channel.sendToQueue("nacked", Buffer.from(body));
  const { remedy } = await reported(
    "redelivery-loop",
    /with nack.* no delivery limit counts.*a dead-letter exchange and a retry delay\.$/,
  );
  const peek = /`amqp-gateway (.*?)`/.exec(remedy)?.[1]?.split(" ") ?? [];
  const run = async (args: readonly string[]): Promise<string> =>
    (await runCommand(args, { NATS_URL: gateway.natsUrl })).out;
  const [, sequence = ""] = /returns=\d+.*sequence=(\d+)\nbad\n$/.exec(await run(peek)) ?? [];
  expect(await run([...peek.with(1, "discard"), "--sequence", sequence])).toBe("discarded 1 of 1 messages\n");
  await ended();
  expect(await http.get("queues/shop/nacked")).toMatchObject({ messages: 0, discards: { removed: 1 } });
  expect(await run(["discards", "nacke", "--vhost", "shop"])).toMatch(/queue nacked +removed +dropped +1 /);
});

it("a reject loop in a quorum queue: a dead-letter exchange, and then a lower delivery limit, end it without a loss", async () => {
  const channel = await declare({
    spent: {},
    rejected: { arguments: { ...QUORUM.arguments, "x-delivery-limit": 100_000 } },
  });
  await work("mailer", "rejected", async (channel, message) => channel.reject(await sleep(50, message)));
  await burst(channel, "rejected", 1, 10);
  await reported("redelivery-loop", /rejects them.*give the queue a dead-letter exchange and a retry delay\.$/);
  const definition = { "dead-letter-exchange": "", "dead-letter-routing-key": "spent" };
  await http.ask("PUT", "policies/shop/limit", { pattern: "rejected", definition });
  const { labels } = await reported("redelivery-loop", /rejects them.*give the queue a lower delivery limit/);
  await http.ask("PUT", "policies/shop/limit", {
    pattern: labels.queue,
    definition: { ...definition, "delivery-limit": 3 },
  });
  await until(() => channel.get("spent", { noAck: true }));
  await ended();
});

it("a Service Bus handler that outlasts its locks: a longer LockDuration ends the loop without a dead letter", async () => {
  await http.ask("PUT", "servicebus/slow", { properties: { LockDuration: "PT1S", MaxDeliveryCount: 1_000 } });
  onTestFinished(async () => void (await http.ask("DELETE", "servicebus/slow")));
  const client = connectBus(connectionString(gateway.port));
  await client.createSender("slow").sendMessages(Array.from({ length: 5 }, (_, body) => ({ body })));
  client
    .createReceiver("slow", { maxAutoLockRenewalDurationInMs: 0 })
    .subscribe({ processMessage: () => sleep(1_500), processError: async () => undefined }, { maxConcurrentCalls: 20 });
  const { labels } = await reported("redelivery-loop", /Their locks expire.*: Raise the entity's LockDuration/);
  expect((await http.get("overview")).refusals).toContainEqual(
    expect.objectContaining({ name: "com.microsoft:message-lock-lost", text: expect.stringMatching(/^slow: /) }),
  );
  await http.ask("PUT", `servicebus/${labels.entity}`, { properties: { LockDuration: "PT1M" } });
  await ended();
  await expect.poll(() => http.get("servicebus/slow"), POLL).toMatchObject({ active: 0, dead_letters: 0 });
});

it("a misspelled routing key and a missing dead-letter exchange: the printed bindings end both warnings", async () => {
  const channel = await declare({
    parcels: { deadLetterExchange: "failed" },
    kept: {},
    "innocent.ttl": { messageTtl: 0 },
  });
  for (const exchange of ["events", "innocent.unheard"]) await channel.assertExchange(exchange, "topic");
  for (const key of ["invoice.paid", "parcel.created"]) await channel.bindQueue("parcels", "events", key);
  await work("streamReader", "parcels", (channel, message) => channel.reject(message, false));
  await work("archive", "kept");
  const other = await open("innocent.publisher");
  repeat(async () => {
    channel.publish("events", "parcels.created", Buffer.from("m"));
    other.publish("events", "parcel.created", Buffer.from("m"));
    other.publish("innocent.unheard", "any", Buffer.from("m"));
    other.sendToQueue("innocent.ttl", Buffer.from("m"));
  });
  const bind = async ({ remedy }: Trouble): Promise<void> => {
    const [, exchange = "", key = ""] = /bind a queue to (\S+) with the key "(.*?)"/.exec(remedy) ?? [];
    await channel.bindQueue("kept", exchange, key);
  };
  const unroutable = await reported(
    "messages-unroutable",
    /^The exchange events in vhost shop .*"parcels.created" and came from client importer .*nearest binding is "parcel.created"/,
  );
  expect(unroutable).toMatchObject({ title: "Messages reach no queue" });
  await reported("dead-letters-lost", /^The queue parcels .* failed does not exist.*declare the exchange failed/);
  await bind(unroutable);
  await channel.assertExchange("failed", "direct");
  await bind(await reported("dead-letters-lost", /failed has no queue for the routing key "parcel.created"/));
  await ended();
});

it("a queue at its length limit: consuming it unblocks the publisher", async () => {
  const channel = await declare({ bounded: { maxLength: 2, overflow: "reject-publish" } });
  repeat(() => burst(channel, "bounded", 1, 10));
  const { labels } = await reported(
    "publishers-blocked",
    /^client importer .* queue bounded in vhost shop .*: consume that queue/,
  );
  await work("worker", `${labels.queue}`);
  await ended();
});

it("large messages fill the storage: every view ranks their queue first, and consuming it ends the troubles", async () => {
  const channel = await declare({ videos: {} });
  // The oldest message says nothing about the size of the others.
  let bytes = await burst(channel, "videos", 1, 1);
  while ((await burst(channel, "videos", 1, LARGE)) === 1) bytes += LARGE;
  const stop = repeat(async () => {
    // The removal of an earlier test's messages can make room for more.
    bytes += LARGE * (await burst(channel, "videos", 1, LARGE));
  });
  const remedy = /: consume queue videos in vhost shop, which keeps 7\.\d MiB; or else/;
  for (const kind of ["storage-full", "storage-low", "publishers-blocked"])
    await reported(kind, new RegExp(`(?<!are left)${remedy.source}`));
  await stop();
  await expect
    .poll(() => http.get("queues?sort=message_bytes&sort_reverse=true&columns=name,message_bytes"))
    .toEqual([
      { name: "videos", message_bytes: bytes },
      { name: "innocent.longest", message_bytes: 2_000 },
      { name: "innocent.oldest", message_bytes: 10 },
    ]);
  await expect.poll(async () => (await scrape(opsPort)).get("amqp_queue_messages_bytes"), POLL).toBe(bytes + 2_010);
  const run = async (...args: string[]): Promise<string> => (await runCommand(args, { NATS_URL: leader.natsUrl })).out;
  await expect.poll(() => run("status"), POLL).toMatch(remedy);
  await expect.poll(() => run("queue", "list", "--vhost", "shop"), POLL).toMatch(new RegExp(`videos .* ${bytes}`));
  await drain(channel, "videos");
  await ended();
});

it("two queues and a NATS consumer keep the same messages: the remedy names each until it is done", async () => {
  const channel = await declare({ scans: {}, copies: QUORUM, "innocent.reader": {} });
  await channel.assertExchange("uploads", "fanout");
  for (const queue of ["scans", "copies", "innocent.reader"]) await channel.bindQueue(queue, "uploads", "");
  await work("worker", "innocent.reader");
  const nats = await connectNats({ servers: leader.natsUrl });
  onTestFinished(() => nats.close());
  const { consumers } = await jetstreamManager(nats);
  await consumers.add("AMQP", {
    durable_name: "archive",
    ack_policy: AckPolicy.Explicit,
    filter_subject: "amqp.@shop.uploads.>",
  });
  const isRefused = (): Promise<boolean> =>
    new Promise((refused) =>
      channel.publish("uploads", "key", Buffer.alloc(LARGE), {}, (error) => refused(error !== null)),
    );
  await until(isRefused);
  const stop = repeat(isRefused);
  const { remedy } = await reported(
    "storage-full",
    /keeps 7\.\d MiB, and also .*NATS consumer archive, which keep the same messages/,
  );
  await stop();
  const queues = [...remedy.matchAll(/queue (\S+) in vhost shop/g)].map(([, name]) => `${name}`);
  expect(queues.toSorted()).toEqual(["copies", "scans"]);
  for (const queue of queues) await drain(channel, queue);
  await reported("storage-full", /: run or delete NATS consumer archive, which keeps 7\.\d MiB; or else/);
  await consumers.delete("AMQP", "archive");
  await ended();
});

it("Service Bus: a receiver that keeps a lock beside a healthy one, and an entity that fills the storage", async () => {
  const [hung, healthy] = [connectBus(connectionString(gateway.port)), connectBus(connectionString(leader.port))];
  const [sender, holder] = [healthy.createSender("jobs"), hung.createReceiver("jobs")];
  const receiver = healthy.createReceiver("jobs", { receiveMode: "receiveAndDelete" });
  await sender.sendMessages({ body: "held" });
  await holder.receiveMessages(1);
  const stop = repeat(() => sender.sendMessages({ body: "m" }).then(() => receiver.receiveMessages(1)));
  const { connection } = await reported(
    "consumers-stuck",
    /^entity jobs has 1 unacknowledged message .*: restart that client/,
  );
  const positive = expect.toSatisfy((value: number) => value > 0);
  await expect
    .poll(() => http.get("servicebus/jobs"), POLL)
    .toMatchObject({
      ...{ receivers: 2, message_bytes: positive, message_age: positive },
      message_stats: { publish_details: { rate: positive }, deliver_get_details: { rate: positive } },
      receiver_details: expect.arrayContaining([expect.objectContaining({ peer: connection?.peer, locked: 1 })]),
    });
  await hung.close();
  await ended();
  await stop();

  await until(() =>
    sender.sendMessages({ body: Buffer.alloc(LARGE) }).then(
      () => false,
      () => true,
    ),
  );
  await reported("storage-full", /: consume entity jobs, which keeps \S+ MiB with its dead letters; or else/);
  receiver.subscribe({ processMessage: async () => undefined, processError: async () => undefined });
  await ended();
  await healthy.close();
  await http.ask("DELETE", "servicebus/jobs");
});

it("has a history of a queue that nobody has looked at", async () => {
  const askedAt = Date.now();
  const [first] = await new Http(managementUrl(leader), "admin:secret").get("queues/shop/innocent.oldest/history");
  expect(first.time).toBeLessThan(askedAt);
});

it("a shovel with a wrong destination beside a working one: correcting it ends the trouble", async () => {
  const channel = await declare({ outbox: {}, inbox: {}, "innocent.source": {} });
  const put = async (name: string, source: string, vhost: string): Promise<void> => {
    const from = { "src-uri": "amqp:///shop", "src-queue": source };
    const value = { ...from, "dest-uri": `amqp:///${vhost}`, "dest-queue": "inbox" };
    expect((await http.ask("PUT", `parameters/shovel/shop/${name}`, { value })).status).toBeOneOf([201, 204]);
    onTestFinished(async () => void (await http.ask("DELETE", `parameters/shovel/shop/${name}`)));
  };
  for (const queue of ["outbox", "innocent.source"]) await burst(channel, queue, 1, queue.length);
  const sizes = new Set<number>();
  await work("worker", "inbox", (channel, message) => [sizes.add(message.content.length), channel.ack(message)]);
  await put("innocent", "innocent.source", "shop");
  await put("export", "outbox", "shpo");
  const { labels } = await reported("shovel-failed", /^shovel export in vhost shop .*shpo.*: correct the shovel/);
  await put(`${labels.shovel}`, "outbox", "shop");
  await expect.poll(() => sizes.size).toBe(2);
  await ended();
});

it("a client leaks quorum queues: deleting the empty and unused ones ends the trouble", async () => {
  await declare(Object.fromEntries(Array.from({ length: 8 }, (_, index) => [`reply.${index}`, QUORUM])));
  await reported("replicated-queues", /^1\d of 12: delete queues that are empty and unused/);
  for (const { name, type } of await http.get("queues/shop"))
    if (type === "quorum") {
      const { messages, consumers } = await http.get(`queues/shop/${name}`);
      if (messages + consumers === 0) await http.ask("DELETE", `queues/shop/${name}`);
    }
  await ended();
});

// The message must be 30 seconds late.
it("a delayed message waits for a full queue: draining that queue ends it", async () => {
  const channel = await declare({ full: { maxLength: 1, overflow: "reject-publish" } });
  await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
  await channel.bindQueue("full", "later", "");
  await burst(channel, "full", 1, 10);
  channel.publish("later", "", Buffer.from("late"), { headers: { "x-delay": 100 } });
  await reported("due-message-late", /in vhost shop .*: drain the full queue/);
  await work("worker", "full");
  await ended();
});
