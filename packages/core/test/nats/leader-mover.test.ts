// The links stay whole here, so that no leader moves by chance.

import { NatsCluster } from "@amqp/harness/nats/cluster.ts";
import { PATIENCE } from "@amqp/harness/patience.ts";
import { clientRequests } from "@amqp/jetstream/internal";
import { forEachConcurrently } from "@amqp/util";
import { expect, it, onTestFinished } from "vitest";
import { LeaderMover } from "../../src/nats/provision/leader-mover.ts";

it("moves the leaders of the streams and of all their consumers to the third server", async () => {
  const cluster = await NatsCluster.start();
  onTestFinished(() => cluster.stop());
  const requests = clientRequests(cluster.connection, { timeout: PATIENCE, firstAttemptMs: 2_000 });
  const streams = ["AMQP", "AMQP_SB"];
  const consumers = streams.flatMap((stream) => Array.from({ length: 6 }, (_, n) => [stream, `q${n}`] as const));
  for (const name of streams) {
    const config = JSON.stringify({ name, num_replicas: 3 });
    await expect.poll(() => cluster.ask(`STREAM.CREATE.${name}`, config)).toBeDefined();
  }
  await forEachConcurrently(consumers, 16, ([stream, name]) =>
    requests.read(`CONSUMER.CREATE.${stream}.${name}`, { stream_name: stream, config: { durable_name: name } }),
  );
  await cluster.moveLeader("n1", "AMQP");
  const mover = new LeaderMover(
    clientRequests(cluster.connection),
    { stream: "AMQP", bucket: "amqp" },
    () => undefined,
  );
  const leaders = async () => {
    mover.moveOff(["n1", "n3"]);
    const groups = [
      ...streams.map((name) => cluster.stream(name)),
      ...consumers.map((each) => cluster.consumer(...each)),
    ];
    return [...new Set((await Promise.all(groups)).map(({ leader }) => leader))];
  };
  await expect.poll(leaders, { interval: 500 }).toEqual(["n2"]);

  // A consumer is moved again after its next election.
  await cluster.moveLeader("n3", "AMQP", "q0");
  await expect.poll(leaders, { interval: 500 }).toEqual(["n2"]);
});
