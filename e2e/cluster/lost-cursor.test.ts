// Durable classic queues on three servers, one of which has the cursor of the gateway's reader.
import type { ConfirmChannel, GetMessage } from "amqplib";
import { afterAll, expect, it } from "vitest";
import { drainMessages } from "../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { releaseAll } from "../harness/owned.ts";

const QUEUES = Array.from({ length: 20 }, (_, index) => `q${index}`);

afterAll(releaseAll);

it("conversion, a rolling restart, and a restart of everything repeat nothing", async () => {
  const cluster = await NatsCluster.start({});
  const open = async (more = {}) => {
    const env = { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3", AMQP_PROFILE: "rabbitmq", ...more };
    const gateway = await bootGateway({ env });
    return { gateway, channel: await channelOf(await login(gateway.port, { user: "guest", password: "guest" })) };
  };
  /** Acknowledges the next message behind the first, which stays. */
  const acknowledgeNext = (channel: ConfirmChannel, expected: string) =>
    QUEUES.reduce(async (before, queue) => {
      await before;
      const [held, next] = [await channel.get(queue), await channel.get(queue)] as GetMessage[];
      expect([`${held?.content}`, `${next?.content}`, next?.fields.redelivered], queue).toEqual([
        "held",
        expected,
        false,
      ]);
      channel.ack(next as GetMessage);
      channel.nack(held as GetMessage);
      await channel.checkQueue(queue);
    }, Promise.resolve());

  const first = await open({ AMQP_CLASSIC_QUEUES: "replicated" });
  for (const queue of QUEUES) {
    await first.channel.assertQueue(queue);
    await first.channel.bindQueue(queue, "amq.fanout", "");
  }
  for (const text of ["held", "a", "b", "c", "d", "e"]) await publish(first.channel, "amq.fanout", "", text);
  await acknowledgeNext(first.channel, "a");
  const second = await open();
  await first.gateway.stop();
  const consumers = async () =>
    (await cluster.ask<{ consumers: string[] | null }>("CONSUMER.NAMES.AMQP"))?.consumers?.filter(
      (name) => !name.startsWith("$"),
    ) ?? [];
  await expect.poll(consumers).toEqual([]);

  for (const [index, server] of cluster.servers.slice(0, 2).entries()) {
    await server.kill("SIGUSR2");
    await acknowledgeNext(second.channel, "bc"[index] as string);
    await server.start();
    await cluster.until("the stream is whole", async () => (await cluster.stream("AMQP")).whole);
    await cluster.until("the bucket is whole", async () => (await cluster.stream("KV_amqp")).whole);
  }

  await second.gateway.stop();
  await Promise.all(cluster.servers.map((server) => server.kill("SIGTERM")));
  await Promise.all(cluster.servers.map((server) => server.start()));
  const { channel } = await open();
  for (const queue of QUEUES) {
    const left = (await drainMessages(channel, queue)).map(({ content, fields }) => `${content} ${fields.redelivered}`);
    expect(left, queue).toEqual(["held true", "d false", "e false"]);
  }
});
