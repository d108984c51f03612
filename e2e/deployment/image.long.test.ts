// The image on podman, as the tools of test suites start it: with their variables, files and readiness checks, on
// random ports, and with clients outside the container. One file has all of these tests, because the build is
// expensive.
import { chmodSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createSecureContext } from "node:tls";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { connect as connectAmqp } from "amqplib";
import { afterEach, beforeAll, describe, expect, it } from "vitest";
import { productionPackages } from "../../scripts/test/production-packages.ts";
import { GO_BUILD_TIMEOUT_MS } from "../clients/go/go.ts";
import { folderWith, missingRecipeLibraries, RECIPES } from "../clients/recipes/recipes.ts";
import { buildImage, buildRabbitMqTag, IMAGE } from "../harness/containers/image.ts";
import { type Container, type ContainerOptions, Podman, whyNoPodman } from "../harness/containers/podman.ts";
import { endTest, temporaryFolder } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { connect, connectionString, entityFile, receiveOne } from "../harness/servicebus/namespace.ts";
import * as probe from "../security/door-probes.ts";
import { compose } from "./tools.ts";

const RABBITMQ_READY = "Server startup complete";
const EMULATOR_READY = "Emulator Service is Successfully Up!";
const CONFIG_JSON = "/ServiceBus_Emulator/ConfigFiles/Config.json";
const RABBITMQ_VOLUME = "/var/lib/rabbitmq";
const HEALTH_CHECK_INTERVAL_MS = 1_000;
const GUEST = { user: "guest", password: "guest" };

const at = (port: number): probe.Endpoint => ({ host: "127.0.0.1", port });

async function untilHealthy(port: number): Promise<void> {
  await until(async () => (await probe.http(at(port), "GET /health").catch(() => undefined))?.status === 200);
}

async function expectDelivery(connection: string, queue: string): Promise<void> {
  const client = connect(connection);
  await client.createSender(queue).sendMessages({ body: "hello" });
  expect((await receiveOne(client.createReceiver(queue))).body).toBe("hello");
}

