// Runs the same random programs on RabbitMQ and, in turn, on two gateways over three NATS servers, and compares every answer.
// AMQP_DIFFERENTIAL_SEEDS sets the number of programs.
import { type ChannelModel, type ConfirmChannel, connect } from "amqplib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { freePorts } from "../../harness/free-ports.ts";
import { isFullRun } from "../../harness/full-run.ts";
import { startGateway } from "../../harness/gateway.ts";
import { managementUrl } from "../../harness/http.ts";
import { NatsCluster } from "../../harness/nats-cluster.ts";
import { releaseAll } from "../../harness/owned.ts";
import { programOf, type Step } from "./program.ts";
import { missingRabbitMq, startRabbitMq } from "./rabbitmq.ts";
import { type Broker, rightsProgramOf } from "./rights.ts";

const SEEDS = Array.from(
  { length: Number(process.env.AMQP_DIFFERENTIAL_SEEDS ?? (isFullRun ? 6 : 2)) },
  (_, n) => n + 1,
);

/** Resolves to a step's result, or to the reply code that closed its channel. */
function runner(connection: ChannelModel) {
  let channel: ConfirmChannel | undefined;
  let code: unknown;
  return async (step: Step) => {
    channel ??= (await connection.createConfirmChannel()).on("error", (error: { code?: number }) => {
      channel = undefined;
      code = error.code;
    });
    return await step.run(channel).catch((error) => (channel === undefined ? code : Promise.reject(error)));
  };
}

async function collectDeadLetters(connection: ChannelModel, queue: string) {
  const letters: string[] = [];
  const channel = await connection.createChannel();
  await channel.consume(
    queue,
    (letter) => {
      const [death] = letter?.properties.headers?.["x-death"] ?? [];
      letters.push(`${letter?.content} ${death?.queue} ${death?.reason} ${death?.exchange}`);
      letters.sort();
    },
    { noAck: true },
  );
  return letters;
}

describe.skipIf(missingRabbitMq() !== undefined)("the RabbitMQ profile", () => {
  let cluster: NatsCluster;
  let reference: ChannelModel;
  let ours: readonly [ChannelModel, ChannelModel];
  /** RabbitMQ, then the gateways. */
  const brokers: Broker[] = [];

  beforeAll(async () => {
    const [managementPort] = await freePorts(1);
    const url = await startRabbitMq(managementPort);
    brokers.push({ port: Number(new URL(url).port), management: `http://127.0.0.1:${managementPort}` });
    reference = await connect(url, { noDelay: true });
    cluster = await NatsCluster.start();
    const env = { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", AMQP_PROFILE: "rabbitmq" };
    const open = async () => {
      const gateway = await startGateway({ env, args: ["--user", "guest:guest", "--management-port", "0"] });
      brokers.push({ port: gateway.port, management: managementUrl(gateway) });
      return await connect(gateway.url, { noDelay: true });
    };
    ours = [await open(), await open()];
  });
  afterAll(async () => {
    await Promise.allSettled([reference, ...ours].map((connection) => connection.close()));
    await releaseAll();
    await cluster.stop();
  });

  it.for(SEEDS)("answers as RabbitMQ does, with seed %i", async (seed) => {
    const { steps, deadLetters } = programOf(seed, 150);
    const [expected, actual] = [runner(reference), ours.map(runner)];
    for (const [n, step] of steps.entries()) {
      const [theirs, mine] = await Promise.all([expected(step), actual[n % 2]?.(step)]);
      expect(
        mine,
        steps
          .slice(0, n + 1)
          .map(({ name }) => name)
          .join("\n"),
      ).toEqual(theirs);
    }
    const theirs = await collectDeadLetters(reference, deadLetters);
    const mine = await collectDeadLetters(ours[0], deadLetters);
    // Deliveries that were waiting arrive before this answer.
    await (await reference.createChannel()).checkQueue(deadLetters);
    await expect.poll(() => mine).toEqual(theirs);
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
