import { quietLog } from "@amqp/harness/fake.ts";
import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { openBucket, Topology } from "@amqp/topology";
import type { NatsConnection } from "@nats-io/transport-node";
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { streamParts } from "../../../core/src/host/gateway-options.ts";
import { Health, JetStreamListeners } from "../../../core/src/host/health.ts";
import { LocalVirtualHost } from "../../../core/src/host/local-virtual-host.ts";
import type { Log } from "../../../core/src/logger.ts";
import { openJetStream } from "../../../core/src/nats/jetstream.ts";
import { NatsReplies } from "../../../core/src/nats/peers/replies.ts";
import { NatsRpc } from "../../../core/src/nats/peers/rpc.ts";
import type { JetStream } from "../../../core/src/ports/jetstream.ts";
import { TenantJetStream, type TenantScope, toTenantScope } from "../../../core/src/storage/tenant.ts";
import { silentCodec } from "../../../core/test/codec.ts";
import { drain, exchangeSpec, publish, queueSpec } from "../../../core/test/rig.ts";

const quiet = (): void => undefined;
const log: Log = quietLog;

let server: NatsServer;
let connections: NatsConnection[];
let js: JetStream & { close(): Promise<void> };
let listeners: JetStreamListeners;

beforeAll(async () => {
  server = await startNats();
  connections = [await server.connect(), await server.connect()];
  const [publishing, delivering] = connections as [NatsConnection, NatsConnection];
  listeners = new JetStreamListeners();
  js = await openJetStream({ publishing, delivering, stream: "AMQP", root: "amqp", listener: listeners, log });
});
afterAll(async () => {
  await js.close();
  await server.stop();
});

const namespaceOf = (org: string): TenantScope => {
  const namespace = toTenantScope(org);
  if (namespace === undefined) throw new Error(org);
  return namespace;
};

/** A broker of that organisation, or the flat one. */
async function open(org?: string): Promise<LocalVirtualHost> {
  const publishing = connections[0] as NatsConnection;
  const bucket = await openBucket(publishing, { name: "amqp" });
  const health = new Health(log, 30_000);
  listeners.join(health);
  const common = { health, log, lost: quiet, codec: silentCodec, ...streamParts(js, log) };
  if (org === undefined) {
    return LocalVirtualHost.open({
      ...common,
      root: "amqp",
      jetstream: js,
      bucket,
      rpc: new NatsRpc(publishing, "amqp"),
      replies: new NatsReplies(publishing, "amqp"),
    });
  }
  const namespace = namespaceOf(org);
  return LocalVirtualHost.open({
    ...common,
    root: namespace.root,
    jetstream: new TenantJetStream(js, namespace),
    bucket: bucket.within(namespace.keyPrefix),
    rpc: new NatsRpc(publishing, "amqp", `@${org}.`),
    replies: new NatsReplies(publishing, "amqp", `@${org}.`),
  });
}

describe("a namespace", () => {
  test("law: no two organisations share a spelling, and none is a part of another's", async () => {
    const org = fc.stringMatching(/^[A-Za-z0-9_-]{1,63}$/);
    await fc.assert(
      fc.property(org, org, (one, two) => {
        if (one === two) return;
        const [a, b] = [namespaceOf(one), namespaceOf(two)];
        expect(a.consumerPrefix.startsWith(b.consumerPrefix)).toBe(false);
        expect(a.keyPrefix.startsWith(b.keyPrefix)).toBe(false);
        expect(`${a.root}.`.startsWith(`${b.root}.`)).toBe(false);
      }),
    );
  });

  test("law: what is no word of letters, digits, _ and - is no organisation", async () => {
    await fc.assert(
      fc.property(fc.anything(), (value) => {
        const isName = typeof value === "string" && /^[A-Za-z0-9_-]{1,63}$/.test(value) && !value.includes("\n");
        expect(toTenantScope(value) !== undefined).toBe(isName);
      }),
    );
  });
});

