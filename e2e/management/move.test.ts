// Browsing and moving the messages of AMQP queues, through the API and `queue move`.

import { once } from "node:events";
import rhea from "rhea";
import { afterAll, beforeAll, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { type Ran, runCommand } from "../harness/gateways/command.ts";
import { releaseAll } from "../harness/owned.ts";
import { declareWork, poison, reject, type Site, startSite } from "./incident.ts";

let site: Site;

beforeAll(async () => {
  site = await startSite({ args: ["--profile", "rabbitmq"] });
});
afterAll(async () => {
  await site.connection.close();
  await releaseAll();
});

const move = (queue: string, body: object): ReturnType<Site["http"]["ask"]> =>
  site.http.ask("POST", `queues/%2F/${queue}/move`, body);
const peek = async (queue: string, query = ""): Promise<string[]> =>
  (await site.http.get(`queues/%2F/${queue}/peek?${query}`)).map(({ payload }: { payload: string }) => payload);

it("sends a dead letter back to its queue alone, with its exchange, key, properties and history", async () => {
  const { channel } = site;
  await declareWork(channel, "whole", "whole-dead");
  const headers = { at: { "!": "timestamp", value: 1e9 }, bytes: Buffer.from([0xff, 0]) };
  const properties = { messageId: "m", userId: "guest", timestamp: 7, deliveryMode: 2, headers };
  await poison(channel, ["whole", "whole-dead"], Buffer.from([0, 0xfe]), properties);
  await channel.assertQueue("bystander");
  await channel.bindQueue("bystander", "orders", "whole.*");
  expect((await move("whole-dead", {})).body).toEqual({ phase: "done", total: 1, moved: 1, skipped: [] });
  const message = await channel.get("whole");
  expect(message).toMatchObject({ fields: { exchange: "orders", routingKey: "whole.eu" }, properties });
  expect(message).toHaveProperty("content", Buffer.from([0, 0xfe]));
  expect([await drain(site.channel, "bystander"), await drain(site.channel, "whole-dead")]).toEqual([[], []]);
  if (message) channel.reject(message, false);
  await expect
    .poll(() => site.http.get("queues/%2F/whole-dead/peek"))
    .toMatchObject([{ properties: { headers: { "x-death": [{ count: 2 }] } } }]);
});

it("keeps an AMQP 1.0 message whole, and does not expire it again", async () => {
  await declareWork(site.channel, "v10", "v10-dead");
  const login = { host: "127.0.0.1", port: site.gateway.port, username: "guest", password: "guest", reconnect: false };
  const connection = rhea.create_container().connect(login);
  const sent = {
    body: { list: [1, "two"] },
    group_id: "g",
    absolute_expiry_time: new Date(Date.now() - 1_000),
    message_annotations: { "x-own": "a" },
    application_properties: { id: rhea.types.wrap_ulong(7) },
  };
  const sender = connection.open_sender("/queues/v10");
  await once(sender, "sendable");
  sender.send(sent);
  await once(sender, "accepted");
  const received = once(connection.open_receiver("/queues/v10"), "message");
  await expect.poll(() => site.http.get("queues/%2F/v10-dead/peek")).toMatchObject([{ death: { reason: "expired" } }]);
  await move("v10-dead", {});
  expect((await received)[0].message).toMatchObject({ ...sent, application_properties: { id: 7 } });
  connection.close();
});

it("groups dead letters, moves a selection, and leaves the others in order", async () => {
  const { channel, http, gateway } = site;
  for (const queue of ["a", "b"]) await declareWork(channel, queue, "mixed");
  for (const body of ["a1", "b1", "a2", "b2", "a3"]) await poison(channel, [body.charAt(0), "mixed"], body);
  channel.sendToQueue("mixed", Buffer.from("alive"));
  await channel.waitForConfirms();
  expect(await http.get("queues/%2F/mixed/dead-letters")).toMatchObject({
    scanned: 6,
    complete: true,
    groups: [
      { reason: "rejected", origin: "a", count: 3 },
      { reason: "rejected", origin: "b", count: 2 },
    ],
  });
  expect(await peek("mixed", "origin=a&offset=1&count=1")).toEqual(["a2"]);
  const env = { NATS_URL: gateway.natsUrl };
  expect(await runCommand(["queue", "move", "mixed", "--origin", "b"], env)).toMatchObject({
    code: 0,
    out: "moved 2 of 2 messages\n",
  });
  expect([await drain(site.channel, "b"), await peek("mixed")]).toEqual([
    ["b1", "b2"],
    ["a1", "a2", "a3", "alive"],
  ]);
  const [, { sequence }] = await http.get("queues/%2F/mixed/peek");
  await http.ask("POST", "queues/%2F/mixed/discard", { sequences: [sequence] });
  expect(await peek("mixed")).toEqual(["a1", "a3", "alive"]);
  expect(await runCommand(["queue", "move", "mixed"], env)).toMatchObject({
    code: 1,
    err: expect.stringContaining("1 not moved: no x-death"),
  });
  expect([await drain(site.channel, "a"), await drain(site.channel, "mixed")]).toEqual([["a1", "a3"], ["alive"]]);
});

it("moves to a queue or an exchange, and keeps what the target cannot take", async () => {
  const { channel } = site;
  await channel.assertQueue("source", { autoDelete: true, maxPriority: 5 });
  await channel.assertQueue("small", { maxLength: 2, overflow: "reject-publish" });
  await declareWork(channel, "routed", "routed-dead");
  for (const priority of [0, 1, 2, 3, 4]) channel.sendToQueue("source", Buffer.from(`${priority}`), { priority });
  await channel.waitForConfirms();
  for (const [body, status] of [
    [{ to_queue: "missing" }, 404],
    [{ to_exchange: "missing" }, 404],
    [{ to_queue: "small", reasn: "expired" }, 400],
    [{ to_queue: "small", sequences: "1" }, 400],
  ] as const)
    expect((await move("source", body)).status, JSON.stringify(body)).toBe(status);
  expect((await move("source", { to_exchange: "orders" })).body).toMatchObject({ moved: 0, skipped: [{ count: 5 }] });
  expect((await move("source", { to_queue: "small" })).body.reason).toBe(
    "stopped after 2 of 5 messages: the queue 'small' is full, so the others stay where they are",
  );
  expect((await move("source", { to_queue: "source" })).body.moved).toBe(3);
  await move("source", { to_exchange: "orders", routing_key: "routed.x", count: 1 });
  await reject(channel, "routed", "routed-dead");
  expect([
    await drain(site.channel, "small"),
    await drain(site.channel, "routed-dead"),
    await drain(site.channel, "source"),
  ]).toEqual([["4", "3"], ["2"], ["1", "0"]]);
});

it("fills the room of a target, pushes nothing out of it, and leaves the others unchanged", async () => {
  const { channel, http } = site;
  await channel.assertQueue("ten");
  for (let n = 0; n < 10; n++) channel.sendToQueue("ten", Buffer.from(`${n}`));
  for (const [name, args] of Object.entries({
    short: { "x-max-length": 3 },
    light: { "x-max-length-bytes": 3 },
    astray: { "x-max-length": 3, "x-dead-letter-exchange": "amq.direct" },
    spill: { "x-max-length": 3, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "ten" },
  })) {
    await channel.assertQueue(name, { arguments: args });
    channel.sendToQueue(name, Buffer.from("x"));
    await channel.waitForConfirms();
    const before = await peek("ten");
    expect((await move("ten", { to_queue: name })).body.reason).toContain(
      `stopped after 2 of ${before.length} messages`,
    );
    expect([await peek(name), await peek("ten")]).toEqual([["x", ...before.slice(0, 2)], before.slice(2)]);
  }
  expect(await http.get("queues/%2F/ten/peek")).toMatchObject([{ redelivered: false }, { redelivered: false }]);
});

it("sends back the dead letters of other origins while one origin is full", async () => {
  const { channel } = site;
  await channel.assertQueue("pooled");
  const options = { deadLetterExchange: "", deadLetterRoutingKey: "pooled" };
  await channel.assertQueue("crowded", { ...options, maxLength: 1 });
  await channel.assertQueue("roomy", options);
  const arrive = async (queue: string, ...texts: string[]): Promise<void> => {
    for (const text of texts) channel.sendToQueue(queue, Buffer.from(text));
    await channel.waitForConfirms();
    if (queue === "roomy") await reject(channel, queue, "pooled");
  };
  await arrive("crowded", "c1", "c2");
  await expect.poll(() => peek("pooled")).toEqual(["c1"]);
  for (const text of ["r1", "r2"]) await arrive("roomy", text);
  await arrive("crowded", "c3");
  await expect.poll(() => peek("pooled")).toEqual(["c1", "r1", "r2", "c2"]);
  expect((await move("pooled", {})).body.reason).toContain(
    "stopped after 2 of 4 messages: the queue 'crowded' is full",
  );
  expect([await peek("roomy"), await peek("pooled"), await peek("crowded")]).toEqual([
    ["r1", "r2"],
    ["c1", "c2"],
    ["c3"],
  ]);
});

it("leaves a message whose delay could later push others out of a queue", async () => {
  const { channel } = site;
  await channel.assertExchange("deferring", "x-delayed-message", { arguments: { "x-delayed-type": "direct" } });
  for (const [queue, options] of [
    ["undue", {}],
    ["endless", {}],
    ["bounded", { maxLength: 1 }],
  ] as const) {
    await channel.assertQueue(queue, options);
    await channel.bindQueue(queue, "deferring", queue);
    channel.sendToQueue(queue, Buffer.from(queue), { headers: { "x-delay": 1 } });
  }
  await channel.waitForConfirms();
  const { body } = await move("undue", { to_exchange: "deferring", routing_key: "bounded" });
  expect(body).toMatchObject({ moved: 0, skipped: [{ count: 1, cause: expect.stringContaining("'bounded'") }] });
  expect((await move("undue", { to_exchange: "deferring", routing_key: "endless" })).body.moved).toBe(1);
  await expect.poll(() => peek("endless")).toEqual(["endless", "undue"]);
  expect(await peek("bounded")).toEqual(["bounded"]);
});

it("lets two moves share the room of one target", async () => {
  const { channel, gateway } = site;
  await channel.assertQueue("shared", { maxLength: 300 });
  for (const queue of ["left", "right"]) {
    await channel.assertQueue(queue);
    for (let n = 0; n < 250; n++) channel.sendToQueue(queue, Buffer.from(`${queue}${n}`));
  }
  await channel.waitForConfirms();
  await Promise.all([
    runCommand(["queue", "move", "left", "--to", "shared"], { NATS_URL: gateway.natsUrl }),
    ...[1, 2].map(() => move("right", { to_queue: "shared", count: 125 })),
  ]);
  const found = [await drain(channel, "shared"), await drain(channel, "left"), await drain(channel, "right")];
  expect([found[0]?.length, new Set(found.flat()).size]).toEqual([300, 500]);
});

it.for(["drop-head", "reject-publish"])("goes on while a consumer makes room in a %s queue", async (overflow) => {
  const [from, to] = [`letters.${overflow}`, `work.${overflow}`];
  const bodies = Array.from({ length: 150 }, (_, n) => `${n}`);
  const channel = await site.connection.createConfirmChannel();
  await channel.assertQueue(from);
  await channel.assertQueue(to, { maxLength: 100, overflow, deadLetterExchange: "amq.direct" });
  for (const body of bodies) channel.sendToQueue(from, Buffer.from(body));
  await channel.waitForConfirms();
  const received: string[] = [];
  await channel.prefetch(1);
  await channel.consume(to, (message) => {
    received.push(`${message?.content}`);
    if (message) setTimeout(() => channel.ack(message), 2);
  });
  expect((await move(from, { to_queue: to })).body).toMatchObject({ total: 150, moved: 150 });
  await expect.poll(() => received).toEqual(bodies);
});

it.for([
  [
    "MassTransit",
    { "MT-Fault-InputAddress": "rabbitmq://host/shop/MassTransit%20in?bind=true", "MT-Fault-Message": "no stock" },
  ],
  ["NServiceBus", { "NServiceBus.FailedQ": "NServiceBus in", "NServiceBus.ExceptionInfo.Message": "no stock" }],
] as const)("sends a message back from the error queue of %s", async ([name, headers]) => {
  const { channel, http } = site;
  for (const queue of [`${name} in`, `${name}_error`]) await channel.assertQueue(queue);
  const delayed = { "x-death": [{ queue: "delay", reason: "expired" }] };
  channel.sendToQueue(`${name}_error`, Buffer.from("failed"), { headers: { ...headers, ...delayed } });
  await channel.waitForConfirms();
  expect((await http.get(`queues/%2F/${name}_error/dead-letters`)).groups).toMatchObject([
    { origin: `${name} in`, reason: "no stock", count: 1 },
  ]);
  await move(`${name}_error`, {});
  expect(await drain(channel, `${name} in`)).toEqual(["failed"]);
});

it("checks the length limit of each queue behind an exchange, for the messages that it would get", async () => {
  const { channel } = site;
  await channel.assertQueue("mixed");
  for (const size of ["s", "l", "l", "s", "l"]) channel.sendToQueue("mixed", Buffer.from(size), { headers: { size } });
  await channel.waitForConfirms();
  await channel.assertExchange("by-size", "headers");
  for (const size of ["s", "l"]) {
    await channel.assertQueue(`size.${size}`, { maxLength: 2 });
    await channel.bindQueue(`size.${size}`, "by-size", "", { size });
  }
  expect((await move("mixed", { to_exchange: "by-size" })).body.reason).toContain("stopped after 4 of 5");
  expect([await drain(site.channel, "size.s"), await drain(site.channel, "size.l")].map(String)).toEqual([
    "s,s",
    "l,l",
  ]);
});

it("lets a moved dead letter pass the queues where it expired, and still ends a cycle", async () => {
  const { channel, http, gateway } = site;
  const expiring = (name: string, next: string): Promise<unknown> =>
    channel.assertQueue(name, { messageTtl: 1, deadLetterExchange: "", deadLetterRoutingKey: next });
  await channel.assertQueue("end");
  await Promise.all([expiring("t1", "t2"), expiring("t2", "end"), expiring("c1", "c2"), expiring("c2", "c1")]);
  channel.sendToQueue("t1", Buffer.from("x"));
  const login = { host: "127.0.0.1", port: gateway.port, username: "guest", password: "guest", reconnect: false };
  const connection = rhea.create_container().connect(login);
  const sender = connection.open_sender("/queues/t1");
  await once(sender, "sendable");
  sender.send({ body: "AMQP 1.0" });
  await once(sender, "accepted");
  connection.close();
  for (const count of [1, 2, 3]) {
    const letter = { properties: { headers: { "x-death": [{ count }, { count }] } } };
    await expect.poll(() => http.get("queues/%2F/end/peek")).toMatchObject([letter, letter]);
    await move("end", { to_queue: count < 3 ? "t1" : "c1" });
  }
  await expect.poll(() => JSON.stringify(gateway.lines)).toContain("dead-letter cycle");
});

it("counts the messages that wait for a retry as those of a queue that is deleted", async () => {
  const { channel, http, gateway } = site;
  const retries = { "x-queue-type": "quorum", "x-delayed-retry-type": "all", "x-delayed-retry-min": 600_000 };
  await channel.assertQueue("retried", { arguments: retries });
  for (const body of ["1", "2"]) channel.sendToQueue("retried", Buffer.from(body));
  await channel.waitForConfirms();
  for (const _ of [1, 2]) await channel.get("retried").then((message) => message && channel.reject(message, true));
  await expect.poll(() => http.get("queues/%2F/retried/delayed")).toMatchObject({ messages: 2 });
  await expect.poll(() => http.get("queues/%2F/retried")).toMatchObject({ messages: 0 });
  const remove = (...flags: string[]): Promise<Ran> =>
    runCommand(["queue", "delete", "retried", ...flags], { NATS_URL: gateway.natsUrl });
  expect(await remove("--if-empty")).toMatchObject({ code: 1 });
  expect((await http.ask("DELETE", "queues/%2F/retried?if-empty=true")).status).toBe(400);
  expect(await remove()).toMatchObject({ code: 0, out: "deleted retried with 2 messages (2 delayed)\n" });
});

it("says what `queue move` did not find or move", async () => {
  const run = (...args: string[]): Promise<Ran> =>
    runCommand(["queue", "move", ...args], { NATS_URL: site.gateway.natsUrl });
  await site.channel.assertQueue("plain");
  for (const body of ["1", "2"]) site.channel.sendToQueue("plain", Buffer.from(body));
  await site.channel.waitForConfirms();
  expect(
    await Promise.all([run("plain", "--reason", "none"), run("plain"), run("events", "--dead-letters")]),
  ).toMatchObject([
    { code: 0, out: "no ready message in plain matches\n" },
    { code: 1, out: "moved 0 of 2 messages\n" },
    { err: expect.stringContaining("events/Subscriptions/audit") },
  ]);
});

it("gives a queue's rates by the names that KEDA reads, and its history", async () => {
  const { channel, http } = site;
  await channel.assertQueue("busy");
  await http.get("queues/%2F/busy");
  for (let n = 0; n < 30; n++) channel.sendToQueue("busy", Buffer.from("x"));
  await channel.waitForConfirms();
  for (let n = 0; n < 10; n++) await channel.get("busy").then((message) => message && channel.ack(message));
  await expect
    .poll(async () => (await http.get("queues/%2F/busy")).message_stats, { interval: 500 })
    .toMatchObject({ deliver_get: 10, ack: 10, redeliver: 0 });
  await expect
    .poll(async () => (await http.get("queues/%2F/busy/history")).at(-1), { interval: 500 })
    .toMatchObject({ ready: 20, unacked: 0 });
  // A sample between an acknowledgement and JetStream's count of it sees that message twice.
  expect((await http.get("queues/%2F/busy")).message_stats.publish).toSatisfy((count) => count >= 30 && count <= 40);
  const history: { rates?: { publish: number } }[] = await http.get("queues/%2F/busy/history");
  expect(history.some(({ rates }) => Number(rates?.publish) > 0)).toBe(true);
  const { items } = await http.get("queues/%2F?page=1&use_regex=true&pagination=false&name=%5Ebusy&page_size=100");
  const rate = { rate: expect.any(Number) };
  expect(items).toMatchObject([{ message_stats: { publish_details: rate, deliver_get_details: rate } }]);
});

it("moves into a stream queue and through a delayed exchange, but not out of a stream queue", async () => {
  const { channel, http } = site;
  await http.ask("PUT", "queues/%2F/log", { arguments: { "x-queue-type": "stream" } });
  await http.ask("PUT", "exchanges/%2F/later", {
    type: "x-delayed-message",
    arguments: { "x-delayed-type": "fanout" },
  });
  for (const queue of ["origin", "due"]) await channel.assertQueue(queue);
  await channel.bindQueue("due", "later", "");
  for (const body of ["1", "2", "3"]) channel.sendToQueue("origin", Buffer.from(body), { headers: { "x-delay": 100 } });
  await channel.waitForConfirms();
  await move("origin", { to_queue: "log", count: 2 });
  await move("origin", { to_exchange: "later" });
  await expect.poll(() => peek("due")).toEqual(["3"]);
  expect([await peek("log"), await drain(site.channel, "origin")]).toEqual([["1", "2"], []]);
  expect((await move("log", { to_queue: "origin" })).body.reason).toContain("is a stream queue");
  await channel.prefetch(10);
  await channel.consume("log", (message) => message && channel.ack(message), {
    arguments: { "x-stream-offset": "first" },
  });
  await expect
    .poll(async () => (await http.get("queues/%2F/log")).message_stats, { interval: 500 })
    .toMatchObject({ publish: 2, deliver_get: 2, ack: 2 });
});
