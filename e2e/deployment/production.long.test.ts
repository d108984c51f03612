// The reference deployment of deploy/production.
import { execFileSync, spawnSync } from "node:child_process";
import { statSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { connect } from "amqplib";
import { beforeAll, expect, it } from "vitest";
import { freePort } from "../harness/free-ports.ts";
import { BIN, startGateway } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { startNats } from "../harness/nats/server.ts";
import { until } from "../harness/patience.ts";
import { Production } from "./production.ts";

const site = await Production.create();
const { folder, env, servers, gateways, httpsPorts } = site;
const opsPort = await freePort();
const read = (path: string) => site.read(path);
const createSecrets = (...names: string[]) => site.createSecrets(...names);
const passwordOf = (user: string) => site.passwordOf(user);
const nats = async (files: Record<string, string>) => (await site.connectNats(files)).close();

beforeAll(async () => {
  expect(createSecrets("localhost")).toBe(0);
  await site.startServers();
  for (const index of httpsPorts.keys())
    await site.startGateway(index, {}, index === 0 ? ["--ops-port", `${opsPort}`] : []);
});

async function channelOf(gateway: number, user: string, password = passwordOf(user)) {
  const url = `amqps://${user}:${password}@localhost:${gateways[gateway]?.tlsPort}`;
  const connection = await connect(url, { ca: [read("secrets/tls.pem")] });
  connection.on("error", () => undefined);
  return (await connection.createConfirmChannel()).on("error", () => undefined);
}

async function metric(name: string): Promise<number> {
  // Synchronous tests would outlast a kept connection.
  const answer = await fetch(`http://127.0.0.1:${opsPort}/metrics`, { headers: { connection: "close" } });
  const lines = (await answer.text()).split("\n");
  return Number(lines.find((line) => line.startsWith(`${name} `))?.slice(name.length));
}

function https(path: string, auth?: string): Promise<{ status: number | undefined; body: string }> {
  const options = { host: "localhost", port: httpsPorts[1], path, auth, ca: read("secrets/tls.pem"), agent: false };
  return new Promise((resolve, reject) =>
    get(options, (answer) => resolve(text(answer).then((body) => ({ status: answer.statusCode, body })))).on(
      "error",
      reject,
    ),
  );
}

it("keeps its secrets private, and never replaces them", () => {
  const before = read("secrets/definitions.json");
  expect(statSync(join(folder, "secrets")).mode & 0o077).toBe(0);
  expect([createSecrets("localhost"), createSecrets(), createSecrets("a,IP:10.0.0.1")]).toEqual([1, 2, 2]);
  expect(read("secrets/definitions.json")).toBe(before);
});

it("admits nobody without a secret", async () => {
  await expect(channelOf(0, "guest", "guest")).rejects.toThrow("403");
  await expect(nats({})).rejects.toThrow();
  await expect(nats({ certFile: "tls.pem", keyFile: "tls.key" })).rejects.toThrow();
  expect(await https("/api/overview")).toMatchObject({ status: 401 });
  expect(await https("/api/overview", `admin:${passwordOf("admin")}`)).toMatchObject({ status: 200 });
  await expect((await channelOf(1, "app")).assertQueue("other")).rejects.toThrow("403");
});

it("gives check nothing to warn about, in the command and on the page", async () => {
  const options = { cwd: join(folder, "gateway-1"), env, encoding: "utf8" } as const;
  const findings = JSON.parse(execFileSync(process.execPath, [BIN, "check", "--json"], options));
  // The previous test has tried a wrong login, and the tests' nats-server may be older than the one that we ship.
  const expected = ["logins refused", "NATS version"];
  expect(
    findings.filter(({ state, what = "" }: Record<string, string>) => state !== "ok" && !expected.includes(what)),
  ).toEqual([]);
  expect(findings).toContainEqual(
    expect.objectContaining({ what: "AMQP_SB", text: expect.stringContaining("3 replicas") }),
  );
  const { body } = await https("/api/check", `admin:${passwordOf("admin")}`);
  expect(JSON.parse(body)).toMatchObject(findings.map(({ state, what }: Record<string, string>) => ({ state, what })));
});

it("has check name each risk of a careless setup, with its remedy", async () => {
  const [cert, key] = ["short.pem", "short.key"].map((name) => join(folder, name)) as [string, string];
  const request = "req -x509 -newkey ed25519 -nodes -days 3 -subj /CN=short".split(" ");
  execFileSync("openssl", [...request, "-out", cert, "-keyout", key], { stdio: "ignore" });
  const careless = {
    ...{ NATS_URL: (await startNats()).url, AMQP_HOST: "0.0.0.0", AMQP_TLS_CERT: cert, AMQP_TLS_KEY: key },
    ...{ AMQP_SERVICEBUS: "1", AMQP_SERVICEBUS_EMULATOR_KEY: "always", AMQP_ALLOW_OPEN_NATS: "1" },
  };
  const check = (more: object) =>
    `${execFileSync(process.execPath, [BIN, "check"], { env: { ...careless, ...more } })}`;
  const open = check({ AMQP_ALLOW_ANONYMOUS: "1" });
  for (const risk of [
    "AMQP_SYNC is not set",
    "set max_file",
    "without authentication",
    "well-known key",
    "renew the certificate",
  ])
    expect(open).toMatch(new RegExp(`^warning .*${risk}`, "m"));
  const synced = check({ AMQP_USER: "admin:change-me", AMQP_SYNC: "always", AMQP_PROFILE: "rabbitmq" });
  expect(synced).toMatch(/^warning .*without TLS.*set AMQP_TLS_CERT/m);
  expect(synced).not.toContain("AMQP_SYNC is not set");
  expect(synced).toMatch(/^warning +message size .*set max_payload/m);

  const exposed = { ...careless, AMQP_USER: "admin:change-me", AMQP_MANAGEMENT_PORT: "0" };
  const gateway = await startGateway({ env: exposed, args: ["--tls-port", "0"] });
  const shown = await new Http(managementUrl(gateway), exposed.AMQP_USER).get("check");
  for (const risk of ["a power cut can lose", "set max_file", "well-known key", "renew the certificate"])
    expect(shown).toContainEqual(expect.objectContaining({ state: "warning", text: expect.stringContaining(risk) }));
  await gateway.stop();
});

it("takes a message of 16 MiB, and counts its replicated queues", async () => {
  const channel = await channelOf(1, "app");
  await channel.assertQueue("app.large", { arguments: { "x-queue-type": "quorum" } });
  channel.sendToQueue("app.large", Buffer.alloc(2 ** 24));
  await channel.waitForConfirms();
  expect((await until(() => channel.get("app.large", { noAck: true }))).content.length).toBe(2 ** 24);
  expect(await metric('amqp_replicated_queues{vhost="/",stream="AMQP"}')).toBe(1);
  expect(await metric('amqp_replicated_queues_limit{vhost="/",stream="AMQP"}')).toBe(1_000);
  await channel.deleteQueue("app.large");
});

it("reports the account's limit as that of the streams, for the alert", async () => {
  for (const stream of ["AMQP", "AMQP_SB"])
    expect(await metric(`amqp_stream_max_bytes{vhost="/",stream="${stream}"}`), stream).toBeGreaterThan(2 ** 30);
});

it("refuses a restore that names a data folder beside NATS_URL", () => {
  const options = { cwd: join(folder, "gateway-1"), env, encoding: "utf8" } as const;
  const { status, stderr } = spawnSync(process.execPath, [BIN, "restore", "monday", "--data-dir", "new"], options);
  expect([status, stderr]).toEqual([1, expect.stringContaining("omit --data-dir")]);
});

it("serves a Service Bus client with the generated key, and counts a wrong one", async () => {
  const failures = await metric("amqp_auth_attempts_failed_total");
  const { key } = JSON.parse(read("secrets/servicebus-keys.json")).RootManageSharedAccessKey;
  const url = `Endpoint=sb://localhost:${gateways[0]?.tlsPort};SharedAccessKeyName=RootManageSharedAccessKey;SharedAccessKey=${key}`;
  const program = `
    import { ServiceBusAdministrationClient, ServiceBusClient } from "@azure/service-bus";
    const [url] = process.argv.slice(1);
    await new ServiceBusAdministrationClient(url).createQueue("orders");
    const client = new ServiceBusClient(url);
    await client.createSender("orders").sendMessages({ body: "hello" });
    console.log((await client.createReceiver("orders").receiveMessages(1))[0].body);
    await client.close();
    const stranger = new ServiceBusClient(url + "x", { retryOptions: { maxRetries: 0 } });
    await stranger.createSender("orders").sendMessages({ body: "hello" }).catch(() => undefined);
    await stranger.close();`;
  const options = { cwd: import.meta.dirname, env: { NODE_EXTRA_CA_CERTS: join(folder, "secrets/tls.pem") } };
  expect(`${execFileSync(process.execPath, ["--input-type=module", "-e", program, url], options)}`).toBe("hello\n");
  expect(await metric("amqp_auth_attempts_failed_total")).toBeGreaterThan(failures);
});

it("keeps confirmed messages when a server and a gateway are killed", async () => {
  const publisher = await channelOf(0, "app");
  await publisher.assertQueue("", { exclusive: true });
  await publisher.assertQueue("app.work");
  const sent = Array.from({ length: 100 }, (_, n) => `${n}`);
  for (const body of sent) publisher.sendToQueue("app.work", Buffer.from(body), { persistent: true });
  await publisher.waitForConfirms();
  servers[0]?.kill("SIGKILL");
  await gateways[0]?.crash();
  const received = new Set<string>();
  // A command that meets an election can close its connection. Applications connect again.
  const consume = async () => {
    const channel = await channelOf(1, "app");
    return await channel.consume("app.work", (message) => received.add(`${message?.content}`));
  };
  await until(() => consume().catch(() => false));
  await expect.poll(() => received).toEqual(new Set(sent));
});
