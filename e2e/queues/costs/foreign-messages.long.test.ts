// A queue pays only for its own messages. These tests count the bytes and requests of a real server.
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import rhea from "rhea";
import { expect, it, onTestFinished } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { publish } from "../../harness/amqplib/logins.ts";
import { pause } from "../../harness/amqplib/session.ts";
import { signal, startProbed } from "../../harness/gateways/probed.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { until } from "../../harness/patience.ts";
import { burst, channelOn, consume, gateway, logOf, MIB, server } from "../../harness/sites/site.ts";

const TYPES = ["classic", "quorum"];
const typed = (type: string, more = {}) => ({ arguments: { "x-queue-type": type, ...more } });

async function start(AMQP_PROFILE = "rabbitmq") {
  const nats = await server("");
  const tap = await NatsTap.start(nats.port);
  const open = (more = {}) => gateway({ NATS_URL: tap.url, AMQP_PROFILE, AMQP_SERVICEBUS_CONFIG: undefined, ...more });
  const first = await open();
  const observer = await connect({ port: nats.port });
  onTestFinished(() => observer.close());
  const { streams, consumers } = await jetstreamManager(observer);
  const storedIn = async (queue: string) => {
    const { subjects = {} } = (await streams.info("AMQP", { subjects_filter: `amqp._.${queue}` })).state;
    return Object.values(subjects).reduce((sum, each) => sum + each, 0);
  };
  const stored = () => storedIn(">");
  const durables = async () => (await consumers.list("AMQP").next()).flatMap(({ config }) => config.durable_name ?? []);
  const sent: string[] = [];
  const record = (subjects: RegExp) => {
    tap.intercept = ({ subject, command }) => {
      if (subjects.test(subject)) sent.push(command);
      return false;
    };
  };
  return { tap, open, first, stored, storedIn, durables, sent, record, channel: await channelOn(first) };
}

it("beside many keys, declaring, reading and purging after a restart leave the backlog's bodies in NATS", async () => {
  const { channel, first, open, tap } = await start();
  for (const queue of ["created", "paid"])
    await channel.bindQueue((await channel.assertQueue(queue)).queue, "amq.topic", `*.${queue}`);
  const body = Buffer.alloc(15_000);
  for (let id = 0; id < 6_000; id++) channel.publish("amq.topic", `${id}.created`, body);
  await publish(channel, "amq.topic", "1.paid", "one");
  await first.stop();
  tap.receivedBytes = 0;
  const after = await channelOn(await open());
  expect(await after.assertQueue("paid")).toMatchObject({ messageCount: 1 });
  expect(await after.assertQueue("created")).toMatchObject({ messageCount: 6_000 });
  expect(await drain(after, "paid")).toEqual(["one"]);
  expect(await after.purgeQueue("paid")).toEqual({ messageCount: 0 });
  expect(await after.get("created")).toMatchObject({ content: body });
  expect(tap.receivedBytes).toBeLessThan(8 * MIB);
});

it("a quiet queue does not wait for the bodies of a busy one that has fallen behind its publisher", async () => {
  const { channel, tap } = await start();
  const { promise: bytesAtDelivery, resolve } = Promise.withResolvers<number>();
  for (let index = 0; index < 50; index++)
    await channel.consume((await channel.assertQueue(`quiet${index}`)).queue, () => resolve(tap.receivedBytes));
  let received = 0;
  await channel.consume((await channel.assertQueue("busy")).queue, () => received++, { noAck: true });
  await burst(channel, "busy", 1_100, 30_000);
  await until(() => received === 1_100);

  tap.hold(/CONSUMER\.MSG\.NEXT/);
  await burst(channel, "busy", 3_000, 30_000);
  await publish(channel, "", "quiet0", "m");
  tap.receivedBytes = 0;
  tap.release();
  expect(await bytesAtDelivery).toBeLessThan(60 * MIB);
  await expect.poll(() => received).toBe(4_100);
});

it("a byte limit measures bodies without reading them, and without their large properties", async () => {
  const { channel, tap } = await start();
  await channel.assertQueue("q", typed("quorum", { "x-max-length-bytes": 10_000_000, "x-overflow": "reject-publish" }));
  channel.sendToQueue("q", Buffer.alloc(100_000), { headers: { large: "x".repeat(60_000) } });
  expect(await burst(channel, "q", 110, 100_000)).toBe(99);
  expect(tap.receivedBytes).toBeLessThan(3 * MIB);
});

it("small messages, ready or unacknowledged, keep none of a neighbour's bytes in memory", async () => {
  const probed = await startProbed({ env: { AMQP_PROFILE: "rabbitmq" } });
  onTestFinished(() => probed.stop());
  const channel = await channelOn(probed);
  const buffers = async () => Number((await signal(probed, "SIGUSR2", "live heap")).external);
  await channel.assertQueue("ready", { maxLength: 600 });
  for (const queue of ["held", "large"]) await channel.assertQueue(queue);
  await channel.consume("held", () => undefined);
  const before = await buffers();
  const consumed = consume(channel, "large", 2_400);
  for (let round = 0; round < 1_200; round++) {
    channel.sendToQueue(round % 2 ? "ready" : "held", Buffer.alloc(16));
    for (const _ of [1, 2]) channel.sendToQueue("large", Buffer.alloc(30_000));
  }
  await consumed;
  await expect.poll(buffers, { interval: 1_000 }).toBeLessThan(before + 8 * MIB);
  expect(await drain(channel, "ready")).toEqual(Array(600).fill("\0".repeat(16)));
});

