/** One end of a shovel or a migration, and its implementation for this broker. `remote.ts` has that for other brokers. */
import {
  isRefusal,
  type JsonObject,
  type Management,
  type OutgoingMessage,
  type Refusal,
  Relay,
  type RelayConsumeOptions,
  type RelayReceiver,
} from "@amqp/broker/internal";

/** Its methods reject with an error that names the cause. */
export interface Endpoint {
  /** Resolves to its ready messages. A missing queue is declared with `args`, and is an error without them. */
  ensureQueue(name: string, args: JsonObject | undefined): Promise<number>;
  /** Declares a queue that ends with this endpoint, and resolves to its name. */
  bindTemporaryQueue(exchange: string, key: string): Promise<string>;
  consume(queue: string, options: RelayConsumeOptions, receiver: RelayReceiver): Promise<void>;
  /** Calls `stored` with the index of each message that is confirmed. Rejects unless all are. */
  store(messages: readonly OutgoingMessage[], stored: (index: number) => void): Promise<void>;
  /** Returns the unacknowledged messages to their queue. */
  close(): Promise<void>;
}

/** The endpoint closes `management`, and then calls `closed`. */
export function localEndpoint(management: Management, closed?: () => void): Endpoint {
  const relay = management.attach((virtualHost, client) => new Relay(virtualHost, client));
  let cancel: (() => Promise<void>) | undefined;
  return {
    ensureQueue: async (name, args) => {
      const queue = await management.queue(name);
      if (queue !== undefined) return queue.ready;
      if (args === undefined) throw new Error(`there is no queue '${name}' on this broker`);
      return granted(await management.declareQueue(name, { arguments: args })).messages;
    },
    bindTemporaryQueue: async (exchange, key) => {
      const { name } = granted(await management.declareQueue("", { durable: false, exclusive: true }));
      granted(await management.bind({ exchange, queue: name, key }));
      return name;
    },
    consume: async (queue, options, receiver) => {
      cancel = await relay.consume(queue, options, receiver);
    },
    store: (messages, stored) => relay.store(messages, stored),
    close: async () => {
      await cancel?.().catch(() => undefined);
      await management.close().finally(closed);
    },
  };
}

function granted<T>(answer: T | Refusal): T {
  if (isRefusal(answer)) throw new Error(answer.text);
  return answer;
}
