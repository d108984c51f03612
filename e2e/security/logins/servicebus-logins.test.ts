// Service Bus keys as the only login, and beside users.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { channelOf, login, publish } from "../../harness/amqplib/logins.ts";
import type { BootedGateway } from "../../harness/gateways/booted.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { temporaryFolder } from "../../harness/owned.ts";
import { connectTo, openReceiver, openSender } from "../../harness/rhea/links.ts";
import { connect, connectionString, startNamespace } from "../../harness/servicebus/namespace.ts";

const KEY = "b3duIGtleQ==";
const USERS = [
  "--users",
  JSON.stringify([
    { name: "app", password: "secret", permissions: { "/": { configure: "^events$", write: "^events$" } } },
  ]),
];

function start(args: readonly string[], key = KEY, dataDir = temporaryFolder("amqp-keys")): Promise<BootedGateway> {
  const file = join(temporaryFolder("amqp-keys"), "keys.json");
  writeFileSync(file, JSON.stringify({ own: { key, rights: ["Send", "Listen"] } }));
  const env = { AMQP_SERVICEBUS_KEYS: file, AMQP_SERVICEBUS_ADMIN_PORT: "none" };
  return startNamespace([{ Name: "orders" }], { args, env, dataDir }, [
    { Name: "events", Subscriptions: [{ Name: "all" }] },
  ]);
}

it.each([
  ["keys", ["--auth", "keys"]],
  ["users", USERS],
])("with %s, a key is served and a keyless client reaches nothing", async (_, args) => {
  const gateway = await start(args);
  const { port } = gateway;
  const client = connect(connectionString(port, KEY, "own"));
  await client.createSender("orders").sendMessages({ body: "keyed" });
  expect(await client.createReceiver("orders").receiveMessages(1)).toMatchObject([{ body: "keyed" }]);
  await expect(login(port, { user: "x", password: "y" })).rejects.toThrow("403");
  expect(await connectTo(port).catch(() => "refused")).toBe("refused");
  expect(gateway.lines.filter(({ msg }) => msg === "login refused")).toHaveLength(2);
  // With SASL ANONYMOUS, and without SASL.
  for (const username of ["anonymous", undefined]) {
    const keyless = await connectTo(port, { username, password: undefined });
    for (const address of ["events", "/exchanges/amq.topic/a", "/management", { target: {} }])
      await expect(openSender(keyless, address)).rejects.toMatchObject({ condition: "amqp:unauthorized-access" });
    for (const address of ["orders", "/queues/servicebus-topics", { source: { dynamic: true } }])
      await expect(openReceiver(keyless, address)).rejects.toMatchObject({ condition: "amqp:unauthorized-access" });
  }
});

it.each([
  ["a permitted user", USERS],
  ["without logins, anybody", []],
])("by a grant, %s reaches a topic through its exchange", async (_, args) => {
  const gateway = await start([...args, "--servicebus-exchanges", "orders,events"]);
  const channel = await channelOf(await login(gateway.port, { user: "app", password: "secret" }));
  await channel.assertExchange("events", "topic");
  await publish(channel, "events", "a", "text");
  expect(
    await connect(connectionString(gateway.port, KEY, "own"))
      .createReceiver("events", "all")
      .receiveMessages(1),
  ).toHaveLength(1);
});

it("with keys and without a grant, a keyless client reaches no topic through its exchange", async () => {
  const channel = await channelOf(await login((await start([])).port, { user: "anybody", password: "anything" }));
  await channel.assertExchange("events", "topic");
  const returned: unknown[] = [];
  channel.on("return", (message) => returned.push(message));
  channel.publish("events", "a", Buffer.from("forged"), { mandatory: true });
  await channel.waitForConfirms();
  expect(returned).toHaveLength(1);
});

it.each([
  ["was never granted", false],
  ["is no longer granted", true],
])("with logins, a topic reads no exchange that %s", async (_, wasGranted) => {
  const dataDir = temporaryFolder("amqp-keys");
  const admin = ["--user", "admin:secret"];
  const open = async ({ port }: BootedGateway): ReturnType<typeof channelOf> => {
    const channel = await channelOf(await login(port, { user: "admin", password: "secret" }));
    await channel.assertExchange("events", "topic");
    return channel;
  };
  if (wasGranted) {
    const earlier = await start([...admin, "--servicebus-exchanges", "*"], KEY, dataDir);
    await (await open(earlier)).checkQueue("servicebus-topics");
    await earlier.stop();
  }
  const gateway = await start(wasGranted ? [...admin, "--servicebus-exchanges", "other"] : admin, KEY, dataDir);
  const channel = await open(gateway);
  const returned: unknown[] = [];
  channel.on("return", (message) => returned.push(message));
  channel.publish("events", "a", Buffer.from("private"), { mandatory: true });
  await channel.waitForConfirms();
  expect(returned).toHaveLength(1);
  expect(gateway.lines.map(({ msg }) => msg).join()).toContain("list it in AMQP_SERVICEBUS_EXCHANGES");
});

it("the emulator's key is not accepted as the only login", async () => {
  await expect(start(["--auth", "keys"], "SAS_KEY_VALUE")).rejects.toThrow("well-known key");
});

it("under the profile, ANONYMOUS is guest:guest where that login works, but never for Microsoft's SDKs", async () => {
  const gateway = await start(["--profile", "rabbitmq", "--user", "admin:secret", "--management-port", "0"]);
  const http = new Http(managementUrl(gateway), "admin:secret");
  const attach = async (address: string): Promise<string> =>
    await openSender(await connectTo(gateway.port, { username: "anonymous", password: undefined }), address).then(
      () => "attached",
      ({ condition }) => condition,
    );
  const [topic, denied] = ["/exchanges/amq.topic", "amqp:unauthorized-access"];
  expect(await attach(topic)).toBe(denied);
  await http.ask("PUT", "users/guest", { password: "guest" });
  expect(await attach(topic)).toBe(denied);
  await http.ask("PUT", "permissions/%2F/guest", { configure: "^$", write: "^amq.topic$", read: "^$" });
  expect([await attach(topic), await attach("/exchanges/amq.direct"), await attach("orders")]).toEqual([
    "attached",
    denied,
    denied,
  ]);
  await connect(connectionString(gateway.port, KEY, "own"))
    .createSender("orders")
    .sendMessages({ body: "keyed" });
  expect(gateway.lines.filter(({ msg, user }) => msg === "connection opened" && user === "guest")).toHaveLength(3);
  await http.ask("PUT", "users/guest", { password: "another" });
  expect(await attach(topic)).toBe(denied);
  expect(gateway.lines.filter(({ msg }) => msg === "login refused")).toEqual([]);
});
