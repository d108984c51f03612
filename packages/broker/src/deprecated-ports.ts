/**
 * The released forms of three ports. Members that were optional in a release stay so here, so that users' mocks
 * compile.
 */
import type { Inspector as CompleteInspector, VirtualHost as CompleteVirtualHost } from "@amqp/core/ports";
import type { Services as CompleteServices } from "@amqp/protocols";

export type {
  /** @deprecated Internal to the gateway. */
  CompleteInspector,
  /** @deprecated Internal to the gateway. */
  CompleteServices,
  /** @deprecated Internal to the gateway. */
  CompleteVirtualHost,
};

/**
 * `T`, with the members `K` optional.
 * @deprecated Internal to the gateway.
 */
export type WithOptional<T, K extends keyof T> = Omit<T, K> & Partial<Pick<T, K>>;

/**
 * The reports on a virtual host.
 * @deprecated Internal to the gateway.
 */
export interface Inspector
  extends WithOptional<
    CompleteInspector,
    | "blockedPublishers"
    | "clearDiscards"
    | "deadLetterQueues"
    | "discardCounts"
    | "discards"
    | "exchangeBindings"
    | "heads"
    | "held"
    | "idOf"
    | "largest"
    | "mutes"
    | "ownDiscardCounts"
    | "ownPublishes"
    | "publishes"
    | "share"
    | "shared"
    | "sizes"
    | "takePublishedKeys"
  > {}

/**
 * What the server provides to a protocol's connection.
 * @deprecated Internal to the gateway.
 */
export interface Services extends WithOptional<CompleteServices, "charge" | "tokenRefused" | "userRefused"> {}

/**
 * The operations on a virtual host, independent of the client's protocol.
 * @deprecated Internal to the gateway.
 */
export interface VirtualHost
  extends WithOptional<
    Omit<CompleteVirtualHost, "inspector">,
    | "changeExchangeBinding"
    | "changeOutlet"
    | "changeSettings"
    | "claimName"
    | "connectionLimits"
    | "consumerTimeoutOf"
    | "discards"
    | "isFull"
    | "isStreamQueue"
    | "leaseRestored"
    | "mayRead"
    | "purgeDelayed"
    | "queuesReached"
    | "readDelayed"
    | "refusalOf"
    | "retryLater"
    | "settings"
  > {
  readonly inspector: Inspector;
}
