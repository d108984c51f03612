// Tenants' streams on a cluster: their placement, and the loss of the server that stores one.
import { afterAll, beforeAll, expect, it } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { publish } from "../../harness/amqplib/logins.ts";
import { freePort } from "../../harness/free-ports.ts";
import { type BootedGateway, bootGateway } from "../../harness/gateways/booted.ts";
import { failToStart } from "../../harness/gateways/gateway.ts";
import { NatsCluster } from "../../harness/nats/cluster.ts";
import { until } from "../../harness/patience.ts";
import { connect, connectionString, entityFile } from "../../harness/servicebus/namespace.ts";
import { burst } from "../../harness/sites/site.ts";
import { perVhost, workIn } from "./site.ts";

let cluster: NatsCluster;
beforeAll(async () => {
  cluster = await NatsCluster.start();
});
afterAll(() => cluster.stop());

const single = (server: string): object => ({ replicas: 1, tags: [server] });
const settings = (limits: object, vhosts: string): Record<string, string> => ({
  NATS_URL: cluster.server("n1").url,
  AMQP_STREAM_REPLICAS: "3",
  AMQP_VHOSTS: vhosts,
  AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "jobs" }]),
  ...perVhost(limits),
});

it("serves the other tenants, stays ready and starts while a stream has no leader", async () => {
  const limits = { vhosts: { far: single("n3"), near: single("n1") }, namespaces: { far: single("n3") } };
  const env = settings(limits, "far,near,safe");
  const ops = await freePort();
  const first = await bootGateway({ env, args: ["--ops-port", `${ops}`] });
  const jobs = ({ port }: BootedGateway, key: string) => connect(connectionString(port, undefined, key));
  await publish(await workIn(first, "far"), "", "work", "before");
  await jobs(first, "far").createSender("jobs").sendMessages({ body: "before" });
  expect(
    await Promise.all(["V_far", "V_near", "V_safe", "SB_far"].map((name) => cluster.stream(`AMQP_${name}`))),
  ).toMatchObject([
    { leader: "n3", replicas: 1 },
    { leader: "n1", replicas: 1 },
    { replicas: 3 },
    { leader: "n3", replicas: 1 },
  ]);
  // The test is about a tenant's stream, so the server that goes away leads nothing that all tenants share.
  for (const stream of ["KV_amqp", "AMQP", "AMQP_SB"]) await cluster.moveLeader("n1", stream);
  const near = await workIn(first, "near");
  await cluster.server("n3").kill("SIGTERM");
  expect(await burst(near, "work", 100, 10)).toBe(100);
  await until(async () => (await fetch(`http://127.0.0.1:${ops}/readyz`)).ok);
  expect(await (await fetch(`http://127.0.0.1:${ops}/metrics`)).text()).toContain('stream="AMQP_V_near"');

  const second = await bootGateway({ env });
  expect(await drain(await workIn(second, "near"), "work")).toHaveLength(100);
  await jobs(second, "RootManageSharedAccessKey").createSender("jobs").sendMessages({ body: "other" });
  await cluster.server("n3").start();
  expect(await drain(await until(() => workIn(second, "far").catch(() => false as const)), "work")).toEqual(["before"]);
  const peek = () => jobs(second, "far").createReceiver("jobs").peekMessages(5);
  expect(await until(() => peek().catch(() => false as const))).toMatchObject([{ body: "before" }]);
  await Promise.all([first.stop(), second.stop()]);
});

it("names the tags that no server has", async () => {
  const { lines } = await failToStart({ env: settings({ vhosts: { lost: single("moon") } }, "lost") });
  expect(lines.at(-1)?.msg).toMatch(/stream AMQP_V_lost: .*tags not matched.*moon/);
});
