// Sizes, counts and expiry beside a backlog: their costs in requests to NATS, and in bytes from it.
import { setTimeout as sleep } from "node:timers/promises";
import { encodeMessage } from "@amqp/codec10";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { type NatsServer, startNats } from "../../harness/nats/server.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { releaseAll } from "../../harness/owned.ts";
import { type BusGateway, openBusGateway, startBusGateway } from "../../harness/servicebus/bus-gateway.ts";
import { connect, receiveOne } from "../../harness/servicebus/namespace.ts";

const BACKLOG_BYTES = 10_000_000;

let nats: NatsServer;
let first: BusGateway;

async function send({ administration }: BusGateway, path: string, count: number, bytes: number, brokerProperties = {}) {
  const message = { body: Buffer.alloc(bytes), brokerProperties, userProperties: new Map() };
  await Promise.all(Array.from({ length: count }, () => administration.messaging(path).send([message])));
}

const tapOn = (url: string): Promise<NatsTap> => NatsTap.start(Number(new URL(url).port));

/**
 * The writes and requests to the stream of Service Bus that pass the tap during one send, including those of background
 * work.
 */
async function requestsOfSend(tap: NatsTap, gateway: BusGateway, path: string): Promise<number> {
  let requests = 0;
  tap.intercept = ({ subject }) => {
    if (/^amqp-sb\.|AMQP_SB/.test(subject)) requests++;
    return false;
  };
  await send(gateway, path, 1, 5);
  return requests;
}

beforeAll(async () => {
  nats = await startNats();
  first = await startBusGateway(nats.url);
  await first.administration.create("queue", "backlog", {});
  await send(first, "backlog", 200, BACKLOG_BYTES / 200);
});
afterAll(async () => {
  await first.close();
  await releaseAll();
});

it("a queue with large and tiny messages reports its size, and takes sends below its limit", async () => {
  await first.administration.create("queue", "mixed", { MaxSizeInMegabytes: "4" });
  await send(first, "mixed", 100, 10_000);
  await send(first, "mixed", 400, 5);
  for (const gateway of [first, await openBusGateway(nats.url)]) {
    await send(gateway, "mixed", 1, 5);
    expect((await gateway.administration.counts("mixed")).size / 1_030_000).toBeCloseTo(1, 1);
  }
});

it("a topic has the size of its subscriptions, and a send does not ask for each", async () => {
  const { administration } = first;
  await administration.create("topic", "wide", { MaxSizeInMegabytes: "8" });
  for (let n = 0; n < 50; n++) await administration.create("subscription", `wide/Subscriptions/s${n}`, {});
  const tap = await tapOn(nats.url);
  const gateway = await openBusGateway(tap.url);
  await send(gateway, "wide", 2, 5_000);
  expect.soft((await administration.counts("wide")).size / 500_000).toBeCloseTo(1, 1);
  await sleep(1_100);
  const requests = await requestsOfSend(tap, gateway, "wide");
  // The copies themselves are 50.
  expect(requests).toBeGreaterThanOrEqual(50);
  expect(requests).toBeLessThan(100);
});

it("a gateway's first send waits for no measurement, and takes no more requests beside a backlog", async () => {
  const requestsOn = async (url: string): Promise<number> => {
    const creator = await openBusGateway(url);
    await creator.administration.create("topic", "small", { MaxSizeInMegabytes: "1" });
    for (let n = 0; n < 20; n++) await creator.administration.create("subscription", `small/Subscriptions/s${n}`, {});
    await send(creator, "small", 11, 5);
    const tap = await tapOn(url);
    // Each measurement begins with this request.
    tap.hold(/STREAM\.INFO/, "amqp-sb.*.m.>");
    const requests = await requestsOfSend(tap, await openBusGateway(tap.url), "small");
    tap.release();
    return requests;
  };
  // Background work may add a few, but not one for each subscription.
  expect(await requestsOn(nats.url)).toBeLessThan((await requestsOn((await startNats()).url)) + 20);
});

it("sessions take no consumers, and waiting for one reads nothing until a message arrives", async () => {
  await first.administration.create("queue", "carts", { RequiresSession: "true" });
  const watcher = await nats.connect();
  onTestFinished(() => watcher.close());
  const requests: string[] = [];
  watcher.subscribe("$JS.API.>", {
    callback: (_, request) => void (request.string().includes("amqp-sb.carts.") && requests.push(request.subject)),
  });
  await watcher.flush();
  const accepting = connect(first.connection).acceptNextSession("carts");
  await expect.poll(() => requests.length).toBeGreaterThan(0);
  await sleep(2_000);
  expect.soft(requests.length).toBeLessThan(5);
  const other = await openBusGateway(nats.url);
  for (const MessageId of ["wakes the accept", "wakes the receiver"]) {
    const receiving = accepting.then(receiveOne);
    await send(other, "carts", 1, 5, { SessionId: "a", MessageId });
    expect((await receiving).messageId).toBe(MessageId);
  }
  expect(requests.filter((subject) => subject.includes("CONSUMER"))).toEqual([]);
});

it("a new gateway counts and expires without reading the bodies of the backlog", async () => {
  await first.administration.create("queue", "expiring", {});
  await send(first, "expiring", 1, 5, { TimeToLive: 3_600 });
  await first.close();
  const tap = await tapOn(nats.url);
  first = await startBusGateway(tap.url);
  expect((await first.administration.counts("backlog")).size / BACKLOG_BYTES).toBeCloseTo(1, 1);
  await send(first, "expiring", 1, 5, { TimeToLive: 1 });
  await expect.poll(async () => (await first.administration.counts("expiring")).active, { interval: 1_000 }).toBe(1);
  expect(tap.receivedBytes).toBeLessThan(BACKLOG_BYTES / 5);
});

it("a message of an earlier release, whose time to live is only in its body, expires", async () => {
  await first.administration.create("queue", "older", {});
  const client = await nats.connect();
  onTestFinished(() => client.close());
  for (const ttl of [3_600_000, 1])
    await client.request("amqp-sb.older.m.active", encodeMessage({ header: { ttl }, body: Buffer.from("x") }), {
      timeout: 30_000,
    });
  await expect.poll(async () => (await first.administration.counts("older")).active, { interval: 1_000 }).toBe(1);
});

it("a gateway serves before it has forwarded a backlog", async () => {
  await first.administration.create("queue", "target", {});
  await first.administration.create("queue", "source", { ForwardTo: "target" });
  await first.close();
  const client = await nats.connect();
  onTestFinished(() => client.close());
  await client.request("amqp-sb.source.m.active", "x", { timeout: 30_000 });
  const tap = await tapOn(nats.url);
  tap.hold(/MSG\.GET/, "amqp-sb.source.r.");
  first = await startBusGateway(tap.url);
  tap.release();
  await expect.poll(async () => (await first.administration.counts("target")).active).toBe(1);
});
