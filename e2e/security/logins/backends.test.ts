// Logins by certificate and by OAuth 2 token, from one rabbitmq.conf. The long run asks a real RabbitMQ for the same
// answers.
import { generateKeyPairSync, sign } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener, type Server } from "node:http";
import { createServer as createSecureServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { type ChannelModel, type ConfirmChannel, connect, credentials } from "amqplib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { startRabbitMqWith } from "../../clients/rabbitmq/rabbitmq.ts";
import { channelOf, closing, login, publish } from "../../harness/amqplib/logins.ts";
import { Authority, pem } from "../../harness/authority.ts";
import { freePorts } from "../../harness/free-ports.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { Http } from "../../harness/gateways/http.ts";
import { isLongRun } from "../../harness/long-run.ts";
import { ownStop, releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { connectTo, openReceiver, openSender, send } from "../../harness/rhea/links.ts";
import { openManagement } from "../../harness/rhea/management-links.ts";
import { AmqpSocket } from "../../harness/socket.ts";
import { succeeds } from "../door-probes.ts";

const KEYS = generateKeyPairSync("rsa", { modulusLength: 2048 });
const JSON_TYPE = { "content-type": "application/json" };

function token(claims: object, key = KEYS.privateKey): string {
  const payload = { aud: "mq", sub: "ada", exp: Math.floor(Date.now() / 1000) + 600, ...claims };
  const parts = [{ alg: "RS256", kid: "k" }, payload].map((part) =>
    Buffer.from(JSON.stringify(part)).toString("base64url"),
  );
  return [...parts, sign("sha256", Buffer.from(parts.join(".")), key).toString("base64url")].join(".");
}

const scoped = (...scopes: string[]): string => token({ scope: scopes.map((scope) => `mq.${scope}`).join(" ") });

/** RabbitMQ accepts only an issuer with TLS. */
async function startIssuer(tls?: { cert: Buffer; key: Buffer }): Promise<string> {
  const answer: RequestListener = (request, response) => {
    const keys = [{ ...KEYS.publicKey.export({ format: "jwk" }), kid: "k", alg: "RS256" }];
    response
      .writeHead(200, JSON_TYPE)
      .end(JSON.stringify(request.url === "/keys" ? { keys } : { issuer: url, jwks_uri: `${url}/keys` }));
  };
  const server: Server = tls === undefined ? createServer(answer) : createSecureServer(tls, answer);
  await once(server.listen(0, "127.0.0.1"), "listening");
  ownStop(async () => server.close().closeAllConnections());
  const url = `${tls === undefined ? "http://127.0.0.1" : "https://localhost"}:${(server.address() as AddressInfo).port}`;
  return url;
}

describe.each(isLongRun ? ["the gateway", "RabbitMQ"] : ["the gateway"])("%s", (broker) => {
  let authority: Authority;
  let port: number;
  let tlsPort: number;
  let admin: Http;

  beforeAll(async () => {
    authority = new Authority();
    const { cert, key } = authority.issue("server");
    const isRabbit = broker === "RabbitMQ";
    const [managementPort = 0, securePort = 0] = await freePorts(2);
    const conf = `
      listeners.ssl.default = 127.0.0.1:${securePort}
      ssl_options.certfile = ${cert}
      ssl_options.keyfile = ${key}
      ssl_options.cacertfile = ${authority.ca}
      ssl_options.verify = verify_peer
      ssl_options.fail_if_no_peer_cert = true
      auth_mechanisms.1 = PLAIN
      auth_mechanisms.2 = EXTERNAL
      auth_backends.1 = internal
      auth_backends.2 = oauth2
      auth_oauth2.resource_server_id = mq
      auth_oauth2.issuer = ${await startIssuer(isRabbit ? { cert: readFileSync(cert), key: readFileSync(key) } : undefined)}
      auth_oauth2.preferred_username_claims.1 = user_name
      auth_oauth2.additional_scopes_key = realm.roles
      auth_oauth2.scope_aliases.builder = mq.configure:*/built
      default_user = admin
      default_pass = secret`.replace(/^ +/gm, "");
    if (isRabbit) {
      const plugins = ["rabbitmq_auth_backend_oauth2", "rabbitmq_auth_mechanism_ssl"];
      const more = `auth_oauth2.https.cacertfile = ${authority.ca}`;
      const { url } = await startRabbitMqWith(`${conf.replace(/^default_.*/gm, "")}\n${more}`, managementPort, plugins);
      port = Number(new URL(url).port);
    } else {
      const file = join(temporaryFolder("backends"), "rabbitmq.conf");
      writeFileSync(file, conf);
      const env = { AMQP_PROFILE: "rabbitmq", RABBITMQ_CONFIG_FILE: file, AMQP_LOGIN_DELAY: "0" };
      ({ port } = await bootGateway({ env, args: ["--management-port", `${managementPort}`] }));
    }
    tlsPort = securePort;
    admin = new Http(`http://127.0.0.1:${managementPort}`, isRabbit ? "guest:guest" : "admin:secret");
    await until(() => succeeds(admin.get("whoami")));
    await admin.ask("PUT", "vhosts/shop", {}, JSON_TYPE);
  });
  afterAll(releaseAll);

  const declares = (name: string) => (channel: ConfirmChannel) => channel.assertQueue(name);
  const publishes = (key: string) => (channel: ConfirmChannel) => publish(channel, "amq.topic", key, "m");
  const may = async (connection: ChannelModel, action: (channel: ConfirmChannel) => Promise<unknown>) =>
    await succeeds(action(await channelOf(connection)));

  it.each<[string, string, (channel: ConfirmChannel) => Promise<unknown>, boolean]>([
    ["a name that matches", scoped("configure:%2F/app.*"), declares("app.jobs"), true],
    ["a dot that is no wildcard", scoped("configure:%2F/app.*"), declares("appXjobs"), false],
    ["another right", scoped("read:*/*"), declares("jobs"), false],
    ["a right in another virtual host", scoped("read:*/*", "configure:shop/*"), declares("jobs"), false],
    ["a claim in a scope", scoped("configure:*/{sub}-*"), declares("ada-1"), true],
    ["another user's name", scoped("configure:*/{sub}-*"), declares("bob-1"), false],
    ["a routing key that matches", scoped("write:*/amq.topic/eu.*"), publishes("eu.paid"), true],
    ["another routing key", scoped("write:*/amq.topic/eu.*"), publishes("us.paid"), false],
    ["a topic without a key's pattern", scoped("write:*/*"), publishes("eu.paid"), false],
    ["an alias in a further claim", token({ realm: { roles: ["builder"] } }), declares("built"), true],
    ["no user's name", token({ sub: undefined, scope: "mq.configure:*/*" }), declares("jobs"), true],
    ["another server's scope", token({ scope: ["mq.read:*/*", "other.configure:*/*"] }), declares("jobs"), false],
  ])("judges a token with %s", async (_, password, action, isPermitted) => {
    expect(await may(await login(port, { password }), action)).toBe(isPermitted);
  });

  it.each([
    ["another audience", token({ scope: "mq.read:*/*", aud: "other" })],
    ["a past expiry", token({ scope: "mq.read:*/*", exp: 1 })],
    ["another key", token({ scope: "mq.read:*/*" }, generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey)],
    ["no scope for the virtual host", scoped("read:shop/*")],
  ])("refuses a token with %s", async (_, password) => {
    expect(await succeeds(login(port, { password }))).toBe(false);
  });

  it.each([
    ["/", "access to vhost '/' refused for user 'ada'"],
    ["absent", "vhost absent not found"],
  ])("tells a token without scopes why it cannot enter %s", async (vhost, text) => {
    const socket = AmqpSocket.connect({ host: "127.0.0.1", port });
    await socket.login({ response: `\0\0${token({ user_name: "ada" })}` });
    socket.tune();
    socket.send(0, "connection.open", { virtualHost: vhost });
    const { replyCode, replyText } = await socket.expect("connection.close").finally(() => socket.destroy());
    expect(`${replyCode} ${replyText}`).toContain(`530 NOT_ALLOWED - ${text}`);
  });

  it.each([
    [{ user_name: "app" }, true],
    [{ sub: "app" }, false],
  ])("only the chosen claim permits a user-id: %j", async (claims, isPermitted) => {
    const connection = await login(port, { password: token({ ...claims, scope: "mq.write:*/*" }) });
    const publishesAsApp = (channel: ConfirmChannel): Promise<void> => {
      channel.publish("amq.direct", "k", Buffer.from("m"), { userId: "app" });
      return channel.waitForConfirms();
    };
    expect(await may(connection, publishesAsApp)).toBe(isPermitted);
  });

  it("gives a token's tags and rights over HTTP", async () => {
    const ask = (bearer: string, method: string, path: string) =>
      admin.ask(method, path, method === "PUT" ? {} : undefined, { ...JSON_TYPE, authorization: `Bearer ${bearer}` });
    const bearer = token({ user_name: "Ada L", scope: "mq.tag:management mq.configure:shop/web-*" });
    expect((await ask(bearer, "GET", "whoami")).body).toMatchObject({ name: "Ada L", tags: ["management"] });
    expect((await ask(bearer, "GET", "vhosts")).body).toMatchObject([{ name: "shop" }]);
    expect((await ask(bearer, "PUT", "queues/shop/web-1")).status).toBe(201);
    for (const [method, path] of [
      ["PUT", "queues/shop/other"],
      ["GET", "users"],
    ] as const)
      expect((await ask(bearer, method, path)).status).toBeOneOf([401, 403]);
    expect((await ask(scoped("read:*/*"), "GET", "whoami")).status).toBe(401);
    expect((await ask(scoped("tag:administrator"), "GET", "users")).status).toBe(200);
  });

  // RabbitMQ 4.2.5 does not finish these two.
  it.runIf(broker === "the gateway")("applies a renewed token's scopes, and refuses another user's token", async () => {
    const connection = await login(port, { password: scoped("configure:*/first") });
    await connection.updateSecret(Buffer.from(scoped("configure:*/second")), "renewal");
    expect([await may(connection, declares("first")), await may(connection, declares("second"))]).toEqual([
      false,
      true,
    ]);
    const closed = closing(connection);
    connection
      .updateSecret(Buffer.from(token({ user_name: "bob", scope: "mq.configure:*/*" })), "")
      .catch(() => undefined);
    expect(await closed).toMatchObject({ code: 530 });
  });

  it.runIf(broker === "the gateway")("ends an AMQP 1.0 connection when its latest token expires", async () => {
    const connection = await connectTo(port, { username: "any", password: scoped("write:*/amq.topic/*") });
    expect(await send(await openSender(connection, "/exchanges/amq.topic/key"), { body: "m" })).toBe("released");
    const ended = once(connection, "connection_error");
    const short = token({ scope: "mq.write:*/*", exp: Math.ceil(Date.now() / 1000) + 5 });
    expect((await (await openManagement(connection))("PUT", "/auth/tokens", Buffer.from(short))).status).toBe(204);
    expect((await ended)[0].error.condition).toBe("amqp:unauthorized-access");
  });

  it.runIf(broker === "the gateway")("a narrower token ends only the consumers that needed the right", async () => {
    const [wide, narrow] = [scoped("configure:*/*", "write:*/*", "read:*/*"), scoped("write:*/*", "read:*/kept")];
    const connection = await login(port, { password: wide });
    const channel = await channelOf(connection);
    const seen: string[] = [];
    for (const queue of ["old", "kept"]) {
      await channel.assertQueue(queue);
      await channel.consume(queue, (message) => seen.push(`${queue} ${message?.content ?? "cancelled"}`));
    }
    const other = await connectTo(port, { username: "any", password: wide });
    const links = [
      await openReceiver(other, "/queues/old"),
      await openReceiver(other, { source: { address: "/queues/old", distribution_mode: "copy" } }),
    ];
    const ended = Promise.all(links.map(({ receiver }) => once(receiver, "receiver_error")));
    await connection.updateSecret(Buffer.from(narrow), "renewal");
    expect((await (await openManagement(other))("PUT", "/auth/tokens", Buffer.from(narrow))).status).toBe(204);
    for (const [{ receiver }] of await ended) expect(receiver.error.condition).toBe("amqp:unauthorized-access");
    for (const queue of ["old", "kept"])
      expect(await send(await openSender(other, `/queues/${queue}`), { body: "m" })).toBe("accepted");
    await expect.poll(() => seen).toEqual(["old cancelled", expect.stringMatching(/^kept .*m$/s)]);
    expect(await channel.checkQueue("old")).toMatchObject({ messageCount: 1, consumerCount: 0 });
  });

  it.runIf(broker === "the gateway").each([
    ["no token", "nonsense"],
    ["no scope for the virtual host", scoped("read:shop/*")],
  ])("a renewal with %s ends the connection as unauthorized", async (_, secret) => {
    const connection = await login(port, { password: scoped("read:*/*") });
    connection.updateSecret(Buffer.from(secret), "").catch(() => undefined);
    expect(await closing(connection)).toMatchObject({ code: 530 });
    const other = await connectTo(port, { username: "any", password: scoped("read:*/*") });
    const ended = once(other, "connection_error");
    expect((await (await openManagement(other))("PUT", "/auth/tokens", Buffer.from(secret))).status).toBe(204);
    expect((await ended)[0].error.condition).toBe("amqp:unauthorized-access");
  });

  it("spells a subject with escapes and numbers, and shows it with the connection", async () => {
    const name = "CN=a\\7Eb,2.5.4.97=NTRDE-1,2.5.4.17=80331,L=M\\C3\\BCnchen";
    await admin.ask("PUT", `users/${encodeURIComponent(name)}`, { password_hash: "", tags: "" }, JSON_TYPE);
    await admin.ask(
      "PUT",
      `permissions/%2F/${encodeURIComponent(name)}`,
      { configure: "", write: "", read: "" },
      JSON_TYPE,
    );
    const { cert, key } = authority.issue(
      "client",
      "/L=München/postalCode=80331/organizationIdentifier=NTRDE-1/CN=a~b",
    );
    const tls = { cert: pem(cert), key: pem(key), ca: pem(authority.ca) };
    const connection = await connect(`amqps://localhost:${tlsPort}`, { ...tls, credentials: credentials.external() });
    expect(
      await until(
        async () => (await admin.get("connections")).find(({ user }: { user: string }) => user === name) ?? false,
      ),
    ).toMatchObject({
      peer_cert_subject: name,
      peer_cert_issuer: "CN=test authority",
      peer_cert_validity: expect.stringMatching(/^[\d-]+T[\d:]+Z - [\d-]+T[\d:]+Z$/),
      ...{ ssl_protocol: "tlsv1.3", ssl_key_exchange: "any", ssl_cipher: "aes_256_gcm", ssl_hash: "aead" },
    });
    await connection.close();
  });

  it("gives a certificate the permissions of the user that its subject names", async () => {
    const user = encodeURIComponent("CN=orders,OU=Shop\\, EU,O=Acme");
    await admin.ask("PUT", `users/${user}`, { password_hash: "", tags: "" }, JSON_TYPE);
    await admin.ask("PUT", `permissions/%2F/${user}`, { configure: "^orders$", write: "^amq", read: "" }, JSON_TYPE);
    const tlsOf = (subject: string) => {
      const { cert, key } = authority.issue("client", subject);
      return { cert: readFileSync(cert), key: readFileSync(key), ca: [readFileSync(authority.ca)] };
    };
    const [known, unknown] = [tlsOf("/O=Acme/OU=Shop, EU/CN=orders"), tlsOf("/O=Other/CN=orders")];
    const open = (tls: object) =>
      connect(`amqps://localhost:${tlsPort}`, { ...tls, credentials: credentials.external() });
    const connection = (await open(known)).on("error", () => undefined);
    expect([await may(connection, declares("orders")), await may(connection, declares("other"))]).toEqual([
      true,
      false,
    ]);
    await connection.close();
    expect(await succeeds(open(unknown))).toBe(false);
    expect(await succeeds(login(port, { user: decodeURIComponent(user), password: "" }))).toBe(false);
    const external = { username: undefined, password: undefined, enable_sasl_external: true, transport: "tls" };
    const other = await connectTo(tlsPort, { ...known, ...external, servername: "localhost" });
    expect(await send(await openSender(other, "/exchanges/amq.topic/key"), { body: "m" })).toBe("released");
  });
});

async function bootWithTokens(): Promise<number> {
  const AMQP_OAUTH = JSON.stringify({ resource_server_id: "mq", issuer: await startIssuer() });
  const env = { AMQP_PROFILE: "rabbitmq", AMQP_USER: "admin:secret", AMQP_OAUTH, AMQP_LOGIN_DELAY: "3600" };
  // A login that would wait for more than half of this time is refused.
  return (await bootGateway({ env: { ...env, AMQP_HANDSHAKE_TIMEOUT: "4" } })).port;
}

it("refused tokens delay no other token, and neither do wrong passwords", async () => {
  const port = await bootWithTokens();
  const refuseEight = async (password: (n: number) => string): Promise<void> => {
    for (let n = 0; n < 8; n++) expect(await succeeds(login(port, { password: password(n) }))).toBe(false);
  };
  await refuseEight((n) => token({ scope: "mq.read:*/*", exp: n + 1 }));
  expect(await succeeds(login(port, { password: scoped("read:*/*") }))).toBe(true);
  await refuseEight((n) => `guess.number.${n}`);
  expect(await succeeds(login(port, { password: scoped("read:*/*") }))).toBe(true);
});

it.each([
  ["common-name", "orders"],
  ["dns", "localhost"],
])("a certificate logs in by its %s", async (part, user) => {
  const authority = new Authority();
  const { cert, key } = authority.issue("orders");
  const tls = { AMQP_TLS_CERT: cert, AMQP_TLS_KEY: key, AMQP_TLS_CA: authority.ca, AMQP_TLS_VERIFY: "require" };
  const env = { ...tls, AMQP_TLS_PORT: "0", AMQP_USER: `${user}:secret`, AMQP_CERTIFICATE_LOGIN: part };
  const gateway = await bootGateway({ env });
  const files = { cert: readFileSync(cert), key: readFileSync(key), ca: [readFileSync(authority.ca)] };
  await (
    await connect(`amqps://localhost:${gateway.tlsPort}`, { ...files, credentials: credentials.external() })
  ).close();
  expect(gateway.lines).toContainEqual(expect.objectContaining({ msg: "connection opened", user }));
  await gateway.stop();
});

it.each(["TLSv1.2", "TLSv1.3"] as const)(
  "an optional certificate shares its port with passwords, in %s",
  async (maxVersion) => {
    const authority = new Authority();
    const own = authority.issue("orders");
    const tls = {
      AMQP_TLS_CERT: own.cert,
      AMQP_TLS_KEY: own.key,
      AMQP_TLS_CA: authority.ca,
      AMQP_TLS_VERIFY: "optional",
    };
    const logins = { AMQP_USER: "orders:secret", AMQP_CERTIFICATE_LOGIN: "common-name", AMQP_LOGIN_DELAY: "0" };
    const gateway = await bootGateway({ env: { ...tls, ...logins, AMQP_TLS_PORT: "0" } });
    const opens = (pair: typeof own | undefined, how: ReturnType<typeof credentials.external>): Promise<boolean> => {
      const files = pair && { cert: readFileSync(pair.cert), key: readFileSync(pair.key) };
      const options = { ...files, maxVersion, ca: [readFileSync(authority.ca)], credentials: how };
      return succeeds(
        connect(`amqps://localhost:${gateway.tlsPort}`, options).then((connection) => connection.close()),
      );
    };
    const results: string[] = [];
    for (const pair of [own, undefined, new Authority("other").issue("orders"), authority.issueExpired("orders")])
      results.push(
        `${await opens(pair, credentials.external())} ${await opens(pair, credentials.plain("orders", "secret"))}`,
      );
    expect(results).toEqual(["true true", "false true", "false false", "false false"]);
    await gateway.stop();
  },
);
