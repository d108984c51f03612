// Virtual hosts beside `/`: what is declared in one is not there in another.
import { connect, type Options } from "amqplib";
import { afterEach, expect, it } from "vitest";
import { queueName, until } from "../harness/amqplib/session.ts";
import { isReference } from "../harness/gateways/reference.ts";
import { ownTarget, target } from "../harness/gateways/target.ts";

// A reference broker has none of them.
ownTarget({ AMQP_VHOSTS: "staging, test" });

const open: Awaited<ReturnType<typeof connect>>[] = [];
afterEach(async () => {
  for (const connection of open.splice(0)) await connection.close();
});

async function channelOf(vhost: string) {
  const { host, port } = target();
  const options: Options.Connect = { hostname: host, port, username: "guest", password: "guest", vhost };
  const connection = await connect(options);
  open.push(connection);
  const channel = await connection.createConfirmChannel();
  channel.on("error", () => undefined);
  return channel;
}

it.skipIf(isReference)("are namespaces of their own", async () => {
  const [root, staging, test] = [await channelOf("/"), await channelOf("staging"), await channelOf("test")];
  const queue = queueName();
  for (const channel of [root, staging]) {
    await channel.assertQueue(queue);
    await channel.bindQueue(queue, "amq.fanout", "");
  }
  await expect(test.checkQueue(queue)).rejects.toThrow(`no queue '${queue}' in vhost 'test'`);
  staging.publish("amq.fanout", "k", Buffer.from("staging"));
  root.sendToQueue(queue, Buffer.from("root"));
  for (const channel of [root, staging]) await channel.waitForConfirms();
  for (const [channel, text] of [
    [root, "root"],
    [staging, "staging"],
  ] as const) {
    await until(async () => (await channel.checkQueue(queue)).messageCount === 1);
    const message = await channel.get(queue, { noAck: true });
    expect(message !== false && message.content.toString()).toBe(text);
  }
  await staging.deleteQueue(queue);
  await root.checkQueue(queue);
});

it.skipIf(isReference)("exist only if they are named", async () => {
  await expect(channelOf("production")).rejects.toThrow(/ConnectionClose/);
});
