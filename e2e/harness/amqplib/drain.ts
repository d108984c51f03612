// Empties a queue with basic.get.
import type { Channel, GetMessage } from "amqplib";

/** Gets and acknowledges all ready messages. */
export async function drainMessages(channel: Channel, queue: string): Promise<GetMessage[]> {
  const messages: GetMessage[] = [];
  for (;;) {
    const message = await channel.get(queue, { noAck: true });
    if (message === false) return messages;
    messages.push(message);
  }
}

/** As {@link drainMessages}, and returns their bodies as text. */
export async function drain(channel: Channel, queue: string): Promise<string[]> {
  return (await drainMessages(channel, queue)).map(({ content }) => `${content}`);
}
