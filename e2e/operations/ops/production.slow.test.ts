// The reference deployment, started from the files in deploy/production without a container engine. Only addresses and the
// store's folder differ, and each process sees only the secrets that compose.yaml gives it.
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, statSync } from "node:fs";
import { get } from "node:https";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { connect as connectNats } from "@nats-io/transport-node";
import { connect } from "amqplib";
import { beforeAll, expect, it } from "vitest";
import { parse } from "yaml";
import { freePorts } from "../../harness/free-ports.ts";
import { BIN, type Gateway, startGateway } from "../../harness/gateway.ts";
import { startNats } from "../../harness/nats-server.ts";
import { own, temporaryFolder } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";

const folder = temporaryFolder("production");
cpSync(fileURLToPath(new URL("../../../deploy/production", import.meta.url)), folder, {
  recursive: true,
  filter: (path) => basename(path) !== "secrets",
});
const read = (path: string) => readFileSync(join(folder, path), "utf8");
const { services } = parse(read("compose.yaml"), { merge: true });
const createSecrets = (...names: string[]) => spawnSync("sh", [join(folder, "create-secrets.sh"), ...names]).status;
const passwordOf = (user: string) =>
  JSON.parse(read("secrets/definitions.json")).users.find(({ name }: { name: string }) => name === user).password;

/** The working directory of a service, with its files where the container has them. */
function mount(service: string): string {
  const { configs, secrets, working_dir: inside } = services[service];
  const cwd = join(folder, service);
  mkdirSync(cwd);
  for (const { source, target } of configs) cpSync(join(folder, source), target.replace(inside, cwd));
  for (const { source, target } of secrets) cpSync(join(folder, "secrets", source), target.replace(inside, cwd));
  return cwd;
}

const servers: ReturnType<typeof spawn>[] = [];
const gateways: Gateway[] = [];
let [natsPorts, httpsPorts]: number[][] = [];
let env: Record<string, string>;

beforeAll(async () => {
  expect(createSecrets("localhost")).toBe(0);
  const ports = await freePorts(8);
  const routePorts = ports.slice(3, 6);
  [natsPorts, httpsPorts] = [ports.slice(0, 3), ports.slice(6)];
  for (const [index, port] of natsPorts.entries()) {
    const name = `nats-${index + 1}`;
    const { entrypoint, environment } = services[name];
    const local = {
      STORE_DIR: join(folder, `${name}-data`),
      CLUSTER_LISTEN: `"127.0.0.1:${routePorts[index]}"`,
      ROUTES: JSON.stringify(routePorts.map((each) => `nats://localhost:${each}`)),
    };
    const args = [...entrypoint.slice(1), "--addr", "127.0.0.1", "--port", `${port}`];
    const server = spawn(process.env.NATS_SERVER_BIN ?? "nats-server", args, {
      cwd: mount(name),
      env: { ...environment, ...local },
      stdio: "ignore",
    });
    own(server);
    servers.push(server);
  }
  env = { ...services["gateway-1"].environment, NATS_URL: natsPorts.map((port) => `tls://localhost:${port}`).join() };
  await until(() =>
    nats({ certFile: "login.pem", keyFile: "login.key" }).then(
      () => true,
      () => false,
    ),
  );
  for (const [index, port] of httpsPorts.entries()) {
    const addresses = ["--host", "127.0.0.1", "--management-host", "127.0.0.1", "--management-tls-port", `${port}`];
    gateways.push(
      await startGateway({
        program: ["env", "-C", mount(`gateway-${index + 1}`), process.execPath, BIN],
        args: [...addresses, "--port", "none", "--tls-port", "0"],
        env,
      }),
    );
  }
});

async function nats(files: Record<string, string>): Promise<void> {
  const paths = Object.entries({ caFile: "nats.pem", ...files }).map(([key, name]) => [
    key,
    join(folder, "secrets", name),
  ]);
  await (await connectNats({ servers: `localhost:${natsPorts?.[0]}`, tls: Object.fromEntries(paths) })).close();
}

