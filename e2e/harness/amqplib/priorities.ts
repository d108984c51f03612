// Messages whose bodies state their priorities.
import type { ConfirmChannel, Message } from "amqplib";
import { drain } from "./drain.ts";

/** Each word is a body. A leading number is its priority. */
export async function publish(channel: ConfirmChannel, key: string, words: string, exchange = ""): Promise<void> {
  for (const word of words.split(" "))
    channel.publish(exchange, key, Buffer.from(word), /^\d/.test(word) ? { priority: priorityOf(word) } : {});
  await channel.waitForConfirms();
}

const priorityOf = (word: string) => Number.parseInt(word, 10);
export const byPriority = (words: readonly string[]) => words.toSorted((a, b) => priorityOf(b) - priorityOf(a));
export const drained = async (channel: ConfirmChannel, queue: string) => (await drain(channel, queue)).join(" ");
export const texts = (messages: readonly Message[]) => messages.map(({ content }) => `${content}`).join(" ");
export const mixed = (count: number) => Array.from({ length: count }, (_, n) => `${(n * 7) % 10}/${n}`);

export async function consume(channel: ConfirmChannel, queue: string, prefetch: number, acknowledges = true) {
  const received: Message[] = [];
  await channel.prefetch(prefetch);
  await channel.consume(queue, (message) => {
    if (message === null) return;
    received.push(message);
    if (acknowledges) channel.ack(message);
  });
  return received;
}
