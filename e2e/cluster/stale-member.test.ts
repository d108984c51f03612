// Four servers and three replicas. One member loses its two peers, but still reaches the gateway's server, which has no
// replica.
import { connect } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { publish } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { NatsCluster, SYSTEM_ACCOUNT } from "../harness/nats/cluster.ts";
import { NatsTap } from "../harness/nats/tap.ts";
import { until } from "../harness/patience.ts";
import { channelOn, server } from "../harness/sites/site.ts";

const STREAMS = ["AMQP", "KV_amqp"];
const BINDS = 20;
/** Longer than the timeout of a write. */
const ELECTION_MS = 4_000;

it("serves while the member that has the bucket's watch is stale", async () => {
  const cluster = await NatsCluster.start({ size: 4, partitionable: true, conf: SYSTEM_ACCOUNT });
  onTestFinished(() => cluster.stop());
  const outsider = cluster.server("n4");
  const env = { NATS_URL: outsider.url, AMQP_STREAM_REPLICAS: "3" };
  const ask = <T>(verb: string, body?: string) => until(async () => (await cluster.ask<T>(verb, body)) ?? false);
  await (await bootGateway({ env })).stop();
  for (const stream of STREAMS) {
    const { config } = await ask<{ config: object }>(`STREAM.INFO.${stream}`);
    await cluster.ask(`STREAM.DELETE.${stream}`);
    await ask(`STREAM.CREATE.${stream}`, JSON.stringify({ ...config, placement: { tags: ["!n4"] } }));
  }
  const gateway = await bootGateway({ env });
  onTestFinished(() => gateway.stop());
  const channel = await channelOn(gateway);
  await channel.assertQueue("work");
  await cluster.whole(STREAMS);
  const { consumers } = await ask<{ consumers: { cluster: { leader: string } }[] }>("CONSUMER.LIST.KV_amqp");
  const stale = cluster.server(consumers[0]?.cluster.leader ?? "");
  const current = cluster.servers.find((server) => server !== stale && server !== outsider)?.name;
  for (const [stream, consumer] of [["AMQP"], ["KV_amqp"], ["AMQP", "work"]] as const)
    await cluster.moveLeader(current ?? "", stream, consumer);
  // A member that hears no leader of the cluster forces elections of any length. The next test has their effects.
  await cluster.moveMetaLeader(outsider.name);
  cluster.isolate(stale, "routes", outsider);

  await channel.assertExchange("x", "direct");
  for (let key = 0; key < BINDS; key++) await channel.bindQueue("work", "x", `${key}`);
  await publish(channel, "x", `${BINDS - 1}`, "m");
  expect(await drain(channel, "work")).toEqual(["m"]);
});

it("binds during an election, and while a server without a leader refuses each request before the leader answers", async () => {
  const nats = await server("");
  const tap = await NatsTap.start(nats.port);
  const gateway = await bootGateway({ env: { NATS_URL: tap.url } });
  onTestFinished(() => gateway.stop());
  const channel = await channelOn(gateway);
  await channel.assertQueue("work");
  const member = await connect({ servers: nats.url });
  onTestFinished(() => member.close());
  const error = { code: 503, err_code: 10008, description: "JetStream system temporarily unavailable" };
  const electedAt = performance.now() + ELECTION_MS;
  member.subscribe("stale", {
    callback: (_, request) => {
      request.respond(JSON.stringify({ error }));
      if (performance.now() > electedAt)
        member.publish("$JS.API.CONSUMER.CREATE.AMQP.work", request.data, { reply: request.reply ?? "" });
    },
  });
  await member.flush();
  tap.redirect(/CONSUMER\.CREATE\.AMQP\.work$/, "stale");
  await channel.bindQueue("work", "amq.direct", "key");
  await publish(channel, "amq.direct", "key", "m");
  expect(await drain(channel, "work")).toEqual(["m"]);
});
