/**
 * A channel's consumer of direct replies, which need no acknowledgement. Replies that the client does not read in time
 * are dropped.
 *
 * A reply follows the confirms of the channel's earlier publishes. JetStream can deliver a request before the gateway
 * has its confirm, and the RPC client of rabbitmq-client discards a reply that arrives before the confirm.
 */
import type { Delivery } from "@amqp/core/ports";
import { REPLY_TO, type Refusal, refuse, type Subscriber } from "@amqp/core/ports";
import type { Channel } from "./channel.ts";
import { Consumer } from "./consumer.ts";

/** The memory of a waiting reply beside its content. */
const REPLY_OVERHEAD_BYTES = 512;

interface ReplyConsumerOptions {
  readonly noAck: boolean;
  readonly nowait: boolean;
}

export function consumeReplies(channel: Channel, tag: string, options: ReplyConsumerOptions): Refusal | undefined {
  if (!options.noAck) return refuse("reply-consumer", { text: "reply consumer cannot acknowledge" });
  if (channel.replyAddress !== undefined) return refuse("reply-consumer", { text: "reply consumer already set" });
  const consumer = new Consumer(channel, {
    tag,
    queue: REPLY_TO,
    acknowledge: false,
    exclusive: false,
    prefetchCount: 0,
  });
  const waiting = new WaitingReplies(channel, consumer);
  const replies = channel.virtualHost.openReplies(waiting);
  channel.replyAddress = replies.address;
  channel.consumers.set(tag, consumer);
  channel.connection.quota.consuming(1);
  if (!options.nowait) channel.reply("basic.consume-ok", { consumerTag: tag });
  const cancel = async (): Promise<void> => {
    channel.replyAddress = undefined;
    replies.close();
    waiting.sendAll();
  };
  consumer.start({ cancel, fetch: async () => 0 });
  return undefined;
}

class WaitingReplies implements Subscriber {
  readonly #channel: Channel;
  readonly #consumer: Consumer;
  readonly #waiting: Set<Delivery> = new Set<Delivery>();

  constructor(channel: Channel, consumer: Consumer) {
    this.#channel = channel;
    this.#consumer = consumer;
  }

  deliver(reply: Delivery): void {
    const { outbox, confirms } = this.#channel;
    if (outbox.congested) return;
    const confirmed = confirms.selected ? confirms.settled() : undefined;
    this.#waiting.add(reply);
    const hasRoom = outbox.reserve(sizeOf(reply));
    if (confirmed !== undefined && hasRoom) void confirmed.then(() => this.#send(reply));
    else this.sendAll();
  }

  cancelled(): void {}

  sendAll(): void {
    for (const reply of this.#waiting) this.#send(reply);
  }

  #send(reply: Delivery): void {
    if (!this.#waiting.delete(reply)) return;
    this.#channel.outbox.unreserve(sizeOf(reply));
    if (this.#channel.isOpen) this.#consumer.deliver(reply);
  }
}

function sizeOf({ properties, body }: Delivery): number {
  return REPLY_OVERHEAD_BYTES + properties.length + body.length;
}
