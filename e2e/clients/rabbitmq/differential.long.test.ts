import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { freePorts } from "../../harness/free-ports.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { managementUrl } from "../../harness/gateways/http.ts";
import { NatsCluster } from "../../harness/nats/cluster.ts";
import { releaseAll } from "../../harness/owned.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { compare, shrink } from "./comparison.ts";
import { programOf } from "./program.ts";
import { missingRabbitMq, startRabbitMqWith } from "./rabbitmq.ts";
import { type Broker, rightsProgramOf } from "./rights.ts";

const SEEDS = Array.from(
  { length: Number(process.env.AMQP_DIFFERENTIAL_SEEDS ?? 6) },
  (_, n) => n + Number(process.env.AMQP_DIFFERENTIAL_SEED ?? 1),
);

const STEPS = 130;

describe.skipIf(missingRabbitMq() !== undefined)("the RabbitMQ profile", () => {
  let cluster: NatsCluster;
  /** RabbitMQ, then the gateways. */
  const brokers: Broker[] = [];

  beforeAll(async () => {
    const [managementPort] = await freePorts(1);
    const plugins = ["rabbitmq_consistent_hash_exchange"];
    const { url } = await startRabbitMqWith("collect_statistics_interval = 500", managementPort, plugins);
    brokers.push({ port: Number(new URL(url).port), management: `http://127.0.0.1:${managementPort}` });
    cluster = await NatsCluster.start();
    const env = { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", AMQP_PROFILE: "rabbitmq" };
    for (let count = 0; count < 2; count++) {
      const gateway = await bootGateway({ env, args: ["--user", "guest:guest", "--management-port", "0"] });
      brokers.push({ port: gateway.port, management: managementUrl(gateway) });
    }
  });
  afterAll(async () => {
    await releaseAll();
    await cluster.stop();
  });

  it.for(SEEDS)("answers as RabbitMQ does, with seed %i", async (seed) => {
    const found = await compare(brokers, programOf(seed, STEPS));
    if (found === undefined) return;
    const { steps, subject, rabbitmq, ours } = await shrink(brokers, found, 2 * PATIENCE);
    expect(ours, `${subject} after\n${steps.map((step) => JSON.stringify(step)).join("\n")}`).toStrictEqual(rabbitmq);
  });

  it.for(SEEDS.filter((seed) => seed % 2 === 1))("grants and refuses as RabbitMQ does, with seed %i", async (seed) => {
    const grants: string[] = [];
    const outcomes = new Set<unknown>();
    for (const [n, { name, run }] of rightsProgramOf(seed, 180).entries()) {
      const [theirs, mine] = await Promise.all([0, 1 + (n % 2)].map((at) => run(brokers[at] as Broker)));
      if (name.includes("permissions/") || name.includes("users/")) grants.push(name);
      expect(mine, [...grants, name].join("\n")).toEqual(theirs);
      outcomes.add(String(theirs).split(" ")[0]);
    }
    expect([...outcomes]).toEqual(expect.arrayContaining(["ok", "configure", "write", "read"]));
  });
});
