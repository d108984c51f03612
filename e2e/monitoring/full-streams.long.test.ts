// Storage troubles outside the shared stream. health.long.test.ts follows a trouble on to its alert and the page.
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { statfsSync } from "node:fs";
import { join } from "node:path";
import type { ConfirmChannel } from "amqplib";
import { afterAll, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { mountDisk, whyNoDisk } from "../harness/faults/power-cut.ts";
import { freePort } from "../harness/free-ports.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { scrape } from "../harness/gateways/ops.ts";
import { app, DocumentedNats, umbrella } from "../harness/nats/documented-nats.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { connect, connectionString } from "../harness/servicebus/namespace.ts";
import { burst, channelOn, GUEST, gateway, MIB } from "../harness/sites/site.ts";

afterAll(releaseAll);

const LIMIT = { AMQP_STREAM_MAX_BYTES: "1000000" };
const BODY = Buffer.alloc(30_000);
const STREAM_QUEUE = { arguments: { "x-queue-type": "stream" } };

type Troubles = readonly { kind: string; account?: string; labels: { stream?: string } }[];

const status = async (env: Record<string, string>): Promise<Troubles> =>
  JSON.parse((await runCommand(["status", "--json"], env)).out).troubles;
const streamsWith = (wanted: string, troubles: Troubles): unknown[] =>
  troubles.flatMap(({ kind, labels }) => (kind === wanted ? labels.stream : [])).sort();
const untilRefused = (send: () => Promise<unknown>): Promise<unknown> =>
  until(() =>
    send().then(
      () => false,
      () => true,
    ),
  );

async function fill(channel: ConfirmChannel, queue: string, options?: object): Promise<void> {
  await channel.assertQueue(queue, options);
  expect(await burst(channel, queue, 40, BODY.length)).toBeLessThan(40);
}

it("names each full stream in status, the metrics and the page's route, until it has room or is deleted", async () => {
  const opsPort = await freePort();
  const booted = await gateway(
    { ...LIMIT, AMQP_PROFILE: "rabbitmq", AMQP_VHOSTS: "shop", AMQP_STREAM_PER_VHOST: "1" },
    { args: ["--ops-port", `${opsPort}`, "--management-port", "0"] },
  );
  const [root, shop] = [
    await channelOn(booted),
    await channelOf(await login(booted.port, { ...GUEST, vhost: "shop" })),
  ];
  expect((await runCommand(["status"], { NATS_URL: booted.natsUrl })).out).toContain("connections: 2");
  await fill(shop, "work");
  await fill(root, "log", STREAM_QUEUE);
  await root.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
  await untilRefused(() => {
    root.publish("later", "", BODY, { headers: { "x-delay": 3_600_000 } });
    return root.waitForConfirms();
  });
  const client = connect(connectionString(booted.port));
  const sender = client.createSender("jobs");
  await untilRefused(() => sender.sendMessages({ body: BODY }));
  await client.close();

  const full = ["AMQP_DELAY", expect.stringMatching(/^AMQP_Q_/), "AMQP_SB", "AMQP_V_shop"];
  const onPage = async (): Promise<Troubles> => (await new Http(managementUrl(booted)).get("status")).troubles;
  const troubles = await status({ NATS_URL: booted.natsUrl });
  expect(streamsWith("storage-full", troubles)).toEqual(full);
  expect(streamsWith("storage-low", troubles)).toEqual(full);
  expect(streamsWith("storage-full", await onPage())).toEqual(full);
  const series = [...(await scrape(opsPort)).keys()];
  expect(series.flatMap((name) => /^amqp_trouble.*storage-full.*stream="(\w+)"/.exec(name)?.[1] ?? []).sort()).toEqual(
    full,
  );

  await shop.purgeQueue("work");
  await root.deleteQueue("log");
  await expect.poll(async () => streamsWith("storage-full", await onPage())).toEqual(["AMQP_DELAY", "AMQP_SB"]);
});

it("fails RabbitMQ's alarm checks while the stream is full, but not the checks that keep consumers away", async () => {
  const AMQP_OPS_PORT = `${await freePort()}`;
  const booted = await gateway(LIMIT, { args: ["--ops-port", AMQP_OPS_PORT, "--management-port", "0"] });
  const http = new Http(managementUrl(booted));
  const ctl = join(import.meta.dirname, "../../deploy/docker/bin/rabbitmqctl");
  const ask = async (check: string, command: string) => [
    (await http.ask("GET", `health/checks/${check}`)).status,
    (await once(spawn(ctl, [command], { env: { ...process.env, AMQP_OPS_PORT }, stdio: "ignore" }), "exit"))[0],
  ];
  const channel = await channelOn(booted);
  await fill(channel, "work");
  expect(await ask("alarms", "check_alarms")).toEqual([503, 69]);
  expect(
    (await scrape(Number(AMQP_OPS_PORT), "?prefix=rabbitmq")).get("rabbitmq_alarms_free_disk_space_watermark"),
  ).toBe(1);
  expect(await ask("local-alarms", "check_local_alarms")).toEqual([200, 0]);
  await channel.purgeQueue("work");
  await expect.poll(() => ask("alarms", "check_alarms")).toEqual([200, 0]);
});

it("blames no queue for a full stream because it has the oldest message, and the remedy works beside that queue", async () => {
  const booted = await gateway(LIMIT, { args: ["--management-port", "0"] });
  const http = new Http(managementUrl(booted));
  const channel = await channelOn(booted);
  await channel.assertQueue("innocent");
  await publish(channel, "", "innocent", "kept");
  await fill(channel, "culprit");
  const ofStorage = async (): Promise<Troubles> =>
    ((await http.get("status")).troubles as Troubles).filter(({ kind }) => /^(storage|publishers)-/.test(kind));
  const advice = await until(async () => {
    await burst(channel, "culprit", 1, BODY.length);
    const troubles = await ofStorage();
    return troubles.some(({ kind }) => kind === "publishers-blocked") && JSON.stringify(troubles);
  });
  expect(advice).not.toMatch(/innocent|purge/);
  await drain(channel, "culprit");
  await expect.poll(ofStorage).toEqual([]);
  expect(await drain(channel, "innocent")).toEqual(["kept"]);
});

it("reports a full stream only in its own NATS account", async () => {
  const { env } = await DocumentedNats.start();
  const { port, stop, lines } = await bootGateway({ env: { ...env, ...LIMIT, AMQP_MANAGEMENT_PORT: "0" } });
  await fill(await channelOf(await login(port, app)), "work");
  expect((await status(env)).filter(({ kind }) => kind === "storage-full")).toMatchObject([
    { account: "ACME", labels: { stream: "AMQP" } },
  ]);
  const alarms = [app, umbrella].map(({ user, password }) =>
    new Http(managementUrl({ lines }), `${user}:${password}`).ask("GET", "health/checks/alarms"),
  );
  expect(await Promise.all(alarms)).toMatchObject([{ status: 503 }, { status: 200 }]);
  await stop();
});

it("reports a disk that another program fills, even when NATS does not answer", async ({ skip }) => {
  const reason = await whyNoDisk();
  if (reason !== undefined) skip(reason);
  const { path: dataDir } = await mountDisk();
  const { bavail, bsize } = statfsSync(dataDir);
  expect(spawnSync("fallocate", ["-l", `${bavail * bsize - 24 * MIB}`, join(dataDir, "../other")]).status).toBe(0);
  const { natsUrl, stop } = await bootGateway({ dataDir });
  const [full, low] = ["storage-full", "storage-low"].map((kind) =>
    expect.objectContaining({ kind, labels: { limit: "disk" } }),
  );
  expect(await status({ NATS_URL: natsUrl })).toEqual(expect.arrayContaining([full, low]));
  await stop();
  expect(await status({ AMQP_DATA_DIR: dataDir, AMQP_NATS_PORT: new URL(natsUrl).port })).toContainEqual(full);
});
