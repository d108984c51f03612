// Runs the same random programs on RabbitMQ and, in turn, on two gateways over three NATS servers, and compares every answer.
// AMQP_DIFFERENTIAL_SEEDS sets the number of programs.
import { type ChannelModel, type ConfirmChannel, connect } from "amqplib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { NatsCluster } from "../../cluster/servers.ts";
import { startGateway } from "../../harness/gateway.ts";
import { releaseAll } from "../../harness/owned.ts";
import { programOf, type Step } from "./program.ts";
import { missingRabbitMq, startRabbitMq } from "./rabbitmq.ts";

const SEEDS = Array.from({ length: Number(process.env.AMQP_DIFFERENTIAL_SEEDS ?? 6) }, (_, n) => n + 1);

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

  beforeAll(async () => {
    reference = await connect(await startRabbitMq(), { noDelay: true });
    cluster = await NatsCluster.start();
    const env = { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", AMQP_PROFILE: "rabbitmq" };
    const open = async () => await connect((await startGateway({ env })).url, { noDelay: true });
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
});
