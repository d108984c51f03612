// A queue whose consumer has no leader, beside one that is healthy.
import { connect } from "amqplib";
import { afterAll, expect, it } from "vitest";
import { start } from "../harness/gateways/command.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { opsPort, scrape } from "../harness/gateways/ops.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";

afterAll(releaseAll);

it("lists and counts the other queues while one cannot be counted", async () => {
  const cluster = await NatsCluster.start();
  const env = { NATS_URL: cluster.urls };
  const args = ["--stream-replicas", "3", "--ops-port", "0", "--management-port", "0"];
  const gateway = await startGateway({ env, args });
  const connection = await connect(gateway.url);
  const channel = await connection.createConfirmChannel();
  for (const queue of ["healthy", "lost"]) {
    await channel.assertQueue(queue);
    channel.sendToQueue(queue, Buffer.from("m"));
  }
  await channel.waitForConfirms();
  await connection.close();
  const { config } = await until(
    async () => (await cluster.ask<{ config: object }>("CONSUMER.INFO.AMQP.lost")) ?? false,
  );
  const single = { stream_name: "AMQP", config: { ...config, num_replicas: 1 } };
  await cluster.ask("CONSUMER.CREATE.AMQP.lost", JSON.stringify(single));
  const leader = await until(async () => {
    const info = await cluster.ask<{ cluster: { leader?: string; replicas?: unknown } }>("CONSUMER.INFO.AMQP.lost");
    return (info?.cluster.replicas === undefined && info?.cluster.leader) || false;
  });
  await cluster.server(leader).kill("SIGTERM");

  const labels = (queue: string): string => `{vhost="/",queue="${queue}"}`;
  const samples = await until(async () => {
    const all = await scrape(opsPort(gateway), "/per-object");
    const isSettled =
      all.get(`amqp_queue_uncounted${labels("lost")}`) && all.has(`amqp_queue_messages${labels("healthy")}`);
    return isSettled ? all : false;
  });
  expect(samples.get(`amqp_queue_messages_ready${labels("healthy")}`)).toBe(1);
  expect(samples.has(`amqp_queue_messages_ready${labels("lost")}`)).toBe(false);
  const [totals, listed, topology, definitions] = await Promise.all([
    scrape(opsPort(gateway)),
    new Http(managementUrl(gateway)).get("queues?columns=name,messages_ready"),
    start(["topology"], env).end,
    start(["definitions", "export"], env).end,
  ]);
  expect(Object.fromEntries(totals)).toMatchObject({ amqp_queues: 2, amqp_queue_messages: 1, amqp_queue_uncounted: 1 });
  expect(listed).toEqual([
    { name: "healthy", messages_ready: 1 },
    { name: "lost", messages_ready: null },
  ]);
  expect(topology.out).toMatch(/healthy +1 .*\nlost +unknown /);
  expect(JSON.parse(definitions.out).queues).toMatchObject([{ name: "healthy" }, { name: "lost" }]);
  await gateway.stop();
  await cluster.stop();
});
