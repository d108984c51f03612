// The kinds of set-up in RabbitMQ's guides for TLS and OAuth 2: each starts, admits its clients, and refuses the
// others.
import { createPrivateKey, createPublicKey, createSecretKey } from "node:crypto";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { createServer, get } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import type { ConnectionOptions } from "node:tls";
import { connect, credentials } from "amqplib";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { KeyServer, type Signing, signing, token } from "../../../packages/protocols/test/auth/issuer.ts";
import { channelOf, closing, login } from "../../harness/amqplib/logins.ts";
import { Authority, type Pair, pem } from "../../harness/authority.ts";
import { type BootedGateway, bootGateway } from "../../harness/gateways/booted.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { releaseAll, temporaryFolder } from "../../harness/owned.ts";
import * as probe from "../door-probes.ts";

let root: Authority;
let middle: Authority;
beforeAll(() => {
  root = new Authority("root");
  middle = new Authority("middle", root);
});
afterAll(releaseAll);

function file(content: string | Buffer): string {
  const path = join(temporaryFolder("guides"), "file");
  writeFileSync(path, content);
  return path;
}

async function start(conf: string, more: object = {}): Promise<BootedGateway> {
  const env = { AMQP_PROFILE: "rabbitmq", RABBITMQ_CONFIG_FILE: file(conf), AMQP_LOGIN_DELAY: "0", ...more };
  const gateway = await bootGateway({ env, args: ["--management-port=0"] });
  onTestFinished(gateway.stop);
  return gateway;
}

/** `open`, or the error. */
function outcome(url: string, options: object): Promise<string> {
  return connect(url, options).then((connection) => connection.close().then(() => "open"), String);
}

