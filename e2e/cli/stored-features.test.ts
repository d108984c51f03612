// A start without settings takes the profile and Service Bus from the stored data, and admits nobody because of them.
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { afterEach, expect, it } from "vitest";
import { blocks } from "../docs/readme/documents.ts";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { start } from "../harness/gateways/command.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { app, DocumentedNats } from "../harness/nats/documented-nats.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { connect, connectionString, receiveOne } from "../harness/servicebus/namespace.ts";

afterEach(releaseAll);

const FEATURES = ["--profile=rabbitmq", "--servicebus", "--servicebus-admin-port=none"];
const ENTITY_KEY = Buffer.alloc(32, 7).toString("base64");

const channelOn = async ({ port }: BootedGateway) =>
  channelOf(await login(port, { user: "admin", password: "secret" }));
const logOf = ({ lines }: BootedGateway): string => lines.map(({ msg }) => msg).join("\n");
const withEntityKey = ({ port }: BootedGateway): string =>
  connectionString(port, ENTITY_KEY).replace("RootManageSharedAccessKey", "own");

async function send(address: string): Promise<void> {
  const client = connect(address);
  await client
    .createSender("payments")
    .sendMessages({ body: "paid" })
    .finally(() => client.close());
}

async function fill(gateway: BootedGateway): Promise<void> {
  const channel = await channelOn(gateway);
  await channel.assertQueue("orders.created");
  await publish(channel, "", "orders.created", "kept");
  const keys = { claimType: "SharedAccessKey", keyName: "own", primaryKey: ENTITY_KEY, secondaryKey: ENTITY_KEY };
  await new ServiceBusAdministrationClient(connectionString(gateway.port)).createQueue("payments", {
    authorizationRules: [{ ...keys, accessRights: ["Send"] }],
  });
  await send(withEntityKey(gateway));
}

it("serves the messages of both kinds on a second gateway and after a restart, on three servers", async () => {
  const env = { NATS_URL: (await NatsCluster.start()).urls };
  const first = await bootGateway({ env, args: FEATURES });
  await fill(first);
  const second = await bootGateway({ env });
  expect(await (await channelOn(second)).checkQueue("orders.created")).toMatchObject({ messageCount: 1 });
  await Promise.all([first.stop(), second.stop()]);
  const restarted = await bootGateway({ env });
  expect(await drain(await channelOn(restarted), "orders.created")).toEqual(["kept"]);
  const client = connect(connectionString(restarted.port));
  expect((await receiveOne(client.createReceiver("payments"))).body).toBe("paid");
  await client.close();
});

it("keeps the messages through the tutorial's steps, and accepts no earlier key once there are passwords", async () => {
  const dataDir = temporaryFolder("features");
  const first = await bootGateway({ dataDir, args: FEATURES });
  await fill(first);
  await first.stop();
  const configured = await bootGateway({ dataDir, args: ["--user=first:secret", "--management-port=0"] });
  const http = new Http(managementUrl(configured), "first:secret");
  await http.ask("PUT", "users/admin", { password: "secret", tags: "administrator" });
  await http.ask("PUT", "permissions/%2F/admin", { configure: ".*", write: ".*", read: ".*" });
  await configured.stop();
  // The second start revokes the first user, so that the third has only a stored one.
  for (const users of [["--user=first:secret"], ["--auth=users"], []]) {
    const gateway = await bootGateway({ dataDir, args: [...users, "--management-port=0"] });
    const page = `http://127.0.0.1:${gateway.lines.find((line) => line.managementPort)?.managementPort}`;
    const headers = { authorization: `Basic ${btoa("admin:secret")}` };
    expect(await (await fetch(`${page}/api/servicebus`, { headers })).text()).toContain("payments");
    for (const address of [connectionString(gateway.port), withEntityKey(gateway)])
      await expect(send(address)).rejects.toThrow("set AMQP_SERVICEBUS_KEYS");
    await gateway.stop();
  }

  const [{ urls }, backup] = [await NatsCluster.start(), join(temporaryFolder("backup"), "moved")];
  const { code = "" } = blocks.find((block) => block.code.startsWith("npm start -- backup")) ?? {};
  for (const line of code.replace("# on a cluster, add ", "").split("\n").slice(0, 2)) {
    const words = line
      .replace("../moved", backup)
      .replace(/nats:\S+/, urls)
      .split(/ +/)
      .slice(3);
    expect(await start(words, { AMQP_DATA_DIR: dataDir }).end).toMatchObject({ code: 0 });
  }
  const moved = await bootGateway({ env: { NATS_URL: urls } });
  expect(await drain(await channelOn(moved), "orders.created")).toEqual(["kept"]);
  expect(logOf(moved)).toContain("serving Azure Service Bus: 1 queues");
  expect((await start(["queue", "peek", "payments", "--servicebus"], { NATS_URL: urls }).end).out).toContain("paid");
});

it("warns of entities that had keys and of names that it cannot serve, and forgets a feature that is turned off", async () => {
  const env = { NATS_URL: (await startNats()).url };
  const keys = join(temporaryFolder("keys"), "keys.json");
  writeFileSync(keys, JSON.stringify({ app: { key: "secret", rights: ["Send"] } }));
  const first = await bootGateway({ env, args: [...FEATURES, `--servicebus-keys=${keys}`] });
  await (await channelOn(first)).assertQueue("orders.created");
  await first.stop();
  const logOfStart = async (...args: string[]): Promise<string> => {
    const gateway = await bootGateway({ env, args });
    await gateway.stop();
    return logOf(gateway);
  };
  const withoutKeys = await logOfStart();
  expect(withoutKeys).toContain("entities are not served: they were protected by keys");
  expect(withoutKeys).not.toMatch(/serving Azure|cannot use the name/);
  await logOfStart("--profile=hip", "--servicebus=0");
  const turnedOff = await logOfStart();
  expect(turnedOff).toContain("cannot use the name of queue 'orders.created'");
  expect(turnedOff).not.toMatch(/serving Azure|not served/);
});

it("gives the profile to the workers of a gateway whose NATS accounts have the documented permissions", async () => {
  const { env } = await DocumentedNats.start();
  await (await bootGateway({ env, args: ["--profile=rabbitmq"] })).stop();
  const gateway = await startGateway({ env, args: ["--workers=2"] });
  expect(logOf(gateway)).toContain("the RabbitMQ profile is on");
  const channel = await channelOf(await login(gateway.port, app));
  expect(await channel.assertQueue("orders.created")).toMatchObject({ queue: "orders.created" });
});

it("replaces the marker file of earlier releases", async () => {
  const dataDir = temporaryFolder("features");
  writeFileSync(join(dataDir, "rabbitmq.profile"), "");
  await (await bootGateway({ dataDir })).stop();
  expect(existsSync(join(dataDir, "rabbitmq.profile"))).toBe(false);
  const channel = await channelOn(await bootGateway({ dataDir }));
  await channel.assertQueue("orders.created");
  // The embedded server accepts this size only if it was started for the profile.
  await publish(channel, "", "orders.created", "x".repeat(12 * 2 ** 20));
  expect(await channel.checkQueue("orders.created")).toMatchObject({ messageCount: 1 });
});
