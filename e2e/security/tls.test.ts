// AMQP over TLS as clients see it: amqplib, pika and openssl s_client unchanged, nothing below TLS 1.2, client
// certificates where they are required, and certificates that are renewed under open connections.
import { execFile, spawn, spawnSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { copyFileSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { connect as connectPlain } from "node:net";
import { join } from "node:path";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";
import { promisify } from "node:util";
import { PROTOCOL_HEADER } from "@amqp/codec";
import amqplib from "amqplib";
import { afterAll, describe, expect, it } from "vitest";
import { Authority, missingOpenssl, type Pair } from "../harness/authority.ts";
import { type BootedGateway, bootGateway, refusalToBoot } from "../harness/gateways/booted.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { inLongRun } from "../harness/long-run.ts";
import { ownTime } from "../harness/own-time.ts";
import { releaseAll } from "../harness/owned.ts";
import { PATIENCE } from "../harness/patience.ts";

afterAll(releaseAll);

const reason = missingOpenssl();
const PYTHON = "/usr/bin/python3";

const settingsOf = ({ cert, key }: Pair) => ({ AMQP_TLS_CERT: cert, AMQP_TLS_KEY: key, AMQP_TLS_PORT: "0" });

function start(pair: Pair, env: Record<string, string> = {}, ...args: readonly string[]): Promise<BootedGateway> {
  return bootGateway({ env: { ...settingsOf(pair), ...env }, args });
}

/** What amqplib says and hears over this port: a message through a queue of its own. */
async function roundTrip(port: number, options: object): Promise<string> {
  const connection = await amqplib.connect(`amqps://guest:guest@localhost:${port}`, options);
  const channel = await connection.createConfirmChannel();
  const { queue } = await channel.assertQueue("", { exclusive: true });
  channel.sendToQueue(queue, Buffer.from("over TLS"));
  await channel.waitForConfirms();
  const message = await channel.get(queue, { noAck: true });
  await connection.close();
  return message === false ? "nothing" : message.content.toString();
}

/** A secured socket, or why there is none. */
function secure(port: number, options: ConnectionOptions): Promise<TLSSocket | Error> {
  return new Promise((resolve) => {
    const socket = connect({ port, host: "127.0.0.1", servername: "localhost", ...options });
    socket.once("secureConnect", () => resolve(socket));
    socket.on("error", resolve);
  });
}

/** In TLS 1.3 a server refuses a client's certificate after the client's side is done. */
async function answered(port: number, options: ConnectionOptions): Promise<"connection.start" | "refused"> {
  const socket = await secure(port, options);
  if (socket instanceof Error) return "refused";
  socket.write(Buffer.from(PROTOCOL_HEADER));
  return await new Promise((resolve) => {
    socket.once("data", () => resolve("connection.start"));
    socket.once("close", () => resolve("refused"));
  }).then((answer) => {
    socket.destroy();
    return answer as "connection.start" | "refused";
  });
}

/** Why handshakes failed, as the log tells the operator. */
function refusals({ lines }: BootedGateway): unknown[] {
  return lines
    .filter(({ level, msg }) => level === "warn" && msg === "the TLS handshake failed")
    .map(({ reason: why }) => why);
}

describe.skipIf(reason !== undefined)("clients over TLS", () => {
  const authority = new Authority();
  const ca = readFileSync(authority.ca);

  it("amqplib, pika and openssl s_client, while plain clients go on beside them", async ({ skip }) => {
    const gateway = await start(authority.issue("server"));
    const port = Number(gateway.tlsPort);
    expect(await roundTrip(port, { ca: [ca] })).toBe("over TLS");
    await expect(roundTrip(port, {})).rejects.toThrow(/certificate/);
    await (await amqplib.connect(gateway.url)).close();

    const openssl = spawn("openssl", ["s_client", "-quiet", "-connect", `127.0.0.1:${port}`, "-CAfile", authority.ca]);
    openssl.stdin.write(Buffer.from(PROTOCOL_HEADER));
    const said = await new Promise<Buffer>((resolve) => openssl.stdout.once("data", resolve));
    openssl.kill();
    expect(said.includes("AMQP 0-9-1 on NATS JetStream")).toBe(true);

    if (spawnSync(PYTHON, ["-c", "import pika"]).status !== 0) skip("pika is not installed");
    const script = [
      "import pika, ssl, sys",
      "context = ssl.create_default_context(cafile=sys.argv[2])",
      "options = pika.SSLOptions(context, 'localhost')",
      "c = pika.BlockingConnection(pika.ConnectionParameters('localhost', int(sys.argv[1]), ssl_options=options))",
      "ch = c.channel(); ch.confirm_delivery()",
      "q = ch.queue_declare('', exclusive=True).method.queue",
      "ch.basic_publish('', q, b'over TLS')",
      "print(ch.basic_get(q, auto_ack=True)[2].decode()); c.close()",
    ].join("\n");
    const args = ["-c", script, `${port}`, authority.ca];
    const { stdout } = await promisify(execFile)(PYTHON, args, { timeout: PATIENCE });
    expect(stdout.trim()).toBe("over TLS");
    await gateway.stop();
  });

  it("a large message, in many records, each way", async () => {
    const gateway = await start(authority.issue("server"), {}, "--port", "none");
    const connection = await amqplib.connect(`amqps://guest:guest@localhost:${Number(gateway.tlsPort)}`, { ca: [ca] });
    const channel = await connection.createConfirmChannel();
    const { queue } = await channel.assertQueue("", { exclusive: true });
    const body = Buffer.alloc(700_000, "0123456789abcdef");
    for (let sent = 0; sent < 20; sent++) channel.sendToQueue(queue, body);
    await channel.waitForConfirms();
    for (let taken = 0; taken < 20; taken++) {
      const message = await channel.get(queue, { noAck: true });
      expect(message !== false && message.content.equals(body)).toBe(true);
    }
    await connection.close();
    await gateway.stop();
  });

  it("nobody below TLS 1.2, and nobody without TLS", async () => {
    const gateway = await start(authority.issue("server"), { AMQP_HANDSHAKE_TIMEOUT: "2" }, "--port", "none");
    const port = Number(gateway.tlsPort);
    const old = { ca, minVersion: "TLSv1", ciphers: "ALL@SECLEVEL=0" } as const;
    for (const maxVersion of ["TLSv1", "TLSv1.1"] as const) {
      expect(await secure(port, { ...old, maxVersion })).toMatchObject({
        code: expect.stringContaining("PROTOCOL_VERSION"),
      });
    }
    const spoken = await secure(port, { ...old, maxVersion: "TLSv1.2" });
    if (spoken instanceof Error) throw spoken;
    expect(spoken.getProtocol()).toBe("TLSv1.2");
    spoken.destroy();

    // Plain AMQP at the TLS port hears no word of AMQP, and one that says nothing is hung up on in time.
    for (const octets of [Buffer.from(PROTOCOL_HEADER), Buffer.alloc(0), Buffer.from("1603010200", "hex")]) {
      const began = ownTime();
      const socket = connectPlain(port, "127.0.0.1");
      const heard: Buffer[] = [];
      socket.on("data", (chunk: Buffer) => heard.push(chunk));
      socket.on("error", () => undefined);
      socket.write(octets);
      await new Promise((resolve) => socket.once("close", resolve));
      expect(Buffer.concat(heard).includes("AMQP")).toBe(false);
      expect(ownTime() - began).toBeLessThan(6_000);
    }
    expect(refusals(gateway)).toContainEqual(expect.stringMatching(/does not speak TLS: .* amqps:/));
    await gateway.stop();
  });

  it("only those with a certificate of the authority, where it is required", async () => {
    const gateway = await start(authority.issue("server"), { AMQP_TLS_VERIFY: "require", AMQP_TLS_CA: authority.ca });
    const port = Number(gateway.tlsPort);
    const load = ({ cert, key }: Pair): object => ({ ca: [ca], cert: readFileSync(cert), key: readFileSync(key) });
    expect(await roundTrip(port, load(authority.issue("client")))).toBe("over TLS");
    const stranger = new Authority("another authority").issue("client");
    const selfMade = authority.issueExpired("ended");
    for (const [options, why] of [
      [{ ca }, /has no certificate/],
      [load(stranger), /certificate is refused: UNABLE_TO_VERIFY_LEAF_SIGNATURE/],
      [load(selfMade), /certificate is refused: CERT_HAS_EXPIRED/],
    ] as const) {
      for (const maxVersion of ["TLSv1.3", "TLSv1.2"] as const) {
        const before = refusals(gateway).length;
        expect(await answered(port, { ...options, maxVersion })).toBe("refused");
        await expect.poll(() => refusals(gateway).slice(before)).toEqual([expect.stringMatching(why)]);
      }
    }
    // A load balancer that looks whether the port is open is none.
    const before = refusals(gateway).length;
    const probe = connectPlain(port, "127.0.0.1", () => probe.resetAndDestroy());
    await new Promise((resolve) => probe.once("close", resolve));
    expect(await roundTrip(port, load(authority.issue("client")))).toBe("over TLS");
    expect(refusals(gateway)).toHaveLength(before);
    await gateway.stop();
  });
});

describe.skipIf(reason !== undefined)("login by client certificate", () => {
  const authority = new Authority();
  const ca = readFileSync(authority.ca);
  const server = authority.issue("server");
  const { cert, key } = authority.issue("alice");
  const external = { credentials: amqplib.credentials.external() };
  const alice = { ca: [ca], cert: readFileSync(cert), key: readFileSync(key) };

  it("a client is whom its certificate names, where one is required", async () => {
    const gateway = await start(server, { AMQP_TLS_VERIFY: "require", AMQP_TLS_CA: authority.ca });
    const url = `amqps://localhost:${Number(gateway.tlsPort)}`;
    const connection = await amqplib.connect(url, { ...alice, ...external });
    const channel = await connection.createConfirmChannel();
    const { queue } = await channel.assertQueue("", { exclusive: true });
    channel.sendToQueue(queue, Buffer.from("1"), { userId: "alice" });
    await channel.waitForConfirms();
    const refused = new Promise((resolve) => channel.once("error", resolve));
    channel.sendToQueue(queue, Buffer.from("2"), { userId: "guest" });
    expect(await refused).toMatchObject({ code: 406 });
    await connection.close();
    // Without TLS nothing says who a client is.
    await expect(amqplib.connect(gateway.url, external)).rejects.toThrow(/EXTERNAL/);
    await gateway.stop();
  });

  it.each([
    ["no certificate is required", {}],
    [
      "a login needs a password",
      {
        ...{ AMQP_TLS_VERIFY: "require", AMQP_TLS_CA: authority.ca, AMQP_AUTH: "jwt", AMQP_JWT_ISSUER: "issuer" },
        ...{ AMQP_JWT_AUDIENCE: "amqp", AMQP_JWT_JWKS: join(authority.folder, "keys.json") },
      },
    ],
  ])("is not offered where %s", async (_, env) => {
    writeFileSync(join(authority.folder, "keys.json"), JSON.stringify({ keys: [] }));
    const gateway = await start(server, env);
    const connecting = amqplib.connect(`amqps://localhost:${Number(gateway.tlsPort)}`, { ...alice, ...external });
    await expect(connecting).rejects.toThrow(/EXTERNAL/);
    await gateway.stop();
  });
});

describe.skipIf(reason !== undefined)("a certificate that is renewed", () => {
  const authority = new Authority();

  /** The fingerprint that a new connection is shown. */
  async function shown(port: number): Promise<string | undefined> {
    const socket = await secure(port, { ca: readFileSync(authority.ca) });
    if (socket instanceof Error) throw socket;
    const { fingerprint256 } = socket.getPeerCertificate();
    socket.destroy();
    return fingerprint256;
  }
  /** The fingerprints that eight new connections are shown: workers take turns. */
  async function shownByAll(port: number): Promise<string[]> {
    return [...new Set(await Promise.all(Array.from({ length: 8 }, () => shown(port))))].map(String);
  }
  const fingerprint = (file: string): string => new X509Certificate(readFileSync(file)).fingerprint256;

  it.each([["one process", []], ...inLongRun(["two workers", ["--workers", "2"]])] as const)(
    "is shown on SIGHUP and when its files change, and connections go on: %s",
    async (_, args) => {
      const [first, second, third] = [authority.issue("first"), authority.issue("second"), authority.issue("third")];
      const served = {
        cert: join(authority.folder, `served-${args.length}.pem`),
        key: join(authority.folder, `served-${args.length}.key`),
      };
      const put = ({ cert, key }: Pair): void => {
        copyFileSync(key, `${served.key}.new`);
        renameSync(`${served.key}.new`, served.key);
        copyFileSync(cert, `${served.cert}.new`);
        renameSync(`${served.cert}.new`, served.cert);
      };
      put(first);
      const gateway = await startGateway({ env: settingsOf(served), args });
      const port = Number(gateway.tlsPort);
      expect(await shownByAll(port)).toEqual([fingerprint(first.cert)]);

      const connection = await amqplib.connect(`amqps://guest:guest@localhost:${port}`, {
        ca: [readFileSync(authority.ca)],
      });
      const channel = await connection.createConfirmChannel();
      const { queue } = await channel.assertQueue("", { exclusive: true });

      put(second);
      process.kill(gateway.pid, "SIGHUP");
      await expect.poll(() => shownByAll(port)).toEqual([fingerprint(second.cert)]);

      put(third);
      await expect.poll(() => shownByAll(port)).toEqual([fingerprint(third.cert)]);

      // What cannot be served is said, and the last good one stays.
      writeFileSync(served.key, readFileSync(first.key));
      const complains = (): boolean =>
        gateway.lines.some(({ msg }) => /keeping the previous certificate: the key in .* does not match/.test(msg));
      await expect.poll(complains).toBe(true);
      expect(await shownByAll(port)).toEqual([fingerprint(third.cert)]);

      channel.sendToQueue(queue, Buffer.from("through all of it"));
      await channel.waitForConfirms();
      expect(await channel.get(queue, { noAck: true })).toMatchObject({ content: Buffer.from("through all of it") });
      await connection.close();
      await gateway.stop();
    },
  );
});

describe.skipIf(reason !== undefined)("a boot without a sound certificate is refused in one line", () => {
  const authority = new Authority();
  const good = authority.issue("server");
  const other = authority.issue("other");
  const nothing = join(authority.folder, "nothing.pem");
  const junk = join(authority.folder, "junk.pem");
  writeFileSync(junk, "junk");

  it.each([
    [
      "a certificate that is not there",
      { AMQP_TLS_CERT: nothing },
      /nothing\.pem of AMQP_TLS_CERT cannot be read \(ENOENT\)/,
    ],
    ["a key that is not there", { AMQP_TLS_KEY: nothing }, /AMQP_TLS_KEY cannot be read \(ENOENT\): correct the path/],
    ["a key of another certificate", { AMQP_TLS_KEY: other.key }, /does not match .*: use the matching key/],
    ["no certificate in its file", { AMQP_TLS_CERT: junk }, /of AMQP_TLS_CERT holds no certificate: name a PEM file/],
    ["no key in its file", { AMQP_TLS_KEY: good.cert }, /of AMQP_TLS_KEY holds no private key/],
    [
      "no authority in its file",
      { AMQP_TLS_VERIFY: "require", AMQP_TLS_CA: junk },
      /of AMQP_TLS_CA holds no certificate/,
    ],
  ])("%s", async (_, env, line) => {
    expect(await refusalToBoot({ env: { ...settingsOf(good), ...env } })).toMatch(line);
  });
});
