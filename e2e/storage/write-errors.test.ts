// A write of nats-server fails for a moment, because the test lowers a limit of its process. The server remembers the
// error.
import { execFileSync } from "node:child_process";
import { mkdirSync, rmdirSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { start } from "../harness/gateways/command.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { opsPort, scrape } from "../harness/gateways/ops.ts";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { entityFile } from "../harness/servicebus/entity-file.ts";
import { moveReader, openGateway, startCluster } from "../harness/sites/cluster.ts";

const GUEST = { user: "guest", password: "guest", vhost: "/" };
const LARGE = Buffer.alloc(900_000);

afterEach(releaseAll);

/** Sets a soft limit, which can be raised again. */
function limit(pid: number, resource: "fsize" | "nofile", value: number | "unlimited"): void {
  execFileSync("prlimit", [`--pid=${pid}`, `--${resource}=${value}:`]);
}

/** The exit code of `status`, and the streams that it reports. */
async function status(env: NodeJS.ProcessEnv) {
  const { code, out } = await start(["status"], env).end;
  return {
    code,
    streams:
      out.match(/(?<=^critical +stream-unwritable: stream )\S+(?=.*(file too large|open files))/gm)?.sort() ?? [],
  };
}

it("reports each kind of stream and the bucket of an external server, until that is restarted", async () => {
  const nats = await startNats();
  const env = { NATS_URL: nats.url };
  const serviceBus = { AMQP_SERVICEBUS_CONFIG: entityFile([]), AMQP_SERVICEBUS_ADMIN_PORT: "none" };
  const gateway = await startGateway({
    env: { ...env, ...serviceBus, AMQP_PROFILE: "rabbitmq", AMQP_STREAM_PER_VHOST: "1", AMQP_VHOSTS: "tenant" },
    args: ["--ops-port", "0"],
  });
  await login(gateway.port, { ...GUEST, vhost: "tenant" });
  const channel = await channelOf(await login(gateway.port, GUEST));
  await channel.assertQueue("log", { arguments: { "x-queue-type": "stream" } });
  await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
  channel.publish("later", "", Buffer.from("m"), { headers: { "x-delay": 3_600_000 } });
  await channel.waitForConfirms();
  const client = await nats.connect();
  const listed = (await client.request("$JS.API.STREAM.LIST")).json<{
    streams: { config: { name: string; subjects: [string] } }[];
  }>();
  const configs = listed.streams.map(({ config }) => config).filter(({ name }) => name !== "KV_amqp");
  const streams = configs.map(({ name }) => name).sort();
  expect(streams).toHaveLength(5);

  limit(nats.pid, "fsize", LARGE.length);
  for (const { subjects } of configs) client.publish(subjects[0].replace(">", "x"), LARGE);
  await expect.poll(() => status(env)).toEqual({ code: 2, streams });
  limit(nats.pid, "fsize", "unlimited");
  const metrics = async () => [...(await scrape(opsPort(gateway))).keys()];
  await expect.poll(metrics).toContain('amqp_trouble{kind="stream-unwritable",stream="AMQP"}');
  await expect.poll(async () => (await fetch(`http://127.0.0.1:${opsPort(gateway)}/readyz`)).status).toBe(200);

  limit(nats.pid, "fsize", 1);
  await expect.poll(() => status(env)).toEqual({ code: 2, streams: [...streams, "KV_amqp"] });

  await nats.restart();
  await expect.poll(() => status(env)).toEqual({ code: 0, streams: [] });
});

it("restarts the embedded server once its folder accepts writes, backs off, and keeps the confirmed messages", async () => {
  const { port, lines, dataDir } = await bootGateway();
  const runs = () => lines.filter(({ msg }) => msg.startsWith("embedded nats-server runs"));
  const delays = () => lines.flatMap(({ msg, delay }) => (msg.includes("after a write error") ? [delay] : []));
  const open = async () => channelOf(await login(port, GUEST));
  const channel = await open();
  await channel.assertQueue("work");
  const confirmed: string[] = [];
  const send = (body: string) =>
    new Promise((resolve) =>
      channel.sendToQueue("work", Buffer.from(body), { persistent: true }, (error) =>
        resolve(error ?? confirmed.push(body.trim())),
      ),
    );
  await send("before");

  // The next block of the stream needs another file.
  limit(Number(runs()[0]?.pid), "nofile", 3);
  await Promise.all(Array.from({ length: 12 }, (_, n) => send(`${n}`.padEnd(LARGE.length))));
  await until(() => runs().length === 2);
  await send("between");

  const obstacle = join(dataDir, "write-check");
  mkdirSync(obstacle);
  limit(Number(runs()[1]?.pid), "fsize", LARGE.length);
  const sending = send("held".padEnd(LARGE.length));
  await expect.poll(() => status({ AMQP_DATA_DIR: dataDir })).toEqual({ code: 2, streams: ["AMQP"] });
  expect(runs()).toHaveLength(2);
  rmdirSync(obstacle);
  await Promise.all([sending, until(() => runs().length === 3)]);
  await send("after");

  expect(delays()).toEqual([250, 500]);
  expect(confirmed).toEqual(expect.arrayContaining(["before", "between", "after"]));
  expect((await drain(await open(), "work")).map((body) => body.trim())).toEqual(expect.arrayContaining(confirmed));
});

const PROFILES = ["hip", "rabbitmq"];

it.for(PROFILES)("replaces a stream's leader that cannot flush a confirmed message: %s", async (profile) => {
  const cluster = await startCluster();
  const failing = cluster.server("n1");
  const { gateway, channel } = await openGateway(cluster, { AMQP_PROFILE: profile });
  await channel.assertQueue("work");
  await channel.bindQueue("work", "amq.direct", "key");
  await cluster.moveLeader(failing.name, "AMQP");
  if (profile === "hip") await cluster.moveLeader(failing.name, "AMQP", "work");
  else {
    // The gateway reads the stream only while some queue has a consumer.
    await channel.consume((await channel.assertQueue("idle")).queue, () => undefined);
    await moveReader(cluster, failing);
  }

  // The blocks of the Raft log stay below this size, and the stream's block exceeds it with the last message.
  limit(failing.pid, "fsize", 5.5 * LARGE.length);
  const bodies = [..."abcdef"];
  for (const body of bodies) {
    channel.publish("amq.direct", "key", Buffer.from(body.padEnd(LARGE.length)), { persistent: true });
    await channel.waitForConfirms();
  }
  const end = async (name: string) => (await cluster.server(name).copy("AMQP")).lastSequence;
  await until(async () => (await end("n2")) > (await end("n1")));
  limit(failing.pid, "fsize", "unlimited");

  // The binding must end above the last message.
  await channel.unbindQueue("work", "amq.direct", "key");
  const received: string[] = [];
  await channel.consume("work", (message) => received.push(`${message?.content}`.trim()));
  await expect.poll(() => received).toEqual(bodies);
  expect(gateway.lines.filter(({ msg }) => msg.startsWith("NATS has lost data"))).toEqual([]);
  expect((await cluster.stream("AMQP")).leader).not.toBe(failing.name);
});