it.for(["hip", "rabbitmq"])("%s: expired messages leave the stream without a consumer's help", async (profile) => {
  const { channel, first, stored, storedIn } = await start(profile);
  for (const type of TYPES)
    for (const use of ["idle", "busy"]) await channel.assertQueue(`${type}-${use}`, typed(type));
  await channel.prefetch(1);
  for (const type of TYPES) {
    await channel.bindQueue(`${type}-busy`, "amq.fanout", "");
    await channel.consume(`${type}-busy`, () => undefined, { consumerTag: type });
  }
  await publish(channel, "amq.fanout", "", "held");
  for (const queue of TYPES.flatMap((type) => [`${type}-idle`, `${type}-busy`]))
    for (let count = 0; count < 1_100; count++) channel.sendToQueue(queue, Buffer.alloc(10), { expiration: 300 });
  await channel.waitForConfirms();
  const connection = rhea
    .create_container()
    .connect({ host: "127.0.0.1", port: first.port, username: "guest", password: "guest", reconnect: false });
  for (const [queue, expiry] of Object.entries({ ttl: { ttl: 300 }, absolute: { absolute_expiry_time: new Date() } })) {
    await channel.assertQueue(queue);
    const sender = connection.open_sender(`/queues/${queue}`);
    sender.once("sendable", () => sender.send({ body: "x", ...expiry }));
    await new Promise((resolve) => sender.once("accepted", resolve));
  }
  connection.close();
  // Behind a held message, the trim removes settled ones only once they amount to 1,000, so a rest can stay.
  for (const type of TYPES) await expect.poll(() => storedIn(`${type}-busy`)).toBeLessThan(1_000);
  for (const type of TYPES) await channel.cancel(type);
  channel.ackAll();
  await expect.poll(stored).toBe(0);
});

it.for(TYPES)("a %s queue's expired messages do not count towards its byte limit", async (type) => {
  const { channel } = await start();
  await channel.assertQueue("q", typed(type, { "x-max-length-bytes": 10_000, "x-overflow": "reject-publish" }));
  for (let count = 0; count < 100; count++) channel.sendToQueue("q", Buffer.alloc(100), { expiration: 100 });
  await channel.waitForConfirms();
  await pause(200);
  expect(await burst(channel, "q", 50, 100)).toBe(50);
});

it("hung workers keep only their own messages", async () => {
  const { channel, first, stored } = await start();
  const hung = await channelOn(first);
  await hung.prefetch(2_500);
  for (const type of TYPES) {
    await channel.assertQueue(type, typed(type));
    await burst(channel, type, 4_500, 1);
    await consume(hung, type, 2_500, () => undefined);
    await consume(channel, type, 2_000);
  }
  await expect.poll(stored).toBe(5_000);
  await hung.close();
  for (const type of TYPES) await consume(channel, type, 2_500);
});

it("a repeated declaration asks neither NATS nor the leader, and notices a deletion elsewhere", async () => {
  const { channel: leader, open, sent, record } = await start();
  const channel = await channelOn(await open());
  record(/^\$JS\.API\.(STREAM|DIRECT)|^_AMQP/);
  for (let count = 0; count < 400; count++) {
    expect(await channel.assertQueue("q")).toMatchObject({ messageCount: count });
    channel.sendToQueue("q", Buffer.alloc(1));
  }
  await channel.waitForConfirms();
  expect(sent.length).toBeLessThan(200);
  await leader.deleteQueue("q");
  expect(await channel.assertQueue("q")).toMatchObject({ messageCount: 0 });
  await channel.assertQueue("q");
  await expect(channel.assertQueue("q", { maxLength: 1 })).rejects.toThrow("PRECONDITION");
});

it.for(TYPES)("rebinding a key of a %s queue with a backlog writes records of a bounded size", async (type) => {
  const { channel, sent, record } = await start();
  await channel.assertQueue("q", typed(type));
  record(/\.b\.q\./);
  const texts = Array.from({ length: 120 }, (_, round) => `${round}`);
  for (const text of texts) {
    await channel.bindQueue("q", "amq.topic", "room.a");
    await publish(channel, "amq.topic", "room.a", text);
    await channel.unbindQueue("q", "amq.topic", "room.a");
  }
  expect(Math.max(...sent.map((each) => each.split('"from"').length))).toBeLessThan(60);
  expect(await drain(channel, "q")).toEqual(texts);
});

it("quorum queues convert to checkpoints and back, with their order and delivery counts", async () => {
  const { channel, first, open, durables } = await start();
  await channel.assertQueue("q", typed("quorum"));
  for (const text of ["a", "b", "c"]) await publish(channel, "", "q", text);
  let current = first;
  const counts = [];
  for (const [AMQP_QUORUM_QUEUES, expected] of [
    ["checkpoints", []],
    ["replicated", ["q"]],
    ["checkpoints", []],
  ] as const) {
    const next = await open({ AMQP_QUORUM_QUEUES });
    await current.stop();
    const log = () => logOf(current) + logOf(next);
    await expect.poll(durables).toEqual(expected);
    await until(() => log().includes("converted the consumers of quorum queues"));
    current = next;
    const own = await channelOn(current);
    const head = await own.get("q");
    if (head === false) throw new Error("the queue is empty");
    counts.push(head.properties.headers?.["x-delivery-count"]);
    own.reject(head);
    await own.checkQueue("q");
  }
  expect(counts).toEqual([undefined, 1, 2]);
  expect(await drain(await channelOn(current), "q")).toEqual(["a", "b", "c"]);
});