describe("TLS", () => {
  /** Both ports have an encrypted key, and a certificate without its chain. */
  function startWith(options: readonly string[], more: string = ""): Promise<BootedGateway> {
    const { cert, key } = middle.issue("server");
    const locked = createPrivateKey(pem(key)).export({
      type: "pkcs8",
      format: "pem",
      cipher: "aes-256-cbc",
      passphrase: "open$sesame",
    });
    const all = [
      `certfile = ${cert}`,
      `keyfile = ${file(locked)}`,
      "password = open$sesame",
      `cacertfile = ${file(pem(middle.ca, root.ca))}`,
      ...options,
    ];
    const lines = all.flatMap((option) => [`ssl_options.${option}`, `management.ssl.${option}`]);
    return start(["listeners.ssl.default = 0", "management.ssl.port = 0", ...lines, more].join("\n"));
  }

  async function admits({ tlsPort, lines }: BootedGateway, client: ConnectionOptions): Promise<boolean> {
    const options = { ca: pem(root.ca), ...client };
    const port = Number(lines.find((line) => line.managementTlsPort)?.managementTlsPort);
    const isServed = await new Promise((resolve) =>
      get({ ...options, host: "127.0.0.1", port, agent: false }, (response) =>
        resolve(response.resume().statusCode === 200),
      ).on("error", () => resolve(false)),
    );
    const isOpen = (await outcome(`amqps://localhost:${tlsPort}`, options)) === "open";
    expect(isServed, "HTTPS decides as AMQP does").toBe(isOpen);
    return isOpen;
  }

  function clientOf(authority: Authority, subject?: string): ConnectionOptions {
    const { cert, key } = authority.issue("client", subject);
    return { cert: pem(cert, authority.ca), key: pem(key), ca: pem(root.ca) };
  }

  const SUITES = [
    "ECDHE-ECDSA-AES128-GCM-SHA256",
    "ECDHE-ECDSA-AES256-GCM-SHA384",
    "TLS_AES_128_GCM_SHA256",
    "TLS_AES_256_GCM_SHA384",
  ];

  it.each([
    ["versions.1 = tlsv1.3", SUITES.slice(2)],
    ["versions.1 = tlsv1.2", SUITES.slice(0, 2)],
    [`ciphers.1 = ${SUITES[1]}`, [SUITES[1]]],
    [`ciphers.1 = ${SUITES[2]}`, [SUITES[2]]],
  ])("%s admits only %j", async (option, expected) => {
    const gateway = await startWith([option]);
    const admitted: string[] = [];
    for (const ciphers of SUITES) {
      const version = ciphers.startsWith("TLS_") ? "TLSv1.3" : "TLSv1.2";
      if (await admits(gateway, { ciphers, minVersion: version, maxVersion: version })) admitted.push(ciphers);
    }
    expect(admitted).toEqual(expected);
  });

  it.each([0, 1, 2])("a depth of %i admits that many intermediates", async (depth) => {
    const gateway = await startWith(["verify = verify_peer", `depth = ${depth}`]);
    for (const [count, authority] of [root, middle, new Authority("low", middle)].entries())
      expect(await admits(gateway, clientOf(authority)), `${count}`).toBe(count <= depth);
  });

  it("a trust store admits its valid certificates beside the CA's, until their files are removed", async () => {
    const [folder, foreign] = [temporaryFolder("trusted"), new Authority("foreign")];
    const [listed, twin, expired] = [foreign.issue("app"), foreign.issue("app"), foreign.issueExpired("app")];
    const files = { listed: pem(listed.cert), expired: pem(expired.cert), issuer: pem(foreign.ca), notes: "text" };
    for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content);
    const { tlsPort, lines } = await startWith(
      ["verify = verify_peer"],
      `trust_store.directory = ${folder}\nssl_cert_login_from = common_name\ndefault_user = app\ndefault_pass = secret
      auth_mechanisms.1 = EXTERNAL\nauth_mechanisms.2 = PLAIN`,
    );
    const opens = async (pair: Pair | undefined, more: object = {}): Promise<boolean> => {
      const client = { ca: pem(root.ca), ...(pair && { cert: pem(pair.cert), key: pem(pair.key) }), ...more };
      return (await outcome(`amqps://app:secret@localhost:${tlsPort}`, client)) === "open";
    };
    const pairs = [listed, root.issue("app"), twin, expired, undefined];
    for (const more of [{}, { maxVersion: "TLSv1.2" }, { credentials: credentials.external() }])
      expect(await Promise.all(pairs.map((pair) => opens(pair, more)))).toEqual([true, true, false, false, false]);
    expect(JSON.stringify(lines)).toMatch(/notes.*holds no certificate/);
    rmSync(join(folder, "listed"));
    writeFileSync(join(folder, "twin"), pem(twin.cert));
    await expect.poll(() => Promise.all([opens(listed), opens(twin)]), { interval: 500 }).toEqual([false, true]);
    rmSync(folder, { recursive: true });
    await expect.poll(() => opens(twin), { interval: 500 }).toBe(false);
  });

  /** Whether the AMQP port admits this client. */
  async function accepts({ tlsPort }: BootedGateway, client: ConnectionOptions): Promise<boolean> {
    return (await outcome(`amqps://localhost:${tlsPort}`, { ca: pem(root.ca), ...client })) === "open";
  }

  it("the TLS terms of advanced.config refuse other versions, ciphers, authorities and longer chains", async () => {
    const { cert, key } = root.issue("server");
    const terms = `[{rabbit, [{ssl_listeners, [0]}, {ssl_options, [{certfile, "${cert}"}, {keyfile, "${key}"},
      {cacertfile, "${root.ca}"}, {verify, verify_peer}, {fail_if_no_peer_cert, true}, {depth, 0},
      {versions, ['tlsv1.2']}, {ciphers, ["ECDHE-ECDSA-AES128-GCM-SHA256", "TLS_AES_128_GCM_SHA256"]}]}]}].`;
    const gateway = await start("", { RABBITMQ_ADVANCED_CONFIG_FILE: file(terms) });
    const good = clientOf(root);
    const refused: Record<string, ConnectionOptions> = {
      version: { ...good, minVersion: "TLSv1.3" },
      cipher: { ...good, ciphers: "ECDHE-ECDSA-AES256-GCM-SHA384" },
      authority: clientOf(new Authority("foreign")),
      chain: clientOf(middle),
      anonymous: {},
    };
    expect(await accepts(gateway, good)).toBe(true);
    for (const [name, client] of Object.entries(refused)) expect(await accepts(gateway, client), name).toBe(false);
  });

  it("a trust store follows its HTTP provider, and keeps the last list while that answers badly", async () => {
    const foreign = new Authority("foreign");
    const clients = [clientOf(foreign), clientOf(foreign)];
    const listOf = (...ids: number[]): string =>
      JSON.stringify({ certificates: ids.map((id) => ({ id, path: `/${id}` })) });
    const [server, own] = [root.issue("server"), root.issue("gateway")];
    let [status, list] = [503, listOf(0)];
    const secure = { cert: pem(server.cert), key: pem(server.key), ca: pem(root.ca), requestCert: true };
    const provider = createServer(secure, ({ url = "" }, response) => {
      if (url === "/list") response.writeHead(status).end(list);
      else response.end(clients[Number(url.replace("/list/", ""))]?.cert ?? "no certificate");
    }).listen(0, "127.0.0.1");
    onTestFinished(() => void provider.close());
    await once(provider, "listening");
    const gateway = await start(`listeners.ssl.default = 0
      ssl_options.certfile = ${server.cert}
      ssl_options.keyfile = ${server.key}
      ssl_options.cacertfile = ${root.ca}
      ssl_options.verify = verify_peer
      trust_store.providers.1 = http
      trust_store.url = https://127.0.0.1:${(provider.address() as AddressInfo).port}/list
      trust_store.refresh_interval = 1
      trust_store.ssl_options.certfile = ${own.cert}
      trust_store.ssl_options.keyfile = ${own.key}
      trust_store.ssl_options.cacertfile = ${root.ca}`);
    const admitted = (): Promise<boolean[]> => Promise.all(clients.map((client) => accepts(gateway, client)));
    const warned = (text: string): Promise<void> =>
      expect.poll(() => gateway.lines.some(({ msg }) => msg.includes(text))).toBe(true);
    await warned("status 503");
    expect(await admitted()).toEqual([false, false]);
    status = 200;
    await expect.poll(admitted, { interval: 250 }).toEqual([true, false]);
    for (const [answer, warning] of [
      ['{"certificates":[{"id":1}]}', "not a list"],
      [listOf(1).padEnd(2 ** 20 + 1), "more than"],
    ] as const) {
      list = answer;
      await warned(warning);
      expect(await admitted()).toEqual([true, false]);
    }
    // Neither a broken entry nor a broken renewal of the gateway's own key delays a removal.
    writeFileSync(server.key, "");
    list = listOf(7, 1);
    await expect.poll(admitted, { interval: 250 }).toEqual([false, true]);
    await warned("the certificate /7");
  });

  it("EXTERNAL alone refuses passwords, and still finds a user in OpenSSL's spelling", async () => {
    const user = "POSTALCODE=80331,L=München";
    const logins = `auth_mechanisms.1 = EXTERNAL\ndefault_user = ${user}\ndefault_pass = secret`;
    const { port, tlsPort = 0 } = await startWith(["verify = verify_peer", "fail_if_no_peer_cert = false"], logins);
    const [url, client] = [`amqps://localhost:${tlsPort}`, clientOf(root, "/L=München/postalCode=80331")];
    expect(await outcome(url, { ...client, credentials: credentials.external() })).toBe("open");
    expect(await outcome(url, { ca: client.ca, credentials: credentials.external() })).toContain("403");
    for (const how of [credentials.plain, credentials.amqplain])
      for (const to of [url, `amqp://localhost:${port}`])
        expect(await outcome(to, { ...client, credentials: how(user, "secret") })).toContain("mechanism");
    const secure = { transport: "tls", servername: "localhost", ca: client.ca };
    const to = { host: "127.0.0.1", port: tlsPort };
    expect(await probe.amqp10(to, {}, { ...secure, ...client, enable_sasl_external: true })).toBe(true);
    expect(await probe.amqp10(to, {}, { ...secure, enable_sasl_external: true })).toBe(false);
    expect(await probe.amqp10({ ...to, port }, { user, password: "secret" })).toBe(false);
  });
});

