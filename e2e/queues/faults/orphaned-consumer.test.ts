// A consumer that NATS makes after its queue is gone, as where a request was kept while the servers had no leader.
import { connect } from "amqplib";
import { afterAll, expect, it } from "vitest";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { openNats } from "../../harness/nats/client.ts";
import { releaseAll } from "../../harness/owned.ts";

afterAll(releaseAll);

it("is deleted soon after a gateway began to lead", async () => {
  const gateway = await bootGateway();
  const natsClient = await openNats(gateway.natsUrl);
  const connection = await connect(gateway.url);
  const channel = await connection.createChannel();
  await channel.assertQueue("gone");
  await channel.assertQueue("stays");
  const { config } = await natsClient.manager.consumers.info("AMQP", "gone");
  await channel.deleteQueue("gone");
  await expect.poll(() => natsClient.consumers()).toEqual(["stays"]);
  await natsClient.manager.consumers.add("AMQP", config);
  expect((await natsClient.consumers()).toSorted()).toEqual(["gone", "stays"]);
  await expect.poll(() => natsClient.consumers()).toEqual(["stays"]);
  expect(await channel.checkQueue("stays")).toMatchObject({ messageCount: 0 });
  await connection.close();
  await natsClient.close();
});
