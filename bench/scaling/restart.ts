// The longest pause of each client while a NATS server restarts: node bench/scaling/restart.ts [ROUNDS] [SIGNAL]
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { SteadyClients, startGateways } from "../../e2e/cluster/steady-clients.ts";
import { NatsCluster } from "../../e2e/harness/nats/cluster.ts";
import { releaseAll } from "../../e2e/harness/owned.ts";
import { until } from "../../e2e/harness/patience.ts";

const [rounds = "3", signal = "SIGUSR2"] = process.argv.slice(2);
const cluster = await NatsCluster.start();
const gateways = await startGateways(cluster.urls);
const clients = new SteadyClients();
try {
  await clients.start(...gateways);
  await sleep(2_000);
  for (const server of Array.from({ length: Number(rounds) }, () => cluster.servers).flat()) {
    for (const flow of clients.flows.values()) flow.longestPauseMs = 0;
    await server.kill(signal as NodeJS.Signals);
    await server.start();
    await cluster.healthy();
    await sleep(2_000);
    await until(clients.mark());
    console.log(
      server.name,
      [...clients.flows].map(([queue, flow]) => `${queue} ${Math.round(flow.longestPauseMs)} ms`).join(", "),
    );
  }
  await clients.finish();
  for (const [queue, { received }] of clients.flows)
    if (received.some((number, index) => number !== index)) clients.errors.push(`${queue} has a gap or a duplicate`);
  if (clients.errors.length > 0) throw new Error(clients.errors.join("\n"));
} finally {
  await clients.close();
  for (const gateway of gateways) await gateway.stop();
  await cluster.stop();
  await releaseAll();
}
