// startTestBroker and the command test-broker, as an application's tests use them.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { createInterface } from "node:readline";
import { startTestBroker } from "@amqp/gateway";
import { ServiceBusClient } from "@azure/service-bus";
import { jetstream } from "@nats-io/jetstream";
import { connect as connectNats } from "@nats-io/transport-node";
import { connect } from "amqplib";
import { afterEach, expect, test, vi } from "vitest";
import { accepts } from "../../../apps/gateway/test/program.ts";
import { BIN } from "../../harness/gateways/gateway.ts";
import { own, temporaryFolder } from "../../harness/owned.ts";
import { entityFile } from "../../harness/servicebus/entity-file.ts";

afterEach(() => vi.unstubAllEnvs().useRealTimers());

test("it takes flags, returns its addresses, and has a clock of its own", async () => {
  vi.useFakeTimers();
  await using broker = await startTestBroker({ args: ["--ops-port=0", "--profile", "rabbitmq"] });
  const connection = await connect(broker.url);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue("orders.created", { messageTtl: 3_600_000 });
  channel.sendToQueue("orders.created", Buffer.from("order"));
  await channel.waitForConfirms();
  vi.setSystemTime(Date.now() + 86_400_000);
  expect(await channel.get("orders.created")).toMatchObject({ content: Buffer.from("order") });
  await connection.close();
  vi.useRealTimers();
  const headers = { authorization: `Basic ${btoa("guest:guest")}` };
  const queues = await fetch(`${broker.managementUrl}/api/queues`, { headers });
  expect(await queues.json()).toMatchObject([{ name: "orders.created" }]);
  expect((await fetch(`${broker.opsUrl}/readyz`)).status).toBe(200);
});

test("without the profile, a requeue counts towards the delivery limit, as in earlier releases", async () => {
  await using broker = await startTestBroker();
  const connection = await connect(broker.url);
  const channel = await connection.createChannel();
  await channel.assertQueue("dead");
  const limited = { "x-queue-type": "quorum", "x-delivery-limit": 1 };
  await channel.assertQueue("work", { arguments: limited, deadLetterExchange: "", deadLetterRoutingKey: "dead" });
  await channel.consume("work", (message) => message && channel.nack(message));
  channel.sendToQueue("work", Buffer.from("poison"));
  await expect.poll(() => channel.checkQueue("dead")).toMatchObject({ messageCount: 1 });
  await connection.close();
});

test("without the profile, names are strict and a generated one can be built on, as in earlier releases", async () => {
  await using broker = await startTestBroker();
  const connection = await connect(broker.url);
  const channel = await connection.createChannel();
  channel.on("error", () => undefined);
  const { queue } = await channel.assertQueue("");
  await channel.assertQueue(`${queue}-retry`);
  await expect(channel.assertQueue("orders.created")).rejects.toThrow('or pass profile: "rabbitmq" to startTestBroker');
  await connection.close();
});

test("the options create definitions, users and entities, and a reset restores them", async () => {
  await using broker = await startTestBroker({
    profile: "rabbitmq",
    definitions: { queues: [{ name: "orders.created" }] },
    users: [{ name: "app", password: "secret" }],
    serviceBus: { Queues: [{ Name: "jobs" }] },
  });
  for (let round = 0; round < 2; round++) {
    await expect(connect(broker.url)).rejects.toThrow("ACCESS");
    const connection = await connect({ hostname: "127.0.0.1", port: broker.port, username: "app", password: "secret" });
    const channel = await connection.createConfirmChannel();
    // A queue that had survived would refuse the other argument.
    await channel.assertQueue("own", { maxLength: round + 1 });
    channel.sendToQueue("orders.created", Buffer.from("order"));
    await channel.waitForConfirms();
    expect(await channel.checkQueue("orders.created")).toMatchObject({ messageCount: 1 });
    const client = new ServiceBusClient(broker.connectionString);
    await client.createSender("jobs").sendMessages({ body: "job" });
    expect(await client.createReceiver("jobs").peekMessages(2)).toHaveLength(1);
    await client.close();
    await broker.reset();
  }
});

test("an unknown option is refused, and a reset spares a folder of the user", async () => {
  await expect(startTestBroker({ profil: "rabbitmq" } as object)).rejects.toThrow('no option "profil"');
  await using broker = await startTestBroker({ args: ["--data-dir", temporaryFolder("own")] });
  await expect(broker.reset()).rejects.toThrow("own data");
  expect(await accepts(broker.port)).toBe(true);
});

test("brokers are separate and ignore the environment", async () => {
  await using first = await startTestBroker();
  vi.stubEnv("NATS_URL", first.natsUrl);
  await using second = await startTestBroker();
  for (const { url } of [first, second]) {
    const connection = await connect(url);
    const channel = await connection.createConfirmChannel();
    await channel.assertQueue("orders");
    channel.sendToQueue("orders", Buffer.from("order"));
    await channel.waitForConfirms();
    expect(await channel.checkQueue("orders")).toMatchObject({ messageCount: 1 });
    await connection.close();
  }
});

