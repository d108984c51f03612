// The storage report on a cluster.
import { afterAll, expect, it } from "vitest";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { releaseAll } from "../harness/owned.ts";
import { startSite } from "./incident.ts";

afterAll(releaseAll);

it("lists the deployment's streams with their limits and replicas, and a replica that is lost", async () => {
  const cluster = await NatsCluster.start();
  await cluster.ask("STREAM.CREATE.FOREIGN", JSON.stringify({ name: "FOREIGN", subjects: ["foreign"] }));
  const args = ["--stream-replicas", "3", "--stream-max-bytes", "100MiB"];
  const { http, connection } = await startSite({ env: { NATS_URL: cluster.urls }, args });
  await connection.close();
  const limited = { max_bytes: 100 * 2 ** 20, limited_by: "stream", configured_replicas: 3 };
  expect(await http.get("storage")).toMatchObject([
    { name: "AMQP", ...limited },
    { name: "AMQP_SB", ...limited },
    { name: "KV_amqp" },
  ]);
  const states = async (): Promise<string[]> =>
    (await http.get("storage"))[0].replicas.map(({ state }: { state: string }) => state).sort();
  await expect.poll(states).toEqual(["current", "current", "leader"]);
  const [{ replicas }] = await http.get("storage");
  await cluster.server(replicas[1].server).kill("SIGTERM");
  await expect.poll(states, { interval: 500 }).toEqual(["current", "leader", "offline"]);
  await cluster.stop();
});
