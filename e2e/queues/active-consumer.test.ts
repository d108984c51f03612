// Which consumer gets a message: priorities, and queues with a single active consumer.
import { describe, expect, it } from "vitest";
import { channelRefusal, refusalOf } from "../harness/amqplib/refusal.ts";
import {
  connect,
  newQueue,
  openChannel,
  openConfirmChannel,
  pause,
  queueName,
  send,
  until,
} from "../harness/amqplib/session.ts";

describe("a single active consumer", () => {
  const options = { arguments: { "x-single-active-consumer": true } };

  it("gets everything, until it ends and the next one does", async () => {
    const channel = await openConfirmChannel();
    const queue = queueName();
    await channel.assertQueue(queue, options);
    const received: string[] = [];
    const consume = async (name: string) => {
      const connection = await connect();
      const own = await openChannel(connection);
      const { consumerTag } = await own.consume(queue, (message) => {
        if (message === null) return;
        received.push(`${name} ${message.content}`);
        own.ack(message);
      });
      const close = async () => {
        // amqplib drops acknowledgements that it has not written when the connection is closed.
        await own.close();
        await connection.close();
      };
      return { cancel: () => own.cancel(consumerTag), close };
    };
    const [a, b] = [await consume("a"), await consume("b")];
    await consume("c");
    await send(channel, queue, "1", "2", "3");
    await until(() => received.length === 3);
    await a.cancel();
    await send(channel, queue, "4", "5");
    await until(() => received.length === 5);
    await b.close();
    await send(channel, queue, "6");
    await until(() => received.length === 6);
    expect(received).toEqual(["a 1", "a 2", "a 3", "b 4", "b 5", "c 6"]);
  });

  it("cannot be exclusive, which would exclude its successors", async () => {
    const channel = await openChannel();
    const queue = queueName();
    await channel.assertQueue(queue, options);
    const refusal = await refusalOf(channel, () => channel.consume(queue, () => undefined, { exclusive: true }));
    const text = `ACCESS_REFUSED - queue '${queue}' in vhost '/' in exclusive use`;
    expect(refusal).toEqual(channelRefusal(403, text, "basic.consume"));
  });
});

describe("consumer priorities", () => {
  it("must be numbers", async () => {
    const channel = await openChannel();
    const queue = await newQueue(channel);
    const consume = () => channel.consume(queue, () => {}, { arguments: { "x-priority": "10" } });
    const refusal = await refusalOf(channel, consume);
    expect(refusal).toMatchObject({ scope: "channel", code: 406, method: "basic.consume" });
    expect(refusal.text).toContain("'x-priority'");
  });

  it("give messages to the highest that has credit", async () => {
    const channel = await openConfirmChannel();
    const queue = await newQueue(channel);
    const received: string[] = [];
    const unacked: (() => void)[] = [];
    for (const priority of [0, 10, 5]) {
      const own = await openChannel();
      await own.prefetch(1);
      await own.consume(
        queue,
        (message) => {
          if (message === null) return;
          received.push(`${priority}`);
          unacked.push(() => own.ack(message));
        },
        { priority },
      );
    }
    await send(channel, queue, "1");
    await until(() => received.length === 1);
    await send(channel, queue, "2");
    await until(() => received.length === 2);
    await send(channel, queue, "3");
    await until(() => received.length === 3);
    expect(received).toEqual(["10", "5", "0"]);
    for (const ack of unacked) ack();
    await pause();
    await send(channel, queue, "4");
    await until(() => received.length === 4);
    expect(received[3]).toBe("10");
  });
});
