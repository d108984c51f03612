// What a gateway with users says while NATS is down.
import { afterAll, expect, it, onTestFinished } from "vitest";
import { start } from "../harness/gateways/command.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { opsPort, scrape } from "../harness/gateways/ops.ts";
import { NatsCluster, SYSTEM_ACCOUNT } from "../harness/nats/cluster.ts";
import { ownTime } from "../harness/own-time.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { screenshot } from "../management/page/browser.ts";
import { expectAlerts, openOverview, withoutTools } from "./reported.ts";

/** A surviving leader is trusted for 3 s after it has heard from its peers. Two checks of 2 s each may follow. */
const LOST_QUORUM_MS = 8_000;

afterAll(releaseAll);

async function startSite(conf = "") {
  const cluster = await NatsCluster.start({ conf });
  const env = {
    NATS_URL: cluster.urls,
    AMQP_STREAM_REPLICAS: "3",
    AMQP_PROFILE: "rabbitmq",
    AMQP_USER: "admin:secret",
  };
  const gateway = await startGateway({ env, args: ["--ops-port", "0", "--management-port", "0"] });
  onTestFinished(async () => {
    await gateway.kill("SIGKILL");
    await cluster.stop();
  });
  return { cluster, gateway };
}

async function timed<T>(limitMs: number, work: () => Promise<T>): Promise<T> {
  const before = ownTime();
  const result = await work();
  expect(ownTime() - before).toBeLessThan(limitMs);
  return result;
}

it.for(["status", "metrics"])(
  "names the dead servers in its first answer for %s, although its own server still leads every stream",
  async (asked) => {
    const { cluster, gateway } = await startSite(SYSTEM_ACCOUNT);
    const http = new Http(managementUrl(gateway), "admin:secret");
    const read = async () =>
      asked === "status" ? JSON.stringify(await http.get("status")) : [...(await scrape(opsPort(gateway)))].join();
    await read();
    const clients = await Promise.all(cluster.servers.map((server) => server.clients()));
    const survivor = cluster.servers[clients.findIndex((names) => names.join().includes("amqp-gateway"))];
    // Only the leader of the whole cluster lists streams. If it survives too, no answer is late.
    const dead = cluster.servers.filter((server) => server !== survivor);
    await cluster.moveMetaLeader(dead[0]?.name ?? "");
    for (const stream of ["AMQP", "KV_amqp"]) await cluster.moveLeader(survivor?.name ?? "", stream);
    await expect.poll(() => http.get("status")).toEqual({ troubles: [] });

    await Promise.all(dead.map((server) => server.kill()));
    expect(await timed(2_000, read)).toContain("nats-server-down");
  },
);

it.skipIf(withoutTools)(
  "keeps reporting the outage after a reconnect to a server that leads every stream",
  async () => {
    const { cluster, gateway } = await startSite();
    const http = new Http(managementUrl(gateway), "admin:secret");
    await http.get("status");
    await scrape(opsPort(gateway));
    const clients = await Promise.all(cluster.servers.map((server) => server.clients()));
    const survivor = cluster.servers[clients.findIndex((names) => !names.join().includes("amqp-gateway"))];
    for (const stream of ["AMQP", "KV_amqp"]) await cluster.moveLeader(survivor?.name ?? "", stream);
    await expect.poll(() => http.get("status")).toEqual({ troubles: [] });

    await Promise.all(cluster.servers.filter((server) => server !== survivor).map((server) => server.kill()));
    const namesServers = async () => JSON.stringify(await http.get("status")).includes("nats-server-down");
    await timed(LOST_QUORUM_MS, () => until(namesServers));
    await expectAlerts(await scrape(opsPort(gateway)), ["AmqpNatsServerDown", "AmqpGatewayNotReady"]);
    const isUnready = async () => (await fetch(`http://127.0.0.1:${opsPort(gateway)}/readyz`)).status === 503;
    await timed(LOST_QUORUM_MS, () => until(isUnready));
  },
);

it.skipIf(withoutTools)("names the dead servers to known users at once, and changes nothing for them", async () => {
  const { cluster, gateway } = await startSite();
  const as = (login: string): Http => new Http(managementUrl(gateway), login);
  const http = as("admin:secret");
  for (const [name, tags] of [
    ["watcher", "monitoring"],
    ["app", "management"],
    ["gone", "monitoring"],
  ])
    await http.ask("PUT", `users/${name}`, { password: "secret", tags });
  expect(await as("gone:secret").get("status")).toEqual({ troubles: [] });
  await http.ask("DELETE", "users/gone");
  await scrape(opsPort(gateway));

  const dead = cluster.servers.slice(1);
  for (const server of dead) await server.kill("SIGKILL");
  const addresses = dead.map(({ port }) => `127.0.0.1:${port}`);
  const named = expect.arrayContaining(
    addresses.map((server) => expect.objectContaining({ kind: "nats-server-down", labels: { server } })),
  );
  // This user has no session yet.
  let troubles: unknown[] = [];
  const hasTroubles = async (): Promise<boolean> => {
    ({ troubles } = await timed(2_000, () => as("watcher:secret").get("status")));
    return troubles.length > 0;
  };
  await timed(LOST_QUORUM_MS, () => until(hasTroubles));
  expect(troubles).toEqual(named);
  const samples = await timed(2_000, () => scrape(opsPort(gateway)));
  await expectAlerts(samples, ["AmqpNatsServerDown", "AmqpGatewayNotReady"]);
  const { code, out, err } = await timed(5_000, () => start(["status", "--json"], { NATS_URL: cluster.urls }).end);
  expect({ code, err, ...JSON.parse(out) }).toMatchObject({ code: 2, err: "", troubles: named });

  const refused = await Promise.all(
    ["app:secret", "gone:secret", "admin:wrong"].map((login) => as(login).ask("GET", "status")),
  );
  expect(refused.map(({ status }) => status)).toEqual([403, 401, 401]);
  const others = await timed(5_000, () =>
    Promise.all([http.ask("GET", "overview"), http.ask("PUT", "queues/%2F/late", {})]),
  );
  for (const reply of others)
    expect(reply).toMatchObject({ status: 503, body: { reason: expect.stringMatching("is back$") } });

  const page = await openOverview(gateway, "watcher", "secret");
  for (const address of addresses) await page.getByRole("article").getByText(address).waitFor();
  await screenshot(page, "outage");

  await cluster.servers[0]?.kill("SIGKILL");
  await expect
    .poll(async () => (await http.get("status")).troubles)
    .toContainEqual(expect.objectContaining({ text: "NATS is disconnected" }));
  await Promise.all(cluster.servers.map((server) => server.start()));
  // The refused logins remain.
  await page.getByRole("link", { name: "1 warning", exact: true }).waitFor();
  await expect.poll(async () => (await http.ask("GET", "queues")).body).toEqual([]);
});
