// Stream queues on two gateways, over both protocols and from NATS.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect as connectNats } from "@nats-io/transport-node";
import rhea from "rhea";
import { expect, it, onTestFinished } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { publish } from "../harness/amqplib/logins.ts";
import { readStream } from "../harness/amqplib/read-stream.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { start } from "../harness/gateways/command.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";
import { until } from "../harness/patience.ts";
import { connectTo, openReceiver, openSender, send } from "../harness/rhea/links.ts";

const { gateway, open, http } = twoGateways(bootGateway);
const { types } = rhea;
const stream = (more: object = {}) => ({ arguments: { "x-queue-type": "stream", ...more } });
const described = (name: string, value: unknown) => types.wrap_described(value, name);
const FIRST = { from: described("rabbitmq:stream-offset-spec", "first") };

async function filled(queue: string, bodies: readonly string[], args: object = {}) {
  const channel = await open(1);
  await channel.assertQueue(queue, stream(args));
  for (const body of bodies) channel.sendToQueue(queue, Buffer.from(body));
  await channel.waitForConfirms();
  return channel;
}

async function nats() {
  const connection = await connectNats({ servers: gateway(0).natsUrl });
  onTestFinished(() => connection.close());
  return { js: jetstream(connection), jsm: await jetstreamManager(connection) };
}

it("starts at every form of offset, over both protocols", async () => {
  const writer = await filled("offsets", ["a", "b"]);
  await sleep(2_050 - (Date.now() % 1_000));
  const seconds = Math.floor(Date.now() / 1_000);
  for (const body of ["c", "d"]) await publish(writer, "", "offsets", body);
  const all = ["0:a", "1:b", "2:c", "3:d", "4:e", "5:f"];
  const forms: readonly (readonly [over091: unknown, over10: unknown, start: number])[] = [
    ["first", "first", 0],
    ["last", "last", 3],
    ["next", "next", 4],
    [undefined, undefined, 4],
    [1, types.wrap_ulong(1), 1],
    [5, types.wrap_long(5), 5],
    [{ "!": "timestamp", value: seconds }, types.wrap_timestamp(seconds * 1_000), 2],
    [{ "!": "timestamp", value: seconds + 3_600 }, types.wrap_timestamp((seconds + 3_600) * 1_000), 4],
    [{ "!": "timestamp", value: 0 }, types.wrap_timestamp(0), 0],
    ["1h", "1h", 0],
  ];
  const [channel, connection] = [await open(), await connectTo(gateway(1).port)];
  const reads = [];
  for (const [over091, over10, first] of forms) {
    const filter = over10 === undefined ? {} : { from: described("rabbitmq:stream-offset-spec", over10) };
    const link = await openReceiver(connection, { source: { address: "/queues/offsets", filter } });
    reads.push({ link, first, read: await readStream(channel, "offsets", over091) });
  }
  await publish(writer, "", "offsets", "e");
  const sender = await openSender(connection, "/queues/offsets");
  expect(await send(sender, { body: rhea.message.data_section(Buffer.from("f")) })).toBe("accepted");
  for (const { link, read, first } of reads) {
    const entries = () =>
      link.messages.map((each, n) => `${each.message_annotations?.["x-stream-offset"]}:${link.texts[n]}`);
    await expect.poll(read.entries).toEqual(all.slice(first));
    await expect.poll(entries).toEqual(all.slice(first));
  }
  expect(await writer.checkQueue("offsets")).toMatchObject({ messageCount: 6, consumerCount: 2 * forms.length });
  expect(await http().get("queues/%2F/offsets")).toMatchObject({ type: "stream", messages_ready: 6 });
  await expect.poll(() => http().get("queues/%2F")).toContainEqual(expect.objectContaining({ messages_ready: 6 }));
});

it("delivers up to the prefetch, and requeues nothing", async () => {
  const channel = await filled("paced", ["a", "b", "c", "d"]);
  const seen: string[] = [];
  await channel.prefetch(2);
  await channel.consume("paced", (message) => seen.push(`${message?.content}`), {
    arguments: { "x-stream-offset": "first" },
  });
  await until(() => seen.length >= 2);
  await channel.checkQueue("paced");
  expect(seen).toEqual(["a", "b"]);
  channel.nackAll(true);
  await expect.poll(() => seen).toEqual(["a", "b", "c", "d"]);
});

