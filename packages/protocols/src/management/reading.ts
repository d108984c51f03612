/** Reads the messages of queues for a `Management`, whose methods describe the three ways. */

import {
  type Client,
  Credit,
  type Delivery,
  isRefusal,
  type Published,
  type Refusal,
  refuse,
  type Subscriber,
  type VirtualHost,
} from "@amqp/core/ports";
import { toWord } from "@amqp/translator";
import { contentOf } from "../message/content.ts";
import type { JsonObject } from "../message/json.ts";
import { propertiesToJson, typedHeadersOf } from "./properties.ts";

/**
 * The properties of a message by the names that RabbitMQ's HTTP API gives them: `content_type`, `headers`,
 * `delivery_mode`, … `timestamp` is in seconds.
 */
export type MessageProperties = JsonObject;

/** A message as a queue has it, also one that was published by AMQP 1.0 or by NATS. */
export interface ManagedMessage {
  readonly exchange: string;
  readonly routingKey: string;
  readonly redelivered: boolean;
  /** When it was published, milliseconds since the epoch. */
  readonly time: number;
  readonly properties: MessageProperties;
  /** The headers as an encoded field table, if they have types that JSON lacks. */
  readonly typedHeaders?: Uint8Array | undefined;
  readonly body: Uint8Array;
}

/** A message that `Management.get` has read. */
export interface TakenMessage extends ManagedMessage {
  /** How many were ready in the queue after it. */
  readonly left: number;
}

/** The ways to settle the messages that `Management.get` has read. */
export type AfterGet = "acknowledge" | "requeue" | "reject";

/** Reads a queue until it is cancelled. */
export interface Consumption {
  /** Resolves when the queue was deleted, or after {@link cancel}. */
  readonly ended: Promise<void>;
  cancel(): Promise<void>;
}

const MAX_PEEK_BATCH = 64;
/** A read ends with the message that reaches this total; the caller asks again for more. */
const MAX_READ_BYTES = 32 * 1024 * 1024;

export class QueueReading {
  readonly #virtualHost: VirtualHost;
  readonly #client: Client;
  readonly #consumptions: Set<Consumption> = new Set<Consumption>();

  constructor(virtualHost: VirtualHost, client: Client) {
    this.#virtualHost = virtualHost;
    this.#client = client;
  }

  async peek(queue: string, count: number): Promise<Refusal | readonly ManagedMessage[]> {
    const opened = await this.#virtualHost.browse(this.#client, queue);
    if (isRefusal(opened)) return opened;
    using browser = opened;
    const messages: ManagedMessage[] = [];
    for (let room = MAX_READ_BYTES, largest = 1; messages.length < count && room > 0;) {
      // Batches double, because the size of the messages is unknown at first.
      const fitting = Math.min(MAX_PEEK_BATCH, messages.length + 1, Math.ceil(room / largest));
      const wanted = Math.min(count - messages.length, fitting);
      const read = await browser.read(wanted);
      if (read === undefined) return refuse("no-queue", { queue: toWord("queue", queue) });
      for (const delivery of read) {
        if (room <= 0) break;
        messages.push(toMessage(delivery));
        largest = Math.max(largest, sizeOf(delivery));
        room -= sizeOf(delivery);
      }
      if (read.length < wanted) break;
    }
    return messages;
  }

  async get(queue: string, count: number, after: AfterGet): Promise<Refusal | readonly TakenMessage[]> {
    if (after === "requeue" && !this.#virtualHost.isStreamQueue(queue)) return await this.#look(queue, count);
    const taken: Delivery[] = [];
    const messages: TakenMessage[] = [];
    try {
      let room = MAX_READ_BYTES;
      while (messages.length < count && room > 0) {
        const got = await this.#virtualHost.get(this.#client, queue, { acknowledge: true });
        if (isRefusal(got)) {
          await this.#virtualHost.requeue(taken);
          return got;
        }
        if (got.delivery === undefined) break;
        taken.push(got.delivery);
        messages.push({ ...toMessage(got.delivery), left: got.messages });
        room -= sizeOf(got.delivery);
      }
    } catch (error) {
      await this.#virtualHost.requeue(taken);
      throw error;
    }
    for (const delivery of taken) delivery.settle(after === "reject" ? "discard" : "complete");
    return messages;
  }

  async #look(queue: string, count: number): Promise<Refusal | readonly TakenMessage[]> {
    const messages = await this.peek(queue, count);
    if (isRefusal(messages)) return messages;
    const ready = Math.max(messages.length, (await this.#virtualHost.inspector.queue(queue))?.ready ?? 0);
    return messages.map((message, index) => ({ ...message, left: ready - index - 1 }));
  }

  async consume(
    queue: string,
    receive: (message: ManagedMessage) => Promise<void> | void,
    prefetch: number,
  ): Promise<Refusal | Consumption> {
    const credit = new Credit(0);
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    const take = async (delivery: Delivery): Promise<void> => {
      try {
        await receive(toMessage(delivery));
        delivery.settle("complete");
      } catch {
        delivery.settle("requeue");
      }
      credit.grant(1);
    };
    const subscriber: Subscriber = { deliver: (delivery) => void take(delivery), cancelled: end };
    const options = { acknowledge: true, exclusive: false, credits: [credit] };
    const subscription = await this.#virtualHost.subscribe(this.#client, queue, subscriber, options);
    if (isRefusal(subscription)) return subscription;
    const consumption = {
      ended,
      cancel: async () => {
        this.#consumptions.delete(consumption);
        await subscription.cancel();
        end();
      },
    };
    this.#consumptions.add(consumption);
    credit.grant(prefetch);
    return consumption;
  }

  async cancelAll(): Promise<void> {
    await Promise.all([...this.#consumptions].map((consumption) => consumption.cancel()));
  }
}

function sizeOf({ properties, body }: Delivery): number {
  return properties.length + body.length;
}

export function toMessage(delivery: Published & Pick<Delivery, "redelivered" | "time">): ManagedMessage {
  const { exchange, routingKey, redelivered, time } = delivery;
  const { properties, body } = contentOf(delivery);
  const typedHeaders = typedHeadersOf(properties);
  const message = { exchange, routingKey, redelivered, time, properties: propertiesToJson(properties), body };
  return typedHeaders === undefined ? message : { ...message, typedHeaders };
}
