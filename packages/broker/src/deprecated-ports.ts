/**
 * The released forms of the ports. Members that were optional in a release stay so here, so that users' mocks
 * compile.
 */
import type {
  Caller,
  Client as CompleteClient,
  Inspector as CompleteInspector,
  UserRights as CompleteUserRights,
  VirtualHost as CompleteVirtualHost,
  DescribedConnection,
  Traffic,
} from "@amqp/core/ports";
import type {
  Protocol as CompleteProtocol,
  Services as CompleteServices,
  ProtocolConnection,
  Transport,
} from "@amqp/protocols";

export type {
  /** @deprecated Internal to the gateway. */
  Caller,
  /** @deprecated Internal to the gateway. */
  CompleteClient,
  /** @deprecated Internal to the gateway. */
  CompleteInspector,
  /** @deprecated Internal to the gateway. */
  CompleteProtocol,
  /** @deprecated Internal to the gateway. */
  CompleteServices,
  /** @deprecated Internal to the gateway. */
  CompleteUserRights,
  /** @deprecated Internal to the gateway. */
  CompleteVirtualHost,
};

/**
 * `T`, with the members `K` optional.
 * @deprecated Internal to the gateway.
 */
export type WithOptional<T, K extends keyof T> = Omit<T, K> & Partial<Pick<T, K>>;

/**
 * The owner of exclusive queues and subscriptions: one client connection.
 * @deprecated Internal to the gateway.
 */
export interface Client extends Caller {
  readonly traffic?: Traffic | undefined;
}

/**
 * The rights of a connection's user, where the gateway enforces them.
 * @deprecated Internal to the gateway.
 */
export interface UserRights extends WithOptional<CompleteUserRights, "filterReadable"> {}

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
 * A wire protocol, which serves the connections that it is given.
 * @deprecated Internal to the gateway.
 */
export interface Protocol extends CompleteProtocol {
  accept(transport: Transport, services: Services): ProtocolConnection;
}

/**
 * The operations on a virtual host, independent of the client's protocol.
 * @deprecated Internal to the gateway.
 */
export interface VirtualHost
  extends WithOptional<
    Omit<CompleteVirtualHost, "inspector" | "openClient" | "rights">,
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
  readonly rights?: UserRights;
  openClient(connection?: DescribedConnection): Client;
}
