// NATS comes back with older or damaged files, under a running gateway or before its start. Every message that is
// confirmed afterwards is delivered, and so is every earlier one that is still in the stream.
import { once } from "node:events";
import { cpSync, existsSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ConfirmChannel } from "amqplib";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { readStream } from "../harness/amqplib/read-stream.ts";
import { damageStore, snapshotStore } from "../harness/faults/storage-faults.ts";
import { freePort } from "../harness/free-ports.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { app, DocumentedNats } from "../harness/nats/documented-nats.ts";
import { startNats } from "../harness/nats/server.ts";
import { PATIENCE } from "../harness/patience.ts";
import { connect, connectionString, entityFile } from "../harness/servicebus/namespace.ts";

type Moment = "before the gateway starts" | "under a running gateway";
type TenantScope = "/" | "shop" | "a NATS account";

const retried = <T>(action: () => Promise<T>) => vi.waitFor(action, { timeout: PATIENCE, interval: 200 });

async function startSite(moment: Moment, namespace: TenantScope = "/", more: Record<string, string> = {}) {
  const accounts = namespace === "a NATS account" ? await DocumentedNats.start() : undefined;
  const nats = accounts?.server ?? (await startNats());
  const env = accounts?.env ?? { NATS_URL: nats.url, AMQP_VHOSTS: "*", ...more };
  const user = accounts === undefined ? { user: "guest", password: "guest", vhost: namespace } : app;
  let gateway = await bootGateway({ env });
  onTestFinished(async () => {
    await gateway.stop();
    await nats.stop();
  });
  return {
    store: nats.storeDir,
    streamFile: (path: string) => join(nats.storeDir, "jetstream/$G/streams", path),
    log: () => gateway.lines.map(({ msg }) => msg).join("\n"),
    channel: async () => await channelOf(await login(gateway.port, user)),
    // When its connection is closed during a send, the SDK waits for its timeout, a minute by default.
    serviceBus: () => connect(connectionString(gateway.port), { retryOptions: { maxRetries: 0, timeoutInMs: 10_000 } }),
    snapshot() {
      process.kill(nats.pid, "SIGSTOP");
      const snapshot = snapshotStore(nats.storeDir);
      process.kill(nats.pid, "SIGCONT");
      return snapshot;
    },
    async restart(damage: () => unknown) {
      if (moment === "before the gateway starts") await gateway.stop();
      await nats.kill("SIGTERM");
      damage();
      await nats.restart();
      if (moment === "before the gateway starts") gateway = await bootGateway({ env });
    },
    /** Publishes as an application does: on a new connection each time, until the broker confirms. */
    publishAgain(exchange: string, key: string, text: string, prepare?: (channel: ConfirmChannel) => Promise<void>) {
      return retried(async () => {
        const channel = await this.channel();
        await prepare?.(channel);
        await publish(channel, exchange, key, text);
        return channel;
      });
    },
  };
}

async function declare(channel: ConfirmChannel, queue: string) {
  await channel.assertExchange("x", "direct");
  await channel.assertQueue(queue);
  await channel.bindQueue(queue, "x", queue);
}

const zero = (file: string) => writeFileSync(file, Buffer.alloc(statSync(file).size));