async function channelOf(gateway: number, user: string, password = passwordOf(user)) {
  const url = `amqps://${user}:${password}@localhost:${gateways[gateway]?.tlsPort}`;
  const connection = await connect(url, { ca: [read("secrets/tls.pem")] });
  connection.on("error", () => undefined);
  return (await connection.createConfirmChannel()).on("error", () => undefined);
}

function httpsStatus(path: string, auth?: string): Promise<number | undefined> {
  const options = { host: "localhost", port: httpsPorts?.[1], path, auth, ca: read("secrets/tls.pem") };
  return new Promise((resolve, reject) =>
    get(options, (answer) => resolve(answer.resume().statusCode)).on("error", reject),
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
  expect(await httpsStatus("/api/overview")).toBe(401);
  expect(await httpsStatus("/api/overview", `admin:${passwordOf("admin")}`)).toBe(200);
  await expect((await channelOf(1, "app")).assertQueue("other")).rejects.toThrow("403");
});

it("gives check nothing to warn about", () => {
  const options = { cwd: join(folder, "gateway-1"), env, encoding: "utf8" } as const;
  const findings = JSON.parse(execFileSync(process.execPath, [BIN, "check", "--json"], options));
  expect(findings.filter(({ state }: { state: string }) => state !== "ok")).toEqual([]);
  expect(findings).toContainEqual(
    expect.objectContaining({ what: "AMQP_SB", text: expect.stringContaining("3 replicas") }),
  );
});

it("has check name each risk of a careless setup, with its remedy", async () => {
  const [cert, key] = ["short.pem", "short.key"].map((name) => join(folder, name)) as [string, string];
  const request = "req -x509 -newkey ed25519 -nodes -days 3 -subj /CN=short".split(" ");
  execFileSync("openssl", [...request, "-out", cert, "-keyout", key], { stdio: "ignore" });
  const careless = {
    ...{ NATS_URL: (await startNats()).url, AMQP_HOST: "0.0.0.0", AMQP_TLS_CERT: cert, AMQP_TLS_KEY: key },
    ...{ AMQP_SERVICEBUS: "1", AMQP_SERVICEBUS_EMULATOR_KEY: "always" },
  };
  const check = (more: object) =>
    `${execFileSync(process.execPath, [BIN, "check"], { env: { ...careless, ...more } })}`;
  const open = check({ AMQP_ALLOW_ANONYMOUS: "1" });
  for (const risk of ["only copy: use three", "set max_file", "without authentication", "well-known key", "renew it"])
    expect(open).toMatch(new RegExp(`^warning .*${risk}`, "m"));
  const synced = check({ AMQP_USER: "admin:change-me", AMQP_SYNC: "always" });
  expect(synced).toMatch(/^warning .*without TLS.*set AMQP_TLS_CERT/m);
  expect(synced).not.toContain("only copy");
});

it("serves a Service Bus client with the generated key", () => {
  const { key } = JSON.parse(read("secrets/servicebus-keys.json")).RootManageSharedAccessKey;
  const url = `Endpoint=sb://localhost:${gateways[0]?.tlsPort};SharedAccessKeyName=RootManageSharedAccessKey;SharedAccessKey=${key}`;
  const program = `
    import { ServiceBusAdministrationClient, ServiceBusClient } from "@azure/service-bus";
    const [url] = process.argv.slice(1);
    await new ServiceBusAdministrationClient(url).createQueue("orders");
    const client = new ServiceBusClient(url);
    await client.createSender("orders").sendMessages({ body: "hello" });
    console.log((await client.createReceiver("orders").receiveMessages(1))[0].body);
    await client.close();`;
  const options = { cwd: import.meta.dirname, env: { NODE_EXTRA_CA_CERTS: join(folder, "secrets/tls.pem") } };
  expect(`${execFileSync(process.execPath, ["--input-type=module", "-e", program, url], options)}`).toBe("hello\n");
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
