// Consumes a stream queue with amqplib.
import type { Channel, ConsumeMessage } from "amqplib";

export interface StreamRead {
  readonly messages: ConsumeMessage[];
  readonly consumerTag: string;
  isCancelled: boolean;
  /** `<offset>:<body>` of each message. */
  entries(): string[];
}

export async function readStream(
  channel: Channel,
  queue: string,
  offset?: unknown,
  more: object = {},
): Promise<StreamRead> {
  const messages: ConsumeMessage[] = [];
  const entries = (): string[] =>
    messages.map(({ properties, content }) => `${properties.headers?.["x-stream-offset"]}:${content}`);
  const read = { messages, entries, isCancelled: false };
  const received = (message: ConsumeMessage | null): void => {
    if (message === null) read.isCancelled = true;
    else {
      messages.push(message);
      channel.ack(message);
    }
  };
  await channel.prefetch(50);
  const args = { ...(offset !== undefined && { "x-stream-offset": offset }), ...more };
  return Object.assign(read, await channel.consume(queue, received, { arguments: args }));
}
