// Consumers in memory that NATS has moved to another server, or whose server is down while no gateway rebuilds them.
import type { ConfirmChannel, GetMessage } from "amqplib";
import { expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { publish } from "../harness/amqplib/logins.ts";
import type { ClusterServer, NatsCluster } from "../harness/nats/cluster.ts";
import { PATIENCE, until } from "../harness/patience.ts";
import { openGateway, serverOf, spreadQueues, startCluster } from "../harness/sites/cluster.ts";

const CONSUMERS = { AMQP_CLASSIC_QUEUES: "consumers" };
const LEFT = ["a", "b", "d"];

/** Acknowledges only the third of four messages in each queue. */
async function settleThird(channel: ConfirmChannel, queues: Iterable<string>): Promise<void> {
  for (const text of "abcd") await publish(channel, "amq.fanout", "", text);
  for (const queue of queues) {
    await channel.get(queue);
    await channel.get(queue);
    channel.ack((await channel.get(queue)) as GetMessage);
    await channel.checkQueue(queue);
  }
}

async function request<T>({ connection }: NatsCluster, verb: string, body: object = {}): Promise<T> {
  const answer = (await connection.request(`$JS.API.${verb}`, JSON.stringify(body), { timeout: PATIENCE })).json<T>();
  expect(answer).not.toHaveProperty("error");
  return answer;
}

it.for(["is stopped", "runs"])("lowering the stream's replicas loses nothing while the gateway %s", async (state) => {
  const cluster = await startCluster();
  const first = await openGateway(cluster, CONSUMERS);
  const queues = await spreadQueues(cluster, first.channel);
  await settleThird(first.channel, queues.keys());
  if (state === "is stopped") await first.gateway.stop();
  const { config } = await request<{ config: object }>(cluster, "STREAM.INFO.AMQP");
  await request(cluster, "STREAM.UPDATE.AMQP", { ...config, num_replicas: 1 });
  for (const [queue, before] of queues) {
    const server = await until(async () => {
      const [stream, consumer] = [await cluster.stream("AMQP"), await cluster.consumer("AMQP", queue)];
      return (
        stream.replicas === 1 &&
        consumer.replicas === 1 &&
        consumer.leader === stream.leader &&
        (stream.leader ?? false)
      );
    });
    if (state === "runs" || server === before.name) continue;
    // Before 2.15, nats-server moves a consumer without its unacknowledged messages. This has that effect on any
    // version.
    const { delivered } = await request<{ delivered: { stream_seq: number } }>(cluster, `CONSUMER.INFO.AMQP.${queue}`);
    for (let sequence = 1; sequence <= delivered.stream_seq; sequence++)
      await cluster.connection.request(`$JS.ACK.AMQP.${queue}.1.${sequence}.3.0.0`, "+ACK", { timeout: PATIENCE });
  }
  await first.gateway.stop();
  const { channel } = await openGateway(cluster, { ...CONSUMERS, AMQP_STREAM_REPLICAS: "1" });
  for (const queue of queues.keys()) expect(await drain(channel, queue), queue).toEqual(LEFT);
});

it("an idle queue outlives a silent server to which an operator has moved its consumer", async () => {
  const cluster = await startCluster();
  const meta = cluster.server(await until(async () => (await cluster.server("n1").metaLeader()) ?? false));
  const { channel } = await openGateway(cluster, { ...CONSUMERS, NATS_URL: meta.url });
  const queues = await spreadQueues(cluster, channel);
  for (const stream of ["AMQP", "KV_amqp"]) await cluster.moveLeader(meta.name, stream);
  await cluster.observeFrom(meta);
  const [queue = ""] = [...queues].find(([, server]) => server === meta) ?? [];
  // The gateway may put it back.
  const target = await until(async () => {
    const { leader, replicas } = await cluster.consumer("AMQP", queue);
    if (replicas !== 1 || leader === undefined) return false;
    if (leader === meta.name)
      await cluster.ask(`CONSUMER.PEER.EVACUATE.AMQP.${queue}`, JSON.stringify({ peer: leader }));
    return leader !== meta.name && cluster.server(leader);
  });
  target.freeze();
  await publish(channel, "", queue, "kept");
  expect(await drain(channel, queue)).toEqual(["kept"]);
  await target.kill();
});

it("the trim passes the checkpoint of a closed virtual host's queue whose server is down, and keeps its messages", async () => {
  const cluster = await startCluster();
  const first = await openGateway(cluster, { ...CONSUMERS, AMQP_VHOSTS: "*" });
  const tenant = await first.open("idle");
  await tenant.assertQueue("q");
  await first.channel.assertQueue("work", { arguments: { "x-queue-type": "quorum" } });
  await publish(first.channel, "", "work", "head");
  await publish(tenant, "", "q", "kept");
  await first.gateway.stop();
  const victim = await serverOf(cluster, "idle@q");
  const other = cluster.servers.find((server) => server !== victim) as ClusterServer;
  await cluster.observeFrom(other);
  const { channel, open } = await openGateway(cluster, { ...CONSUMERS, AMQP_VHOSTS: "*", NATS_URL: other.url });
  await victim.kill("SIGTERM");
  expect(await drain(channel, "work")).toEqual(["head"]);
  await expect
    .poll(async () => (await cluster.ask<{ state: { first_seq: number } }>("STREAM.INFO.AMQP"))?.state.first_seq)
    .toBe(2);
  expect(await drain(await open("idle"), "q")).toEqual(["kept"]);
});
