// Client traffic for the scaling benchmark, and for the tests that count the same work.
import { type ConfirmChannel, connect } from "amqplib";

export const EXCHANGE = "amq.topic";
const BODY = Buffer.alloc(100);
const CONFIRM_WINDOW = 2_000;

/** On a connection of its own, which ends with the gateway. */
export async function openChannel(url: string): Promise<ConfirmChannel> {
  const connection = await connect(url, { noDelay: true });
  connection.on("error", () => undefined);
  return (await connection.createConfirmChannel()).on("error", () => undefined);
}

export async function declareBound(channel: ConfirmChannel, queue: string, pattern: string): Promise<void> {
  await channel.assertQueue(queue);
  await channel.bindQueue(queue, EXCHANGE, pattern);
}

export async function publish(channel: ConfirmChannel, count: number, keyOf: (index: number) => string): Promise<void> {
  for (let index = 0; index < count; index++) {
    channel.publish(EXCHANGE, keyOf(index), BODY);
    if ((index + 1) % CONFIRM_WINDOW === 0) await channel.waitForConfirms();
  }
  await channel.waitForConfirms();
}

/**
 * Receives `count` messages and closes the channel. `requeue` takes them without a prefetch limit and acknowledges
 * none.
 */
export async function consume(url: string, queue: string, count: number, outcome: "ack" | "requeue"): Promise<void> {
  const channel = await openChannel(url);
  if (outcome === "ack") await channel.prefetch(1_000);
  let left = count;
  await new Promise<void>((resolve, reject) => {
    channel.on("close", () => reject(new Error(`the channel closed with ${left} messages of ${queue} left`)));
    channel
      .consume(queue, (message) => {
        if (message === null) return;
        if (--left % 100 === 0 && outcome === "ack") channel.ack(message, true);
        if (left === 0) resolve();
      })
      .catch(reject);
  });
  await channel.close();
}

/**
 * Leaves two requeued messages in the queue `errors`, with `unrelated` consumed messages of another queue between them.
 */
export async function peekIntoQuietQueue(url: string, unrelated: number): Promise<void> {
  const channel = await openChannel(url);
  await declareBound(channel, "errors", "error");
  await declareBound(channel, "busy", "busy");
  await publish(channel, 1, () => "error");
  await Promise.all([publish(channel, unrelated, () => "busy"), consume(url, "busy", unrelated, "ack")]);
  await publish(channel, 1, () => "error");
  await consume(url, "errors", 2, "requeue");
}

/** One order in a hundred fails. */
export function orderKey(id: number): string {
  return `order.${id}.${id % 100 === 0 ? "failed" : "ok"}`;
}
