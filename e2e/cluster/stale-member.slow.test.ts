// Four servers and three replicas. One member loses its two peers, but still reaches the gateway's server, which has no replica.
import { connect } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { channelOn } from "../environments/site.ts";
import { startGateway } from "../harness/gateway.ts";
import { until } from "../harness/patience.ts";
import { drain, publish } from "../security/logins.ts";
import { NatsCluster } from "./servers.ts";

const STREAMS = ["AMQP", "KV_amqp"];
const BINDS = 20;

it("serves while the member that has the bucket's watch is stale", async () => {
  const cluster = await NatsCluster.start({
    size: 4,
    partitionable: true,
    conf: `accounts { $SYS { users: [{ user: sys, password: p }] } }`,
  });
  onTestFinished(() => cluster.stop());
  const outsider = cluster.server("n4");
  const env = { NATS_URL: outsider.url, AMQP_STREAM_REPLICAS: "3" };
  const ask = <T>(verb: string, body?: string) => until(async () => (await cluster.ask<T>(verb, body)) ?? false);
  await (await startGateway({ env })).stop();
  for (const stream of STREAMS) {
    const { config } = await ask<{ config: object }>(`STREAM.INFO.${stream}`);
    await cluster.ask(`STREAM.DELETE.${stream}`);
    await ask(`STREAM.CREATE.${stream}`, JSON.stringify({ ...config, placement: { tags: ["!n4"] } }));
  }
  const gateway = await startGateway({ env });
  onTestFinished(() => gateway.stop());
  const channel = await channelOn(gateway);
  await channel.assertQueue("work");
  await cluster.whole(STREAMS);
  const { consumers } = await ask<{ consumers: { cluster: { leader: string } }[] }>("CONSUMER.LIST.KV_amqp");
  const stale = cluster.server(consumers[0]?.cluster.leader ?? "");
  const current = cluster.servers.find((server) => server !== stale && server !== outsider)?.name;
  for (const [stream, consumer] of [["AMQP"], ["KV_amqp"], ["AMQP", "work"]] as const)
    await cluster.until(`${current} leads`, async () => {
      const { leader } = await (consumer === undefined ? cluster.stream(stream) : cluster.consumer(stream, consumer));
      if (leader !== undefined && leader !== current) await cluster.stepDown(stream, consumer, current);
      return leader === current;
    });
  // The stale member hears no leader of the cluster, and so refuses the requests that reach it.
  const system = await connect({ servers: outsider.url, user: "sys", pass: "p" });
  await cluster.until(`${current} leads the cluster`, async () => {
    if ((await outsider.metaLeader()) === current) return true;
    const placement = JSON.stringify({ placement: { preferred: current } });
    await system.request("$JS.API.META.LEADER.STEPDOWN", placement).catch(() => undefined);
    return false;
  });
  await system.close();
  cluster.isolate(stale, "routes", outsider);

  await channel.assertExchange("x", "direct");
  await until(async () => (await stale.metaLeader()) === undefined);
  for (let key = 0; key < BINDS; key++) await channel.bindQueue("work", "x", `${key}`);
  await publish(channel, "x", `${BINDS - 1}`, "m");
  expect(await drain(channel, "work")).toEqual(["m"]);
});
