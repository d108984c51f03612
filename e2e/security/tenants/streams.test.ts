// A stream for each virtual host, tenant and Service Bus namespace, on one NATS server.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ServiceBusAdministrationClient, type ServiceBusReceivedMessage } from "@azure/service-bus";
import { type JetStreamManager, jetstreamManager } from "@nats-io/jetstream";
import { connect as connectNats, type NatsConnection } from "@nats-io/transport-node";
import { describe, expect, it, onTestFinished } from "vitest";
import { AUDIENCE, ISSUER, KeyServer, signing, token } from "../../../packages/protocols/test/auth/issuer.ts";
import { drain } from "../../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../../harness/amqplib/logins.ts";
import { freePort } from "../../harness/free-ports.ts";
import { type BootedGateway, bootGateway, refusalToBoot } from "../../harness/gateways/booted.ts";
import { start } from "../../harness/gateways/command.ts";
import { temporaryFolder } from "../../harness/owned.ts";
import { PATIENCE, until } from "../../harness/patience.ts";
import { connect, connectionString } from "../../harness/servicebus/namespace.ts";
import { account, burst, consume, gateway, logOf, MIB, server } from "../../harness/sites/site.ts";
import { perVhost, workIn } from "./site.ts";

interface Site {
  readonly env: Record<string, string>;
  readonly nats: NatsConnection;
  readonly manager: JetStreamManager;
  /** Stream name → number of messages, without the bucket. */
  streams(): Promise<Record<string, number>>;
}

async function site(conf = ""): Promise<Site> {
  const { url } = await server(conf);
  const nats = await connectNats({ servers: url });
  onTestFinished(() => nats.close());
  const manager = await jetstreamManager(nats);
  const streams = async (): Promise<Record<string, number>> => {
    const all = (await manager.streams.list().next()).filter(({ config }) => config.name !== "KV_amqp");
    return Object.fromEntries(all.map(({ config, state }) => [config.name, state.messages]));
  };
  return { env: { NATS_URL: url, AMQP_VHOSTS: "*" }, nats, manager, streams };
}

const keyOf = ({ port }: BootedGateway, namespace: string): string => connectionString(port, undefined, namespace);

async function bodiesIn(booted: BootedGateway, namespace: string, queue = "jobs"): Promise<unknown[]> {
  return (await connect(keyOf(booted, namespace)).createReceiver(queue).peekMessages(10)).map(({ body }) => body);
}