it("replays small and large messages in order, and drains an AMQP 1.0 link", async () => {
  const bodies = Array.from({ length: 3_000 }, (_, n) => `${n}`.padEnd(n >= 2_000 && n < 2_040 ? 500_000 : 10));
  await filled("long", bodies);
  const read = await readStream(await open(), "long", "first");
  await until(() => read.messages.length >= bodies.length);
  expect(read.entries().map((entry) => entry.trim())).toEqual(bodies.map((_, n) => `${n}:${n}`));
  const filter = { from: described("rabbitmq:stream-offset-spec", types.wrap_ulong(1_990)) };
  const link = await openReceiver(await connectTo(gateway(0).port), {
    source: { address: "/queues/long", filter },
    credit_window: 0,
  });
  link.receiver.add_credit(2_000);
  link.receiver.drain_credit();
  await once(link.receiver, "receiver_drained");
  expect(link.texts).toEqual(bodies.slice(1_990));
});

it("takes messages by bindings and as dead letters, beside other queues, until it is deleted", async () => {
  const channel = await filled("bound", []);
  await channel.assertQueue("plain", { deadLetterExchange: "", deadLetterRoutingKey: "bound" });
  for (const queue of ["bound", "plain"]) await channel.bindQueue(queue, "amq.topic", "a.*");
  await channel.bindQueue("bound", "amq.topic", "#.b");
  const read = await readStream(await open(), "bound");
  for (const key of ["a.b", "c", "c.b"]) await publish(channel, "amq.topic", key, key);
  channel.reject(await until(() => channel.get("plain")), false);
  await expect.poll(read.entries).toEqual(["0:a.b", "1:c.b", "2:a.b"]);
  expect(read.messages[1]?.fields).toMatchObject({ exchange: "amq.topic", routingKey: "c.b" });
  expect(await drain(channel, "plain")).toEqual([]);
  await expect((await open(1)).deleteQueue("bound", { ifUnused: true })).rejects.toThrow(/406/);
  expect(await channel.deleteQueue("bound")).toEqual({ messageCount: 3 });
  await until(() => read.isCancelled);
  const { jsm } = await nats();
  await expect.poll(() => jsm.streams.names("amqp-q._.bound.*").next()).toEqual([]);
  await filled("bound", ["new"]);
  await expect.poll((await readStream(channel, "bound", "first")).entries).toEqual(["0:new"]);
});

it("filters by value, by properties and by SQL", async () => {
  const channel = await filled("filtered", []);
  const connection = await connectTo(gateway(0).port);
  const sender = await openSender(connection, "/queues/filtered");
  const value = (text: string) => ({ "x-stream-filter-value": text });
  await send(sender, {
    body: "0",
    subject: "order.new",
    application_properties: { n: 1 },
    message_annotations: value("eu"),
  });
  await send(sender, { body: "1", subject: "order.paid", application_properties: { n: 5, "a b": "x" }, priority: 9 });
  channel.sendToQueue("filtered", Buffer.from("2"), { headers: { n: 5, ...value("us") }, messageId: "id" });
  await channel.waitForConfirms();
  const sql = (text: string) => described("amqp:sql-filter", text);
  const properties = (map: object) => described("amqp:properties-filter", types.wrap_symbolic_map(map));
  const application = (map: object) => described("amqp:application-properties-filter", types.wrap_map(map));
  const attach = (filter: object) =>
    openReceiver(connection, {
      source: { address: "/queues/filtered", filter: { ...FIRST, ...filter } },
      credit_window: 0,
    });
  for (const [filter, expected] of [
    [{ a: described("rabbitmq:stream-filter", ["eu", "us"]) }, "02"],
    [{ a: described("rabbitmq:stream-filter", "us"), b: described("rabbitmq:stream-match-unfiltered", true) }, "12"],
    [{ a: properties({ subject: "&p:order." }) }, "01"],
    [{ a: properties({ "message-id": "id" }) }, "2"],
    [{ a: properties({ subject: "&s:paid" }), b: application({ n: types.wrap_double(5) }) }, "1"],
    [{ a: application({ "a b": null }) }, "1"],
    [{ "sql-filter": sql('p.subject LIKE "order.%" AND n / 2 > 2') }, "1"],
    [{ "sql-filter": sql("h.priority = 4 AND [a b] IS NULL AND UTC() > 1000 AND a.n IN (1, 5)") }, "02"],
    [{ a: described("apache.org:selector-filter:string", "n = 5") }, "12"],
  ] as const) {
    const { receiver, texts } = await attach(filter);
    expect(Object.keys(receiver.source.filter ?? {})).toEqual(["from", ...Object.keys(filter)]);
    receiver.add_credit(10);
    receiver.drain_credit();
    await once(receiver, "receiver_drained");
    expect(texts.join(""), JSON.stringify(filter)).toBe(expected);
  }
  for (const a of [
    sql("p.colour = 1"),
    properties({ subject: "&x" }),
    described("rabbitmq:stream-offset-spec", "soon"),
  ])
    await expect(attach({ a })).rejects.toMatchObject({ condition: "amqp:invalid-field" });
  const read = await readStream(channel, "filtered", "first", { "x-stream-filter": "us" });
  await expect.poll(read.entries).toEqual(["2:2"]);
});