test("the connection string serves the Service Bus SDK, and a namespace can be reset", async () => {
  await using broker = await startTestBroker({ args: ["--servicebus-config", entityFile([{ Name: "orders" }])] });
  const client = new ServiceBusClient(broker.connectionString);
  await client.createSender("orders").sendMessages({ body: "order" });
  expect(await client.createReceiver("orders").receiveMessages(1)).toMatchObject([{ body: "order" }]);
  await broker.resetNamespace("run-1");
  expect(await client.createReceiver("orders").peekMessages(1)).toHaveLength(1);
  await broker.resetNamespace();
  expect(await client.createReceiver("orders").peekMessages(1)).toEqual([]);
  await expect(broker.resetNamespace("a b")).rejects.toThrow("status 400");
  await client.close();
});

test("disposal and a failed start leave no data", async () => {
  const folder = temporaryFolder("test-broker");
  vi.stubEnv("TMPDIR", folder);
  {
    await using _broker = await startTestBroker();
    expect(readdirSync(folder)).toHaveLength(1);
  }
  await expect(startTestBroker({ args: ["--profil", "rabbitmq"] })).rejects.toThrow("did you mean --profile?");
  expect(readdirSync(folder)).toEqual([]);
});

test("a killed test process leaves neither a nats-server nor data", async () => {
  const folder = temporaryFolder("test-broker");
  const program = 'console.log((await (await import("@amqp/gateway")).startTestBroker()).natsUrl)';
  const options = { cwd: import.meta.dirname, env: { ...process.env, TMPDIR: folder } };
  const child = spawn(process.execPath, ["--input-type=module", "-e", program], options);
  own(child);
  const port = Number(new URL(String(await once(child.stdout, "data"))).port);
  expect(await accepts(port)).toBe(true);
  child.kill("SIGKILL");
  await expect.poll(() => readdirSync(folder)).toEqual([]);
  await expect.poll(() => accepts(port)).toBe(false);
});

test("with users, NATS clients get a login that survives a reset", async () => {
  await using broker = await startTestBroker({ users: [{ name: "app", password: "secret" }] });
  await expect(connectNats({ servers: broker.natsUrl })).rejects.toThrow("Authorization Violation");
  await broker.reset();
  const nats = await connectNats({ servers: broker.natsUrl, ...broker.natsLogin });
  expect(await jetstream(nats).publish("amqp._.orders", "order")).toMatchObject({ stream: "AMQP" });
  await nats.close();
});

/** Starts the command with a temporary directory of its own, unless one is given. Nobody reads its standard error. */
function startCommand(args: readonly string[], folder = temporaryFolder("test-broker")) {
  const env = { ...process.env, TMPDIR: folder, NATS_URL: "nats://ignored.invalid" };
  const child = spawn(process.execPath, [BIN, "test-broker", ...args], { env });
  own(child);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    child,
    folder,
    exited: once(child, "exit"),
    next: async () => JSON.parse((await lines.next()).value ?? "null"),
  };
}

test("the command prints its addresses, resets, and ends with its standard input although nobody reads its log", async () => {
  const { child, folder, exited, next } = startCommand(["--profile=rabbitmq", "--log-level=info"]);
  const addresses = await next();
  expect(addresses).toMatchObject({ connectionString: expect.stringContaining("UseDevelopmentEmulator") });
  // Each connection logs its name, which fills the pipe many times over.
  const clientProperties = { connection_name: "n".repeat(250) };
  for (let n = 0; n < 600; n++) await (await connect(addresses.url, { clientProperties, noDelay: true })).close();
  for (const maxLength of [1, 2]) {
    const connection = await connect(addresses.url);
    await (await connection.createChannel()).assertQueue("orders.created", { maxLength });
    await connection.close();
    child.stdin.write("reset\n");
    expect(await next()).toEqual(addresses);
  }
  child.stdin.end();
  expect(await exited).toEqual([0, null]);
  expect(readdirSync(folder)).toEqual([]);
});

test("the command's failed start prints only its cause", async () => {
  const { child, folder, exited, next } = startCommand(["--default-queue-type=quorum"]);
  const log = child.stderr.toArray();
  expect([await next(), await exited, readdirSync(folder)]).toEqual([null, [1, null], []]);
  expect((await log).join("")).toMatch(/^amqp-gateway: --default-queue-type needs --profile rabbitmq.*\n$/);
});

test("a later start removes the folder and the nats-server of a killed broker, and spares a living one", async () => {
  const living = startCommand([]);
  const victim = startCommand([], living.folder);
  const [{ port }, { natsUrl }] = [await living.next(), await victim.next()];
  victim.child.kill("SIGKILL");
  await victim.exited;
  const later = startCommand([], living.folder);
  await later.next();
  expect(readdirSync(living.folder)).toHaveLength(2);
  expect([await accepts(Number(new URL(natsUrl).port)), await accepts(port)]).toEqual([false, true]);
  for (const { child } of [living, later]) child.stdin.end();
  await Promise.all([living.exited, later.exited]);
  expect(readdirSync(living.folder)).toEqual([]);
});

test("the command says why it ends if its input is closed from the start, as for a script's background job", async () => {
  const child = spawn(process.execPath, [BIN, "test-broker"], { stdio: ["ignore", "ignore", "pipe"] });
  own(child);
  expect(String(Buffer.concat(await child.stderr.toArray()))).toContain("its standard input is closed");
});
