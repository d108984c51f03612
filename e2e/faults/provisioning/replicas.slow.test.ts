// AMQP_STREAM_REPLICAS raises all streams and their consumers, and lowers none.
import { expect, it, onTestFinished } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { NatsCluster } from "../../harness/nats-cluster.ts";
import { connect, connectionString, startNamespace } from "../../harness/servicebus/namespace.ts";
import { orders } from "./site.ts";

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
