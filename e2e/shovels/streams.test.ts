// A shovel reads a team's own JetStream stream, at least once and in order.
import { jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import type { ConsumeMessage } from "amqplib";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { pause } from "../harness/amqplib/session.ts";
import { inLongRun } from "../harness/long-run.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { startNats } from "../harness/nats/server.ts";
import { NatsTap } from "../harness/nats/tap.ts";
import { ownStop, releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { numbered } from "../nats-apps/routes/site.ts";
import { define, fromNats, stateOf } from "./call-fixtures.ts";
import { EVENTS, leaderAndOther, serve } from "./site.ts";

describe.each([1, ...inLongRun(3)])("on %i NATS servers", (servers) => {
  let site: Awaited<ReturnType<typeof leaderAndOther>>;
  let cluster: NatsCluster | undefined;
  let client: ReturnType<typeof jetstream>;
  let manager: Awaited<ReturnType<typeof client.jetstreamManager>>;

  beforeAll(async () => {
    cluster = servers > 1 ? await NatsCluster.start() : undefined;
    ownStop(async () => await cluster?.stop());
    const urls = cluster?.urls ?? (await startNats()).url;
    site = await leaderAndOther({ NATS_URL: urls });
    const nats = await connect({ servers: urls.split(",") });
    ownStop(() => nats.close());
    client = jetstream(nats);
    manager = await client.jetstreamManager();
  });
  afterAll(releaseAll);

  const shovel = (name: string, more: object = {}) =>
    fromNats(`${name}.>`, name, { ...EVENTS, "src-stream": name, "src-consumer": "c", "reconnect-delay": 1, ...more });

  async function addStream(name: string, more: object = {}): Promise<void> {
    await manager.streams.add({ name, subjects: [`${name}.>`], num_replicas: servers, ...more });
    // A cluster confirms a new stream before every server knows its subjects. The empty body is refused.
    await until(() =>
      client.publish(`${name}.x`, "", { expect: { lastSequence: 9 } }).then(
        () => false,
        (error) => /wrong last sequence/.test(error.message),
      ),
    );
  }

  async function fill(name: string, texts: readonly string[]): Promise<void> {
    for (let start = 0; start < texts.length; start += 50)
      await Promise.all(texts.slice(start, start + 50).map((text) => client.publish(`${name}.k`, text)));
  }

  async function listen(queue: string): Promise<ConsumeMessage[]> {
    const messages: ConsumeMessage[] = [];
    const channel = await site.open();
    await channel.assertQueue(queue);
    await channel.consume(queue, (message) => message && messages.push(message), { noAck: true });
    return messages;
  }
  const textsOf = (messages: readonly ConsumeMessage[]) => messages.map(({ content }) => `${content}`);

  it("skips the markers that NATS stores for removed events", async () => {
    const received = await listen("marked");
    await addStream("marked", { subject_delete_marker_ttl: 600e9, allow_msg_ttl: true, max_age: 1e9 });
    await client.publish("marked.k", "old");
    await until(async () => (await manager.streams.info("marked")).state.last_seq === 2);
    await manager.streams.update("marked", { max_age: 0 });
    await client.publish("marked.k", "new");
    await define(site.http, "marked", shovel("marked"));
    await expect.poll(() => textsOf(received)).toEqual(["new"]);
  });

  it("keeps events with equal ids from two streams", async () => {
    const received = await listen("shared");
    for (const name of ["one", "two"]) {
      await addStream(name);
      await client.publish(`${name}.k`, name, { msgID: "order-1" });
      await define(site.http, name, shovel(name, { "dest-queue": "shared" }));
    }
    await expect.poll(() => textsOf(received)).toEqual(["one", "two"]);
    expect(received.map(({ properties }) => properties.messageId)).toEqual(["order-1", "order-1"]);
    const rival = await site.http.ask("PUT", "parameters/shovel/%2F/rival", { value: shovel("one") });
    expect(rival).toMatchObject({ status: 400, body: { reason: expect.stringContaining("the shovel one reads") } });
  });

  it("shows the whole backlog behind a missing or unbound exchange, and then forwards each event once", async () => {
    await addStream("late");
    const texts = numbered("event", 3_000);
    await fill("late", texts.slice(0, 2_000));
    await define(site.http, "late", shovel("late", { "dest-queue": undefined, "dest-exchange": "late" }), "blocked");
    await fill("late", texts.slice(2_000));
    await expect.poll(stateOf(site.http, "late")).toMatchObject({ pending: 3_000, src_stream: "late" });
    const received = await listen("late");
    const channel = await site.open();
    await channel.assertExchange("late", "fanout");
    // The shovel tries again each second.
    await pause(2_500);
    await channel.bindQueue("late", "late", "");
    await expect.poll(() => textsOf(received)).toEqual(texts);
    await expect.poll(stateOf(site.http, "late")).toMatchObject({ pending: 0 });
  });

  it("forwards large events without a restart", async () => {
    await addStream("large");
    const received = await listen("large");
    const texts = numbered("event", 50).map((text) => text.padEnd(700_000));
    for (const text of texts) await client.publish("large.k", text);
    await define(site.http, "large", shovel("large", { "reconnect-delay": 0 }));
    await expect.poll(() => received.length).toBe(50);
    expect(textsOf(received).map((text) => text.trim())).toEqual(numbered("event", 50));
  });

  it("lists an event that can never be stored with its sequence number, and goes on", async () => {
    await addStream("picky", { retention: "workqueue" });
    const received = await listen("picky");
    await client.publish("picky.large", Buffer.alloc(1024 * 1024));
    await client.publish("picky.fine", "fine");
    await define(site.http, "picky", shovel("picky"));
    await expect.poll(() => textsOf(received)).toEqual(["fine"]);
    await expect.poll(async () => (await manager.streams.info("picky")).state.messages).toBe(0);
    expect(await site.http.get("discards")).toContainEqual(
      expect.objectContaining({ reason: "rejected", message_id: "picky:1" }),
    );
  });

  it("begins at src-start-time", async () => {
    await addStream("timed");
    const received = await listen("timed");
    await client.publish("timed.k", "old");
    await client.publish("timed.k", "new");
    const { timestamp } = (await manager.streams.getMessage("timed", { seq: 2 })) ?? {};
    await define(site.http, "timed", shovel("timed", { "src-start-time": timestamp }));
    await expect.poll(() => textsOf(received)).toEqual(["new"]);
  });

  it.for([
    ["max_deliver", { max_deliver: 3 }],
    ["headers_only", { headers_only: true }],
    ["ack_policy", { ack_policy: "none" }],
    ["filter_subject", { filter_subject: "filter_subject.a" }],
    ["inactive_threshold", { inactive_threshold: 600e9 }],
  ] as const)("refuses a consumer with another %s", async ([name, config]) => {
    await addStream(name);
    await manager.consumers.add(name, {
      ...{ durable_name: "c", ack_policy: "explicit", filter_subject: `${name}.>` },
      ...config,
    });
    await define(site.http, name, shovel(name, { "reconnect-delay": 0 }), "terminated");
    expect((await stateOf(site.http, name)()).reason).toMatch(new RegExp(`needs (no )?${name}`));
  });

  it("refuses a subject that its stream does not store, and runs once the subject is corrected", async () => {
    await addStream("typo");
    const received = await listen("typo");
    await client.publish("typo.k", "kept");
    await site.http.ask("PUT", "parameters/shovel/%2F/typo", { value: shovel("typo", { "src-subject": "tpyo.>" }) });
    await expect.poll(stateOf(site.http, "typo")).toMatchObject({
      state: "terminated",
      reason: expect.stringContaining("the stream typo stores typo.>, which src-subject tpyo.> does not match"),
    });
    await site.http.ask("PUT", "parameters/shovel/%2F/typo", { value: shovel("typo") });
    await expect.poll(() => textsOf(received)).toEqual(["kept"]);
  });

  it("reads a subject that its stream once had, or gets from a source, a mirror or a transform", async () => {
    await addStream("former");
    await client.publish("former.k", "kept");
    await manager.streams.update("former", { subjects: ["present.>"] });
    const received = await listen("former");
    await define(site.http, "former", shovel("former"));
    await expect.poll(() => textsOf(received)).toEqual(["kept"]);
    const streams = [
      { name: "sourcing", subjects: ["sourcing.>"], sources: [{ name: "former" }] },
      { name: "mirroring", mirror: { name: "former" } },
      { name: "renaming", subjects: ["renaming.>"], subject_transform: { src: "renaming.>", dest: "present.>" } },
    ];
    await Promise.all(
      streams.map(async (config) => {
        await manager.streams.add(config);
        await define(site.http, config.name, shovel(config.name, { "src-subject": "present.>" }));
      }),
    );
  });

  it("loses and reorders nothing when its gateway is killed, and repeats an event with its id", async () => {
    await addStream("killed");
    const texts = numbered("event", 10_000);
    await fill("killed", texts);
    const received = await listen("killed");
    await define(site.http, "killed", shovel("killed"));
    await until(() => received.length > 1_000);
    await site.leader.crash();
    await until(() => received.length > 5_000);
    await cluster?.stepDown("killed", "c");
    await expect.poll(() => new Set(textsOf(received)).size).toBe(texts.length);
    expect([...new Set(textsOf(received))]).toEqual(texts);
    expect(new Set(received.map(({ properties }) => properties.messageId)).size).toBe(texts.length);
  });
});

it("reads a stream whose description NATS denies to the gateway", async () => {
  onTestFinished(releaseAll);
  const permissions = 'permissions { publish { deny: "$JS.API.STREAM.INFO.EVENTS" } }';
  const server = await startNats({ conf: `authorization { users: [{ user: a, password: p, ${permissions} }] }` });
  const { http } = await serve({ NATS_URL: server.url, NATS_USER: "a", NATS_PASSWORD: "p" });
  const client = jetstream(await server.connect({ user: "a", pass: "p" }));
  await (await client.jetstreamManager()).streams.add({ name: "EVENTS", subjects: ["events.>"] });
  await client.publish("events.k", "kept");
  const more = { ...EVENTS, "src-stream": "EVENTS", "src-consumer": "c", "reconnect-delay": 0 };
  await define(http, "s", fromNats("events.>", "events", more));
  await expect.poll(stateOf(http, "s")).toMatchObject({ state: "running", forwarded: 1 });
});

// A cluster drops the reset of a new consumer until the gateway's server knows that consumer's subjects.
it("starts although NATS drops the first reset of its consumer", async () => {
  onTestFinished(releaseAll);
  const server = await startNats();
  const tap = await NatsTap.start(server.port);
  let resets = 0;
  tap.intercept = ({ subject }) => subject.includes(".CONSUMER.RESET.") && ++resets === 1;
  const { http } = await serve({ NATS_URL: tap.url });
  const client = jetstream(await server.connect());
  await (await client.jetstreamManager()).streams.add({ name: "EVENTS", subjects: ["events.>"] });
  await client.publish("events.k", "kept");
  const more = { ...EVENTS, "src-stream": "EVENTS", "src-consumer": "c", "reconnect-delay": 0 };
  await define(http, "s", fromNats("events.>", "events", more));
  await expect.poll(stateOf(http, "s")).toMatchObject({ state: "running", forwarded: 1 });
  expect(resets).toBeGreaterThan(1);
});
