/** Calls in the form of release 9eef273 compile and have their effect. */
import {
  type BrokerHandle,
  type BusLogin,
  type BusPair,
  type Counters,
  DEFAULT_LIMITS,
  type Limits,
  openAccounts,
  openBroker,
  type PlaceOptions,
  REFUSALS,
} from "@amqp/broker";
import {
  type BusConfig,
  boot,
  createLog,
  type LegacyConfig,
  type ParsedConfig,
  parseConfig,
  SETTINGS,
} from "@amqp/gateway";
import { Fence, openBucket, type Permit, Topology } from "@amqp/topology";
import { checkName, NAME_CHARACTERS } from "@amqp/translator";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import amqp from "amqplib";
import { describe, expect, it, onTestFinished } from "vitest";
import { upgradeConfig } from "../../apps/gateway/src/deprecated.ts";
import { toCounters, upgradeLimits } from "../../packages/broker/src/deprecated.ts";
import { startNats } from "../harness/nats-server.ts";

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

function parsed(argv: readonly string[], env: Record<string, string> = {}): ParsedConfig {
  const command = parseConfig(argv, { env, platform: "linux", home: "/home/ada" });
  if (command.kind !== "run") throw new Error(JSON.stringify(command));
  return command.config;
}

describe("gateway", () => {
  it("reads --bus-timeout and AMQP_BUS_TIMEOUT, unless their replacements are set", () => {
    expect(SETTINGS.busTimeout).toMatchObject({ env: "AMQP_BUS_TIMEOUT", flag: "--bus-timeout", fallback: "30" });
    expect(parsed([], { AMQP_BUS_TIMEOUT: "300" })).toMatchObject({ natsTimeout: 300_000, warnings: [] });
    expect(parsed([], { AMQP_BUS_TIMEOUT: "300", AMQP_NATS_TIMEOUT: "5" }).natsTimeout).toBe(5_000);
    expect(parsed(["--bus-timeout", "7"], { AMQP_NATS_TIMEOUT: "5" }).busTimeout).toBe(7_000);
    expect(parsed(["--nats-timeout", "5", "--bus-timeout", "7"]).natsTimeout).toBe(5_000);
    expect(() => parsed([], { AMQP_BUS_TIMEOUT: "soon" })).toThrow("AMQP_BUS_TIMEOUT");
  });

  it("applies a change to a parsed configuration under either name", () => {
    expect(upgradeConfig({ ...parsed([]), busTimeout: 5 }).natsTimeout).toBe(5);
    expect(upgradeConfig({ ...parsed([]), natsTimeout: 6 }).natsTimeout).toBe(6);
    expect(upgradeConfig(Object.assign(parsed([]), { busTimeout: 7 })).natsTimeout).toBe(7);
    expect(parsed(["--max-waiting", "9"]).limits.laneOctets).toBe(9);
  });

  it("converts files from and to plain paths", () => {
    const { bus, nats } = parsed([], {
      NATS_URL: "localhost",
      NATS_CREDS: "/a",
      NATS_CA: "/b",
      NATS_CERT: "/c",
      NATS_KEY: "/d",
    });
    expect(bus).toMatchObject({ login: { file: "/a" }, tls: { ca: "/b", identity: { cert: "/c", key: "/d" } } });
    const tls = { port: 0, cert: "/e", key: "/f", ca: "/g", verify: false };
    expect(upgradeConfig({ ...parsed([]), bus, tls, auth: { kind: "nats", accountsFile: "/h" } })).toMatchObject({
      nats,
      tls: { cert: { path: "/e" }, key: { path: "/f" }, ca: { path: "/g" } },
      auth: { accountsFile: { path: "/h" } },
    });
  });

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
    const renamed = toCounters({ ...broker.statistics(), droppedHandshakes: 2, refusals: { "jetstream-silent": 3 } });
    expect(renamed).toMatchObject({ displaced: 2, refusals: { "bus-silent": 3 } });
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

  it("applies a change to the default limits under either name", () => {
    const changed = { waitingCommands: 2048, waitingOctets: 9 };
    const limits: Limits = { ...DEFAULT_LIMITS, laneCommands: DEFAULT_LIMITS.laneCommands / 2, laneOctets: 9 };
    expect(upgradeLimits(limits)).toMatchObject(changed);
    expect(upgradeLimits({ ...DEFAULT_LIMITS, ...changed })).toMatchObject(changed);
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
