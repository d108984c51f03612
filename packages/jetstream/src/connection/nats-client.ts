/** The application's connection to NATS, which may come from another version of the client than ours. */
import type { NatsConnection, SubscriptionOptions } from "@nats-io/nats-core";

/** A method whose types differ between versions of the NATS client. */
// biome-ignore lint/suspicious/noExplicitAny: only `any` is assignable to and from each version's types
export type NatsClientMethod = (...args: any[]) => any;

/** A connection from `connect()` of `@nats-io/transport-node`, version 3.4.0 or a later 3.x. */
export interface NatsClient
  extends Pick<
      NatsConnection,
      | "info"
      | "close"
      | "closed"
      | "drain"
      | "flush"
      | "isClosed"
      | "isDraining"
      | "getServer"
      | "reconnect"
      | "rtt"
      | "stats"
      | "getServers"
      | "setServers"
    >,
    Record<"publish" | "publishMessage" | "respondMessage" | "request" | "requestMany" | "status", NatsClientMethod> {
  [Symbol.asyncDispose](): Promise<void>;
  subscribe(
    subject: string,
    options?: Omit<SubscriptionOptions, "callback"> & { callback?: NatsClientMethod },
  ): ReturnType<NatsClientMethod>;
}

/** Whether the client closes the connection for good during a long outage, as it does by default. */
export function givesUp(connection: NatsClient): boolean {
  const { options } = connection as { options?: { reconnect?: boolean; maxReconnectAttempts?: number } };
  return options !== undefined && (options.reconnect === false || options.maxReconnectAttempts !== -1);
}
