// A backlog that was published while its queue's bindings kept changing.
import { expect, it, onTestFinished } from "vitest";
import { openChannel } from "../../harness/faults/stage.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { openNats } from "../../harness/nats/client.ts";

it.for(["%2F", "shop"])("is counted exactly, without a temporary consumer for each change: %s", async (vhost) => {
  const gateway = await bootGateway({ env: { AMQP_VHOSTS: "shop" } });
  const natsClient = await openNats(gateway.natsUrl);
  onTestFinished(() => natsClient.close().finally(() => gateway.stop()));
  const channel = await openChannel(`${gateway.url}/${vhost}`);
  const publish = async (key: string) => {
    channel.publish("amq.topic", key, Buffer.from("x"));
    await channel.waitForConfirms();
  };
  await channel.assertQueue("work");
  await channel.assertQueue("all");
  await channel.bindQueue("all", "amq.topic", "#");
  await channel.bindQueue("work", "amq.topic", "*.0");
  for (let change = 0; change < 40; change++) {
    const key = `key.${change % 4}`;
    await channel.bindQueue("work", "amq.topic", key);
    await publish(key);
    await channel.unbindQueue("work", "amq.topic", key);
    await publish(key);
  }

  const created = natsClient.nats.subscribe("$JS.API.CONSUMER.CREATE.AMQP.>", { callback: () => undefined });
  await natsClient.nats.flush();
  expect((await channel.checkQueue("work")).messageCount).toBe(50);
  await natsClient.nats.flush();
  expect(created.getReceived()).toBeLessThan(20);
  for (let taken = 0; taken < 5; taken++) await channel.get("work", { noAck: true });
  await publish("key.0");
  expect((await channel.checkQueue("work")).messageCount).toBe(46);
  expect((await channel.purgeQueue("work")).messageCount).toBe(46);
});