describe.each(["before the gateway starts", "under a running gateway"] as const)("%s", (moment) => {
  it.each([
    ["/", "hip"],
    ["shop", "hip"],
    ["a NATS account", "hip"],
    ["/", "rabbitmq"],
    ["shop", "rabbitmq"],
  ] as const)("the stream goes back behind bindings in %s, with the profile %s", async (namespace, profile) => {
    const site = await startSite(moment, namespace, { AMQP_PROFILE: profile });
    const before = await site.channel();
    for (const queue of ["early", "busy"]) await declare(before, queue);
    await before.bindQueue("early", "x", "unbound");
    await publish(before, "x", "unbound", "survivor");
    const snapshot = site.snapshot();
    for (let n = 0; n < 20; n++) await publish(before, "x", "busy", "gone");
    await drain(before, "busy");
    await before.checkQueue("busy");
    await declare(before, "late");
    await before.unbindQueue("early", "x", "unbound");
    await site.restart(() => damageStore(site.store, { damage: "older", part: "stream", snapshot }));

    const after = await site.publishAgain("x", "busy", "on an acknowledged sequence");
    await publish(after, "x", "late", "by its binding");
    await publish(after, "", "late", "by its name");
    await publish(after, "x", "unbound", "for nobody");
    expect(await drain(after, "late")).toEqual(["by its binding", "by its name"]);
    expect(await drain(after, "busy")).toEqual(["on an acknowledged sequence"]);
    expect(await drain(after, "early")).toEqual(["survivor"]);
    expect(site.log()).toContain("messages above 1 may be missing");
  });

  it.each(["hip", "rabbitmq"])("the bucket loses a binding, with the profile %s", async (profile) => {
    const site = await startSite(moment, "/", { AMQP_PROFILE: profile });
    const before = await site.channel();
    await declare(before, "q");
    await publish(before, "x", "q", "survivor");
    const snapshot = site.snapshot();
    const bind = async (channel: ConfirmChannel) => void (await channel.bindQueue("q", "x", "late"));
    await bind(before);
    await site.restart(() => damageStore(site.store, { damage: "older", part: "bucket", snapshot }));
    const after = await site.publishAgain("x", "late", "new", bind);
    expect(await drain(after, "q")).toEqual(["survivor", "new"]);
  });

  it("consumers' files are damaged", async () => {
    const site = await startSite(moment, "shop");
    const damages: Record<string, (folder: string) => void> = {
      "zeroed-state": (folder) => zero(join(folder, "o.dat")),
      "empty-state": (folder) => writeFileSync(join(folder, "o.dat"), ""),
      "missing-state": (folder) => rmSync(join(folder, "o.dat")),
      "zeroed-configuration": (folder) => zero(join(folder, "meta.inf")),
      missing: (folder) => rmSync(folder, { recursive: true }),
      sound: () => undefined,
    };
    const before = await site.channel();
    for (const queue of Object.keys(damages)) {
      await declare(before, queue);
      await publish(before, "x", queue, "backlog");
    }
    await site.restart(() => {
      for (const [queue, damage] of Object.entries(damages)) damage(site.streamFile(`AMQP/obs/shop@${queue}`));
    });
    for (const queue of Object.keys(damages)) {
      const after = await site.publishAgain("x", queue, "new");
      const received: string[] = [];
      await after.consume(queue, (message) => received.push(`${message?.content}`), { noAck: true });
      await after.bindQueue(queue, "x", `${queue}-too`);
      await publish(after, "x", `${queue}-too`, "by a new binding");
      await expect.poll(() => received, { message: queue }).toEqual(["backlog", "new", "by a new binding"]);
    }
  });

  it("the stream's configuration file is damaged", async () => {
    const site = await startSite(moment);
    const before = await site.channel();
    await declare(before, "q");
    await publish(before, "x", "q", "backlog");
    await site.restart(() => zero(site.streamFile("AMQP/meta.inf")));
    expect(await drain(await site.publishAgain("x", "q", "new"), "q")).toEqual(["backlog", "new"]);
  });

  describe("Service Bus", () => {
    async function start() {
      const topics = [{ Name: "events", Subscriptions: [{ Name: "all" }] }];
      const site = await startSite(moment, "/", { AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "q" }], topics) });
      const send = (body: string) => retried(() => site.serviceBus().createSender("q").sendMessages({ body }));
      const receive = (entity: string) =>
        retried(async () => {
          const receiver = site.serviceBus().createReceiver(entity);
          const [message] = await receiver.receiveMessages(1, { maxWaitTimeInMs: 2_000 });
          if (message === undefined) throw new Error(`${entity} is empty`);
          await receiver.completeMessage(message);
          return `${message.body}`;
        });
      return { site, send, receive };
    }

    it("its stream goes back behind a consumer that the server does not load", async () => {
      const { site, send, receive } = await start();
      const snapshot = site.snapshot();
      for (const body of ["one", "two"]) await send(body);
      for (const body of ["one", "two"]) expect(await receive("q")).toBe(body);
      await site.restart(() => {
        damageStore(site.store, { damage: "older", part: "stream", snapshot });
        zero(site.streamFile("AMQP_SB/obs/q/meta.inf"));
      });
      for (const body of ["three", "four", "five"]) await send(body);
      for (const body of ["three", "four", "five"]) expect(await receive("q")).toBe(body);
    });

    it("its consumers' state files are zeroed", async () => {
      const { site, send, receive } = await start();
      for (const body of ["completed", "backlog"]) await send(body);
      expect(await receive("q")).toBe("completed");
      await site.restart(() => damageStore(site.store, { damage: "zeroed", part: "consumers" }));
      expect(await receive("q")).toBe("backlog");
      await site
        .serviceBus()
        .createSender("events")
        .scheduleMessages({ body: "due" }, new Date(Date.now() + 500));
      expect(await receive("events/Subscriptions/all")).toBe("due");
    });

    it("a topic takes an exchange's message on a sequence that it has seen before", async () => {
      const { site, receive } = await start();
      const before = await site.channel();
      await before.assertExchange("events", "fanout");
      const snapshot = site.snapshot();
      await publish(before, "events", "", "old");
      expect(await receive("events/Subscriptions/all")).toBe("old");
      const only = (name: string) => name === "AMQP";
      await site.restart(() => damageStore(site.store, { damage: "older", part: "stream", snapshot, only }));
      await site.publishAgain("events", "", "new");
      expect(await receive("events/Subscriptions/all")).toBe("new");
    });
  });
});

