/**
 * Watches publishes as NATS carries them to the stream, with an ordinary subscription: no consumer is created, and no
 * message is kept for the watcher.
 */

import { ClientFrame } from "@amqp/jetstream/internal";
import type { NatsConnection } from "@nats-io/nats-core";
import type { PublishWatcher } from "../ports/jetstream.ts";
import type { NativeHeaders } from "../ports/message.ts";
import { decode } from "./headers.ts";

const NO_HEADERS: Buffer = Buffer.alloc(0);

export function watchPublishes(
  connection: NatsConnection,
  filters: readonly string[],
  { received, failed }: PublishWatcher,
  native?: NativeHeaders,
): { close(): void } {
  const subscriptions = filters.map((filter) =>
    connection.subscribe(filter, {
      callback: (error, message) => {
        if (error !== null) {
          failed(error);
          return;
        }
        const { subject, head, body } = new ClientFrame(message);
        received({ subject, ...decode(head ?? NO_HEADERS, body, native) });
      },
    }),
  );
  return {
    close: () => {
      for (const subscription of subscriptions) subscription.unsubscribe();
    },
  };
}
