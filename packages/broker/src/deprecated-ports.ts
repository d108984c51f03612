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
  AuthenticatedUser as CompleteAuthenticatedUser,
  Authenticator as CompleteAuthenticator,
  Protocol as CompleteProtocol,
  Services as CompleteServices,
  SharedProtocol as CompleteSharedProtocol,
  Credentials,
  LoginRefused,
  ProtocolConnection,
  Transport,
} from "@amqp/protocols";

export type {
  /** @deprecated Internal to the gateway. */
  Caller,
  /** @deprecated Internal to the gateway. */
  CompleteAuthenticatedUser,
  /** @deprecated Internal to the gateway. */
  CompleteAuthenticator,
  /** @deprecated Internal to the gateway. */
  CompleteClient,
  /** @deprecated Internal to the gateway. */
  CompleteInspector,
  /** @deprecated Internal to the gateway. */
  CompleteProtocol,
  /** @deprecated Internal to the gateway. */
  CompleteServices,
  /** @deprecated Internal to the gateway. */
  CompleteSharedProtocol,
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
export interface Services
  extends WithOptional<Omit<CompleteServices, "authenticator">, "charge" | "tokenRefused" | "userRefused"> {
  readonly authenticator: Authenticator;
}

/**
 * Checks the credentials of clients.
 * @deprecated Internal to the gateway.
 */
export interface Authenticator extends Omit<CompleteAuthenticator, "authenticate" | "serviceBusHost"> {
  readonly serviceBusHost?: VirtualHost;
  authenticate(credentials: Credentials): AuthenticatedUser | LoginRefused | Promise<AuthenticatedUser | LoginRefused>;
}

/**
 * A user that has logged in, with its virtual host.
 * @deprecated Internal to the gateway.
 */
export interface AuthenticatedUser extends Omit<CompleteAuthenticatedUser, "enter" | "virtualHost"> {
  readonly virtualHost: VirtualHost;
  enter?(vhost: string): AuthenticatedUser | undefined | Promise<AuthenticatedUser | undefined>;
}

/**
 * A wire protocol, which serves the connections that it is given.
 * @deprecated Internal to the gateway.
 */
export interface Protocol extends CompleteProtocol {
  accept(transport: Transport, services: Services): ProtocolConnection;
}

/**
 * A protocol that shares a port with AMQP.
 * @deprecated Internal to the gateway.
 */
export interface SharedProtocol extends Protocol {
  /** Whether a client that begins with these bytes speaks the protocol; undefined if they are too few to tell. */
  recognizes(octets: Buffer): boolean | undefined;
}

/**
 * The operations on a virtual host, independent of the client's protocol.
 * @deprecated Internal to the gateway.
 */
export interface VirtualHost
  extends WithOptional<
    Omit<CompleteVirtualHost, "inspector" | "isFull" | "openClient" | "rights">,
    | "changeExchangeBinding"
    | "changeOutlet"
    | "changeSettings"
    | "claimName"
    | "connectionLimits"
    | "consumerTimeoutOf"
    | "discards"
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
  readonly isFull?: boolean | undefined;
  readonly rights?: UserRights;
  openClient(connection?: DescribedConnection): Client;
}
