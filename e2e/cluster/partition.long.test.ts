// One NATS server of three is cut off, and stays so until both gateways serve all protocols again.
// With AMQP_PARTITION_ROUNDS the test repeats, and prints the pauses.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, it, onTestFinished } from "vitest";
import { PARTITIONS } from "../harness/faults/network.ts";
import { freePort } from "../harness/free-ports.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { PATIENCE, until } from "../harness/patience.ts";
import { entityFile } from "../harness/servicebus/entity-file.ts";
import { Pulse } from "../harness/sites/pulse.ts";
import { PROTOCOLS, runScenario } from "../harness/sites/scenario.ts";

const ROUNDS = Number(process.env.AMQP_PARTITION_ROUNDS ?? 0);
/** Leases outlast the start of a partition, so earlier deliveries prove nothing. */
const LEASE_MS = 4_000;

afterEach(releaseAll);

it.for(PARTITIONS)("serves during a partition: %s", { repeats: Math.max(0, ROUNDS - 1) }, async (partition) => {
  const cluster = await NatsCluster.start({ partitionable: true });
  onTestFinished(() => cluster.stop());
  // A Service Bus message that was on its way through the lost server returns when its lock ends.
  const entities = entityFile([0, 1].map((n) => ({ Name: `servicebus-${n}`, Properties: { LockDuration: "PT5S" } })));
  const env = { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", AMQP_SERVICEBUS_CONFIG: entities };
  const gateways = [await startGateway({ env }), await startGateway({ env })];
  const pulses = await Promise.all(
    gateways.flatMap(({ port }, n) => PROTOCOLS.map((protocol) => Pulse.start(protocol, port, `${protocol}-${n}`))),
  );
  const untilServed = (time: number) =>
    expect
      .poll(() => pulses.filter((pulse) => !Number.isFinite(pulse.servedAfter(time))).map(({ queue }) => queue))
      .toEqual([]);

  try {
    await untilServed(0);
    // The worst case: the server with the most connections, which also leads every stream.
    const clients = await Promise.all(cluster.servers.map(async (server) => (await server.clients()).length));
    const victim = cluster.server(`n${clients.indexOf(Math.max(...clients)) + 1}`);
    for (const stream of ["AMQP", "KV_amqp", "AMQP_SB"]) await cluster.moveLeader(victim.name, stream);
    await untilServed(performance.now());

    const cutAt = performance.now();
    cluster.isolate(victim, partition);
    await untilServed(cutAt + LEASE_MS);
    if (ROUNDS > 0) {
      const seconds = (pulse: Pulse) => pulse.longestPauses(cutAt).map((ms) => (ms / 1_000).toFixed(1));
      const pauses = pulses.map((pulse) => `${pulse.queue} ${seconds(pulse).join("/")}`);
      process.stdout.write(`${partition}, seconds without confirm/delivery: ${pauses.join(", ")}\n`);
    }
    await Promise.all(
      gateways.flatMap(({ port }, n) =>
        PROTOCOLS.map((protocol) => runScenario({ port, prefix: `cut-${n}`, protocols: [protocol] })),
      ),
    );
    for (const pulse of pulses) pulse.stopSending();
    await expect.poll(() => pulses.filter(({ missing }) => missing > 0).map(({ queue }) => queue)).toEqual([]);
    expect(pulses.flatMap(({ disconnects }) => disconnects)).toEqual([]);
  } finally {
    await Promise.allSettled(pulses.map((pulse) => pulse.close()));
  }
});

it("starts, and accepts new NATS logins, during a partition", async () => {
  const logins = ["a", "b", "c", "d", "e", "f"].map((user) => ({ user, password: "p" }));
  const own = { user: "gateway", password: "g" };
  const cluster = await NatsCluster.start({
    partitionable: true,
    conf: `accounts { ACME { jetstream: enabled, users: ${JSON.stringify([own, ...logins])} } }`,
    login: { user: own.user, pass: own.password },
  });
  onTestFinished(() => cluster.stop());
  const accounts = join(temporaryFolder("accounts"), "accounts.json");
  writeFileSync(accounts, JSON.stringify({ ACME: own }));
  const env = { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", AMQP_AUTH: "nats", AMQP_NATS_ACCOUNTS: accounts };
  await (await startGateway({ env })).stop();
  cluster.isolate(cluster.server("n1"), "routes");
  const { port } = await startGateway({ env });
  await Promise.all(
    logins.map((admin) => runScenario({ port, prefix: admin.user, protocols: ["amqp091"], logins: { admin } })),
  );
});

it("is not ready while only the Service Bus stream is unavailable", async () => {
  const cluster = await NatsCluster.start();
  onTestFinished(() => cluster.stop());
  const ops = await freePort();
  const env = { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", AMQP_SERVICEBUS_CONFIG: entityFile([]) };
  await startGateway({ env, args: ["--ops-port", `${ops}`] });
  const readiness = async () => await (await fetch(`http://127.0.0.1:${ops}/readyz`)).text();
  const { config } = await until(async () => (await cluster.ask<{ config: object }>("STREAM.INFO.AMQP_SB")) ?? false);
  const update = JSON.stringify({ ...config, num_replicas: 1 });
  await cluster.connection.request("$JS.API.STREAM.UPDATE.AMQP_SB", update, { timeout: PATIENCE });
  const leader = await until(async () => {
    const group = await cluster.stream("AMQP_SB");
    return group.replicas === 1 && (group.leader ?? false);
  });
  await cluster.server(leader).kill("SIGTERM");
  await expect.poll(readiness).toMatch(/^the stream AMQP_SB cannot be read.*\n$/);
  await cluster.server(leader).start();
  await expect.poll(readiness).toBe("ready\n");
});