describe("OAuth 2", () => {
  const TOKENS =
    "auth_backends.1 = oauth2\nauth_oauth2.scope_prefix = mq.\ndefault_user = admin\ndefault_pass = secret\n";
  const bearer = (key: Signing, aud: string | string[]): Promise<string> =>
    token(key, { aud, scope: "mq.write:*/*/* mq.tag:monitoring" });

  async function admits(gateway: BootedGateway, password: string): Promise<boolean> {
    const [to, login] = [
      { host: "127.0.0.1", port: gateway.port },
      { user: "admin", password },
    ];
    const isOpen = await probe.amqp091(to, login);
    const { status } = await new Http(managementUrl(gateway), `admin:${password}`).ask("GET", "whoami");
    expect([await probe.amqp10(to, login), status === 200]).toEqual([isOpen, isOpen]);
    return isOpen;
  }

  it("alone, admits each audience only by the keys and the CA of its own provider", async () => {
    const [served, fixed] = [await signing("served"), await signing("fixed", "RS256")];
    const { cert, key } = middle.issue("issuer");
    const issuer = createServer({ cert: pem(cert, middle.ca), key: pem(key) }, (request, response) =>
      response.end(
        JSON.stringify(request.url === "/meta?app=1" ? { jwks_uri: `${url}/keys` } : { keys: [served.jwk] }),
      ),
    );
    await once(issuer.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => issuer.close().closeAllConnections());
    const url: string = `https://127.0.0.1:${(issuer.address() as AddressInfo).port}`;
    const discovered = [`issuer = ${url}`, "discovery_endpoint_path = meta", "discovery_endpoint_params.app = 1"];
    const publicKey = createPublicKey({ key: fixed.jwk, format: "jwk" }).export({ type: "spki", format: "pem" });
    const providers = {
      trusted: [...discovered, `https.cacertfile = ${root.ca}`, "https.depth = 1"],
      shallow: [...discovered, `https.cacertfile = ${root.ca}`, "https.depth = 0"],
      untrusted: discovered,
      fixed: [`signing_keys.fixed = ${file(publicKey)}`, "default_key = fixed"],
    };
    const lines = Object.entries(providers).flatMap(([name, keys]) => [
      `auth_oauth2.resource_servers.${name}.oauth_provider_id = ${name}`,
      ...keys.map((each) => `auth_oauth2.oauth_providers.${name}.${each}`),
    ]);
    const gateway = await start(TOKENS + lines.join("\n"));
    const admitted: string[] = [];
    // Cast: the last token names no key, on purpose.
    const noKeyId = undefined as never;
    for (const audience of [...Object.keys(providers), "other", ["trusted", "fixed"]])
      for (const signer of [served, fixed, { ...fixed, kid: noKeyId }])
        if (await admits(gateway, await bearer(signer, audience))) admitted.push(`${audience} ${signer.kid}`);
    expect(admitted).toEqual(["trusted served", "fixed fixed", "fixed undefined"]);
    expect(await admits(gateway, "secret")).toBe(false);
  });

  async function startBesideUsers(more: string, isBroken: boolean): Promise<[BootedGateway, KeyServer, Signing]> {
    const key = await signing("k");
    const issuer = await KeyServer.start(key.jwk);
    onTestFinished(() => issuer.stop());
    issuer.broken = isBroken;
    const conf = `auth_backends.2 = internal\nauth_oauth2.resource_server_id = mq\nauth_oauth2.jwks_uri = ${issuer.url}\n`;
    return [await start(TOKENS + conf + more), issuer, key];
  }

  it("an issuer that fails stops only its tokens, and is a trouble until it answers", async () => {
    const [gateway, issuer, key] = await startBesideUsers("", true);
    const troubles = async (): Promise<string> =>
      JSON.stringify((await new Http(managementUrl(gateway), "admin:secret").get("status")).troubles);
    expect([await admits(gateway, "secret"), await admits(gateway, await bearer(key, "mq"))]).toEqual([true, false]);
    await expect.poll(troubles).toMatch(/issuer-unavailable.*status 500/);
    issuer.broken = false;
    await expect.poll(troubles, { interval: 250 }).not.toContain("issuer-unavailable");
    expect(await admits(gateway, await bearer(key, "mq"))).toBe(true);
  });

  const SECRET = "a secret of the issuer";
  // Cast: a shared secret has no public key.
  const hmac = (secret: string): Signing => ({ kid: "k", alg: "HS256", key: createSecretKey(secret, "utf8") }) as never;

  /** Its tokens are signed with a secret in advanced.config. */
  function startWithSecret(conf: string): Promise<BootedGateway> {
    const keys = `#{<<"k">> => {map, #{<<"kty">> => <<"MAC">>, <<"value">> => <<"${SECRET}">>}}}`;
    const terms = `[{rabbitmq_auth_backend_oauth2, [{key_config, [{signing_keys, ${keys}}]}]}].`;
    return start(`${conf}\nauth_oauth2.resource_server_id = mq`, { RABBITMQ_ADVANCED_CONFIG_FILE: file(terms) });
  }

  it("a shared secret admits only its own tokens, and a rich authorization only those for this cluster", async () => {
    const gateway = await startWithSecret(`${TOKENS}auth_oauth2.resource_server_type = broker`);
    const rich = (locations: string): Promise<string> => {
      const authorization_details = [{ type: "broker", locations, actions: ["write", "monitoring"] }];
      return token(hmac(SECRET), { aud: "mq", authorization_details });
    };
    const tokens = [bearer(hmac(SECRET), "mq"), bearer(hmac("guess"), "mq"), rich("cluster:mq"), rich("cluster:db")];
    const admitted: boolean[] = [];
    for (const each of tokens) admitted.push(await admits(gateway, await each));
    expect(admitted).toEqual([true, false, true, false]);
    for (const form of [SECRET, Buffer.from(SECRET).toString("base64url")])
      expect(JSON.stringify(gateway.lines)).not.toContain(form);
  });

  it("with authz = internal, a token has the present rights of the stored user, and none of its scopes", async () => {
    const gateway = await startWithSecret(
      TOKENS.replace("1 = oauth2", "1.authn = oauth2\nauth_backends.1.authz = internal"),
    );
    const [root, ada, renewed, bob] = await Promise.all([
      token(hmac(SECRET), { aud: "mq", sub: "admin" }),
      token(hmac(SECRET), { aud: "mq", scope: "mq.configure:*/* mq.tag:administrator" }),
      token(hmac(SECRET), { aud: "mq", scope: "mq.configure:*/*" }),
      token(hmac(SECRET), { aud: "mq", sub: "bob", scope: "mq.write:*/*/* mq.tag:administrator" }),
    ]);
    const [admin, http] = [new Http(managementUrl(gateway), `:${root}`), new Http(managementUrl(gateway), `:${ada}`)];
    const grant = (configure: string): Promise<unknown> =>
      admin.ask("PUT", "permissions/%2F/ada", { configure, write: ".*", read: "" });
    await admin.ask("PUT", "users/ada", { password: "unused", tags: "management" });
    await grant("^first$");
    const admitted: boolean[] = [];
    for (const password of [ada, bob, "secret"]) admitted.push(await admits(gateway, password));
    expect(admitted).toEqual([true, false, false]);
    expect((await http.get("whoami")).tags).toEqual(["management"]);

    const connection = await login(gateway.port, { password: ada });
    const declarable = async (): Promise<readonly string[]> => {
      const names: string[] = [];
      for (const name of ["first", "second"]) {
        const isDeclared = await (await channelOf(connection)).assertQueue(name).then(Boolean, () => false);
        expect((await http.ask("PUT", `queues/%2F/${name}`, { durable: true })).status < 300).toBe(isDeclared);
        if (isDeclared) names.push(name);
      }
      return names;
    };
    expect(await declarable()).toEqual(["first"]);
    await connection.updateSecret(Buffer.from(renewed), "renewal");
    await grant("^second$");
    expect(await declarable()).toEqual(["second"]);
    const closed = closing(connection);
    await admin.ask("DELETE", "users/ada");
    expect(await closed).toMatchObject({ code: 320 });
    expect(await admits(gateway, ada)).toBe(false);
  });

  it("disable_basic_auth refuses passwords over HTTP", async () => {
    const [gateway, , key] = await startBesideUsers("management.disable_basic_auth = true", false);
    const http = new Http(managementUrl(gateway), "admin:secret");
    expect((await http.ask("GET", "whoami")).status).toBe(401);
    expect(
      (await http.ask("GET", "whoami", undefined, { authorization: `Bearer ${await bearer(key, "mq")}` })).status,
    ).toBe(200);
  });
});
