// The image in the place of Microsoft's emulator, started as Testcontainers starts that: with its variables, and
// without a file.
import { join } from "node:path";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { expect, it } from "vitest";
import { bootGateway, refusalToBoot } from "../harness/gateways/booted.ts";
import { type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { temporaryFolder } from "../harness/owned.ts";
import { connect, connectionString, entityFile } from "../harness/servicebus/namespace.ts";
import * as probe from "../security/door-probes.ts";
import { startRemoteHost, whyNoRemoteHost } from "../security/remote-host.ts";

const GUEST = { user: "guest", password: "guest" };

function startImage(env: Readonly<Record<string, string>>): Promise<Gateway> {
  const empty = temporaryFolder("image");
  const paths = { EMULATOR_CONFIG: join(empty, "Config.json"), ETC_RABBITMQ: join(empty, "rabbitmq") };
  return startGateway({
    program: ["sh", join(import.meta.dirname, "../../deploy/docker/entrypoint.sh")],
    env: { ...paths, AMQP_HOST: "0.0.0.0", AMQP_LOGIN_DELAY: "0", ACCEPT_EULA: "Y", SQL_SERVER: "sql", ...env },
  });
}

it("has the emulator's ready line, default entities and HTTP port", async () => {
  const { port, lines, stop } = await startImage({ EMULATOR_HTTP_PORT: "0" });
  const texts = lines.map(({ msg }) => msg);
  expect(texts).toContain("Emulator Service is Successfully Up!");
  expect(texts.join()).toContain("well-known key is accepted from everywhere");
  const http = Number(lines.find(({ msg }) => msg.includes("Service Bus on port"))?.port);
  expect(http).not.toBe(5300);
  const administration = new ServiceBusAdministrationClient(connectionString(http));
  expect(await administration.getQueue("queue.1")).toMatchObject({ maxDeliveryCount: 3 });
  const client = connect(connectionString(port));
  await client.createSender("topic.1").sendMessages({ body: "x", applicationProperties: { prop1: "value1" } });
  const peeked = [1, 2, 3, 4].map((number) =>
    client.createReceiver("topic.1", `subscription.${number}`).peekMessages(1),
  );
  expect((await Promise.all(peeked)).map(({ length }) => length)).toEqual([0, 1, 1, 0]);
  await client.close();
  await stop();
});

it.skipIf(whyNoRemoteHost() !== undefined)("serves only Service Bus to other machines", async () => {
  const { port, stop } = await startImage({ EMULATOR_CONFIG: entityFile([{ Name: "orders" }]) });
  const remote = await startRemoteHost();
  const to = { host: remote.address, port: await remote.relay(port) };
  expect(await probe.serviceBus(to, "SAS_KEY_VALUE")).toBe(true);
  for (const door of [probe.amqp091, probe.amqp10, probe.webSocket091, probe.webSocket10]) {
    expect(await door(to, GUEST), door.name).toBe(false);
    expect(await door(to, { user: "RootManageSharedAccessKey", password: "SAS_KEY_VALUE" }), door.name).toBe(false);
  }
  for (const anonymous of [{ user: "anonymous" }, {}]) expect(await probe.amqp10(to, anonymous)).toBe(false);
  expect(await probe.amqp091({ host: "127.0.0.1", port }, GUEST)).toBe(true);
  await stop();
});

it("needs both variables, and no login", async () => {
  await expect(startImage({ SQL_SERVER: "" })).rejects.toThrow("would serve 0.0.0.0 to anybody");
  const { port, lines } = await bootGateway({ env: { AMQP_SERVICEBUS_EMULATOR: "1", AMQP_USER: "admin:secret" } });
  expect(lines.map(({ msg }) => msg)).toContain("AMQP_SERVICEBUS_EMULATOR has no effect because of AMQP_USER");
  expect(await probe.serviceBus({ host: "127.0.0.1", port }, "SAS_KEY_VALUE")).toBe(false);
  const exposed = { AMQP_SERVICEBUS_EMULATOR: "1", AMQP_MANAGEMENT_HOST: "0.0.0.0", AMQP_MANAGEMENT_PORT: "0" };
  expect(await refusalToBoot({ env: exposed })).toContain("AMQP_MANAGEMENT_HOST would serve 0.0.0.0 to anybody");
});

it("takes Config.json as the value of a variable", async () => {
  const config = (Name: string): Record<string, string> => ({
    AMQP_SERVICEBUS_CONFIG: `// Ours.\n${JSON.stringify({ UserConfig: { Namespaces: [{ Queues: [{ Name }] }] } })}`,
  });
  const { port } = await bootGateway({ env: config("inline") });
  expect(await new ServiceBusAdministrationClient(connectionString(port)).queueExists("inline")).toBe(true);
  expect(await refusalToBoot({ env: config("a b") })).toMatch(/^AMQP_SERVICEBUS_CONFIG: line 2: "a b" is not a valid/);
});

it("accepts that there is no administration port while Service Bus is off", async () => {
  expect((await bootGateway({ args: ["--servicebus-admin-port", "none"] })).port).toBeGreaterThan(0);
});
