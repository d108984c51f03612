/**
 * Watches publishes as NATS carries them to the stream, with an ordinary subscription: no consumer is created, and no message
 * is kept for the watcher.
 */
import type { NatsConnection } from "@nats-io/nats-core";
import type { PublishWatcher } from "../../core/ports/jetstream.ts";
import { ClientFrame } from "../connection/frame.ts";
import { formatOf, NO_PROPERTIES, readProps, readRouted, readSpilled } from "../consume/message.ts";

export function watchPublishes(
  connection: NatsConnection,
  filters: readonly string[],
  { received, failed }: PublishWatcher,
): { close(): void } {
  const subscriptions = filters.map((filter) =>
    connection.subscribe(filter, {
      callback: (error, message) => {
        if (error !== null) {
          failed(error);
          return;
        }
        const { subject, head, body } = new ClientFrame(message);
        if (head === undefined) {
          received({ subject, properties: NO_PROPERTIES, format: "amqp-0-9-1", body, routed: undefined });
          return;
        }
        const format = formatOf(head);
        const properties = readProps(head, format) ?? NO_PROPERTIES;
        received({ subject, properties, format, body, ...readSpilled(head, body), routed: readRouted(head) });
      },
    }),
  );
  return {
    close: () => {
      for (const subscription of subscriptions) subscription.unsubscribe();
    },
  };
}
