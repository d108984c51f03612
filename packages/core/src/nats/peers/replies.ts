/**
 * Direct replies as NATS messages that no stream stores: `_AMQP.<bucket>.[@<org>.]$reply.<process>.<client>`.
 *
 * The payload is the body, and the properties are in the same header as in the stream. A request without a payload asks
 * whether the client exists.
 */
import { Buffer } from "node:buffer";
import { headers, type NatsConnection } from "@nats-io/nats-core";
import type { Reply, ReplyReceiver, ReplyTransport } from "../../gateways/rpc.ts";
import type { MessageFormat } from "../../ports/message.ts";
import { HEADER_NAMES, NO_PROPERTIES } from "../headers.ts";

/** How long a gateway may take to answer. */
const REPLY_TIMEOUT_MS = 2_000;
const YES = "1";
const KEY_HEADER = "Amqp-Routing-Key";

export class NatsReplies implements ReplyTransport {
  readonly #connection: NatsConnection;
  readonly #prefix: string;

  /** The subjects begin like those of `NatsRpc`. No gateway or organisation has a `$` in its name. */
  constructor(connection: NatsConnection, bucket: string, within = "") {
    this.#connection = connection;
    this.#prefix = `_AMQP.${bucket}.${within}$reply.`;
  }

  serve(process: string, receiver: ReplyReceiver): () => void {
    const prefix = `${this.#prefix}${process}.`;
    const subscription = this.#connection.subscribe(`${prefix}*`, {
      callback: (error, message) => {
        if (error !== null) return;
        const client = message.subject.slice(prefix.length);
        if (message.reply) {
          message.respond(receiver.has(client) ? YES : "");
          return;
        }
        const format: MessageFormat = message.headers?.has(HEADER_NAMES["amqp-1.0"]) ? "amqp-1.0" : "amqp-0-9-1";
        const encoded = message.headers?.get(HEADER_NAMES[format]);
        const properties = encoded === undefined ? NO_PROPERTIES : Buffer.from(encoded, "base64");
        const key = message.headers?.has(KEY_HEADER) ? message.headers.get(KEY_HEADER) : undefined;
        const routingKey = key && Buffer.from(key, "base64").toString();
        receiver.deliver(client, { routingKey, properties, format, body: message.data });
      },
    });
    return () => subscription.unsubscribe();
  }

  send(process: string, client: string, { routingKey, properties, format, body }: Reply): void {
    if (this.#connection.isClosed() || this.#connection.isDraining()) return;
    const block = headers();
    const { buffer, byteOffset, byteLength } = properties;
    block.set(HEADER_NAMES[format], Buffer.from(buffer, byteOffset, byteLength).toString("base64"));
    if (routingKey !== undefined) block.set(KEY_HEADER, Buffer.from(routingKey).toString("base64"));
    this.#connection.publish(`${this.#prefix}${process}.${client}`, body, { headers: block });
  }

  async ask(process: string, client: string): Promise<boolean> {
    try {
      const answer = await this.#connection.request(`${this.#prefix}${process}.${client}`, "", {
        timeout: REPLY_TIMEOUT_MS,
      });
      return answer.string() === YES;
    } catch {
      return false; // its gateway has gone, or does not answer
    }
  }
}
