// A queue stores its dead letters before it ends, also if they are more than it stores at once.
import type { ChannelModel, ConfirmChannel, Options } from "amqplib";
import { expect, it } from "vitest";
import { connect, newQueue, openConfirmChannel, queueName, until } from "../harness/amqplib/session.ts";

const MESSAGES = 3_000;

async function filled(options: Options.AssertQueue) {
  const connection = await connect();
  const [channel, observer] = [await openConfirmChannel(connection), await openConfirmChannel()];
  const dead = await newQueue(observer);
  const declaration = { ...options, deadLetterExchange: "", deadLetterRoutingKey: dead };
  const { queue } = await channel.assertQueue(queueName(), declaration);
  for (let sent = 0; sent < MESSAGES; sent++) channel.sendToQueue(queue, Buffer.alloc(16));
  await channel.waitForConfirms();
  const expectAllArrived = async () => {
    // A declaration waits for an ending queue.
    expect(await observer.assertQueue(queue, declaration)).toMatchObject({ messageCount: 0 });
    expect(await observer.checkQueue(dead)).toMatchObject({ messageCount: MESSAGES });
    await observer.deleteQueue(queue);
  };
  return { connection, channel, queue, expectAllArrived };
}

type End = (parts: { connection: ChannelModel; channel: ConfirmChannel; queue: string }) => Promise<unknown>;

it.for<[string, Options.AssertQueue, End]>([
  [
    "an exclusive queue",
    { exclusive: true },
    ({ channel, connection }) => channel.close().then(() => connection.close()),
  ],
  ["an auto-delete queue", { autoDelete: true }, ({ channel }) => channel.cancel("worker")],
  ["a deleted queue", {}, ({ channel, queue }) => channel.deleteQueue(queue, { ifEmpty: true })],
])("%s turns all its rejected messages into dead letters", async ([, options, end]) => {
  const stage = await filled(options);
  let received = 0;
  await stage.channel.consume(stage.queue, () => received++, { consumerTag: "worker" });
  await until(() => received === MESSAGES);
  stage.channel.nackAll(false);
  await end(stage);
  await stage.expectAllArrived();
});

it("a purge leaves no expired message without its dead letter", async () => {
  const { channel, queue, expectAllArrived } = await filled({ messageTtl: 0 });
  expect(await channel.purgeQueue(queue)).toEqual({ messageCount: 0 });
  await expectAllArrived();
});