describe("brokers side by side on one stream and bucket", () => {
  test("hold the same names apart: widest bindings, counts, deletion", async () => {
    const brokers = [await open(), await open("acme"), await open("a")];
    const sessions = brokers.map((broker) => broker.openClient());
    for (const [n, broker] of brokers.entries()) {
      const session = sessions[n] as ReturnType<LocalVirtualHost["openClient"]>;
      for (const [name, kind] of [
        ["t", "topic"],
        ["f", "fanout"],
      ] as const) {
        expect(await broker.declareExchange(exchangeSpec(name, kind))).toBeUndefined();
      }
      await broker.declareQueue(session, queueSpec("q"));
      const bindings = ["t", "f"].map((exchange) => ({ queue: "q", exchange, key: "#", arguments: "" }));
      expect(await broker.bind(session, bindings)).toEqual({ done: 2, refusal: undefined });
    }
    for (const [n, broker] of brokers.entries()) {
      for (const [exchange, key] of [
        ["t", ""],
        ["t", "acme.q"],
        ["f", "x"],
        ["", "q"],
      ] as const) {
        await publish(broker, exchange, key, `${n} ${exchange} ${key}`);
      }
    }
    for (const [n, broker] of brokers.entries()) {
      const session = sessions[n] as ReturnType<LocalVirtualHost["openClient"]>;
      expect(await broker.checkQueue(session, "q")).toEqual({ name: "q", messages: 4, consumers: 0 });
      expect(await drain(broker, session, "q")).toEqual([`${n} t `, `${n} t acme.q`, `${n} f x`, `${n}  q`]);
    }
    await brokers[1]?.deleteQueue(sessions[1] ?? expect.unreachable(), "q", { ifUnused: false, ifEmpty: false });
    await publish(brokers[0] as LocalVirtualHost, "", "q", "still");
    expect(await drain(brokers[0] as LocalVirtualHost, sessions[0] ?? expect.unreachable(), "q")).toEqual(["still"]);
    for (const broker of brokers) await broker.close();
  });

  test("a boot of one removes nothing of another's, and reads back its own", async () => {
    const acme = await open("acme");
    const session = acme.openClient();
    await acme.declareQueue(session, queueSpec("kept"));
    await publish(acme, "", "kept", "1");
    for (const org of [undefined, "a", "b"]) await (await open(org)).close();
    await acme.close();
    expect((await js.queueConsumers()).map(({ queue }) => queue)).toContain("acme@kept");
    await (await open()).close();
    const again = await open("acme");
    expect(await drain(again, again.openClient(), "kept")).toEqual(["1"]);
    await again.close();
  });

  test("a broker says whether its stop would take something", async () => {
    const broker = await open("t");
    const session = broker.openClient();
    await broker.declareQueue(session, queueSpec("durable"));
    await broker.declareExchange(exchangeSpec("durable", "topic"));
    expect(broker.holdsTransient).toBe(false);
    await broker.declareExchange(exchangeSpec("x", "topic", { durable: false }));
    expect(broker.holdsTransient).toBe(true);
    await broker.deleteExchange("x", { ifUnused: false });
    await broker.declareQueue(session, queueSpec("q", { durable: false }));
    expect(broker.holdsTransient).toBe(true);
    await broker.deleteQueue(session, "q", { ifUnused: false, ifEmpty: false });
    expect(broker.holdsTransient).toBe(false);
    await broker.close();
  });

  test("a boot that fails leaves no watch and no lease behind", async () => {
    const namespace = namespaceOf("broken");
    const publishing = connections[0] as NatsConnection;
    const bucket = (await openBucket(publishing, { name: "amqp" })).within(namespace.keyPrefix);
    const leases = async (): Promise<{ gateways: number; isLed: boolean }> => {
      const topology = await Topology.open(bucket, { root: namespace.root, lost: quiet });
      const found = { gateways: topology.gateways().size, isLed: topology.leader() !== undefined };
      await topology.close();
      return found;
    };
    const broken = new TenantJetStream(js, namespace);
    broken.queueConsumers = () => Promise.reject(new Error("no list"));
    broken.lastSequence = () => Promise.reject(new Error("no sequence"));
    const health = new Health(log, 30_000);
    const peers = new NatsRpc(publishing, "amqp", "@broken.");
    const replies = new NatsReplies(publishing, "amqp", "@broken.");
    const jetstream = new TenantJetStream(js, namespace);
    const options = { root: namespace.root, jetstream, bucket, rpc: peers, replies, health, log, lost: quiet };
    const sawSequence = (): never => {
      throw new Error("no witness");
    };
    // The first boot fails before it has a lease. The second fails at its last step, when it leads.
    for (const [fault, reason] of [
      [{ jetstream: broken }, "no sequence"],
      [{ witness: { isRolledBack: false, follow: quiet, sawSequence } }, "no witness"],
    ] as const) {
      const opening = LocalVirtualHost.open({ ...options, ...streamParts(js, log), codec: silentCodec, ...fault });
      await expect(opening).rejects.toThrow(reason);
      expect(await leases()).toEqual({ gateways: 0, isLed: false });
    }
    const next = await open("broken");
    await next.close();
  });
});