it("after a rollback, a message that was acknowledged comes again flagged as redelivered", async () => {
  const nats = await startNats();
  const env = { NATS_URL: nats.url };
  const guest = { user: "guest", password: "guest" };
  const gateway = await startGateway({ env, args: [`--port=${await freePort()}`] });
  const before = await channelOf(await login(gateway.port, guest));
  await declare(before, "q");
  await publish(before, "x", "q", "acknowledged");
  process.kill(nats.pid, "SIGSTOP");
  const snapshot = snapshotStore(nats.storeDir);
  process.kill(nats.pid, "SIGCONT");
  await publish(before, "x", "q", "gone");
  await drain(before, "q");
  await nats.kill("SIGTERM");
  for (const part of ["stream", "consumers"] as const) damageStore(nats.storeDir, { damage: "older", part, snapshot });
  // Another gateway serves first, so this one does not reopen as the first after a crash.
  process.kill(gateway.pid, "SIGSTOP");
  await nats.restart();
  await bootGateway({ env });
  process.kill(gateway.pid, "SIGCONT");
  await expect.poll(() => gateway.lines.map(({ msg }) => msg)).toContain("the broker serves again");
  const after = await channelOf(await login(gateway.port, guest));
  expect(await after.get("q")).toMatchObject({ content: Buffer.from("acknowledged"), fields: { redelivered: true } });
});

it("a restart of NATS without damage does not replace the consumer of a Service Bus queue", async () => {
  const site = await startSite("before the gateway starts", "/", {
    AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "q" }]),
  });
  const receive = async () => expect(await site.serviceBus().createReceiver("q").receiveMessages(1)).toHaveLength(1);
  await site
    .serviceBus()
    .createSender("q")
    .sendMessages([{ body: "unsettled" }, { body: "waiting" }]);
  await receive();
  // Deleting the consumer, which would void the locks of other gateways, removes its directory.
  const marker = site.streamFile("AMQP_SB/obs/q/marker");
  await site.restart(() => writeFileSync(marker, ""));
  await receive();
  expect(existsSync(marker)).toBe(true);
});

it.each(["_Q_", "_DELAY"])("a running gateway notices that the stream AMQP%s has lost data", async (kind) => {
  const site = await startSite("under a running gateway", "/", { AMQP_PROFILE: "rabbitmq" });
  const channel = await site.channel();
  await channel.assertQueue("log", { arguments: { "x-queue-type": "stream" } });
  await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
  await channel.bindQueue("log", "later", "");
  const read = await readStream(channel, "log");
  const delay = async (count: number) => {
    channel.publish("later", "", Buffer.from("old"), { headers: { "x-delay": 1 } });
    await expect.poll(() => read.messages.length).toBe(count);
  };
  await delay(1);
  const older = site.snapshot();
  await delay(2);
  // Cast: amqplib's types omit the connection's events.
  const closed = once(channel.connection as unknown as NodeJS.EventEmitter, "close");
  const name = readdirSync(site.streamFile("")).find((each) => each.includes(kind)) ?? "";
  await site.restart(() => {
    rmSync(site.streamFile(name), { recursive: true });
    cpSync(join(older, "jetstream/$G/streams", name), site.streamFile(name), { recursive: true });
  });
  await expect.poll(site.log).toContain(`NATS has lost data: the stream ${name} went back`);
  expect(await closed).toMatchObject([{ code: 320 }]);

  const again = await site.publishAgain("", "log", "new");
  const all = await readStream(again, "log", "first");
  await expect.poll(() => all.entries().at(-1)).toMatch(/:new$/);
  await readStream(again, "log", 100);
  await expect.poll(site.log).toContain("a consumer starts beyond the end of a stream queue");
});
