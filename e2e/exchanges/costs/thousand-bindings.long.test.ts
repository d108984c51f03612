// A queue with a thousand bindings.
import { expect, it } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { newExchange, newQueue, openChannel, openConfirmChannel } from "../../harness/amqplib/session.ts";

// amqplib sends a channel's next bind when the last one was answered: what comes together comes over channels.
it("1,000 over 20 channels are made within seconds, and all take", async () => {
  const channel = await openConfirmChannel();
  const exchange = await newExchange(channel, "direct");
  const queue = await newQueue(channel);
  const keys = Array.from({ length: 1_000 }, (_, i) => `key-${i}`);
  const channels = await Promise.all(Array.from({ length: 20 }, () => openChannel()));
  await Promise.all(keys.map((key, i) => channels[i % 20]?.bindQueue(queue, exchange, key)));
  for (const key of keys) channel.publish(exchange, key, Buffer.from(key));
  await channel.waitForConfirms();
  expect(await drain(channel, queue)).toEqual(keys);
});
