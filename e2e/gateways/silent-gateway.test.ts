// Neither a gateway's silence nor its crash is taken for an answer.
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { afterEach, expect, it } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { startNats } from "../harness/nats/server.ts";
import { NatsTap } from "../harness/nats/tap.ts";
import { releaseAll } from "../harness/owned.ts";

afterEach(releaseAll);

async function open(url: string) {
  const env = { AMQP_PROFILE: "rabbitmq", NATS_URL: url, AMQP_STREAM_MAX_BYTES: "4194304" };
  const gateway = await startGateway({ env });
  return { gateway, channel: await channelOf(await login(gateway.port, { user: "guest", password: "guest" })) };
}

it("if-unused waits for a silent gateway that has a stream queue's consumer", async () => {
  const nats = await startNats();
  const tap = await NatsTap.start(Number(new URL(nats.url).port));
  const leader = await open(tap.url);
  const { channel } = await open(nats.url);
  await channel.assertQueue("log", { arguments: { "x-queue-type": "stream" } });
  await channel.prefetch(1);
  await channel.consume("log", () => undefined);
  tap.hold(/^_AMQP/, "consumers");
  const answer = leader.channel.deleteQueue("log", { ifUnused: true }).catch((error: unknown) => error);
  await expect.poll(() => tap.heldCount).toBeGreaterThan(0);
  await sleep(2_500);
  tap.release();
  expect(await answer).toMatchObject({ code: 406 });
});

it("20,000 acknowledgements on a full stream survive the crash of the queue's owner", async () => {
  const nats = await startNats();
  const owner = await open(nats.url);
  const { channel } = await open(nats.url);
  for (const queue of ["jobs", "parked"]) {
    await owner.channel.assertQueue(queue);
    await owner.channel.bindQueue(queue, "amq.fanout", "");
  }
  await owner.channel.prefetch(1);
  await owner.channel.consume("jobs", () => undefined);
  for (let index = 0; index <= 20_000; index++) owner.channel.publish("amq.fanout", "", Buffer.from("m"));
  await owner.channel.waitForConfirms();
  const native = await connect({ servers: nats.url });
  for (const size of [100_000, 2_000, 0])
    while (!(await native.request("amqp._.parked", Buffer.alloc(size))).string().includes("error"));
  await native.close();
  let received = 0;
  await channel.prefetch(200);
  const { consumerTag } = await channel.consume("jobs", (message) => {
    if (message !== null) channel.ack(message);
    received++;
  });
  await expect.poll(() => received).toBe(20_000);
  await channel.cancel(consumerTag);
  await owner.gateway.kill("SIGKILL");
  expect(await channel.checkQueue("jobs")).toMatchObject({ messageCount: 1 });
});
