/** Calls in the form of release 9eef273 compile and have their effect. */
import { createConnection } from "node:net";
import {
  type BrokerHandle,
  type BusLogin,
  type BusPair,
  type Counters,
  openAccounts,
  openBroker,
  type PlaceOptions,
  REFUSALS,
  type Services,
  type SharedProtocol,
} from "@amqp/broker";
import { type BusConfig, boot, createLog, type LegacyConfig } from "@amqp/gateway";
import { Fence, openBucket, type Permit, Topology } from "@amqp/topology";
import { checkName, NAME_CHARACTERS } from "@amqp/translator";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import amqp from "amqplib";
import { describe, expect, it, onTestFinished } from "vitest";
import { startNats } from "../../harness/nats/server.ts";

const log = createLog("silent", { write: () => undefined });
const LISTEN = { host: "127.0.0.1", port: 0, version: "0" };

async function connection(servers: string, login: object = {}): Promise<NatsConnection> {
  const opened = await connect({ servers, maxReconnectAttempts: -1, reconnectTimeWait: 50, ...login });
  onTestFinished(() => opened.close());
  return opened;
}

async function pair(servers: string, login: object = {}): Promise<BusPair> {
  const [publishing, delivering] = [await connection(servers, login), await connection(servers, login)];
  return { publishing, delivering, close: () => publishing.close().then(() => delivering.close()) };
}

async function expectRoundTrip(url: string): Promise<void> {
  const client = await amqp.connect(url);
  const channel = await client.createConfirmChannel();
  await channel.assertQueue("orders");
  channel.sendToQueue("orders", Buffer.from("one"));
  await channel.waitForConfirms();
  expect(await channel.get("orders", { noAck: true })).toMatchObject({ content: Buffer.from("one") });
  await client.close();
}

describe("gateway", () => {
  it("boots from a hand-written configuration with `bus`", async () => {
    const { url } = await startNats();
    const bus: BusConfig = {
      kind: "servers",
      servers: [url],
      tls: undefined,
      login: { kind: "none" },
      domain: undefined,
    };
    const config: LegacyConfig = {
      host: "127.0.0.1",
      port: 0,
      tls: undefined,
      bus,
      auth: { kind: "none" },
      stream: "AMQP",
      bucket: "amqp",
      streamReplicas: undefined,
      streamMaxBytes: undefined,
      busTimeout: 30_000,
      workers: 1,
      limits: {},
      unconfirmed: 1_000_000,
      logLevel: "silent",
      warnings: [],
    };
    const gateway = await boot(config, log);
    onTestFinished(() => gateway.stop());
    expect(gateway.bus).toEqual([url]);
    await expectRoundTrip(`amqp://127.0.0.1:${gateway.port}`);
  });
});

