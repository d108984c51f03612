// AMQP_STREAM_REPLICAS raises all streams and their consumers, and lowers none. Without it, a new broker on a cluster
// gets three replicas, or is refused.
import { expect, it, onTestFinished } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { refusalToBoot } from "../harness/gateways/booted.ts";
import { failToStart } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { connect, connectionString, startNamespace } from "../harness/servicebus/namespace.ts";
import { startCluster } from "../harness/sites/cluster.ts";
import { orders } from "../harness/sites/restricted.ts";

const STREAMS = ["AMQP", "KV_amqp", "AMQP_SB"];

it("keeps three copies of everything after starts with 1, 3 and 1", async () => {
  const cluster = await NatsCluster.start();
  onTestFinished(() => cluster.stop());
  const boot = (AMQP_STREAM_REPLICAS: string) =>
    startNamespace([{ Name: "jobs" }], { env: { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS } });
  const first = await boot("1");
  await orders(first, ["a"]);
  const before = connect(connectionString(first.port));
  await before.createSender("jobs").sendMessages([{ body: 1 }, { body: 2 }]);
  await before.createReceiver("jobs", { receiveMode: "receiveAndDelete" }).receiveMessages(1);
  await before.close();
  await first.stop();
  await (await boot("3")).stop();
  const last = await boot("1");

  await expect
    .poll(() => Promise.all(STREAMS.map(async (name) => (await cluster.stream(name)).replicas)))
    .toEqual([3, 3, 3]);
  for (const stream of ["AMQP", "AMQP_SB"]) {
    const copies = async (): Promise<number[]> => {
      const { consumers = [] } = (await cluster.ask<{ consumers: string[] }>(`CONSUMER.NAMES.${stream}`)) ?? {};
      return [
        ...new Set(await Promise.all(consumers.map(async (name) => (await cluster.consumer(stream, name)).replicas))),
      ];
    };
    await expect.poll(copies).toEqual([3]);
  }
  expect(await drain(await orders(last), "orders")).toEqual(["a"]);
  const after = connect(connectionString(last.port));
  expect(await after.createReceiver("jobs").receiveMessages(1)).toMatchObject([{ body: 2 }]);
  await after.close();
  await last.stop();
});

const SMALL_ACCOUNT = "accounts { A { jetstream { max_file: 25MB }, users: [{ user: a }] } }\nno_auth_user: a";

it.for([
  ["three servers", {}, 3],
  ["two servers", { size: 2 }, 1],
  ["an account without room for three copies of the messages", { conf: SMALL_ACCOUNT }, 1],
] as const)("on %s, a broker has one replica only if the operator chooses that", async ([, options, replicas]) => {
  const cluster = await startCluster(options);
  const env = { NATS_URL: cluster.urls, AMQP_STREAM_MAX_BYTES: "10000000", AMQP_MANAGEMENT_PORT: "0" };
  const isReported = async (more = {}): Promise<boolean> => {
    const gateway = await startNamespace([], { env: { ...env, ...more } });
    const { troubles } = await new Http(managementUrl(gateway)).get("status");
    await gateway.stop();
    return troubles.some(({ kind }: { kind: string }) => kind === "single-copy");
  };
  if (replicas === 1) {
    // The start waits so long for a third server.
    const refusal = await refusalToBoot({ env: { ...env, AMQP_NATS_TIMEOUT: "10" } });
    expect(refusal).toMatch(/cannot store three replicas.*AMQP_STREAM_REPLICAS=1/);
    expect(await cluster.ask("STREAM.NAMES")).toMatchObject({ total: 0 });
    expect(await isReported({ AMQP_STREAM_REPLICAS: "1" })).toBe(false);
  }
  // An existing broker starts without the setting, and reports a single copy.
  expect(await isReported()).toBe(replicas === 1);
  await expect
    .poll(() => Promise.all(STREAMS.map(async (name) => (await cluster.stream(name)).replicas)))
    .toEqual([replicas, replicas, replicas]);
});

it("a first start on two servers does not take its stream for deleted while that waits for placement", async () => {
  const cluster = await NatsCluster.start({ size: 2 });
  onTestFinished(() => cluster.stop());
  const { lines } = await failToStart({ env: { NATS_URL: cluster.urls } });
  expect(JSON.stringify(lines)).toContain("cannot store three replicas");
  expect(JSON.stringify(lines)).not.toContain("was deleted");
});