describe("virtual hosts", () => {
  it("stores, trims and serves each one in its own stream, on two gateways and to NATS applications", async () => {
    const { env, nats, streams } = await site();
    const [one, two] = [await gateway({ ...env, ...perVhost() }), await gateway({ ...env, ...perVhost() })];
    const [shop, other] = await Promise.all([workIn(one, "shop"), workIn(two, "shop")]);
    await shop.bindQueue("work", "amq.topic", "*.paid");
    await publish(shop, "amq.topic", "eu.paid", "by AMQP");
    await nats.request("amqp-v.shop._.work", "by NATS");
    await publish(await workIn(one, "/"), "", "work", "shared");
    await publish(await workIn(one, "Shop"), "", "work", "other case");
    expect(await streams()).toMatchObject({ AMQP: 1, AMQP_V_shop: 2 });
    expect(await drain(other, "work")).toEqual(["by AMQP", "by NATS"]);
    await expect.poll(streams, { timeout: PATIENCE }).toMatchObject({ AMQP: 1, AMQP_V_shop: 0 });
    expect(await drain(await workIn(two, "Shop"), "work")).toEqual(["other case"]);
    expect(await drain(await workIn(two, "/"), "work")).toEqual(["shared"]);
    await expect.poll(streams, { timeout: PATIENCE }).toMatchObject({ AMQP: 0 });
    expect(logOf(one) + logOf(two)).not.toContain("lost their consumers");
  });

  it("keeps each one where it was created, whatever the setting is later", async () => {
    const { env, streams } = await site();
    const before = await gateway(env);
    await publish(await workIn(before, "old"), "", "work", "old");
    await connect(keyOf(before, "old")).createSender("jobs").sendMessages({ body: "old" });
    await before.stop();
    const during = await gateway({ ...env, ...perVhost({ vhosts: { old: { maxBytes: "1GiB" } } }) });
    for (const name of ["old", "new"]) {
      await publish(await workIn(during, name), "", "work", "later");
      await connect(keyOf(during, name)).createSender("jobs").sendMessages({ body: "later" });
    }
    expect(logOf(during)).toContain("'old' stays on the shared stream");
    await during.stop();
    expect(Object.keys(await streams()).sort()).toEqual(["AMQP", "AMQP_SB", "AMQP_SB_new", "AMQP_V_new"]);
    const after = await gateway(env);
    expect(await drain(await workIn(after, "old"), "work")).toEqual(["old", "later"]);
    expect(await drain(await workIn(after, "new"), "work")).toEqual(["later"]);
    expect([await bodiesIn(after, "old"), await bodiesIn(after, "new")]).toEqual([["old", "later"], ["later"]]);
  });

  it("leaves the tenants of an earlier release on the shared stream", async () => {
    const { env, manager, streams } = await site();
    const before = await gateway(env);
    await publish(await workIn(before, "old"), "", "work", "old");
    await connect(keyOf(before, "old")).createSender("jobs").sendMessages({ body: "old" });
    await before.stop();
    for (const key of ["o.old.stream", "n.old"]) await manager.streams.purge("KV_amqp", { filter: `$KV.amqp.${key}` });
    const after = await gateway({ ...env, ...perVhost() });
    expect([await drain(await workIn(after, "old"), "work"), await bodiesIn(after, "old")]).toEqual([["old"], ["old"]]);
    expect(Object.keys(await streams()).sort()).toEqual(["AMQP", "AMQP_SB"]);
  });

  it("blocks only the publishers of a full stream", async () => {
    const { env, manager } = await site();
    const limits = { vhosts: { "*": { maxBytes: "64MiB" }, small: { maxBytes: 2 * MIB } } };
    const booted = await gateway({ ...env, ...perVhost(limits) });
    const [small, large, root] = await Promise.all([
      workIn(booted, "small"),
      workIn(booted, "large"),
      workIn(booted, "/"),
    ]);
    const stored = await burst(small, "work", 40, 100_000);
    expect(stored).toBeGreaterThan(10);
    expect(stored).toBeLessThan(21);
    expect([await burst(large, "work", 40, 100_000), await burst(root, "work", 40, 100_000)]).toEqual([40, 40]);
    expect((await manager.streams.info("AMQP_V_large")).config.max_bytes).toBe(64 * MIB);
    await consume(await workIn(booted, "small"), "work", stored);
    await until(async () => (await burst(small, "work", 1, 100_000)) === 1);
  });

  it("gives a stream to each organization of a token", async () => {
    const { env, streams } = await site();
    const key = await signing("one");
    const keys = await KeyServer.start(key.jwk);
    onTestFinished(() => keys.stop());
    const jwt = { AMQP_AUTH: "jwt", AMQP_JWT_JWKS: keys.url, AMQP_JWT_ISSUER: ISSUER, AMQP_JWT_AUDIENCE: AUDIENCE };
    const booted = await bootGateway({ env: { NATS_URL: env.NATS_URL, ...jwt, ...perVhost() } });
    onTestFinished(() => booted.stop());
    const channel = await channelOf(await login(booted.port, { password: await token(key, { org: "acme" }) }));
    await channel.assertQueue("work");
    await publish(channel, "", "work", "order");
    expect(await streams()).toEqual({ AMQP: 0, AMQP_V_acme: 1 });
    expect(await drain(channel, "work")).toEqual(["order"]);
  });

  it("recreates a deleted stream and keeps serving the others", async () => {
    const { env, manager } = await site();
    const booted = await gateway({ ...env, ...perVhost() });
    await publish(await workIn(booted, "kept"), "", "work", "kept");
    await publish(await workIn(booted, "gone"), "", "work", "lost");
    await manager.streams.delete("AMQP_V_gone");
    await until(() => logOf(booted).includes("the broker serves again"));
    const gone = await workIn(booted, "gone");
    await publish(gone, "", "work", "new");
    expect([await drain(gone, "work"), await drain(await workIn(booted, "kept"), "work")]).toEqual([["new"], ["kept"]]);
  });

  it("refuses only the tenant that the account has no stream for, and logs the limit", async () => {
    const { env } = await site(account("max_streams: 4"));
    const booted = await gateway({ ...env, ...perVhost() });
    const first = await workIn(booted, "first");
    await expect(workIn(booted, "second")).rejects.toThrow();
    expect(JSON.stringify(booted.lines)).toContain("stream AMQP_V_second exceeds max_streams");
    expect(await burst(first, "work", 1, 10)).toBe(1);
  });
});

