// libqpid-proton, unchanged, in C, on queues of AMQP 0-9-1 clients: proton-c/client.c.
import { expect, it } from "vitest";
import { openChannel, openConfirmChannel, queueName, until } from "../../harness/amqplib/session.ts";
import { target } from "../../harness/gateways/target.ts";
import { missing } from "../../harness/script.ts";
import { HEADERS, runProton } from "./proton-c/client.ts";

const reason = missing("libqpid-proton11-dev", HEADERS);
/** As the C client writes and reads them. */
const bodyOf = (number: number, size: number): Buffer => Buffer.from(`${number}`.padStart(8, "0").padEnd(size, "x"));

it.for<[string, number, number]>([
  ["small messages", 3_000, 12],
  ["messages of many frames", 30, 300_000],
])("sends %s to consumers of AMQP 0-9-1, and receives theirs, in order", async ([, count, size], { skip }) => {
  if (reason !== undefined) skip(reason);
  const [{ port }, channel, queue] = [target(), await openConfirmChannel(), queueName()];
  await channel.assertQueue(queue);
  const got = new Map<number, Buffer>(); // by their numbers, in the order of their first arrival
  const consumer = await openChannel();
  const { consumerTag } = await consumer.consume(queue, (message) => {
    if (message === null) return;
    got.set(Number(message.content.toString("latin1", 0, 8)), message.content);
    consumer.ack(message);
  });
  expect(await runProton("send", port, `/queues/${queue}`, { count, size })).toMatchObject({ messages: count });
  await until(() => got.size === count);
  expect([...got.values()].every((body, number) => body.equals(bodyOf(number, size)))).toBe(true);
  await consumer.cancel(consumerTag);

  for (let number = 0; number < count; number++) channel.sendToQueue(queue, bodyOf(number, size));
  await channel.waitForConfirms();
  const received = await runProton("receive", port, `/queues/${queue}`, { count, size });
  expect(received).toMatchObject({ messages: count, misplaced: 0 });
  await until(async () => (await channel.checkQueue(queue)).messageCount === 0);
});
