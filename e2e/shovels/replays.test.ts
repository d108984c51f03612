// The guard against loops stops only loops, and an event keeps its identity between NATS and AMQP.
import { decodeProperties } from "@amqp/codec";
import type { Msg } from "@nats-io/transport-node";
import { describe, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { until } from "../harness/patience.ts";
import { numbered } from "../nats-apps/routes/site.ts";
import { define, fromNats, stateOf, toNats } from "./call-fixtures.ts";
import { shovelSite } from "./shared-site.ts";
import { EVENTS } from "./site.ts";

const site = shovelSite();
const { http, open, put, publish, next, nats } = site;
const fromStream = (stream: string, subject: string, more: object) =>
  fromNats(subject, "", { ...EVENTS, "src-stream": stream, "src-consumer": "c", "dest-queue": undefined, ...more });
const countIn = (stream: string) => async () => (await (await site.streams()).info(stream)).state.messages;

const PROPERTIES = {
  ...{ type: "Placed", messageId: "größe", contentType: "text/plain", appId: "shop", timestamp: 1_800_000_000 },
  headers: { __TypeId__: "a.Placed", "ce-type": "placed", city: "Zürich", count: 3, nested: { a: true } },
};

async function listen(subject: string): Promise<Msg[]> {
  const messages: Msg[] = [];
  nats().subscribe(subject, { callback: (_, message) => void messages.push(message) });
  await nats().flush();
  return messages;
}

/** Declares a topic exchange, and a queue of the same name that gets all of its messages. */
async function declare(name: string) {
  const channel = await open();
  await channel.assertExchange(name, "topic");
  await channel.assertQueue(name);
  await channel.bindQueue(name, name, "#");
  return channel;
}

/** The dead letters of the queue `name` go to the work-queue stream `name`. */
async function withDeadLetterStream(name: string, options: object = {}): Promise<void> {
  await (await site.streams()).add({ name, subjects: [`${name}.>`], retention: "workqueue" });
  await (await open()).assertQueue(name, { deadLetterExchange: "", deadLetterRoutingKey: `${name}-dead`, ...options });
  await define(http(), `${name}-out`, toNats(`${name}-dead`, `${name}.>`, EVENTS));
}

describe("the guard against loops", () => {
  it("lets a replayed job become a dead letter again", async () => {
    await withDeadLetterStream("jobs");
    await publish("", "jobs", ["job"]);
    const reject = async () => {
      const { channel, message } = await next("jobs");
      channel.reject(message, false);
    };
    await reject();
    await expect.poll(countIn("jobs")).toBe(1);
    await define(http(), "replay", fromStream("jobs", "jobs.>", { "dest-queue": "jobs" }));
    await expect.poll(countIn("jobs")).toBe(0);
    await http().ask("DELETE", "parameters/shovel/%2F/replay");
    await until(
      async () => (await (await site.client().jetstreamManager()).consumers.info("jobs", "c")).num_waiting === 0,
    );
    await reject();
    await expect.poll(stateOf(http(), "jobs-out")).toSatisfy(({ forwarded, echoes = 0 }) => forwarded + echoes === 2);
    expect(await stateOf(http(), "jobs-out")(), "the dead letters in the stream").toMatchObject({ forwarded: 2 });
    await expect.poll(countIn("jobs")).toBe(1);
  });

  it("lets a new consumer replay an archive into its exchange, which archives none twice", async () => {
    const channel = await declare("orders");
    await (await site.streams()).add({ name: "ORDERS", subjects: ["orders.>"] });
    await define(http(), "archive", toNats("archive", "orders.>", EVENTS));
    await channel.bindQueue("archive", "orders", "#");
    const texts = numbered("order", 20);
    await publish("orders", "eu", texts);
    await expect.poll(countIn("ORDERS")).toBe(20);
    await channel.purgeQueue("orders");
    await define(http(), "replay", fromStream("ORDERS", "orders.>", { "dest-exchange": "orders" }));
    await expect.poll(stateOf(http(), "replay")).toSatisfy(({ pending }) => pending === 0);
    await publish("orders", "eu", ["live"]);
    await expect.poll(countIn("ORDERS")).toBe(21);
    await until(
      async () =>
        (await (await site.client().jetstreamManager()).consumers.info("ORDERS", "c")).ack_floor.stream_seq === 21,
    );
    expect((await drain(channel, "orders")).sort()).toEqual([...texts, "live"].sort());
    await expect.poll(stateOf(http(), "archive")).toMatchObject({ forwarded: 21, echoes: 20 });
    await expect.poll(stateOf(http(), "replay")).toMatchObject({ forwarded: 20, echoes: 1 });
  });

  it("slows a circle through dead letters down, and loses nothing in it", async () => {
    await withDeadLetterStream("circle", { messageTtl: 0 });
    await define(http(), "circle-in", fromStream("circle", "circle.>", { "dest-queue": "circle" }));
    const rounds = await listen("circle.>");
    await publish("", "circle", ["job"]);
    await until(() => rounds.length >= 4);
    const fourth = performance.now();
    await until(() => rounds.length >= 6);
    // The rests of one and two seconds are the feature.
    expect(performance.now() - fourth).toBeGreaterThan(1_900);
    expect(JSON.stringify((await http().get("status")).troubles)).toContain("keeps returning as a dead letter");
  });
});

describe("an event keeps", () => {
  it("its headers, properties and address on the way to NATS, except those that NATS interprets", async () => {
    const received = await listen("told");
    await declare("told");
    await define(http(), "told", toNats("told", "told", EVENTS));
    const steering = { "Nats-Rollup": "all", Status: "503", "Nmqtt-Pub": "2", "Amqp-Seen": "x", "a b": "c" };
    await publish("told", "eu.paid", ["1"], { ...PROPERTIES, headers: { ...PROPERTIES.headers, ...steering } });
    const { headers } = await until(() => received[0] ?? false);
    const { "Amqp-Props": encoded = "", ...plain } = Object.fromEntries(
      [...(headers ?? [])].map(([name, [value]]) => [name, value]),
    );
    expect(plain).toEqual({
      ...{ Type: "Placed", "Message-Id": "gr%C3%B6%C3%9Fe", "Content-Type": "text/plain" },
      ...{ __TypeId__: "a.Placed", "ce-type": "placed", city: "Z%C3%BCrich", count: "3" },
      ...{ "Amqp-Exchange": "told", "Amqp-Routing-Key": "eu.paid", "Amqp-Seen": expect.stringContaining(",") },
    });
    expect(decodeProperties(Buffer.from(encoded, "base64"))).toMatchObject({ appId: "shop", messageId: "größe" });
  });

  it("its types through NATS and back, and the changes of a NATS application, but nothing that steers", async () => {
    const [passing, channel] = [await listen("trip.>"), await declare("trip-start")];
    await channel.assertQueue("trip-aside");
    await define(http(), "trip-out", toNats("trip-start", "trip.>", EVENTS));
    await define(http(), "trip-in", fromNats("trip.*.paid", "trip-end", EVENTS));
    const steering = { replyTo: "trip-aside", userId: "guest", CC: ["trip-aside"] };
    await publish("trip-start", "eu.paid", ["1"], { ...PROPERTIES, ...steering });
    const { properties } = (await next("trip-end")).message;
    expect(properties).toMatchObject({ ...PROPERTIES, replyTo: undefined, userId: undefined });
    expect(properties.headers).toMatchObject({ "x-nats-subject": "trip.eu.paid" });
    expect(await channel.checkQueue("trip-aside")).toMatchObject({ messageCount: 0 });

    const { headers } = await until(() => passing[0] ?? false);
    headers?.set("Type", "Paid");
    headers?.set("city", "Oslo");
    nats().publish("trip.us.paid", "2", headers && { headers });
    const changed = { type: "Paid", appId: "shop", headers: { city: "Oslo", count: 3 } };
    expect((await next("trip-end")).message.properties).toMatchObject(changed);
  });

  it("the words from its first wildcard on as its key", async () => {
    await declare("words");
    await define(
      http(),
      "words",
      fromNats("words.*.paid", "", { ...EVENTS, "dest-queue": undefined, "dest-exchange": "words" }),
    );
    for (const subject of ["words.eu.sent", "words.eu.paid"]) nats().publish(subject, subject);
    expect((await next("words")).message).toMatchObject({
      fields: { routingKey: "eu.paid" },
      content: Buffer.from("words.eu.paid"),
    });
  });

  it("its properties and key when an outlet's archive is replayed, also into the same exchange", async () => {
    const channel = await declare("shop");
    // A message with a hidden key reaches the outlet as a copy on another subject.
    await http().ask("PUT", "outlets/%2F/archive", { exchange: "shop", for_stream: true });
    const consumer = { name: "outlet+archive", deliver_subject: "amqp-outlet.amqp.archive" };
    const sources = [{ name: "AMQP", consumer }];
    await (await site.streams()).add({ name: "AMQP_ARCHIVE", sources });
    const large = { headers: { large: "x".repeat(60_000) } };
    await publish("shop", "eu.größe paid", ["plain"], { ...PROPERTIES, replyTo: "answers" });
    await publish("shop", "us", ["copy"], { type: "Copied", BCC: ["hidden"] });
    await publish("shop", "", ["spilled"], large);
    await expect.poll(countIn("AMQP_ARCHIVE")).toBe(3);
    await channel.purgeQueue("shop");
    await define(http(), "replay", fromStream("AMQP_ARCHIVE", ">", { "dest-exchange": "shop" }));
    await expect.poll(stateOf(http(), "replay")).toMatchObject({ forwarded: 3, echoes: 3 });
    expect([await channel.get("shop"), await channel.get("shop"), await channel.get("shop")]).toMatchObject([
      { fields: { routingKey: "eu.größe paid" }, properties: { ...PROPERTIES, replyTo: "answers" } },
      {
        fields: { routingKey: "us" },
        properties: { type: "Copied", messageId: expect.stringMatching(/^[\da-f-]{36}$/) },
      },
      { fields: { routingKey: "" }, properties: large, content: Buffer.from("spilled") },
    ]);
    await channel.assertExchange("front", "fanout");
    await channel.bindExchange("shop", "front", "#");
    await publish("front", "eu", ["through another exchange"]);
    await expect.poll(stateOf(http(), "replay")).toSatisfy(({ forwarded, echoes }) => forwarded + echoes > 6);
    expect(await stateOf(http(), "replay")()).toMatchObject({ forwarded: 3, echoes: 4 });
  });

  it("its place among the events that fit, whatever the shovel would add", async () => {
    const limit = nats().info?.max_payload ?? 0;
    const received = await listen("fits.out");
    await define(http(), "fits-out", toNats("fits-out", "fits.out", EVENTS));
    const headers = Object.fromEntries(numbered("h", 12).map((name) => [name.replace(" ", ""), "v".repeat(1_000)]));
    await publish("", "fits-out", ["x".repeat(limit - 22_000)], { headers });
    expect((await until(() => received[0] ?? false)).headers?.get("h11")).toHaveLength(1_000);

    await define(http(), "fits-in", fromNats("fits.in", "fits-in", EVENTS));
    // The broker keeps 1,100 bytes for a message's origin, and its smallest header block has 30.
    nats().publish("fits.in", Buffer.alloc(limit - 1_140));
    await expect.poll(stateOf(http(), "fits-in")).toSatisfy(({ forwarded, failed }) => forwarded + (failed ?? 0) === 1);
    expect(await stateOf(http(), "fits-in")()).toMatchObject({ forwarded: 1 });
  });
});

describe("a shovel with a stream", () => {
  it.for(["AMQP", "KV_amqp"])("may not read %s, which belongs to the gateway", async (stream) => {
    const value = fromStream(stream, ">", { "dest-queue": "stolen" });
    const reason = expect.stringContaining(`the stream ${stream} belongs to the gateway`);
    expect(await put("thief", value)).toMatchObject({ status: 400, body: { reason } });
    expect(await site.command("shovel", "set", "thief", JSON.stringify(value))).toMatchObject({ code: 1, err: reason });
    const imported = { ...value, "src-api-prefix": "$JS.API" };
    await http().ask("POST", "definitions", {
      parameters: [{ component: "shovel", vhost: "/", name: "thief", value: imported }],
    });
    await expect.poll(stateOf(http(), "thief")).toMatchObject({ state: "terminated", reason });
  });

  it("names src-api-prefix if the stream is missing, and refuses a rival under another spelling of it", async () => {
    const value = fromStream("ABSENT", "absent.>", { "dest-queue": "absent" });
    await define(http(), "absent", value, "terminated");
    expect((await stateOf(http(), "absent")()).reason).toContain("src-api-prefix");
    expect(await put("rival", { ...value, "src-api-prefix": "$JS.API" })).toMatchObject({ status: 400 });
  });

  it("names the stream's limit that would expire its consumer", async () => {
    const consumer_limits = { inactive_threshold: 600e9 };
    await (await site.streams()).add({ name: "LIMITED", subjects: ["limited"], consumer_limits });
    await define(http(), "limited", fromStream("LIMITED", "limited", { "dest-queue": "limited" }), "terminated");
    expect((await stateOf(http(), "limited")()).reason).toContain("the stream's consumer_limits");
  });

  it("as its destination is refused with the outlet's command, unless it accepts a loss or exists", async () => {
    await (await site.streams()).add({ name: "BILLING", subjects: ["billing.>"] });
    const value = toNats("billing", "billing.>", { ...EVENTS, "src-exchange": "amq.topic" });
    const remedy = expect.stringContaining("amqp-gateway outlet set billing --exchange amq.topic --for-stream");
    expect(await put("billing", value)).toMatchObject({ status: 400, body: { reason: remedy } });
    expect(await site.command("shovel", "set", "billing", JSON.stringify(value))).toMatchObject({
      code: 1,
      err: remedy,
    });
    const findings = async () => (await http().get("check")).filter(({ what }: { what: string }) => what === "shovel");
    expect(await put("billing", { ...value, "ack-mode": "no-ack" })).toMatchObject({ status: 201 });
    expect(await findings()).toEqual([]);
    expect(await put("billing", value)).toMatchObject({ status: 204 });
    await http().ask("POST", "definitions", {
      parameters: [{ component: "shovel", vhost: "/", name: "imported", value }],
    });
    expect(await findings()).toMatchObject([
      { state: "warning", text: remedy },
      { text: expect.stringContaining("imported") },
    ]);
    expect((await site.command("check")).out).toContain("billing in vhost / passes events to a subject");
  });
});