describe("Service Bus namespaces", () => {
  it("serves entities, rules, schedules and entity keys from the namespace's stream, on every gateway", async () => {
    const { env, streams } = await site();
    const [one, two] = [await gateway({ ...env, ...perVhost() }), await gateway({ ...env, ...perVhost() })];
    const admin = new ServiceBusAdministrationClient(keyOf(one, "eu.shop"));
    const primaryKey = Buffer.alloc(32, 7).toString("base64");
    const rule = { claimType: "SharedAccessKey", accessRights: ["Send" as const], keyName: "sender", primaryKey };
    await admin.createTopic("events", { authorizationRules: [{ ...rule, secondaryKey: primaryKey }] });
    await admin.createSubscription("events", "all");
    const send = (): Promise<unknown> =>
      connect(connectionString(two.port, primaryKey, "sender"))
        .createSender("events")
        .scheduleMessages({ body: "due" }, new Date(Date.now() + 500));
    await until(() => send().catch(() => false));
    const receiver = connect(keyOf(two, "eu.shop")).createReceiver("events", "all");
    const [message] = await receiver.receiveMessages(1, { maxWaitTimeInMs: PATIENCE });
    await receiver.deadLetterMessage(message as ServiceBusReceivedMessage);
    expect(await admin.getSubscriptionRuntimeProperties("events", "all")).toMatchObject({
      activeMessageCount: 0,
      deadLetterMessageCount: 1,
    });
    expect(await new ServiceBusAdministrationClient(connectionString(one.port)).topicExists("events")).toBe(false);
    expect(Object.keys(await streams()).sort()).toEqual([
      "AMQP",
      "AMQP_SB",
      expect.stringMatching(/^AMQP_SB_eu-shop=/),
    ]);
    await admin.deleteTopic("events");
    await admin.createTopic("events");
    expect(await admin.subscriptionExists("events", "all")).toBe(false);
  });

  it("refuses only the sends of a full namespace", async () => {
    const { env } = await site();
    const ops = await freePort();
    const limits = perVhost({ namespaces: { Small: { maxBytes: "1MiB" } } });
    const booted = await gateway({ ...env, ...limits }, { args: ["--ops-port", `${ops}`] });
    const fill = async (namespace: string): Promise<void> => {
      const sender = connect(keyOf(booted, namespace)).createSender("jobs");
      for (let sent = 0; sent < 20; sent++) await sender.sendMessages({ body: Buffer.alloc(100_000) });
    };
    await expect(fill("small")).rejects.toMatchObject({ code: "QuotaExceeded" });
    await fill("large");
    await fill("RootManageSharedAccessKey");
    const metrics = await (await fetch(`http://127.0.0.1:${ops}/metrics`)).text();
    expect(metrics).toMatch(/^amqp_stream_max_bytes\{.*AMQP_SB_small.*\} 1048576$/m);
  });
});

it("lets commands create, check, back up and restore the streams, without the gateway's settings", async () => {
  const [source, target] = [await site(), await site()];
  const run = ({ env }: Site, ...args: string[]) => start(args, { NATS_URL: env.NATS_URL }).end;
  const booted = await gateway({ ...source.env, ...perVhost({ vhosts: { "*": { maxBytes: "64MiB" } } }) });
  const definitions = join(temporaryFolder("definitions"), "definitions.json");
  writeFileSync(definitions, JSON.stringify({ queues: [{ vhost: "shop", name: "work", durable: true }] }));
  expect(await run(source, "definitions", "import", definitions)).toMatchObject({ code: 0, err: "" });
  expect((await source.manager.streams.info("AMQP_V_shop")).config.max_bytes).toBe(64 * MIB);
  await publish(await workIn(booted, "shop"), "", "work", "order");
  await connect(keyOf(booted, "run")).createSender("jobs").sendMessages({ body: "job" });
  expect((await run(source, "check")).out).toMatch(/AMQP_V_shop +1 messages/);
  await booted.stop();
  const archive = join(temporaryFolder("backup"), "archive");
  expect(await run(source, "backup", archive)).toMatchObject({ code: 0 });
  expect(await run(target, "restore", archive)).toMatchObject({ code: 0 });
  const restored = await gateway(target.env);
  expect([await drain(await workIn(restored, "shop"), "work"), await bodiesIn(restored, "run")]).toEqual([
    ["order"],
    ["job"],
  ]);
});

it.each([
  ['{\n"vhost": {} }', 'line 2: unknown key "vhost"'],
  ['{ "vhosts": {\n"a": { "max_bytes": 1 } } }', 'line 2: unknown key "max_bytes"'],
  ['{ "vhosts": { "a": {\n"replicas": 7 } } }', "line 2: replicas cannot be"],
  ['{ "vhosts": { "a": { "maxBytes": null } } }', "maxBytes cannot be"],
  ['{ "vhosts": { "a": { "tags": "ssd" } } }', "tags is not a list"],
  ['{ "vhosts": { "/": {} } }', "is on the shared stream"],
  ['{ "vhosts": [] }', "vhosts is not an object"],
])("refuses the file %j", async (text, reason) => {
  expect(await refusalToBoot({ env: perVhost(text) })).toContain(reason);
});

it("has the command config check the file", async () => {
  const { code, err } = await start(["config"], perVhost({ vhosts: { a: { maxbytes: 1 } } })).end;
  expect([code, err]).toEqual([1, expect.stringContaining('unknown key "maxbytes"')]);
});

it("refuses a file without the setting", async () => {
  const env = { ...perVhost({ vhosts: {} }), AMQP_STREAM_PER_VHOST: "0" };
  expect(await refusalToBoot({ env })).toContain("set AMQP_STREAM_PER_VHOST=1");
});
