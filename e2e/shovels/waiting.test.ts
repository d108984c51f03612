// A shovel prepares its source first, and a message leaves the source only when the destination has taken it.
import { describe, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { freePort } from "../harness/free-ports.ts";
import { until } from "../harness/patience.ts";
import { numbered } from "../nats-apps/routes/site.ts";
import { define, fromNats, stateOf } from "./call-fixtures.ts";
import { HERE, shovelSite } from "./shared-site.ts";
import { EVENTS } from "./site.ts";

const site = shovelSite();
const { http, open, put, publish } = site;
const TEXTS = numbered("message", 21);
const down = async () => ({ "dest-uri": `amqp://127.0.0.1:${await freePort()}`, "dest-queue": "nowhere" });
const shovel = (more: object) => ({ "src-uri": HERE, "dest-uri": HERE, "reconnect-delay": 1, ...more });
const queueOf = (name: string) => () => http().get(`queues/%2F/${name}`);
const hasTried = ({ state, forwarded, unrouted }: { state: string; forwarded: number; unrouted: number }) =>
  state === "blocked" || forwarded > 0 || unrouted > 0;
let names = 0;

/** Declares an exchange, and a queue that is not bound to it, under one new name. */
async function declare(type = "direct", options = {}) {
  const [name, channel] = [`n${++names}`, await open()];
  await channel.assertExchange(name, type, options);
  await channel.assertQueue(name);
  return { name, channel };
}

/** Resolves to the keys of a source that has TEXTS under the key `own`. */
async function filled(kind: "queue" | "stream") {
  const { name, channel } = await declare("fanout");
  if (kind === "queue") {
    await channel.bindQueue(name, name, "");
    await publish(name, "own", TEXTS);
    return { "src-queue": name };
  }
  await (await site.streams()).add({ name, subjects: [`${name}.>`], retention: "workqueue" });
  for (const text of TEXTS) await site.client().publish(`${name}.own`, text);
  const stream = { "src-stream": name, "src-consumer": "c", "src-subject": `${name}.>` };
  return { ...EVENTS, "src-protocol": "nats", "src-uri": undefined, ...stream };
}

describe("while its destination is down", () => {
  /** Resolves to a blocked shovel from an exchange, whose own queue has 100 messages. */
  async function withBacklog() {
    const { name, channel } = await declare("fanout");
    await define(http(), name, shovel({ "src-exchange": name, ...(await down()) }), "blocked");
    const texts = numbered("kept", 100);
    await publish(name, "", texts);
    await expect.poll(stateOf(http(), name)).toMatchObject({ state: "blocked", pending: 100 });
    const [{ destination: own }] = await http().get(`exchanges/%2F/${name}/bindings/source`);
    return { name, channel, texts, own };
  }

  it.for([
    ["queue-length", 100],
    [2, 2],
  ] as const)("a shovel collects a backlog, and its end after %s deletes none of it", async ([after, count]) => {
    const { name, channel, texts, own } = await withBacklog();
    await put(name, shovel({ "src-exchange": name, "dest-queue": name, "src-delete-after": after }));
    await expect.poll(() => http().get(`exchanges/%2F/${name}/bindings/source`)).toEqual([]);
    // The unbinding and the deletion of the queue are two steps of one sweep, which the next shovel waits for.
    await define(http(), "next", shovel({ "src-queue": "unused", "dest-queue": name }));
    const { status, body: rest } = await http().ask("GET", `queues/%2F/${own}/peek?count=100`);
    if (count < 100) expect(status, "the queue with the other messages").toBe(200);
    const left = count < 100 ? rest.map(({ payload }: { payload: string }) => payload) : [];
    expect([await drain(channel, name), left]).toEqual([texts.slice(0, count), texts.slice(count)]);
  });

  it("an edit binds the shovel's queue to its new exchange, and an expiry does not delete that queue", async () => {
    const { name, own } = await withBacklog();
    const { name: other, channel } = await declare("fanout");
    await put(name, shovel({ "src-exchange": other, ...(await down()) }));
    await expect.poll(() => http().get(`exchanges/%2F/${name}/bindings/source`)).toEqual([]);
    await publish(other, "", ["later"]);
    await http().ask("DELETE", `parameters/shovel/%2F/${name}`);
    const definition = { expires: 100, "max-length": 200 };
    await http().ask("PUT", "policies/%2F/later", {
      pattern: `^${other}$`,
      definition: { expires: 1_500 },
      priority: 1,
    });
    await http().ask("PUT", "policies/%2F/idle", { pattern: "^amq\\.gen-", definition });
    await until(async () => (await http().ask("GET", `queues/%2F/${other}`)).status === 404);
    const { body: queue } = await http().ask("GET", `queues/%2F/${own}`);
    expect(queue, "the queue with the waiting messages").toMatchObject({
      messages: 101,
      effective_policy_definition: { "max-length": 200 },
    });
    for (const policy of ["idle", "later"]) await http().ask("DELETE", `policies/%2F/${policy}`);
    expect(await drain(channel, own)).toHaveLength(101);
  });

  it("a shovel binds its queue to a new exchange of the same name before its next attempt", async () => {
    const { name, channel } = await declare("fanout");
    await define(
      http(),
      name,
      shovel({ "src-exchange": name, "reconnect-delay": 3_600, ...(await down()) }),
      "blocked",
    );
    await channel.deleteExchange(name);
    await expect.poll(stateOf(http(), name)).toMatchObject({ state: "terminated" });
    await channel.assertExchange(name, "fanout");
    await expect.poll(() => http().get(`exchanges/%2F/${name}/bindings/source`)).toHaveLength(1);
  });

  it.for(["down", "a missing exchange", "a missing exchange of another broker"])(
    "a shovel takes nothing from a queue for a destination that is %s",
    async (kind) => {
      const source = await filled("queue");
      const missing = { "dest-exchange": "missing", ...(kind.endsWith("broker") && { "dest-uri": site.far() }) };
      await define(http(), "s", shovel({ ...source, ...(kind === "down" ? await down() : missing) }), "blocked");
      expect(await queueOf(`${source["src-queue"]}`)()).toMatchObject({ messages_ready: 21, consumers: 0 });
    },
  );
});

it("a shovel binds its src-queue again when its exchange is declared again", async () => {
  const { name, channel } = await declare("fanout");
  const toNats = { "dest-protocol": "nats", "dest-subject": name, "dest-uri": undefined };
  await define(http(), name, shovel({ ...EVENTS, "src-exchange": name, "src-queue": name, ...toNats }));
  await channel.deleteExchange(name);
  await channel.assertExchange(name, "fanout");
  await expect.poll(() => http().get(`exchanges/%2F/${name}/bindings/source`)).toHaveLength(1);
});

it("a shovel from a subject counts and logs the events that an edit drops", async () => {
  const events = { ...EVENTS, "dest-predeclared": true };
  await define(http(), "live", fromNats("live", "absent", events), "blocked");
  for (const text of TEXTS) site.nats().publish("live", text);
  await expect.poll(stateOf(http(), "live")).toMatchObject({ pending: 21 });
  await put("live", fromNats("live", "absent-too", events));
  await expect.poll(stateOf(http(), "live")).toMatchObject({ state: "blocked", pending: 0, failed: 21 });
  expect(JSON.stringify(site.gateway(0).lines)).toContain("a shovel has lost 21 messages");
});

it("a shovel of calls is blocked while its queue is missing", async () => {
  const { name, channel } = await declare();
  await define(http(), name, fromNats(name, name));
  await channel.deleteQueue(name);
  await expect.poll(stateOf(http(), name)).toMatchObject({ state: "blocked", reason: expect.stringContaining(name) });
  await channel.assertQueue(name);
  await expect.poll(stateOf(http(), name)).toMatchObject({ state: "running" });
});

it("a blocked shovel reports the loss of its source before its next attempt", async () => {
  const { name } = await declare("fanout");
  const ends = { "src-uri": site.far(), "src-exchange": name, "reconnect-delay": 3_600, ...(await down()) };
  await define(http(), name, shovel(ends), "blocked");
  const connection = await until(async () => {
    const all: { name: string; user_provided_name?: string }[] = await http().get("connections");
    return all.find(({ user_provided_name }) => user_provided_name === `Shovel ${name}`) ?? false;
  });
  await http().ask("DELETE", `connections/${encodeURIComponent(connection.name)}`);
  await expect.poll(stateOf(http(), name)).toMatchObject({ state: "terminated" });
});

describe("src-start-time", () => {
  it("in the future skips the events before it", async () => {
    const { name, channel } = await declare();
    await (await site.streams()).add({ name, subjects: [`${name}.>`] });
    const stream = { "src-stream": name, "src-consumer": "c", "src-start-time": "2200-01-01T00:00:00Z" };
    await define(http(), name, fromNats(`${name}.>`, name, { ...EVENTS, ...stream }));
    await site.client().publish(`${name}.k`, "early");
    const { consumers } = await site.client().jetstreamManager();
    await expect.poll(() => consumers.info(name, "c")).toMatchObject({ ack_floor: { stream_seq: 1 } });
    expect(await drain(channel, name)).toEqual([]);
  });

  it("in the future counts no event as pending while the shovel is blocked", async () => {
    const { name } = await declare();
    const stream = { "src-stream": name, "src-consumer": "c", "src-start-time": "2200-01-01T00:00:00Z" };
    await (await site.streams()).add({ name, subjects: [`${name}.>`] });
    const { consumers } = await site.client().jetstreamManager();
    const value = fromNats(`${name}.>`, `${name}-missing`, { ...EVENTS, ...stream, "dest-predeclared": true });
    await define(http(), name, value, "blocked");
    await site.client().publish(`${name}.k`, "early");
    await expect.poll(() => consumers.info(name, "c")).toMatchObject({ num_pending: 1 });
    // An edited shovel has counted its backlog by the time it is blocked.
    await http().ask("PUT", `parameters/shovel/%2F/${name}`, { value: { ...value, "dest-queue": `${name}-absent` } });
    await expect.poll(stateOf(http(), name)).toMatchObject({ reason: expect.stringContaining("-absent") });
    expect(await stateOf(http(), name)()).toMatchObject({ state: "blocked", pending: 0 });
  });

  it.for(["2027-02-31T12:00:00Z", "9999-01-01T00:00:00Z", "1500-01-01T00:00:00Z", "2027-01-01 12:00:00+01"])(
    "cannot be %s",
    async (time) => {
      const stream = { "src-stream": "s", "src-consumer": "c", "src-start-time": time };
      expect(await put("timed", fromNats("timed", "timed", { ...EVENTS, ...stream }))).toMatchObject({
        status: 400,
        body: { reason: expect.stringContaining("src-start-time") },
      });
    },
  );
});

it("a shovel names its consumer, and deletes itself after its duration", async () => {
  const { name } = await declare();
  const options = { "src-consumer-name": "mover", "src-delete-after-duration": 4 };
  for (const [suffix, uri] of Object.entries({ here: HERE, far: site.far() }))
    await put(suffix, shovel({ "src-uri": uri, "src-queue": name, "dest-queue": "elsewhere", ...options }));
  const tags = async () =>
    (await queueOf(name)()).consumer_details.map(({ consumer_tag }: Record<string, string>) => consumer_tag);
  await expect.poll(tags).toEqual(["mover", "mover"]);
  await expect.poll(() => http().get("parameters/shovel")).toEqual([]);
});

describe("a message that no queue takes", () => {
  it.for([
    ["queue", "here", "typo", /routes the key 'typo' to no queue/],
    ["queue", "far", "typo", /routes the key 'typo' to no queue/],
    ["stream", "here", "typo", /routes the key 'typo' to no queue/],
    ["queue", "here", undefined, /leads to no queue/],
    ["stream", "here", undefined, /leads to no queue/],
  ] as const)("waits in a %s for an exchange %s with the fixed key %s", async ([kind, where, key, reason]) => {
    const { name, channel } = await declare();
    if (key !== undefined) await channel.bindQueue(name, name, "right");
    const destination = { "dest-uri": where === "far" ? site.far() : HERE, "dest-exchange": name };
    await put(name, shovel({ ...(await filled(kind)), ...destination, "dest-exchange-key": key }));
    await expect.poll(stateOf(http(), name)).toSatisfy(hasTried);
    expect(await stateOf(http(), name)()).toMatchObject({ forwarded: 0, reason: expect.stringMatching(reason) });
    await channel.bindQueue(name, name, key ?? "own");
    await expect.poll(stateOf(http(), name)).toMatchObject({ state: "running", forwarded: 21 });
    expect(await drain(channel, name)).toEqual(TEXTS);
  });

  it.for(["typo", undefined])("waits for a delayed exchange with the fixed key %s", async (key) => {
    const { name, channel } = await declare("x-delayed-message", { arguments: { "x-delayed-type": "direct" } });
    if (key !== undefined) await channel.bindQueue(name, name, "right");
    await channel.assertQueue(`${name}-source`);
    await publish("", `${name}-source`, ["later"], { headers: { "x-delay": 100 } });
    await put(name, shovel({ "src-queue": `${name}-source`, "dest-exchange": name, "dest-exchange-key": key }));
    await expect.poll(stateOf(http(), name)).toSatisfy(hasTried);
    expect(await stateOf(http(), name)()).toMatchObject({ state: "blocked", forwarded: 0 });
    await channel.bindQueue(name, name, key ?? `${name}-source`);
    expect((await site.next(name)).message.content.toString()).toBe("later");
  });

  it("waits for an unused exchange although its shovel looks like an inlet", async () => {
    const [{ name }, source] = [await declare(), "lookalike"];
    await (await open()).assertQueue(source);
    await publish("", source, TEXTS);
    const uris = { "src-uri": "amqp:///%2F", "dest-uri": "amqp:///%2F" };
    await put(source, shovel({ ...uris, "src-queue": source, "dest-exchange": name }));
    await expect.poll(stateOf(http(), source)).toSatisfy(hasTried);
    expect(await stateOf(http(), source)()).toMatchObject({ state: "blocked", forwarded: 0 });
  });

  it("outlasts the delivery limit of another broker's queue through restarts, and keeps its key", async () => {
    const [source, { name, channel }] = [await declare("fanout"), await declare()];
    const queue = `${source.name}-quorum`;
    await channel.assertQueue(queue, { arguments: { "x-queue-type": "quorum", "x-delivery-limit": 2 } });
    await channel.bindQueue(queue, source.name, "");
    await publish(source.name, "own", ["kept"]);
    await put(name, shovel({ "src-uri": site.far(), "src-queue": queue, "dest-exchange": name }));
    for (let restart = 1; restart <= 3; restart++) {
      await expect.poll(stateOf(http(), name), { message: "the held message" }).toMatchObject({ pending: 1 });
      await expect.poll(stateOf(http(), name)).toMatchObject({ state: "blocked" });
      await http().ask("DELETE", `shovels/vhost/%2F/${name}/restart`);
    }
    await expect.poll(stateOf(http(), name), { message: "the held message" }).toMatchObject({ pending: 1 });
    await channel.bindQueue(name, name, "own");
    expect((await site.next(name)).message.content.toString()).toBe("kept");
  });

  it("waits for its queue in the default exchange of another virtual host", async () => {
    const { name } = await declare();
    await http().ask("PUT", "vhosts/other", {});
    await publish("", name, TEXTS);
    await put(name, shovel({ "src-queue": name, "dest-uri": "amqp:///other" }));
    await expect.poll(stateOf(http(), name)).toSatisfy(hasTried);
    expect(await stateOf(http(), name)()).toMatchObject({ state: "blocked", forwarded: 0 });
    await http().ask("PUT", `queues/other/${name}`, {});
    await expect.poll(stateOf(http(), name)).toMatchObject({ state: "running", forwarded: 21 });
    expect(await http().get(`queues/other/${name}`)).toMatchObject({ messages: 21 });
  });

  it.for([
    ["direct", "here", undefined],
    ["direct", "far", undefined],
    ["headers", "here", "ignored"],
    ["headers", "far", undefined],
  ] as const)("is counted, and stops no other, at a %s exchange %s with the key %s", async ([type, where, key]) => {
    const [source, { name, channel }] = [await declare("fanout"), await declare(type)];
    await channel.bindQueue(source.name, source.name, "");
    await channel.bindQueue(name, name, "wanted", { kind: "wanted" });
    // Only their keys and headers tell these messages apart.
    for (const kind of ["wanted", "other", "other", "wanted"])
      await publish(source.name, type === "headers" ? "" : kind, ["same"], { headers: { kind } });
    const destination = { "dest-uri": where === "far" ? site.far() : HERE, "dest-exchange": name };
    await put(name, shovel({ "src-queue": source.name, ...destination, "dest-exchange-key": key }));
    await expect.poll(stateOf(http(), name)).toMatchObject({ state: "running", forwarded: 2, unrouted: 2 });
    expect(await drain(channel, name)).toEqual(["same", "same"]);
    expect((await site.command("shovel", "list")).out).toContain("unrouted: 2");
  });

  it.for(["an outlet", "a NATS consumer", "an alternate exchange"])("is taken by %s", async (receiver) => {
    const alternate = await declare("fanout");
    await alternate.channel.bindQueue(alternate.name, alternate.name, "");
    const { name } = await declare(
      "direct",
      receiver.endsWith("exchange") ? { alternateExchange: alternate.name } : {},
    );
    const { consumers } = await site.client().jetstreamManager();
    const consumer = receiver === "an outlet" ? `outlet+${name}` : `own-${name}`;
    if (receiver === "an outlet") await http().ask("PUT", `outlets/%2F/${name}`, { exchange: name });
    if (receiver === "a NATS consumer")
      await consumers.add("AMQP", { durable_name: consumer, ack_policy: "explicit", filter_subject: `amqp.${name}.>` });
    await put(name, shovel({ ...(await filled("queue")), "dest-exchange": name, "dest-exchange-key": "fixed" }));
    await expect.poll(stateOf(http(), name)).toMatchObject({ state: "running", forwarded: 21 });
    if (receiver.endsWith("exchange")) expect(await drain(alternate.channel, alternate.name)).toEqual(TEXTS);
    else expect(await consumers.info("AMQP", consumer)).toMatchObject({ num_pending: 21 });
  });
});

it("a blocked shovel repeats only its first message, which the other queues of another broker get again", async () => {
  const { name, channel } = await declare("fanout");
  const full = `${name}-full`;
  await channel.assertQueue(full, { arguments: { "x-max-length": 0, "x-overflow": "reject-publish" } });
  for (const queue of [name, full]) await channel.bindQueue(queue, name, "");
  await put(name, shovel({ ...(await filled("queue")), "dest-uri": site.far(), "dest-exchange": name }));
  const received: string[] = [];
  await channel.consume(name, (message) => received.push(`${message?.content}`), { noAck: true });
  await until(() => received.filter((text) => text === TEXTS[0]).length >= 3);
  const others = received.filter((text) => text !== TEXTS[0]);
  expect(others).toEqual([...new Set(others)]);
});

it.for([
  ["an exchange without a queue", "dropped"],
  ["an alternate exchange without a queue", "dropped"],
  ["an outlet", "dead-lettered"],
])("by the same rule, a lower length limit whose dead letters go to %s has %s them", async ([receiver, fate]) => {
  const { name: next } = await declare("fanout");
  const { name, channel } = await declare("fanout", receiver?.includes("alternate") ? { alternateExchange: next } : {});
  if (receiver?.startsWith("an exchange")) await channel.bindExchange(next, name, "");
  if (receiver === "an outlet") await http().ask("PUT", `outlets/%2F/${name}`, { exchange: name });
  await publish("", name, TEXTS);
  const definition = JSON.stringify({ "max-length": 1, "dead-letter-exchange": name });
  expect((await site.command("policy", "set", name, `^${name}$`, definition)).out).toContain(`${fate} 20 messages`);
});
