// A cluster for one test, with gateways under the RabbitMQ profile and classic queues on each of its servers.
import type { ConfirmChannel } from "amqplib";
import { onTestFinished } from "vitest";
import { channelOf, login } from "../amqplib/logins.ts";
import { bootGateway } from "../gateways/booted.ts";
import { type ClusterOptions, type ClusterServer, NatsCluster } from "../nats/cluster.ts";
import { releaseAll } from "../owned.ts";
import { until } from "../patience.ts";

export async function startCluster(options?: ClusterOptions): Promise<NatsCluster> {
  const cluster = await NatsCluster.start(options);
  onTestFinished(async () => {
    await releaseAll();
    await cluster.stop();
  });
  return cluster;
}

export async function openGateway(cluster: NatsCluster, more: Readonly<Record<string, string>> = {}) {
  const env = { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", AMQP_PROFILE: "rabbitmq", ...more };
  const gateway = await bootGateway({ env });
  const open = async (vhost = "/") => channelOf(await login(gateway.port, { user: "guest", password: "guest", vhost }));
  return { gateway, open, channel: await open() };
}

export async function serverOf(cluster: NatsCluster, consumer: string): Promise<ClusterServer> {
  return cluster.server(await until(async () => (await cluster.consumer("AMQP", consumer)).leader ?? false));
}

/** Binds classic queues to `amq.fanout` until three servers have two each. Resolves to the server of each queue. */
export async function spreadQueues(cluster: NatsCluster, channel: ConfirmChannel): Promise<Map<string, ClusterServer>> {
  const queues = new Map<string, ClusterServer>();
  for (let number = 0; queues.size < 6; number++) {
    const { queue } = await channel.assertQueue(`q${number}`);
    await channel.bindQueue(queue, "amq.fanout", "");
    const server = await serverOf(cluster, queue);
    if ([...queues.values()].filter((each) => each === server).length < 2) queues.set(queue, server);
    else await channel.deleteQueue(queue);
  }
  return queues;
}

/** Deletes the cursor of the gateway's reader until NATS has placed its successor on that server. */
export async function moveReader(cluster: NatsCluster, server: ClusterServer): Promise<void> {
  await until(async () => {
    const names = await cluster.ask<{ consumers: string[] | null }>("CONSUMER.NAMES.AMQP");
    const cursor = names?.consumers?.find((name) => name.startsWith("$cursor-"));
    const leader = cursor && (await cluster.consumer("AMQP", cursor)).leader;
    if (leader && leader !== server.name) await cluster.ask(`CONSUMER.DELETE.AMQP.${cursor}`);
    return leader === server.name;
  });
}
