// One NATS server of three is cut off, and stays so until both gateways serve all protocols again.
// With AMQP_PARTITION_ROUNDS the test repeats, and prints the pauses for docs/guarantees.md.
import { afterEach, expect, it, onTestFinished } from "vitest";
import { PARTITIONS } from "../cluster/network.ts";
import { NatsCluster } from "../cluster/servers.ts";
import { startGateway } from "../harness/gateway.ts";
import { releaseAll } from "../harness/owned.ts";
import { PATIENCE, until } from "../harness/patience.ts";
import { entityFile } from "../servicebus/entity-file.ts";
import { Pulse } from "./pulse.ts";
import { PROTOCOLS, runScenario } from "./scenario.ts";

const ROUNDS = Number(process.env.AMQP_PARTITION_ROUNDS ?? 0);
/** Leases outlast the start of a partition, so earlier deliveries prove nothing. */
const LEASE_MS = 4_000;

afterEach(releaseAll);

it.for(PARTITIONS)(
  "serves during a partition: %s",
  { timeout: 3 * PATIENCE, repeats: Math.max(0, ROUNDS - 1) },
  async (partition) => {
    const cluster = await NatsCluster.start({ partitionable: true });
    onTestFinished(() => cluster.stop());
    const entities = entityFile([0, 1].map((n) => ({ Name: `servicebus-${n}`, Properties: { LockDuration: "PT5S" } })));
    const env = { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", AMQP_SERVICEBUS_CONFIG: entities };
    const gateways = [await startGateway({ env }), await startGateway({ env })];
    const pulses = await Promise.all(
      gateways.flatMap(({ port }, n) => PROTOCOLS.map((protocol) => Pulse.start(protocol, port, `${protocol}-${n}`))),
    );
    const untilServed = (time: number) =>
      expect
        .poll(() => pulses.filter((pulse) => !Number.isFinite(pulse.servedAfter(time))).map(({ queue }) => queue), {
          timeout: 45_000,
        })
        .toEqual([]);
    let cutAt = 0;
    try {
      await untilServed(0);
      // The worst case: the server with the most connections, which also leads every stream.
      const clients = await Promise.all(cluster.servers.map(async (server) => (await server.clients()).length));
      const victim = cluster.server(`n${clients.indexOf(Math.max(...clients)) + 1}`);
      for (const stream of ["AMQP", "KV_amqp", "AMQP_SB"]) {
        await until(async () => {
          const { leader } = await cluster.stream(stream);
          if (leader !== undefined && leader !== victim.name) await cluster.stepDown(stream, undefined, victim.name);
          return leader === victim.name;
        });
      }
      await untilServed(performance.now());

      cutAt = performance.now();
      cluster.isolate(victim, partition);
      await untilServed(cutAt + LEASE_MS);
      if (ROUNDS > 0) {
        const seconds = (pulse: Pulse) => pulse.longestPauses(cutAt).map((ms) => (ms / 1_000).toFixed(1));
        const pauses = pulses.map((pulse) => `${pulse.queue} ${seconds(pulse).join("/")}`);
        process.stdout.write(`${partition}, seconds without confirm/delivery: ${pauses.join(", ")}\n`);
      }
      await Promise.all(gateways.map(({ port }, n) => runScenario({ port, prefix: `cut-${n}` })));

      cluster.heal();
      await cluster.whole(["AMQP", "KV_amqp", "AMQP_SB"]);
      await untilServed(performance.now());
      for (const pulse of pulses) pulse.stopSending();
      await expect.poll(() => pulses.filter(({ missing }) => missing > 0).map(({ queue }) => queue)).toEqual([]);
      expect(pulses.flatMap(({ disconnects }) => disconnects)).toEqual([]);
    } finally {
      await Promise.allSettled(pulses.map((pulse) => pulse.close()));
    }
  },
);