describe("broker", () => {
  it("reports counters()", async () => {
    const broker: BrokerHandle = await openBroker({ ...(await pair((await startNats()).url)), log });
    onTestFinished(() => broker.close());
    await expectRoundTrip(`amqp://127.0.0.1:${(await broker.listen(LISTEN)).port}`);
    const counters: Counters = broker.counters();
    expect(counters).toMatchObject({ accepted: 1, opened: 1, failedLogins: 0, displaced: 0 });
  });

  it("serves AMQP to a program's protocol, whose own services have only the members that 4cce3924 required", async () => {
    const broker = await openBroker({ ...(await pair((await startNats()).url)), log });
    onTestFinished(() => broker.close());
    // Its clients send an exclamation mark, which stands for the header of AMQP 0-9-1.
    const abbreviated: SharedProtocol = {
      recognizes: (octets) => octets[0] === "!".charCodeAt(0),
      accept: (transport, given: Services) => {
        const { id, limits, authenticator, version, product, clusterName } = given;
        const connection = broker.amqp.accept(transport, {
          ...{ id, limits, log, authenticator, version, product, clusterName },
          opened: (user) => given.opened(user),
          ending: (released) => given.ending(released),
          closed: () => given.closed(),
          countTraffic: (protocol) => given.countTraffic(protocol),
          loginDelay: (...question) => given.loginDelay(...question),
          loginFailed: (...login) => given.loginFailed(...login),
          refused: (name, text) => given.refused(name, text),
        });
        return {
          receive: () => connection.receive(Buffer.from("AMQP\0\0\x09\x01", "latin1")),
          drained: () => connection.drained(),
          closed: (error) => connection.closed(error),
          fail: (refusal) => connection.fail(refusal),
          drop: (reason) => connection.drop(reason),
        };
      },
    };
    const { port } = await broker.listen({ ...LISTEN, protocols: [abbreviated] });
    const socket = createConnection(port, LISTEN.host);
    onTestFinished(() => void socket.destroy());
    socket.write("!");
    expect(String((await socket.take(1).toArray())[0])).toContain("capabilities");
  });

  it("disconnects clients when NATS is unreachable for busTimeout", async () => {
    const nats = await startNats();
    const connections = await pair(nats.url);
    // The test times out if busTimeout is ignored.
    const options: PlaceOptions = { log, busTimeout: 1_000, natsTimeout: 3_600_000 };
    const broker = await openBroker({ ...connections, ...options });
    onTestFinished(() => connections.close().then(() => broker.close()));
    const client = await amqp.connect(`amqp://127.0.0.1:${(await broker.listen(LISTEN)).port}`);
    const closed = new Promise((resolve) => client.on("error", resolve).on("close", resolve));
    await nats.stop();
    expect(await closed).toMatchObject({ code: 320 });
  });

  it("serves accounts over the caller's connections, and leaves them open", async () => {
    const { url } = await startNats({
      conf: "accounts { shop: { jetstream: enabled, users: [{ user: ada, password: secret }] } }",
    });
    const own = await pair(url, { user: "ada", pass: "secret" });
    const dial = (login: BusLogin) =>
      pair(url, login.kind === "user" ? { user: login.user, pass: login.password } : {});
    const broker = await openAccounts({ accounts: new Map([["shop", own]]), dial, log });
    await expectRoundTrip(`amqp://ada:secret@127.0.0.1:${(await broker.listen(LISTEN)).port}`);
    await broker.close();
    expect([own.publishing.isClosed(), own.delivering.isClosed()]).toEqual([false, false]);
  });

  it("looks up retired refusals without listing them", () => {
    expect(REFUSALS["bus-silent"]).toEqual(REFUSALS["jetstream-silent"]);
    expect([REFUSALS["direct-reply-to"].code, REFUSALS["sender-selected"].code]).toEqual([540, 540]);
    expect(Object.keys(REFUSALS)).not.toContain("direct-reply-to");
  });
});

describe("topology", () => {
  const record = {
    state: "ready",
    kind: "topic",
    durable: true,
    autoDelete: false,
    internal: false,
    arguments: "",
  } as const;

  async function open(url: string, options: { readonly permit?: Permit } = {}): Promise<Topology> {
    const bucket = await openBucket(await connection(url), { name: "amqp" });
    const topology = await Topology.open(bucket, { root: "amqp", lost: () => undefined, ...options });
    onTestFinished(() => topology.close());
    return topology;
  }

  it("does not send a write that `permit` forbids", async () => {
    const permit: Permit = () => {
      throw new Error("not the leader");
    };
    const topology = await open((await startNats()).url, { permit });
    await expect(topology.createExchange("orders", record)).rejects.toThrow("not the leader");
    await topology.fence();
    expect(topology.exchange("orders")).toBeUndefined();
  });

  it("sees another replica's writeFleet(true) after fence()", async () => {
    const { url } = await startNats();
    const [writer, reader] = [await open(url), await open(url)];
    await writer.writeFleet(true);
    await reader.fence();
    expect(reader.fleet().clean).toBe(true);
  });

  it("shares one catch-up among the callers of Fence.pass()", async () => {
    let catchUps = 0;
    const fence = new Fence(async () => {
      catchUps++;
    });
    await Promise.all([fence.pass(), fence.pass()]);
    expect(catchUps).toBe(1);
  });
});

it("translator: NAME_CHARACTERS is the length of the longest strict name", () => {
  expect(checkName("queue", "q".repeat(NAME_CHARACTERS))).toBeUndefined();
  expect(checkName("queue", "q".repeat(NAME_CHARACTERS + 1))).toMatchObject({ code: 406 });
});
