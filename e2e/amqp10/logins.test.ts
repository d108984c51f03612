// Who may connect by AMQP 1.0: the same logins, virtual hosts and tenants as by AMQP 0-9-1.

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import {
  AUDIENCE,
  ISSUER,
  KeyServer,
  type Signing,
  signing,
  token,
} from "../../packages/protocols/test/auth/issuer.ts";
import { login } from "../harness/amqplib/logins.ts";
import { Authority, missingOpenssl } from "../harness/authority.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { app, consumer, DocumentedNats, publisher } from "../harness/nats/documented-nats.ts";
import { type NatsServer, startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { connectTo, openReceiver, openSender, refusedOpen, send } from "../harness/rhea/links.ts";
import { Transactor } from "../harness/transactor.ts";

let nats: NatsServer;
let key: Signing;
let keys: KeyServer;
let open: BootedGateway;
let tenants: BootedGateway;

beforeAll(async () => {
  nats = await startNats();
  key = await signing("one");
  keys = await KeyServer.start(key.jwk);
  const issuer = { AMQP_JWT_JWKS: keys.url, AMQP_JWT_ISSUER: ISSUER, AMQP_JWT_AUDIENCE: AUDIENCE };
  const env = { NATS_URL: nats.url, AMQP_AUTH: "jwt", AMQP_LOGIN_DELAY: "0", ...issuer };
  [open, tenants] = await Promise.all([bootGateway({ env: { AMQP_VHOSTS: "shop" } }), bootGateway({ env })]);
});
afterAll(async () => {
  await keys?.stop();
  await releaseAll();
});

describe("without authentication", () => {
  it.each([
    ["by PLAIN", {}],
    ["by ANONYMOUS", { username: undefined, password: undefined }],
    ["without SASL", { username: undefined, password: undefined, sasl: false, enable_sasl_external: false }],
    ["to the virtual host /", { hostname: "vhost:/" }],
  ])("a client connects %s", async (_, options) => {
    expect((await connectTo(open.port, options)).is_open()).toBe(true);
  });

  it("an error names the client's virtual host", async () => {
    const sender = (await connectTo(open.port, { hostname: "vhost:shop" })).open_sender("/queues/missing");
    await once(sender, "sender_error");
    expect(sender.error).toMatchObject({ description: expect.stringContaining("in vhost 'shop'") });
  });

  it("another virtual host is refused", async () => {
    const refused = connectTo(open.port, { hostname: "vhost:other" });
    const description = expect.stringMatching(/^vhost other not found; .*AMQP_VHOSTS/);
    await expect(refused).rejects.toMatchObject(refusedOpen({ condition: "amqp:not-allowed", description }));
  });
});

it("a client connects over TLS by its password", async ({ skip }) => {
  const reason = missingOpenssl();
  if (reason !== undefined) skip(reason);
  const authority = new Authority();
  const { cert, key } = authority.issue("server");
  const gateway = await bootGateway({ env: { AMQP_TLS_CERT: cert, AMQP_TLS_KEY: key, AMQP_TLS_PORT: "0" } });
  const port = Number(gateway.tlsPort);
  const tls = { transport: "tls", host: "localhost", ca: readFileSync(authority.ca) };
  expect((await connectTo(port, tls)).is_open()).toBe(true);
});

it("a required certificate names the client's user", async ({ skip }) => {
  const reason = missingOpenssl();
  if (reason !== undefined) skip(reason);
  const authority = new Authority();
  const [server, client] = [authority.issue("server"), authority.issue("alice")];
  const files = { AMQP_TLS_CERT: server.cert, AMQP_TLS_KEY: server.key, AMQP_TLS_PORT: "0", AMQP_TLS_CA: authority.ca };
  const gateway = await bootGateway({ env: { ...files, AMQP_TLS_VERIFY: "require" } });
  const port = Number(gateway.tlsPort);
  const [ca, cert, key] = [authority.ca, client.cert, client.key].map((file) => readFileSync(file));
  const tls = { transport: "tls", host: "localhost", ca, cert, key };
  const external = { username: undefined, password: undefined, enable_sasl_external: true };
  const connection = await connectTo(port, { ...tls, ...external });
  const { receiver } = await openReceiver(connection, { source: { dynamic: true } });
  const sender = await openSender(connection, receiver.source.address);
  expect(await send(sender, { user_id: "alice", body: "1" })).toBe("accepted");
  expect(await send(sender, { user_id: "guest", body: "1" })).toBe("rejected");
});

describe("with a token as the password", () => {
  const bearer = async (org: string) => ({ username: "anybody", password: await token(key, { org }) });

  it("a client reaches only the queues of its organisation", async () => {
    const old = await login(tenants.port, await bearer("acme").then(({ password }) => ({ password })));
    await (await old.createChannel()).assertQueue("orders");
    const acme = await connectTo(tenants.port, await bearer("acme"));
    expect(await send(await openSender(acme, "orders"), { body: "1" })).toBe("accepted");
    const other = await connectTo(tenants.port, await bearer("other"));
    await expect(openReceiver(other, "orders")).rejects.toMatchObject({ condition: "amqp:not-found" });
    const { texts } = await openReceiver(acme, "orders");
    await until(() => texts.length === 1);
  });

  it.each([
    ["a wrong one", { password: "guest" }],
    ["none", { username: undefined, password: undefined }],
  ])("%s is refused", async (_, options) => {
    await expect(connectTo(tenants.port, options)).rejects.toThrow();
  });
});

it("failed logins in one protocol slow down both", async () => {
  const issuer = { AMQP_JWT_JWKS: keys.url, AMQP_JWT_ISSUER: ISSUER, AMQP_JWT_AUDIENCE: AUDIENCE };
  const env = { AMQP_AUTH: "jwt", AMQP_LOGIN_DELAY: "1", AMQP_HANDSHAKE_TIMEOUT: "2", ...issuer };
  const gateway = await bootGateway({ env });
  /** Guesses at once; resolves to how many were looked at. */
  const guess = async (count: number, attempt: () => Promise<unknown>): Promise<number> => {
    const { length } = gateway.lines;
    const guesses = await Promise.allSettled(Array.from({ length: count }, attempt));
    expect(guesses.every(({ status }) => status === "rejected")).toBe(true);
    const refused = gateway.lines.slice(length).filter(({ msg }) => msg === "login refused");
    return refused.filter(({ reason }) => !`${reason}`.includes("has to wait")).length;
  };
  let tried = 0;
  const by10 = (): Promise<unknown> => connectTo(gateway.port, { username: "ada", password: `guess${tried++}` });
  expect(await guess(20, by10)).toBeGreaterThan(3);
  // One is looked at in a second now, and none waits for longer than half of the handshake's time.
  expect(await guess(20, () => login(gateway.port, { user: "ada", password: `guess${tried++}` }))).toBeLessThanOrEqual(
    3,
  );
  await gateway.stop();
});

describe("with the users of NATS", () => {
  let port: number;

  beforeAll(async () => {
    const natsServer = await DocumentedNats.start();
    const { env } = natsServer;
    // Without this permission the consumer cannot commit.
    await natsServer.replace('"amqp.$txn.invoices.>", ', "");
    port = (await bootGateway({ env })).port;
    const channel = await (await login(port, app)).createChannel();
    await channel.assertQueue("invoices");
  });

  const as = ({ user, password }: { readonly user: string; readonly password: string }) =>
    connectTo(port, { username: user, password });

  it("each user has its NATS permissions, also for browsing, and a refusal names the missing one", async () => {
    const sender = await openSender(await as(app), "invoices");
    expect(await send(sender, { body: "1" })).toBe("accepted");
    const reading = await as(consumer);
    const browser = await openReceiver(reading, {
      source: { address: "invoices", distribution_mode: "copy" },
    });
    await until(() => browser.texts.length === 1);
    const { texts } = await openReceiver(reading, "invoices");
    await until(() => texts.length === 1);
    expect(await send(await openSender(reading, "invoices"), { body: "2" })).toBe("rejected");
    const denied = { condition: "amqp:unauthorized-access", description: expect.stringContaining("invoices") };
    await expect(openReceiver(await as(publisher), "invoices")).rejects.toMatchObject(denied);
    expect(reading.is_open()).toBe(true);
  });

  it("subscriptions and transactions need the permissions that docs/operators/nats-accounts.md tells", async () => {
    const channel = await (await login(port, app)).createChannel();
    await channel.assertExchange("news", "topic");
    const { texts } = await openReceiver(await as(app), "news");
    channel.publish("news", "a", Buffer.from("1"));
    await until(() => texts.length === 1);
    const denied = { condition: "amqp:unauthorized-access" };
    await expect(openReceiver(await as(consumer), "news")).rejects.toMatchObject(denied);
    const outcomes: unknown[] = [];
    for (const user of [app, consumer]) {
      channel.sendToQueue("invoices", Buffer.from("1"));
      const client = await Transactor.connect(port, undefined, user);
      const taken = await client.take(await client.receiver("invoices", 1));
      const txn = await client.declare();
      client.accept(taken, txn);
      outcomes.push(await client.discharge(txn));
      client.destroy();
    }
    expect(outcomes).toMatchObject([
      { type: "accepted" },
      { error: { description: expect.stringContaining("amqp.$txn.>") } },
    ]);
  });

  it("a wrong password is refused", async () => {
    await expect(as({ ...app, password: "wrong" })).rejects.toThrow();
  });
});

it("two workers are one broker for both protocols", async () => {
  const gateway = await startGateway({ args: ["--workers", "2"] });
  const connections = [];
  for (let n = 0; n < 4; n++) connections.push(await connectTo(gateway.port));
  const workers = new Set(gateway.lines.flatMap(({ msg, worker }) => (msg === "connection opened" ? [worker] : [])));
  expect(workers.size).toBe(2);
  const channel = await (await login(gateway.port, { user: "guest", password: "guest" })).createChannel();
  await channel.assertQueue("q");
  const receivers = await Promise.all(connections.map((connection) => openReceiver(connection, "q")));
  for (const connection of connections) {
    const sender = await openSender(connection, "q");
    for (let n = 0; n < 10; n++) expect(await send(sender, { body: `${n}` })).toBe("accepted");
  }
  await until(() => receivers.reduce((sum, { texts }) => sum + texts.length, 0) === 40);
  await gateway.stop();
});