it("retains by size and age, from arguments and policies", async () => {
  const bodies = Array.from({ length: 100 }, (_, n) => `${n}`.padEnd(1_000));
  const channel = await filled("kept", bodies, { "x-max-length-bytes": 20_000 });
  const count = async () => (await channel.checkQueue("kept")).messageCount;
  const kept = await count();
  expect(kept).toBeGreaterThan(15);
  expect(kept).toBeLessThan(20);
  const read = await readStream(await open(), "kept", 0);
  await until(() => read.messages.length >= kept);
  expect(read.entries()[0]?.trim()).toBe(`${100 - kept}:${100 - kept}`);
  await expect(publish(channel, "", "kept", "x".repeat(20_000))).rejects.toThrow(/nack/);
  const put = (definition: object) => http().ask("PUT", "policies/%2F/kept", { pattern: "^kept$", definition });
  await put({ "max-length-bytes": 1, overflow: "reject-publish" });
  expect(await count()).toBe(kept);
  await put({ "max-length-bytes": 1_000_000 });
  for (const body of bodies) await publish(channel, "", "kept", body);
  expect(await count()).toBe(kept + 100);
  await http().ask("DELETE", "policies/%2F/kept");
  expect(await count()).toBe(kept);
  await put({ "max-age": "1s" });
  await filled("aged", ["old"], { "x-max-age": "1s" });
  await expect.poll(count).toBe(0);
  await expect.poll(async () => (await channel.checkQueue("aged")).messageCount).toBe(0);
  await publish(channel, "", "kept", "later");
  await expect.poll(() => read.entries().at(-1)).toBe("200:later");
});

it("refuses what a stream queue does not have", async () => {
  await (await filled("strict", ["a"])).assertQueue("classic");
  for (const options of [
    stream({ "x-message-ttl": 1 }),
    stream({ "x-max-age": "1w" }),
    { ...stream(), durable: false },
    { arguments: { "x-max-age": "1D" } },
  ])
    await expect((await open()).assertQueue("refused", options)).rejects.toThrow(/406/);
  await expect((await open()).consume("strict", () => undefined)).rejects.toThrow(/406.*prefetch/);
  await expect(readStream(await open(), "strict", -1)).rejects.toThrow(/406.*x-stream-offset/);
  await expect(readStream(await open(), "classic", "first")).rejects.toThrow(/406.*only a stream queue/);
  for (const operation of ["get", "purgeQueue"] as const)
    await expect((await open())[operation]("strict")).rejects.toThrow(/540.*not supported by stream queue/);
  expect(await http().ask("DELETE", "queues/%2F/strict/contents")).toMatchObject({ status: 400 });
});

it("is read and written by NATS applications", async () => {
  const channel = await filled("native", ["from amqp"]);
  const { js, jsm } = await nats();
  const name = await jsm.streams.find("amqp-q._.native.*");
  const message = await (await js.consumers.get(name)).next();
  expect([message?.seq, message?.string()]).toEqual([1, "from amqp"]);
  await js.publish(message?.subject ?? "", "from nats");
  await expect.poll((await readStream(channel, "native", "last")).entries).toEqual(["1:from nats"]);
});

it("keeps virtual hosts apart, and survives an export and import of definitions", async () => {
  for (const vhost of ["one", "two"]) await http().ask("PUT", `vhosts/${vhost}`, {});
  const channel = await open(0, "one");
  const args = stream({ "x-max-age": "7D" });
  await channel.assertQueue("log", args);
  await channel.bindQueue("log", "amq.fanout", "");
  await publish(channel, "amq.fanout", "", "one");
  const policy = { pattern: "log", "apply-to": "streams", definition: { "max-age": "1D", "initial-cluster-size": 3 } };
  await http().ask("PUT", "policies/one/logs", policy);
  const exported = await http().get("definitions/one");
  expect(exported).toMatchObject({ queues: [{ name: "log", ...args }], policies: [policy] });
  for (let round = 0; round < 2; round++)
    expect((await http().ask("POST", "definitions/two", exported as object)).status).toBeLessThan(300);
  const other = await open(1, "two");
  await publish(other, "amq.fanout", "", "two");
  await expect.poll((await readStream(other, "log", "first")).entries).toEqual(["0:two"]);
  const { jsm } = await nats();
  const { config } = await jsm.streams.info(await jsm.streams.find("amqp-q.@two.log.*"));
  expect(config).toMatchObject({ max_age: 86_400e9, metadata: { "amqp-stream": "AMQP", "amqp-bucket": "amqp" } });
  const peeked = await start(["queue", "peek", "log", "--vhost", "one"], { NATS_URL: gateway(0).natsUrl }).end;
  expect(peeked).toMatchObject({ code: 0, out: expect.stringContaining("x-stream-offset") });
});
