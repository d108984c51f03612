// Calls between NATS applications and unchanged AMQP clients. The first gateway runs the shovels, and the clients use
// the second.

import { once } from "node:events";
import { connect as connectSocket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import type { ConsumeMessage } from "amqplib";
import { connect as connectMicro, type ServiceHandler } from "nats";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";
import { isLongRun } from "../harness/long-run.ts";
import { startNats } from "../harness/nats/server.ts";
import { PATIENCE, until } from "../harness/patience.ts";
import { connectTo, openReceiver, openSender, send } from "../harness/rhea/links.ts";
import { caller, define, doubler, errorOf, fromNats, stateOf, TRACE, toHeaders, toNats } from "./call-fixtures.ts";

const { gateway, open, http } = twoGateways((options) =>
  bootGateway({ ...options, env: { ...options.env, AMQP_NATS_HEADERS: "tenant,Type,Correlation-Id" } }),
);
let nats: NatsConnection;

beforeAll(async () => {
  nats = await connect({ servers: gateway(0).natsUrl });
});
afterAll(() => nats.close());

const request = (subject: string, body: string | Uint8Array, headers?: Record<string, string>) =>
  nats.request(subject, body, { timeout: PATIENCE, ...(headers && { headers: toHeaders(headers) }) });
const next = (messages: ConsumeMessage[]) => until(() => messages.shift() ?? false);
const depthOf = (queue: string) => async () => (await http().get(`queues/%2F/${queue}`)).messages;

async function received(queue: string): Promise<ConsumeMessage[]> {
  const messages: ConsumeMessage[] = [];
  await (await open(1)).consume(queue, (message) => message && messages.push(message), { noAck: true });
  return messages;
}

async function startService(subject: string, handler: ServiceHandler): Promise<void> {
  const connection = await connectMicro({ servers: gateway(0).natsUrl });
  onTestFinished(() => connection.close());
  const service = await connection.services.add({ name: "math", version: "1.0.0" });
  service.addEndpoint("calculate", { subject, handler });
  await connection.flush();
}

/** Declares a queue whose rejected and expired messages go to `QUEUE-dead`. */
async function withDeadLetters(queue: string) {
  const channel = await open(1);
  await channel.assertQueue(`${queue}-dead`);
  await channel.assertQueue(queue, { deadLetterExchange: "", deadLetterRoutingKey: `${queue}-dead` });
  return { channel, dead: await received(`${queue}-dead`) };
}

describe("a NATS request", () => {
  it("is answered by an unchanged worker, with the listed headers in both directions", async () => {
    await define(http(), "double", fromNats("calc.double", "rpc"));
    const own = { contentType: "text/plain", headers: { traceparent: TRACE, secret: "x" } };
    const requests = await doubler(await open(1), "rpc", own);
    const answer = await request("calc.double", "21", { traceparent: TRACE, tenant: "acme", secret: "x" });
    expect(answer.string()).toBe("42");
    expect(Object.fromEntries(answer.headers ?? [])).toEqual({
      "Content-Type": ["text/plain"],
      traceparent: [TRACE],
      "Amqp-Hops": ["1"],
    });
    const { properties } = await next(requests);
    expect(properties).toMatchObject({ expiration: "30000", messageId: expect.any(String) });
    expect(properties.headers).toEqual({ traceparent: TRACE, tenant: "acme", "x-nats-hops": 1 });

    const numbers = Array.from({ length: 100 }, (_, n) => n);
    const answers = await Promise.all(numbers.map((n) => request("calc.double", `${n}`, { "Correlation-Id": "same" })));
    expect(answers.map((each) => [each.string(), each.headers?.get("Correlation-Id")])).toEqual(
      numbers.map((n) => [`${2 * n}`, "same"]),
    );
    await expect.poll(stateOf(http(), "double")).toMatchObject({ forwarded: 101, pending: 0, failed: 0 });
  });

  it("is answered by an AMQP 1.0 worker, whose string arrives as text", async () => {
    await define(http(), "ten", fromNats("calc.ten", "rpc10"));
    const connection = await connectTo(gateway(1).port);
    const { messages } = await openReceiver(connection, "/queues/rpc10");
    const answer = request("calc.ten", "x");
    const { reply_to: address = "" } = await until(() => messages[0] ?? false);
    await send(await openSender(connection, address), { body: "text", application_properties: { tenant: "acme" } });
    expect([(await answer).string(), (await answer).headers?.get("tenant")]).toEqual(["text", "acme"]);
  });

  it("takes its routing key from the end of the subject, and fails with 503 if no queue matches", async () => {
    const channel = await open(1);
    await channel.assertQueue("doubles");
    await channel.bindQueue("doubles", "amq.direct", "v1.double");
    await doubler(channel, "doubles");
    await define(http(), "keys", fromNats("keyed.>", "", { "dest-queue": undefined, "dest-exchange": "amq.direct" }));
    expect((await request("keyed.v1.double", "4")).string()).toBe("8");
    expect(errorOf(await request("keyed.other", "4"))).toBe(
      "503 the request was not stored: no queue takes the message",
    );
    expect(errorOf(await request(`keyed.${"k".repeat(256)}`, "4"))).toMatch(/^400 /);
    expect(errorOf(await request("keyed.v1.double", Buffer.alloc((nats.info?.max_payload ?? 0) - 100)))).toMatch(
      /^503 .*size/,
    );
  });

  it("fails with 429 at the limit and with 504 at the timeout, and then expires in its queue", async () => {
    await define(http(), "idle", fromNats("calc.idle", "idle", { "call-timeout": 1, "src-prefetch-count": 1 }));
    const answers = await Promise.all([request("calc.idle", "1"), request("calc.idle", "2")]);
    expect(answers.map(errorOf)).toEqual([
      "504 no worker answered within 1 s",
      "429 1 calls are pending (src-prefetch-count)",
    ]);
    await expect.poll(depthOf("idle")).toBe(0);
  });

  it("gets a worker's error as a service error, whatever its characters", async () => {
    await define(http(), "failing", fromNats("calc.failing", "failing"));
    const headers = { "x-nats-service-error": "größe\r\nStatus: 503", "x-nats-service-error-code": 422 };
    await doubler(await open(1), "failing", { headers });
    expect(errorOf(await request("calc.failing", "1"))).toBe("422 gr??e??Status: 503");
  });

  it("fails with 503 when its shovel is deleted", async () => {
    await define(http(), "ending", fromNats("calc.ending", "ending"));
    const answer = request("calc.ending", "1");
    await expect.poll(depthOf("ending")).toBe(1);
    await http().ask("DELETE", "parameters/shovel/%2F/ending");
    expect(errorOf(await answer)).toBe("503 the shovel has stopped");
    await expect(request("calc.ending", "1")).rejects.toThrow("no responders");
  });

  it("cannot aim its answer at another subject, by its reply subject or by a header", async () => {
    const channel = await open(1);
    await channel.assertQueue("victim");
    await define(http(), "aimed", fromNats("calc.aimed", "aimed", { "src-reply-prefix": "_INBOX_shop" }));
    const requests = await doubler(channel, "aimed", {
      replyTo: "amqp._.victim",
      headers: { "Reply-To": "amqp._.victim" },
    });
    const replies = ["amqp._.victim", "$KV.amqp.victim", "_AMQP.amqp.victim", "other.subject"];
    for (const reply of replies) nats.publish("calc.aimed", "1", { reply });
    nats.publish("calc.aimed", "1");
    const aimed = { CC: "victim", BCC: "victim", "Reply-To": "victim", "Amqp-Props": "AgAGdmljdGlt" };
    const options = { timeout: PATIENCE, noMux: true, reply: "_INBOX_shop.1", headers: toHeaders(aimed) };
    const answer = await nats.request("calc.aimed", "2", options);
    expect([answer.string(), answer.headers?.keys()]).toEqual(["4", ["Amqp-Hops"]]);
    expect(requests.map(({ content }) => `${content}`)).toEqual(["2"]);
    expect(await drain(channel, "victim")).toEqual([]);
    await expect
      .poll(stateOf(http(), "aimed"))
      .toMatchObject({ failed: 5, last_error: expect.stringContaining("no reply subject below _INBOX") });
  });

  it("is answered although its headers are malformed", async () => {
    await define(http(), "raw", fromNats("calc.raw", "raw"));
    await doubler(await open(1), "raw");
    const socket = connectSocket(Number(new URL(gateway(0).natsUrl).port), "127.0.0.1");
    onTestFinished(() => void socket.destroy());
    await once(socket, "data");
    let heard = "";
    socket.on("data", (chunk) => (heard += chunk));
    const head = "NATS/1.0\r\nbad name\u0001: x\r\n\r\n";
    socket.write(`CONNECT {"headers":true}\r\nSUB _INBOX.raw 1\r\n`);
    socket.write(`HPUB calc.raw _INBOX.raw ${head.length} ${head.length + 2}\r\n${head}33\r\n`);
    await expect.poll(() => heard).toContain("\r\n66\r\n");
  });
});

// What each framework's worker does with a request. The .NET frameworks themselves cannot run here.
describe("a NATS request reaches a worker that answers like", () => {
  it("MassTransit, without the correlation id", async () => {
    await define(http(), "masstransit", fromNats("dotnet.masstransit", "masstransit"));
    await doubler(await open(1), "masstransit", { correlated: false });
    const answers = await Promise.all(["1", "2"].map((body) => request("dotnet.masstransit", body)));
    expect(answers.map((answer) => answer.string())).toEqual(["2", "4"]);
  });

  it.each([
    ["NServiceBus, to the exchange that reply-to names", "nsb", "nsb-answers", "fanout"],
    ["EasyNetQ, to its own exchange", "easy", "easy_net_q_rpc", "direct"],
  ])("%s", async (_, name, exchange, type) => {
    const [channel, replyQueue] = [await open(1), `${name}-answers`];
    await define(http(), name, fromNats(`dotnet.${name}`, name, { "reply-queue": replyQueue }));
    await channel.assertExchange(exchange, type);
    await channel.bindQueue(replyQueue, exchange, replyQueue);
    const requests = await received(name);
    const answers = ["1", "2"].map((body) => request(`dotnet.${name}`, body, { Type: "Shop.Quote, Shop" }));
    const both = [await next(requests), await next(requests)];
    channel.publish(exchange, replyQueue, Buffer.from("stale"), { correlationId: "unknown" });
    for (const { content, properties } of both.reverse()) {
      expect(properties).toMatchObject({
        type: "Shop.Quote, Shop",
        replyTo: replyQueue,
        messageId: expect.any(String),
      });
      const { correlationId } = properties;
      channel.publish(exchange, type === "fanout" ? "" : replyQueue, content, { correlationId, type: "Shop.Price" });
    }
    const answered = (await Promise.all(answers)).map((each) => [each.string(), each.headers?.get("Type")]);
    expect(answered).toEqual([
      ["1", "Shop.Price"],
      ["2", "Shop.Price"],
    ]);
    await expect.poll(depthOf(replyQueue)).toBe(0);
  });
});

describe("an AMQP request", () => {
  it("is answered by a NATS micro service, at a direct reply address and in a reply queue", async () => {
    const seen: unknown[] = [];
    await startService("math.double", (_, message) => {
      seen.push(message.headers?.keys());
      if (message.string() === "fail") message.respondError(422, "not a number");
      else message.respond(`${2 * Number(message.string())}`, { ...(message.headers && { headers: message.headers }) });
    });
    await define(http(), "math", toNats("to-math", "math.double"));
    const channel = await open(1);
    const { queue } = await channel.assertQueue("", { exclusive: true });
    for (const call of [await caller(channel), await caller(channel, queue)]) {
      const headers = { traceparent: TRACE, secret: "x", "Reply-To": "amqp._.x", "Nats-Msg-Id": "1" };
      const { content, properties } = await call("to-math", "21", { contentType: "text/plain", headers });
      expect(`${content}`).toBe("42");
      expect(properties).toMatchObject({ contentType: "text/plain", messageId: expect.any(String) });
      expect(properties.headers).toEqual({ traceparent: TRACE });
      expect(seen.pop()).toEqual(["Content-Type", "traceparent", "Correlation-Id", "Amqp-Hops"]);
      expect((await call("to-math", "fail")).properties).toMatchObject({
        messageId: undefined,
        headers: { "x-nats-service-error": "not a number", "x-nats-service-error-code": "422" },
      });
    }
    await expect.poll(depthOf("to-math")).toBe(0);
  });

  it("of AMQP 1.0 is answered with its message id as the correlation id", async () => {
    await startService("math.echo", (_, message) => void message.respond(`${message.string()}!`));
    await define(http(), "echo", toNats("to-echo", "math.echo"));
    await (await open(1)).assertQueue("echoes");
    const connection = await connectTo(gateway(1).port);
    const { messages, texts } = await openReceiver(connection, "/queues/echoes");
    await send(await openSender(connection, "/queues/to-echo"), {
      body: "hi",
      message_id: 7,
      reply_to: "/queues/echoes",
    });
    await expect.poll(() => texts).toEqual(["hi!"]);
    expect(messages[0]?.correlation_id).toBe(7);
  });

  it("reaches only subjects below the configured one, and is rejected for any other routing key", async () => {
    const { channel, dead } = await withDeadLetters("to-keyed");
    await channel.bindQueue("to-keyed", "amq.fanout", "");
    const subjects: string[] = [];
    await startService("below.>", (_, message) => void (subjects.push(message.subject) && message.respond("ok")));
    await define(http(), "below", toNats("to-keyed", "below.>"));
    const call = await caller(channel);
    const keys = ["", "*", "a.>", "a..b", "a b", "a 0\r\n\r\nPUB amqp._.victim"];
    for (const key of keys) void call(key, key, {}, "amq.fanout");
    await call("amqp._.victim", "x", {}, "amq.fanout");
    expect(subjects).toEqual(["below.amqp._.victim"]);
    await expect.poll(() => dead.map(({ content }) => `${content}`)).toEqual(keys);
  });

  it("waits for a service that starts late, until it expires", async () => {
    const channel = await open(1);
    await channel.assertQueue("late-dead");
    const limited = { "x-queue-type": "quorum", "x-delivery-limit": 0 };
    await channel.assertQueue("late", {
      deadLetterExchange: "",
      deadLetterRoutingKey: "late-dead",
      arguments: limited,
    });
    await define(http(), "late", toNats("late", "math.late"));
    const call = await caller(channel);
    const answer = call("late", "patient");
    void call("late", "hurried", { expiration: 500 });
    await expect
      .poll(stateOf(http(), "late"))
      .toMatchObject({ state: "blocked", reason: "no NATS service answers math.late" });
    const { content, properties } = await next(await received("late-dead"));
    expect([`${content}`, properties.headers?.["x-first-death-reason"]]).toEqual(["hurried", "expired"]);
    await startService("math.late", (_, message) => void message.respond(message.data));
    expect(`${(await answer).content}`).toBe("patient");
    await expect.poll(stateOf(http(), "late")).toMatchObject({ state: "running", forwarded: 1 });
  });

  it("for an absent service delays no other, and waits until its service starts or it expires", async () => {
    const { channel, dead } = await withDeadLetters("to-any");
    await channel.bindQueue("to-any", "amq.topic", "#");
    await define(http(), "any", toNats("to-any", "any.>", { "call-timeout": 3_600, "src-prefetch-count": 5 }));
    await startService("any.present", (_, message) => void message.respond("present"));
    const call = await caller(channel);
    void call("expiring", "hurried", { expiration: 500 }, "amq.topic");
    const waiting = Array.from({ length: 200 }, (_, index) => call("absent", `${index}`, {}, "amq.topic"));
    expect(`${(await call("present", "", {}, "amq.topic")).content}`).toBe("present");
    expect((await next(dead)).properties.headers?.["x-first-death-reason"]).toBe("expired");
    await startService("any.absent", (_, message) => void message.respond(message.data));
    expect((await Promise.all(waiting)).map(({ content }) => Number(content))).toEqual([...waiting.keys()]);
    await channel.unbindQueue("to-any", "amq.topic", "#");
  });

  if (isLongRun)
    it("for an absent service among several outlasts the timeout, however many wait", async () => {
      // NATS must report the service's absence within the timeout, also on a busy machine.
      const [requests, timeoutMs] = [10_100, 5_000];
      const channel = await open(1);
      await define(http(), "tardy", toNats("to-tardy", "tardy.>", { "call-timeout": timeoutMs / 1_000 }));
      for (let request = 0; request < requests; request++) channel.sendToQueue("to-tardy", Buffer.from(`${request}`));
      const unsettled = async () => (await http().get("queues/%2F/to-tardy")).messages_unacknowledged;
      await expect.poll(unsettled).toBeGreaterThan(10_000);
      await sleep(timeoutMs);
      const served = new Set<string>();
      await startService("tardy.to-tardy", (_, message) => void (served.add(message.string()) && message.respond()));
      await expect.poll(() => served.size).toBe(requests);
    });

  it("is rejected after the timeout, and never sent twice", async () => {
    const { channel, dead } = await withDeadLetters("to-slow");
    const seen: string[] = [];
    await startService("math.slow", (_, message) => void seen.push(message.string()));
    await define(http(), "slow", toNats("to-slow", "math.slow", { "call-timeout": 0.3 }));
    void (await caller(channel))("to-slow", "once");
    expect((await next(dead)).properties.headers?.["x-first-death-reason"]).toBe("rejected");
    await expect.poll(() => seen).toEqual(["once"]);
    expect(await stateOf(http(), "slow")()).toMatchObject({ last_error: "math.slow was not answered within 0.3 s" });
  });

  it("without reply-to is handled, and the answer's loss is recorded", async () => {
    await startService("math.silent", (_, message) => void message.respond("lost"));
    await define(http(), "silent", toNats("to-silent", "math.silent"));
    (await open(1)).sendToQueue("to-silent", Buffer.from("x"), { messageId: "no-address" });
    await expect
      .poll(async () => JSON.parse((await runCommand(["discards", "--json"], { NATS_URL: gateway(0).natsUrl })).out))
      .toContainEqual(expect.objectContaining({ name: "to-silent", reason: "no_reply_to", message_id: "no-address" }));
    await expect.poll(depthOf("to-silent")).toBe(0);
  });
});

it("a call that circles fails with 508, whichever side began it", async () => {
  await define(http(), "there", fromNats("circle.round", "circle"));
  await define(http(), "back", toNats("circle", "circle.round"));
  expect(errorOf(await request("circle.round", "x"))).toMatch(/^508 /);
  const answer = await (await caller(await open(1)))("circle", "x");
  expect(answer.properties.headers).toMatchObject({ "x-nats-service-error-code": "508" });
});

describe("a shovel for calls", () => {
  it("is defined by the command and by definitions, and is exported as a shovel", async () => {
    const env = { NATS_URL: gateway(0).natsUrl };
    const value = fromNats("calc.defined", "defined");
    expect(await runCommand(["shovel", "set", "defined", JSON.stringify(value)], env)).toMatchObject({ code: 0 });
    const parameter = { component: "shovel", vhost: "/", name: "defined", value };
    await expect.poll(async () => (await http().get("definitions")).parameters).toContainEqual(parameter);
    expect(await runCommand(["shovel", "delete", "defined"], env)).toMatchObject({ code: 0 });
    await expect.poll(() => request("calc.defined", "", { "Amqp-Hops": "9" }).catch(String)).toContain("no responders");
    expect((await http().ask("POST", "definitions", { parameters: [parameter] })).status).toBe(204);
    await expect.poll(stateOf(http(), "defined")).toMatchObject({ state: "running", src_protocol: "nats" });
    const plain = { "src-uri": "amqp://", "src-queue": "a", "dest-uri": "amqp://", "dest-queue": "b" };
    const { body } = await http().ask("PUT", "parameters/shovel/%2F/defined", { value: plain });
    expect(body.reason).toContain("cannot gain or lose a NATS end");
  });

  it("does not run on a subject that a stream stores", async () => {
    await (await jetstreamManager(nats)).streams.add({ name: "STORED", subjects: ["stored.x"] });
    await define(http(), "stored", toNats("to-stored", "stored.>"), "terminated");
    expect((await stateOf(http(), "stored")()).reason).toContain("the stream STORED stores stored.>");
  });

  it("needs an administrator, and keeps to the rights of its NATS login and its AMQP login", async () => {
    const conf = `authorization { users: [
      { user: gateway, password: p, permissions: { publish: { deny: ["secret.>", "open.secret"] }, subscribe: { deny: "secret.>" } } }
      { user: app, password: p }
    ] }`;
    const server = await startNats({ conf });
    const env = { NATS_URL: server.url, NATS_USER: "gateway", NATS_PASSWORD: "p", AMQP_USER: "guest:guest" };
    const own = await bootGateway({ env, args: ["--profile=rabbitmq", "--management-port=0"] });
    const admin = new Http(managementUrl(own));
    await admin.ask("PUT", "users/ada", { password: "p", tags: "policymaker" });
    await admin.ask("PUT", "permissions/%2F/ada", { configure: ".*", write: "^$", read: ".*" });
    const asAda = new Http(managementUrl(own), "ada:p");
    const refused = await asAda.ask("PUT", "parameters/shovel/%2F/s", { value: toNats("q", "open.x") });
    expect(refused.body.reason).toContain("needs the tag administrator");

    await admin.ask("PUT", "permissions/%2F/ada", { configure: ".*", write: ".*", read: ".*" });
    const uri = "amqp:///%2F";
    const inlet = { "src-uri": uri, "src-queue": "s", "dest-uri": uri, "dest-exchange": "x", "reconnect-delay": 1 };
    for (const value of [inlet, toNats("q", "open.x", { "nats-mode": "events" })])
      expect((await asAda.ask("PUT", "parameters/shovel/%2F/s", { value })).body.reason).toContain("tag administrator");
    await admin.ask("PUT", "permissions/%2F/ada", { configure: ".*", write: "^$", read: ".*" });

    await define(admin, "in", fromNats("secret.in", "in"), "terminated");
    expect((await stateOf(admin, "in")()).reason).toContain(
      "does not permit the gateway's login the subscription secret.in",
    );

    const app = await server.connect({ user: "app", pass: "p" });
    await define(admin, "as-ada", fromNats("open.ada", "ada", { "dest-uri": "amqp://ada:p@" }));
    expect(errorOf(await app.request("open.ada", "x", { timeout: PATIENCE }))).toMatch(/^503 .*write access/);

    const channel = await channelOf(await login(own.port, { user: "guest", password: "guest" }));
    const call = await caller(channel);
    await define(admin, "out", toNats("out", "secret.out"));
    void call("out", "kept");
    await expect
      .poll(stateOf(admin, "out"))
      .toMatchObject({ state: "terminated", reason: expect.stringContaining("secret.out") });
    await admin.ask("DELETE", "parameters/shovel/%2F/out");
    expect(`${(await until(() => channel.get("out"))).content}`).toBe("kept");

    await define(admin, "events", toNats("events", "secret.events", { "nats-mode": "events" }));
    channel.sendToQueue("events", Buffer.from("kept"));
    await expect
      .poll(stateOf(admin, "events"))
      .toMatchObject({ state: "blocked", forwarded: 0, reason: expect.stringContaining("secret.events") });
    await admin.ask("DELETE", "parameters/shovel/%2F/events");
    expect(`${(await until(() => channel.get("events"))).content}`).toBe("kept");

    app.subscribe("open.fine", { callback: (_, message) => void message.respond("fine") });
    await app.flush();
    await define(admin, "keyed", toNats("keyed", "open.>"));
    await channel.bindQueue("keyed", "amq.fanout", "");
    void call("secret", "x", {}, "amq.fanout");
    await expect.poll(stateOf(admin, "keyed")).toMatchObject({ failed: 1 });
    expect(`${(await call("fine", "x", {}, "amq.fanout")).content}`).toBe("fine");
  });
});
