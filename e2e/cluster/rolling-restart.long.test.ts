// Each of three NATS servers stops in turn, under clients of two gateways.
import { afterAll, expect, it, onTestFinished } from "vitest";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { SteadyClients, startGateways } from "./steady-clients.ts";

afterAll(releaseAll);

it.for([
  ["lame duck mode", "SIGUSR2"],
  ["a crash", "SIGKILL"],
] as const)("clients do not notice %s", async ([, signal]) => {
  const cluster = await NatsCluster.start();
  const gateways = await startGateways(cluster.urls);
  const clients = new SteadyClients();
  onTestFinished(async () => {
    await clients.close();
    for (const gateway of gateways) await gateway.stop();
    await cluster.stop();
  });
  await clients.start(...gateways);

  for (const server of cluster.servers) {
    await cluster.healthy();
    await until(clients.mark());
    await server.kill(signal);
    await until(clients.mark());
    await server.start();
  }
  await cluster.healthy();
  await clients.finish();

  expect(clients.errors).toEqual([]);
  for (const [queue, { source, received }] of clients.flows)
    expect(received, queue).toEqual(Array.from({ length: source.sent }, (_, index) => index));
});
