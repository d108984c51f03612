// The wall clock of a NATS server steps, or differs from the others'. A test cannot set that clock, so it causes what a
// gateway would see. The simulation has the clocks themselves (absence-rules.ts).
import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { jetstreamManager } from "@nats-io/jetstream";
import { headers } from "@nats-io/nats-core";
import { afterEach, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { openChannel } from "../harness/faults/stage.ts";
import { BIN, startGateway } from "../harness/gateways/gateway.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { startNats } from "../harness/nats/server.ts";
import { NatsTap } from "../harness/nats/tap.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { connect, connectionString, entityFile } from "../harness/servicebus/namespace.ts";
import { Fleet, publish, Taker } from "../harness/sites/fleet.ts";

afterEach(releaseAll);

/** Moves the time of JetStream's answers forward. */
function withLaterTime(text: string, byMs: number): string {
  return text.replace(/(?<="ts":")[\d-]{10}T[\d:]{8}/g, (time) =>
    new Date(Date.parse(`${time}Z`) + byMs).toISOString().slice(0, time.length),
  );
}

it.for([
  { vhost: "", env: { AMQP_PROFILE: "hip" } },
  { vhost: "shop", env: { AMQP_PROFILE: "rabbitmq", AMQP_VHOSTS: "shop", AMQP_STREAM_PER_VHOST: "1" } },
])("leases that expire early delete no queue, and a crash does ($env.AMQP_PROFILE)", async ({ vhost, env }) => {
  const fleet = await Fleet.start(2, env);
  const queues = [];
  for (const number of [0, 1]) {
    const channel = await openChannel(`${fleet.gateway(number).url}/${vhost}`);
    for (const kind of ["exclusive", "autoDelete"]) {
      const { queue } = await channel.assertQueue(`${kind}${number}`, { [kind]: true });
      queues.push({ channel, queue, taker: await Taker.on(channel, queue) });
    }
  }
  const nats = await fleet.nats.connect();
  const { streams } = await jetstreamManager(nats);
  const expired = headers();
  expired.set("KV-Operation", "PURGE");
  for (const step of ["first", "second"]) {
    const { subjects = {} } = (await streams.info("KV_amqp", { subjects_filter: ">" })).state;
    const leases = Object.keys(subjects).filter((subject) => /\.(r\.[^.]+|leader)$/.test(subject));
    for (const key of leases) nats.publish(key, "", { headers: expired });
    await sleep(2_000);
    for (const { channel, queue, taker } of queues) {
      expect(await publish(channel, "", queue, step), queue).toBe(true);
      await expect.poll(() => taker.texts).toContain(step);
    }
  }
  await fleet.gateway(0).crash();
  const survivor = await openChannel(`${fleet.gateway(1).url}/${vhost}`);
  const names = queues.map(({ queue }) => queue);
  const routes = () => Promise.all(names.map((queue) => publish(survivor, "", queue, queue)));
  await expect.poll(routes, { interval: 500 }).toEqual([false, false, true, true]);
});

it("a gateway starts after a crash although NATS keeps the former leases for hours", async () => {
  const tap = await NatsTap.start((await startNats()).port);
  tap.intercept = ({ command }, send) => {
    send(command.replace(/(?<=Nats-TTL: ?\d+)s/, "h"));
    return true;
  };
  tap.rewriteAnswers = (text) => text.replace(/(?<=Nats-TTL: ?\d+)h/g, "s");
  const env = { NATS_URL: tap.url };
  const crashing = await startGateway({ env });
  const channel = await openChannel(crashing.url);
  await channel.assertQueue("work");
  await publish(channel, "", "work", "kept");
  await crashing.crash();
  expect(await drain(await openChannel((await startGateway({ env })).url), "work")).toEqual(["kept"]);
});

it("a fast server that leads only the bucket expires no message, and raises a warning", async () => {
  const cluster = await NatsCluster.start();
  const [slow = "", fast = ""] = cluster.servers.map(({ name }) => name);
  const tap = await NatsTap.start(cluster.server(slow).port);
  const gateway = await startGateway({ env: { NATS_URL: tap.url, AMQP_STREAM_REPLICAS: "3" } });
  await cluster.moveLeader(slow, "AMQP");
  await cluster.moveLeader(fast, "KV_amqp");
  const channel = await openChannel(gateway.url);
  await channel.assertQueue("work", { messageTtl: 120_000 });
  const taker = await Taker.on(channel, "work");
  tap.rewriteAnswers = (text) =>
    text.replace(/^.*$/gm, (line) => (line.includes(`"leader":"${fast}"`) ? withLaterTime(line, 180_000) : line));
  const texts = Array.from({ length: 20 }, (_, index) => `${index}`);
  for (const text of texts) {
    // A negative answer makes the gateway ask the bucket's leader.
    await publish(channel, "", "missing", "unroutable");
    await publish(channel, "", "work", text);
  }
  await expect.poll(() => taker.texts).toEqual(texts);
  const status = (): Promise<string> =>
    promisify(execFile)(process.execPath, [BIN, "status", "--nats-url", cluster.urls]).then(
      ({ stdout }) => stdout,
      ({ stdout }) => stdout,
    );
  await expect
    .poll(status, { interval: 1_000 })
    .toMatch(`the clock of NATS server ${fast} is more than 5 seconds ahead`);
});

it("an outage of six minutes is no idle time for AutoDeleteOnIdle", async () => {
  const outageMs = 360_000;
  // The signal lets the outage's time pass, and the sweep of each minute runs five times a second.
  const hurry = `const now = performance.now.bind(performance), { setTimeout } = globalThis;
    process.on("SIGUSR2", () => { performance.now = () => now() + ${outageMs}; });
    globalThis.setTimeout = (run, ms, ...rest) => setTimeout(run, ms === 60000 ? 200 : ms, ...rest);`;
  const tap = await NatsTap.start((await startNats()).port);
  const Properties = { AutoDeleteOnIdle: "PT5M" };
  const entities = entityFile(
    [{ Name: "jobs", Properties }],
    [{ Name: "events", Subscriptions: [{ Name: "audit", Properties }] }],
  );
  const gateway = await startGateway({
    program: [process.execPath, "--import", `data:text/javascript,${encodeURIComponent(hurry)}`, BIN],
    env: { NATS_URL: tap.url, AMQP_NATS_TIMEOUT: "5", AMQP_SERVICEBUS_CONFIG: entities },
  });
  const hasLogged = (text: string) => () => gateway.lines.some(({ msg }) => msg.includes(text));
  const before = connect(connectionString(gateway.port));
  for (const entity of ["jobs", "events"]) await before.createSender(entity).sendMessages({ body: "kept" });
  await before.close();
  await sleep(1_000);
  tap.cut();
  await until(hasLogged("closing the connections"));
  process.kill(gateway.pid, "SIGUSR2");
  tap.rewriteAnswers = (text) => withLaterTime(text, outageMs);
  tap.release();
  await until(hasLogged("has a lease again"));
  await sleep(3_000);
  const after = connect(connectionString(gateway.port));
  for (const receiver of [after.createReceiver("jobs"), after.createReceiver("events", "audit")])
    expect(await receiver.peekMessages(2)).toMatchObject([{ body: "kept" }]);
  await after.close();
});

it("a delayed message that NATS released before its clock went back holds up no other", async () => {
  const tap = await NatsTap.start((await startNats()).port);
  const gateway = await startGateway({ env: { NATS_URL: tap.url, AMQP_PROFILE: "rabbitmq" } });
  const channel = await openChannel(gateway.url);
  await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
  await channel.assertQueue("work");
  await channel.bindQueue("work", "later", "");
  const taker = await Taker.on(channel, "work");
  for (const delayMs of [3_000, 4_000])
    channel.publish("later", "", Buffer.from(`${delayMs}`), { headers: { "x-delay": delayMs } });
  await channel.waitForConfirms();
  tap.rewriteAnswers = (text) => withLaterTime(text, -3_600_000);
  await expect.poll(() => taker.texts).toEqual(["3000", "4000"]);
});

it("a waiting consumer gets messages with a time to live of 0 after the clock went back", async () => {
  const tap = await NatsTap.start((await startNats()).port);
  const gateway = await startGateway({ env: { NATS_URL: tap.url, AMQP_PROFILE: "rabbitmq" } });
  const channel = await openChannel(gateway.url);
  await channel.assertQueue("work", { messageTtl: 0 });
  const taker = await Taker.on(channel, "work");
  await channel.checkQueue("work");
  // A delivery's reply subject has its timestamp in nanoseconds.
  tap.rewriteAnswers = (text) =>
    withLaterTime(text, -3_600_000).replace(
      /(?<=\$JS\.ACK\.\S+\.)\d{10}(?=\d{9}\.)/g,
      (seconds) => `${Number(seconds) - 3_600}`,
    );
  for (const text of ["first", "second"]) await publish(channel, "", "work", text);
  await expect.poll(() => taker.texts).toEqual(["first", "second"]);
});