describe.skipIf(whyNoPodman())("the image", () => {
  let podman: Podman;
  const run = (options: ContainerOptions): Promise<Container> => podman.run(IMAGE, options);

  beforeAll(async () => {
    podman = await Podman.start();
    await buildImage(podman);
  });
  afterEach(async () => {
    await endTest();
    await podman.removeAll();
  });

  it("has only the gateway's production dependencies", async () => {
    const container = await run({ command: ["dev"] });
    const listing = await container.exec("sh", "-c", "cd /opt/amqp/node_modules/.pnpm && printf '%s\\n' *");
    const folders = listing.match(/^\S+?@[^_\s]+/gm) ?? [];
    expect(new Set(folders.map((name) => name.replace("+", "/")))).toEqual(productionPackages());
  });

  describe("in the place of RabbitMQ's", () => {
    it.each([[[]], [["dev"]]])("keeps the contract of Testcontainers, with the command %j", async (command) => {
      const env = { RABBITMQ_DEFAULT_USER: "rabbitmq", RABBITMQ_DEFAULT_PASS: "rabbitmq" };
      const container = await run({ env, command, ports: [5672] });
      await container.logged(RABBITMQ_READY);
      const port = await container.reach(5672);
      const connection = await connectAmqp(`amqp://rabbitmq:rabbitmq@127.0.0.1:${port}/`);
      await (await connection.createChannel()).assertQueue("orders.created");
      await connection.close();
      expect(await probe.amqp091(at(port), GUEST)).toBe(false);
    });

    it("keeps the contract of Aspire, whose volume keeps a message while the password changes", async () => {
      const start = async (password: string) => {
        const env = {
          RABBITMQ_DEFAULT_USER: "guest",
          RABBITMQ_DEFAULT_PASS: password,
          RABBITMQ_NODENAME: "rabbit@localhost",
        };
        const container = await run({ env, ports: [5672, 15672], volumes: [`rabbit-data:${RABBITMQ_VOLUME}`] });
        const url = `amqp://guest:${password}@127.0.0.1:${await container.reach(5672)}`;
        const connection = await until(() => connectAmqp(url).catch(() => false as const));
        return { container, connection, channel: await connection.createConfirmChannel() };
      };
      const first = await start("one");
      await first.channel.assertQueue("orders");
      first.channel.sendToQueue("orders", Buffer.from("kept"), { persistent: true });
      await first.channel.waitForConfirms();
      await first.connection.close();
      expect(await first.container.remove()).toBe(0);
      const { container, connection, channel } = await start("other");
      expect(await channel.get("orders")).toMatchObject({ content: Buffer.from("kept") });
      await connection.close();
      await container.logged(RABBITMQ_READY);
      const page = at(await container.reach(15672));
      expect((await probe.http(page, "GET /api/queues", `Basic ${btoa("guest:other")}`)).text).toContain("orders");
      // The commands find the same data folder.
      expect(await container.exec("amqp-gateway", "check")).toMatch(/^ok +gateways +1 running/m);
    });

    it("runs a start script of RabbitMQ's, as user 1000, with its tools and the health check", async () => {
      const script = "rabbitmq-plugins enable --offline rabbitmq_management rabbitmq_shovel && exec rabbitmq-server";
      const container = await run({ command: ["sh", "-c", script], ports: [5672] });
      await container.logged(RABBITMQ_READY);
      expect(await probe.amqp091(at(await container.reach(5672)), GUEST)).toBe(true);
      expect(await container.exec("sh", "-c", "id -u && rabbitmqctl -s list_users")).toBe(
        "1000\nguest\t[administrator]",
      );
      await expect(container.exec("rabbitmq-plugins", "enable", "rabbitmq_mqtt")).rejects.toThrow("no counterpart");
      await podman.command(["podman", "healthcheck", "run", await podman.command(["podman", "ps", "--quiet"])]);
    });

    it("has a tag that needs no variable, takes over root's folder, and runs under docker-entrypoint.sh", async () => {
      await expect((await run({})).logged(RABBITMQ_READY)).rejects.toThrow("use the image's tag rabbitmq");
      const [tag, folder] = [await buildRabbitMqTag(podman), temporaryFolder("volume")];
      writeFileSync(join(folder, ".erlang.cookie"), "");
      const script =
        "chown rabbitmq:rabbitmq /etc/rabbitmq && exec /usr/local/bin/docker-entrypoint.sh rabbitmq-server";
      for (const [stored, command] of [[], ["sh", "-c", script]].entries()) {
        const volumes = [`${folder}:${RABBITMQ_VOLUME}`];
        const container = await podman.run(tag, { command, volumes, ports: [5672, 15672] });
        await container.logged(RABBITMQ_READY);
        const port = await container.reach(5672);
        expect(await probe.amqp091(at(port), { user: "guest", password: "wrong" })).toBe(false);
        const connection = await connectAmqp(`amqp://guest:guest@127.0.0.1:${port}`);
        const channel = await connection.createConfirmChannel();
        expect(await channel.assertQueue("orders.created")).toMatchObject({ messageCount: stored });
        channel.sendToQueue("orders.created", Buffer.from("kept"), { persistent: true });
        await channel.waitForConfirms();
        await connection.close();
        expect((await probe.http(at(await container.reach(15672)), "GET /")).status).toBe(200);
        expect(await container.exec("sh", "-c", "grep Uid /proc/1/status && rabbitmqctl -s list_users")).toMatch(
          /^Uid:(\t1000){4}\nguest/,
        );
        expect(await container.remove()).toBe(0);
      }
      expect(statSync(join(folder, ".erlang.cookie")).uid).toBe(0);
    });

    it("chooses the volume that will keep the data, or says why there is none", async () => {
      const folder = (mode: number, ...content: string[]): string => {
        const path = temporaryFolder("volume");
        chmodSync(path, mode);
        for (const name of content) mkdirSync(join(path, name), { recursive: true });
        return path;
      };
      const config = (...volumes: string[]): Promise<string> =>
        podman.command([
          ...["podman", "run", "--rm", "--env=RABBITMQ_DEFAULT_USER=app"],
          ...volumes.map((volume) => `--volume=${volume}`),
          ...[IMAGE, "config"],
        ]);
      const [used, ours] = [folder(0o1777, "mnesia"), folder(0o1777, "amqp-gateway/jetstream")];
      chmodSync(join(ours, "amqp-gateway"), 0o777);
      expect(await config(`${used}:${RABBITMQ_VOLUME}`)).toContain(`"${RABBITMQ_VOLUME}/amqp-gateway"`);
      expect(await config(`inner:${RABBITMQ_VOLUME}/mnesia`)).toContain(`"${RABBITMQ_VOLUME}/mnesia/amqp-gateway"`);
      expect(await config(`${folder(0o755)}:${RABBITMQ_VOLUME}`, "own:/data")).toContain('data-dir = "/data"');
      expect(await config(`${ours}:${RABBITMQ_VOLUME}`, "own:/data")).toContain(`"${RABBITMQ_VOLUME}/amqp-gateway"`);
      await expect(config(`${folder(0o755)}:${RABBITMQ_VOLUME}`)).rejects.toThrow("the user 1000 cannot write to");
    });
  });

  describe("in the place of Microsoft's emulator", () => {
    const testcontainers = {
      ACCEPT_EULA: "Y",
      SQL_SERVER: "database-container",
      MSSQL_SA_PASSWORD: "x",
      SQL_WAIT_INTERVAL: "0",
    };

    it.each([
      ["no file", "queue.1", []],
      ["a file", "orders", []],
      ["a file and dev", "orders", ["dev"]],
    ] as const)("keeps the contract of Testcontainers, with %s", async (_, queue, command) => {
      const files = queue === "orders" ? { [CONFIG_JSON]: entityFile([{ Name: queue }]) } : {};
      const container = await run({ env: testcontainers, files, command, ports: [5672, 5300] });
      await container.logged(EMULATOR_READY);
      const [port, http] = [await container.reach(5672), await container.reach(5300)];
      await untilHealthy(http);
      await expectDelivery(connectionString(port, "dummy").replace(";", "/;"), queue);
      expect(await new ServiceBusAdministrationClient(connectionString(http)).queueExists(queue)).toBe(true);
    });

    it("refuses a Config.json that was copied into a folder of that name", async () => {
      const files = { [`${CONFIG_JSON}/Config.json`]: entityFile([{ Name: "orders" }]) };
      const container = await run({ env: testcontainers, files });
      await expect(container.logged(EMULATOR_READY)).rejects.toThrow(`${CONFIG_JSON} is a folder`);
    });

    it("keeps the contracts of Aspire and of Azure Functions", async () => {
      const file = join(temporaryFolder("aspire"), "Config.json");
      const Queues = [{ Name: "orders", Properties: { LockDuration: "PT30.5S" } }];
      const UserConfig = { Namespaces: [{ Name: "bus", Queues, Topics: [] }], Logging: { Type: "File" } };
      writeFileSync(file, JSON.stringify({ UserConfig }), { mode: 0o644 });
      const env = { ACCEPT_EULA: "Y", SQL_SERVER: "bus-mssql:1433", MSSQL_SA_PASSWORD: "x" };
      const container = await run({ env, files: { [CONFIG_JSON]: file }, ports: [5672, 5300] });
      await untilHealthy(await container.reach(5300));
      const connection = `${connectionString(await container.reach(5672))};`;
      await expectDelivery(connection, "orders");
      // The scale monitor of Functions peeks, and reads the counts through the same port.
      expect(await connect(connection).createReceiver("orders").peekMessages(1)).toHaveLength(1);
      const counts = await new ServiceBusAdministrationClient(connection).getQueueRuntimeProperties("orders");
      expect(counts).toMatchObject({ activeMessageCount: 1 });
    });

    it.each([
      ["Testcontainers", () => ({ AMQP_SERVICEBUS_CONFIG: readFileSync(entityFile([{ Name: "orders" }]), "utf8") })],
      ["Aspire", () => ({})],
    ] as const)("works with the variables of a generic container for %s", async (_, more) => {
      const container = await run({ env: { AMQP_SERVICEBUS_EMULATOR: "1", ...more() }, ports: [5672] });
      const port = await container.reach(5672);
      await untilHealthy(port);
      await new ServiceBusAdministrationClient(connectionString(port)).createQueue("invoices");
      await expectDelivery(connectionString(port), "invoices");
      expect((await probe.http(at(port), "DELETE /$messages")).status).toBe(200);
    });
  });

  it("is healthy with a read-only root and any user id, and a second container backs it up", async () => {
    const strict = [
      "--read-only",
      "--read-only-tmpfs=false",
      "--cap-drop=ALL",
      "--security-opt=no-new-privileges",
      "--user=4711:0",
    ];
    const [data, backups, restored] = ["data", "backups", "restored"].map((name) => temporaryFolder(name)) as [
      string,
      string,
      string,
    ];
    for (const folder of [data, backups, restored]) chmodSync(folder, 0o777);
    const start = (folder: string, ...words: string[]): Promise<string> =>
      podman.command([
        "podman",
        "run",
        ...strict,
        `--volume=${folder}:/data`,
        `--volume=${backups}:/backups`,
        ...words,
      ]);
    const id = await start(
      data,
      "--detach",
      "--env=RABBITMQ_DEFAULT_USER=app",
      "--env=RABBITMQ_DEFAULT_PASS=secret",
      IMAGE,
    );
    await until(() =>
      podman.command(["podman", "healthcheck", "run", id]).then(
        () => true,
        () => false,
      ),
    );
    expect(await podman.command(["podman", "exec", id, "rabbitmqctl", "-s", "list_users"])).toMatch(/^app\t/);

    // As in the chart's single pod, the containers share a network and a volume, but not their processes.
    const script = [IMAGE, "/usr/local/bin/node", "/opt/amqp/deploy/docker/backups.mjs"];
    for (const name of ["2020-01-01T000000Z", "monday"]) mkdirSync(join(backups, name));
    await start(data, "--rm", `--network=container:${id}`, ...script, "backup", "/backups", "1");
    const [latest, ...others] = readdirSync(backups).sort();
    expect(others).toEqual(["monday"]);
    for (const _ of ["first start", "restart"])
      await start(restored, "--rm", ...script, "restore", `/backups/${latest}`);
    expect(await start(restored, "--rm", "--env=AMQP_AUTH=users", IMAGE, "config")).toMatch(/^profile = "rabbitmq"/m);
  });

  it("serves everything with dev, and accepts each address that it prints", async () => {
    const container = await run({ command: ["dev"], ports: [5672, 5671, 15672] });
    const log = await container.logged("  Data ");
    for (const text of [RABBITMQ_READY, EMULATOR_READY, "ANY LOGIN IS ACCEPTED"]) expect(log).toContain(text);
    const ports = new Map<string, number>();
    for (const [, port = ""] of log.matchAll(/\/\/127\.0\.0\.1:(\d+)/g))
      if (!ports.has(port)) ports.set(port, await container.reach(Number(port)));
    const mapped = log.replace(/(?<=\/\/127\.0\.0\.1:)\d+/g, (port) => `${ports.get(port)}`);
    const printed = (pattern: RegExp): string => pattern.exec(mapped)?.[0] ?? "";
    const portOf = (pattern: RegExp): number => Number(new URL(printed(pattern)).port);
    const secureContext = createSecureContext({ ca: await (await fetch(printed(/\S+\/ca\.pem/))).text() });
    for (const to of [at(portOf(/amqp:\/\/\S+/)), { ...at(portOf(/amqps:\S+/)), secureContext }])
      for (const door of [probe.amqp091, probe.amqp10]) expect(await door(to, GUEST), door.name).toBe(true);
    await new ServiceBusAdministrationClient(printed(/Endpoint=\S+/)).createQueue("orders");
    await expectDelivery(printed(/Endpoint=\S+/), "orders");
    const page = at(portOf(/(?<=Management page +)http\S+/));
    expect((await probe.http(page, "GET /")).status).toBe(200);
    expect((await probe.http(page, "GET /api/servicebus", `Basic ${btoa("guest:guest")}`)).text).toContain("orders");
  });

  describe.skipIf(missingRecipeLibraries())("runs the manual's recipe", () => {
    it.each(Object.entries(RECIPES))(
      "for %s",
      async (_, recipe) => {
        expect(await recipe(podman)).toMatch(/^hello\nqueue exists: false$/im);
      },
      GO_BUILD_TIMEOUT_MS,
    );

    it("for Compose", async () => {
      const cwd = folderWith("compose.yaml", "Config.json");
      let isWaiting = true;
      const up = podman.command([compose, "--project-name=shop", "up", "--wait"], { cwd }).finally(() => {
        isWaiting = false;
      });
      // Without systemd, podman does not run health checks by itself.
      const checks = until(async () => {
        await podman.command(["podman", "healthcheck", "run", "shop-broker-1"]).catch(() => undefined);
        await sleep(HEALTH_CHECK_INTERVAL_MS);
        return !isWaiting;
      });
      await Promise.all([up, checks]);
      const port = await podman.reach(5672);
      const admin = new ServiceBusAdministrationClient(connectionString(port));
      await admin.createQueue("added");
      await expectDelivery(connectionString(port), "orders");
      expect((await probe.http(at(port), "POST /$reset")).status).toBe(200);
      expect(await admin.queueExists("added")).toBe(false);
      expect(await admin.getQueueRuntimeProperties("orders")).toMatchObject({ totalMessageCount: 0 });
      expect((await probe.http(at(await podman.reach(15672)), "GET /")).status).toBe(200);
    });
  });
});
