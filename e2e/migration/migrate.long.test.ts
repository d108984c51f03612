// Moves difficult queues from a real RabbitMQ, and lets RabbitMQ shovel to the gateway and federate from it.
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { missingRabbitMq } from "../clients/rabbitmq/rabbitmq.ts";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { type Started, start } from "../harness/gateways/command.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { ALL, APP, GUEST, openSite, type Site } from "./site.ts";

const TOO_LARGE = 2 * 1024 * 1024;
const numbers = (count: number) => Array.from({ length: count }, (_, n) => `${n}`);
const quorum = (limit: number) => ({ "x-queue-type": "quorum", "x-delivery-limit": limit });

describe.skipIf(missingRabbitMq() !== undefined)("a running RabbitMQ", () => {
  let rabbitUrl: Site["rabbitUrl"];
  let rabbit: Site["rabbit"];
  let tellRabbit: Site["tellRabbit"];
  let onRabbit: Site["onRabbit"];
  let nats: Site["nats"];
  let other: Site["other"];
  let http: Site["http"];
  let migrate: Site["migrate"];

  beforeAll(async () => {
    ({ rabbitUrl, rabbit, tellRabbit, onRabbit, nats, other, http, migrate } = await openSite());
  });
  afterAll(releaseAll);

  it("is reported on without a change", async () => {
    await (await onRabbit()).assertQueue("own", { exclusive: true });
    const { code, out } = await migrate().end;
    expect(out).toMatch(/unavailable: plugin rabbitmq_federation: federation is not available/);
    expect(out).toMatch(/stays: queue log in vhost shop: a stream/);
    expect(out).toMatch(/stays: queue own in vhost shop: an exclusive queue/);
    expect(out).toMatch(/stays: vhost closed: grant guest/);
    expect(out).toMatch(/changes: .*expiration starts again/);
    expect(out).toMatch(/changes: queue orders.0 in vhost shop: its delivery limit is 20/);
    expect(out).toMatch(/stays: a message above 10\d{5} bytes.*max_payload/);
    expect(out).toMatch(/stays: replies and events .* together/);
    expect(out).toMatch(/stays: user guest: .*its password may differ.*user delete/);
    expect(code).toBe(0);
    expect(await http.get("users")).toMatchObject([{ name: "guest" }]);
    expect(await http.get("queues")).toEqual([]);
  });

  it("is left alone after a mistake in the options", async () => {
    for (const [option, value, reason] of [
      ["--amqp-url", other.url, /another broker answers|cannot connect/],
      ["--vhost", "shpo", /no vhost shpo/],
      ["--queues", "", /empty/],
    ] as const)
      expect(await migrate("--run", "--until-empty", option, value).end).toMatchObject({
        code: 1,
        err: expect.stringMatching(reason),
      });
    expect(await http.get("queues")).toEqual([]);
  });

  it("is left by the manual's steps under traffic, and subscribers that move first and last get each message once", async () => {
    const vhost = "move";
    const as = { ...GUEST, vhost };
    const env = { AMQP_PROFILE: "rabbitmq", AMQP_USER: "guest:guest", NATS_URL: (await startNats()).url };
    const gateway = await bootGateway({ env, args: ["--management-port=0"] });
    const run = (...args: string[]): Started =>
      start(["migrate", rabbit.url.replace("//", "//guest:guest@"), "--vhost", vhost, ...args], env);
    const onGateway = async () => await channelOf(await login(gateway.port, as));
    const queueHere = async (name: string) =>
      (await new Http(managementUrl(gateway)).ask("GET", `queues/move/${name}`)).body;
    const federate = (pattern: string, kind: string) =>
      tellRabbit("PUT", "policies/move/back", {
        pattern,
        "apply-to": kind,
        definition: { "federation-upstream": "new" },
      });
    await tellRabbit("PUT", "vhosts/move", {});
    onTestFinished(async () => void (await rabbit.ask("DELETE", "vhosts/move")));
    let publisher = await onRabbit(as);
    await publisher.assertExchange("orders", "fanout");
    const handled = { first: [] as number[], last: [] as number[] };
    const subscribe = async (channel: typeof publisher, queue: keyof typeof handled): Promise<() => Promise<void>> => {
      const { consumerTag } = await channel.consume(queue, (message) => {
        handled[queue].push(Number(message?.content));
        if (message !== null) channel.ack(message);
      });
      return () => channel.cancel(consumerTag).then(() => channel.close());
    };
    for (const queue of Object.keys(handled)) {
      await publisher.assertQueue(queue);
      await publisher.bindQueue(queue, "orders", "");
    }
    const [stopFirst, stopLast] = [
      await subscribe(await onRabbit(as), "first"),
      await subscribe(await onRabbit(as), "last"),
    ];
    let [sent, isSending] = [0, true];
    const sending = (async () => {
      for (; isSending; await sleep(20)) await publish(publisher, "orders", "", `${sent++}`);
    })();
    sending.catch(() => undefined);
    const bothGet = (number: number) => until(() => handled.first.includes(number) && handled.last.includes(number));

    // A federated exchange would feed both copies of its queues.
    await tellRabbit("PUT", "parameters/federation-upstream/move/new", { value: { uri: `${gateway.url}/move` } });
    await federate("^orders$", "exchanges");
    expect(await run("--own-upstreams=new").end).toMatchObject({
      code: 0,
      out: expect.stringContaining("queue last in vhost move: it receives messages on both brokers"),
    });
    await rabbit.ask("DELETE", "policies/move/back");

    const moving = run("--run");
    await stopFirst();
    await until(async () => (await queueHere("first")).messages > 0);
    await subscribe(await onGateway(), "first");
    await bothGet(sent + 10);
    await federate("^last$", "queues");
    publisher = await onGateway();
    await bothGet(sent + 50);
    const { code, out } = await run().end;
    expect(out).toContain("federation-upstream new in vhost move: it names this broker");
    expect(out).toContain("queue last in vhost move: RabbitMQ federates it from here");
    expect(code).toBe(0);
    moving.kill("SIGINT");
    await moving.end;
    await stopLast();
    await expect.poll(() => queueHere("last")).toMatchObject({ consumers: 0, messages_unacknowledged: 0 });
    await rabbit.ask("DELETE", "policies/move/back");
    expect(await run("--run", "--until-empty", "--skip-definitions").end).toMatchObject({ code: 0 });
    await subscribe(await onGateway(), "last");
    await bothGet(sent + 10);
    isSending = false;
    await sending;
    await bothGet(sent - 1);
    for (const each of Object.values(handled))
      expect(each.toSorted((a, b) => a - b).map(String)).toEqual(numbers(sent));
    await gateway.stop();
  });

  /** Numbers the messages in their ids. */
  async function fill(queue: string, count: number, sizeOf = (_: number) => 10, args = {}) {
    const channel = await onRabbit(GUEST);
    await channel.assertQueue(queue, { arguments: args });
    await channel.bindQueue(queue, "amq.direct", queue);
    for (let n = 0; n < count; n++) {
      channel.publish("amq.direct", queue, Buffer.alloc(sizeOf(n)), { messageId: `${n}` });
      if (n % 100 === 0) await channel.waitForConfirms();
    }
    await channel.waitForConfirms();
    return channel;
  }

  const untilEmpty = (queues: string) => migrate("--run", "--until-empty", "--queues", queues).end;
  const depthOf = async (queue: string) => (await http.ask("GET", `queues/%2F/${queue}`)).body.messages ?? 0;

  async function idsHere(queue: string): Promise<string[]> {
    const channel = await channelOf(await login(other.port, GUEST));
    const { messageCount } = await channel.checkQueue(queue);
    const ids: string[] = [];
    await channel.consume(queue, (message) => ids.push(message?.properties.messageId), { noAck: true });
    await until(() => ids.length >= messageCount);
    await channel.close();
    return ids;
  }

  it("keeps every message under a delivery limit, however often a blocked migration is resumed", async () => {
    const channel = await fill("limited.first", 60, (n) => (n === 0 ? TOO_LARGE : 10), quorum(1));
    await fill("limited.later", 60, (n) => (n === 20 ? TOO_LARGE : 10), quorum(1));
    await fill("limited.zero", 60, (n) => (n === 20 ? TOO_LARGE : 10), quorum(0));
    for (let run = 0; run < 4; run++) {
      const { code, out } = await untilEmpty("^limited");
      expect(out).toMatch(/limited.later .*the message '20' cannot be moved: .*raise max_payload/);
      expect(code).toBe(1);
    }
    for (const queue of ["limited.first", "limited.later", "limited.zero"]) {
      const { content, properties } = await until(() => channel.get(queue, { noAck: true }));
      expect(content.length).toBe(TOO_LARGE);
      expect(await idsHere(queue)).toEqual(numbers(60).filter((id) => id !== properties.messageId));
      expect(await channel.get(queue)).toBe(false);
    }
  });

  it("keeps a message on its last delivery that a full queue here rejects, with its address", async () => {
    await fill("narrow", 3, undefined, quorum(0));
    const here = await channelOf(await login(other.port, GUEST));
    await here.assertQueue("narrow", { maxLength: 2, overflow: "reject-publish" });
    const run = () => migrate("--run", "--skip-definitions", "--queues", "^narrow");
    const blocked = run();
    await until(() => blocked.said().includes("length limit"));
    blocked.kill("SIGINT");
    await blocked.end;
    expect(await idsHere("narrow")).toEqual(numbers(2));
    const resumed = run();
    expect(await until(() => here.get("narrow"))).toMatchObject({
      fields: { exchange: "amq.direct" },
      properties: { messageId: "2" },
    });
    resumed.kill("SIGINT");
    await resumed.end;
    await here.deleteQueue("narrow");
  });

  it("is moved exactly once while NATS stalls", async () => {
    const queues = numbers(6).map((n) => `stalled.${n}`);
    for (const queue of queues) await fill(queue, 600);
    let stall: Promise<unknown> | undefined;
    // NATS stands still just before it gets the end of the first batch.
    const proxy = createServer((client) => {
      const server = connect(nats.port, "127.0.0.1").on("error", () => client.destroy());
      client
        .on("error", () => server.destroy())
        .on("data", (chunk) => {
          if (stall !== undefined || !chunk.includes("Nats-Batch-Commit")) return;
          process.kill(nats.pid, "SIGSTOP");
          stall = sleep(7_000).then(() => process.kill(nats.pid, "SIGCONT"));
        });
      client.pipe(server).pipe(client);
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    const url = `nats://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const ended = await migrate("--run", "--until-empty", "--queues", "^stalled", "--nats-url", url).end;
    proxy.close();
    expect(await stall).toBe(true);
    expect(ended).toMatchObject({ code: 0 });
    for (const queue of queues) expect(await idsHere(queue)).toEqual(numbers(600));
  });

  // With the latency, clearing the 500 returned messages one by one outlasts the 30 seconds after which a failure is
  // final.
  it.for([
    ["cancel", "003c001e", 0],
    ["ack", "003c0050", 15],
  ] as const)("is moved exactly once if the connection is lost with a basic.%s", async ([method, ids, latencyMs]) => {
    const queue = `cut.${method}`;
    await fill(queue, 700, undefined, quorum(20));
    let seen = 0;
    const proxy = createServer((client) => {
      const server = connect(Number(new URL(rabbitUrl).port), "127.0.0.1").setNoDelay();
      client.setNoDelay();
      const cut = () => [client, server].map((socket) => socket.destroy());
      let isCut = false;
      server.on("error", cut).pipe(client.on("error", cut).on("close", cut));
      client.on("data", (chunk: Buffer) => {
        if (chunk.includes(Buffer.from(ids, "hex")) && ++seen === 2) {
          isCut = true;
          void until(async () => (await depthOf(queue)) > 1).finally(cut);
        }
        if (!isCut) setTimeout(() => server.write(chunk), latencyMs);
      });
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    const url = `amqp://guest:guest@127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const ended = await migrate("--run", "--until-empty", "--queues", `^${queue}`, "--amqp-url", url).end;
    proxy.close();
    expect(seen).toBeGreaterThan(2);
    expect(ended).toMatchObject({ code: 0, out: expect.stringMatching(/ 700 +0/) });
    expect(await idsHere(queue)).toEqual(numbers(700));
  });

  async function readerUrl(): Promise<string> {
    await tellRabbit("PUT", "users/reader", { password: "reader", tags: "" });
    await tellRabbit("PUT", "permissions/%2F/reader", { ...ALL, write: "" });
    return `amqp://reader:reader@${new URL(rabbitUrl).host}`;
  }

  it("keeps a message on its last delivery if the login cannot write a copy", async () => {
    const channel = await fill("readonly", 1, () => TOO_LARGE, quorum(0));
    const url = await readerUrl();
    expect(await migrate("--run", "--until-empty", "--queues", "^readonly", "--amqp-url", url).end).toMatchObject({
      code: 1,
      out: expect.stringContaining("write to amq.default"),
    });
    expect(await drain(channel, "readonly")).toHaveLength(1);
  });

  it("is moved within 300 MiB when large messages follow small ones, and with large headers", async () => {
    const queues = numbers(4).map((n) => `heavy.${n}`);
    for (const queue of queues) await fill(queue, 400, (n) => (n < 5 ? 10 : 256 * 1024));
    const channel = await fill("heavy.headers", 0);
    const headers = { trace: "x".repeat(60_000) };
    channel.sendToQueue("heavy.headers", Buffer.from("x"), { headers });
    await channel.waitForConfirms();
    const { code, err } = await untilEmpty("^heavy");
    expect(Number(/maxRSS (\d+)/.exec(err)?.[1]) / 1024).toBeLessThan(300);
    expect(code).toBe(0);
    const here = await channelOf(await login(other.port, GUEST));
    expect(await here.get("heavy.headers")).toMatchObject({ properties: { headers } });
    for (const queue of queues) expect(await here.deleteQueue(queue)).toMatchObject({ messageCount: 400 });
  });

  it("is not called empty while a client holds messages, or a virtual host is closed", async () => {
    const channel = await fill("held", 100);
    for (let n = 0; n < 10; n++) await channel.get("held");
    expect(await untilEmpty("^held")).toMatchObject({
      code: 1,
      out: expect.stringMatching(/held +90 +10 .*not acknowledged/),
    });
    await tellRabbit("PUT", "permissions/closed/app", ALL);
    await publish(
      await channelOf(await login(Number(new URL(rabbitUrl).port), { ...APP, vhost: "closed" })),
      "",
      "unread",
      "x",
    );
    expect(await untilEmpty("^unread")).toMatchObject({
      code: 1,
      out: expect.stringMatching(/unread +0 +1 +grant guest/),
    });
  });

  it("has an expiring queue declared again that vanished here during the wait", async () => {
    const channel = await fill("expiring", 5, undefined, { "x-expires": 600_000 });
    await channel.consume("expiring", () => undefined);
    const command = migrate("--run", "--queues", "^expiring");
    await until(() => command.said().includes("it has consumers"));
    await http.ask("DELETE", "queues/%2F/expiring");
    await channel.close();
    await expect.poll(() => depthOf("expiring")).toBe(5);
    command.kill("SIGINT");
    await command.end;
  });

  it("lets unused, empty queues expire on both brokers, and keeps one with moved messages", async () => {
    // The queues must outlive the command's start, which is their first use.
    const expiring = { "x-expires": 30_000 };
    await fill("brief.empty", 0, undefined, expiring);
    await fill("brief.delay", 1, undefined, { ...expiring, "x-message-ttl": 15_000 });
    await fill("brief.kept", 1, undefined, expiring);
    const command = migrate("--run", "--vhost", "/", "--queues", "^brief");
    const namesIn = async (api: Http): Promise<string[]> =>
      (await api.get("queues/%2F")).flatMap(({ name }: { name: string }) => (name.startsWith("brief") ? name : []));
    await expect.poll(() => depthOf("brief.kept")).toBe(1);
    await expect
      .poll(async () => [await namesIn(rabbit), await namesIn(http)], { interval: 1_000 })
      .toEqual([["brief.kept"], ["brief.kept"]]);
    expect(await depthOf("brief.kept")).toBe(1);
    command.kill("SIGINT");
    await command.end;
  });

  it("waits for room in a queue that would drop its oldest messages", async () => {
    await fill("ring", 8, undefined, { "x-max-length": 10 });
    const here = await channelOf(await login(other.port, GUEST));
    await here.assertQueue("ring", { maxLength: 10 });
    for (const id of numbers(8)) here.sendToQueue("ring", Buffer.alloc(0), { messageId: `own ${id}` });
    await here.waitForConfirms();
    const command = migrate("--run", "--skip-definitions", "--queues", "^ring");
    await until(() => command.said().includes("length limit"));
    const ids: string[] = [];
    await here.consume("ring", (message) => ids.push(message?.properties.messageId), { noAck: true });
    await expect.poll(() => ids).toEqual([...numbers(8).map((id) => `own ${id}`), ...numbers(8)]);
    command.kill("SIGINT");
    await command.end;
  });

  it("imports an export of the gateway that has Service Bus entities", async () => {
    const gateway = await bootGateway({ args: ["--profile", "rabbitmq", "--servicebus", "--management-port", "0"] });
    const here = new Http(managementUrl(gateway));
    for (const path of ["servicebus/entity", "queues/%2F/exported"]) await here.ask("PUT", path, {});
    const exported = await here.get("definitions");
    await gateway.stop();
    expect(exported.servicebus_entities).toHaveLength(1);
    expect((await tellRabbit("POST", "definitions", exported)).status).toBe(204);
    expect((await rabbit.ask("DELETE", "queues/%2F/exported")).status).toBe(204);
  });

  it("does not bring its guest", async () => {
    const { natsUrl, port, stop } = await bootGateway({
      env: { AMQP_PROFILE: "rabbitmq", AMQP_USER: "admin:secret", NATS_URL: (await startNats()).url },
    });
    const args = ["migrate", rabbit.url.replace("//", "//guest:guest@"), "--run", "--until-empty", "--queues", "^$"];
    expect((await start(args, { NATS_URL: natsUrl }).end).out).toMatch(/stays: user guest: .*loopback/);
    await login(port, APP);
    await expect(login(port, GUEST)).rejects.toThrow("403");
    await stop();
  });

  it("leaves out an AMQP 1.0 shovel, and keeps the key of a message whose exchange is gone", async () => {
    const channel = await onRabbit(GUEST);
    await channel.assertExchange("gone", "fanout");
    await channel.assertQueue("orphans");
    await channel.bindQueue("orphans", "gone", "");
    await publish(channel, "gone", "order.paid", "m");
    await channel.deleteExchange("gone");
    const source = { "src-protocol": "amqp10", "src-uri": other.url, "src-address": "/queues/absent" };
    const value = { ...source, "dest-uri": "amqp://", "dest-queue": "orphans" };
    expect((await tellRabbit("PUT", "parameters/shovel/%2F/ten", { value })).status).toBe(201);
    const { out, err } = await migrate("--run", "--until-empty", "--vhost", "/", "--queues", "^orphans$").end;
    await rabbit.ask("DELETE", "parameters/shovel/%2F/ten");
    expect(out + err).toMatch(/stays: shovel ten/);
    const here = await channelOf(await login(other.port, GUEST));
    expect(await here.get("orphans")).toMatchObject({ fields: { routingKey: "order.paid" } });
  });

  const shovel = (queue: string, more = {}) =>
    http.ask("PUT", `parameters/shovel/%2F/${queue}`, {
      value: { "src-uri": rabbitUrl, "src-queue": queue, "dest-uri": "amqp://", "dest-queue": queue, ...more },
    });

  it("keeps every message under a delivery limit, however often a blocked shovel restarts", async () => {
    const channel = await fill("pulled", 60, (n) => (n === 20 ? TOO_LARGE : 10), quorum(1));
    for (let run = 0; run < 4; run++) {
      await shovel("pulled");
      await expect
        .poll(() => http.get("shovels/vhost/%2F/pulled"))
        .toMatchObject({ state: "blocked", reason: expect.stringContaining("max_payload") });
      await http.ask("DELETE", "parameters/shovel/%2F/pulled");
      await expect.poll(() => channel.checkQueue("pulled")).toMatchObject({ consumerCount: 0 });
    }
    expect(await idsHere("pulled")).toEqual(numbers(60).toSpliced(20, 1));
    expect((await drain(channel, "pulled")).map(({ length }) => length)).toEqual([TOO_LARGE]);
  });

  it("costs no message a delivery when a busy shovel stops", async () => {
    const channel = await fill("stopped", 10_000, () => 10, quorum(0));
    await shovel("stopped", { "src-prefetch-count": 20 });
    await expect.poll(() => depthOf("stopped")).toBeGreaterThan(20);
    await http.ask("DELETE", "parameters/shovel/%2F/stopped");
    await expect.poll(() => channel.checkQueue("stopped")).toMatchObject({ consumerCount: 0 });
    const { messageCount: left } = await channel.checkQueue("stopped");
    await expect.poll(() => depthOf("stopped")).toBe(10_000 - left);
  });

  it("keeps the message of a blocked shovel that cannot copy it, however often its gateway restarts", async () => {
    const channel = await fill("halted", 1, () => TOO_LARGE, quorum(2));
    const env = { AMQP_PROFILE: "rabbitmq", AMQP_USER: "guest:guest", NATS_URL: (await startNats()).url };
    const value = { "src-uri": await readerUrl(), "src-queue": "halted", "dest-uri": "amqp://" };
    for (const [run, state] of ["blocked", "blocked", "terminated", "terminated"].entries()) {
      const gateway = await bootGateway({ env, args: ["--management-port", "0"] });
      const api = new Http(managementUrl(gateway));
      const status = () => api.get("shovels/vhost/%2F/halted");
      await api.ask("PUT", "parameters/shovel/%2F/halted", { value });
      await expect.poll(status).toMatchObject({ state, reason: expect.stringContaining("max_payload") });
      if (run === 3) {
        expect(await drain(channel, "halted")).toHaveLength(1);
        await api.ask("DELETE", "shovels/vhost/%2F/halted/restart");
        await expect.poll(status).toMatchObject({ state: "running" });
      }
      await gateway.stop();
    }
  });

  it("keeps the messages of blocked shovels, however often their gateway crashes", async () => {
    const shovels = {
      "crashed.queue": { "src-uri": rabbitUrl, "dest-queue": "any" },
      "crashed.kept": { "src-uri": rabbitUrl },
      "crashed.readonly": { "src-uri": await readerUrl(), "dest-queue": "any" },
    };
    const env = { AMQP_PROFILE: "rabbitmq", AMQP_USER: "guest:guest", NATS_URL: (await startNats()).url };
    for (let run = 0; run < 5; run++) {
      const gateway = await startGateway({ env, args: ["--management-port", "0"] });
      const api = new Http(managementUrl(gateway));
      for (const [name, ends] of Object.entries(shovels)) {
        if (run === 0) await fill(name, 1, () => TOO_LARGE, quorum(2));
        const value = { "src-queue": name, "dest-uri": "amqp://", ...ends };
        if (run === 0) await api.ask("PUT", `parameters/shovel/%2F/${name}`, { value });
        const isHalted = name.endsWith("readonly") && run >= 2;
        await expect
          .poll(() => api.get(`shovels/vhost/%2F/${name}`), { message: `${name} in run ${run}` })
          .toMatchObject(isHalted ? { state: "terminated" } : { state: "blocked", pending: 1 });
      }
      await gateway.kill("SIGKILL");
    }
    const channel = await onRabbit(GUEST);
    for (const name of Object.keys(shovels))
      await expect.poll(() => channel.checkQueue(name)).toMatchObject({ messageCount: 1 });
  });

  it.for([
    ["a-stream", { "x-queue-type": "stream" }, { "src-consumer-args": { "x-stream-offset": "first" } }],
    ["a-single-consumer", { ...quorum(5), "x-single-active-consumer": true }, {}],
  ] as const)("is shovelled from %s in order", async ([queue, args, more]) => {
    await fill(queue, 300, undefined, args);
    await shovel(queue, more);
    await expect.poll(() => depthOf(queue)).toBeGreaterThanOrEqual(300);
    expect(await idsHere(queue)).toEqual(numbers(300));
  });

  it("shovels to the gateway as an impersonator", async () => {
    await http.ask("PUT", "users/mover", { password: "p", tags: "impersonator" });
    await http.ask("PUT", "permissions/%2F/mover", ALL);
    const channel = await onRabbit(GUEST);
    await channel.assertQueue("pushed");
    channel.sendToQueue("pushed", Buffer.from("x"), { userId: "guest" });
    const value = {
      "src-uri": "amqp://",
      "src-queue": "pushed",
      "dest-uri": `amqp://mover:p@127.0.0.1:${other.port}`,
      "dest-queue": "pushed",
    };
    const here = await channelOf(await login(other.port, GUEST));
    await here.assertQueue("pushed");
    expect((await tellRabbit("PUT", "parameters/shovel/%2F/push", { value })).status).toBe(201);
    expect((await until(() => here.get("pushed"))).properties.userId).toBe("guest");
  });

  it("federates a queue from the gateway", async () => {
    const here = await channelOf(await login(other.port, GUEST));
    await here.assertQueue("federated");
    await publish(here, "", "federated", "back");
    await tellRabbit("PUT", "parameters/federation-upstream/%2F/gateway", { value: { uri: other.url } });
    await tellRabbit("PUT", "policies/%2F/back", {
      pattern: "^federated$",
      definition: { "federation-upstream": "gateway" },
    });
    const channel = await onRabbit(GUEST);
    await channel.assertQueue("federated");
    const received: string[] = [];
    await channel.consume("federated", (message) => received.push(String(message?.content)), { noAck: true });
    await expect.poll(() => received).toEqual(["back"]);
    expect(await drain(here, "federated")).toEqual([]);
  });

  it.for(["topic", "direct", "fanout", "headers"])(
    "federates a %s exchange from the gateway, within its hops",
    async (type) => {
      const [here, channel] = [await channelOf(await login(other.port, GUEST)), await onRabbit(GUEST)];
      const name = `events-${type}`;
      for (const each of [here, channel]) await each.assertExchange(name, type);
      await channel.assertQueue(name);
      await channel.bindQueue(name, name, "paid", { kind: "paid" });
      await tellRabbit("PUT", "parameters/federation-upstream/%2F/gateway", { value: { uri: other.url } });
      const definition = { "federation-upstream": "gateway" };
      await tellRabbit("PUT", `policies/%2F/${name}`, { pattern: `^${name}$`, "apply-to": "exchanges", definition });
      await expect.poll(() => http.get(`exchanges/%2F/${name}/bindings/source`)).toHaveLength(1);
      const received: string[] = [];
      await channel.consume(name, (message) => received.push(String(message?.content)), { noAck: true });
      const hops = { "x-received-from": [{ "cluster-name": "third", vhost: "/" }] };
      here.publish(name, "paid", Buffer.from("second hop"), { headers: { kind: "paid", ...hops } });
      for (const n of numbers(20)) here.publish(name, "paid", Buffer.from(n), { headers: { kind: "paid" } });
      await expect.poll(() => received).toEqual(numbers(20));
    },
  );
});
