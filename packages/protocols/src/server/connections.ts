/**
 * The connections of one port, of any protocol: accepts them within the limits, counts them and closes them all. It
 * needs no socket, so connections can be tested without one.
 */

import { type Log, type Profile, type Refusal, type RefusalName, refuse, serves, type Traffic } from "@amqp/core/ports";
import { reworded } from "@amqp/util";
import type { Authenticator } from "../auth/authenticator.ts";
import type { CertificateLogin } from "./certificate-name.ts";
import {
  type ConnectionRegistry,
  originOf,
  type ProtocolName,
  type RegisteredConnection,
} from "./connection-registry.ts";
import type { HandshakeResource } from "./handshake-budget.ts";
import type { Limits } from "./limits.ts";
import type { LoginRateLimiter } from "./login-rate-limiter.ts";
import type { AwaitJobs, Protocol, ProtocolConnection, Services } from "./protocol.ts";
import type { Transport } from "./transport.ts";

/** What the connections of a port share. */
export interface ConnectionsOptions {
  readonly protocol: Protocol;
  readonly authenticator: Authenticator;
  /** Both of the process, for all of its ports. */
  readonly registry: ConnectionRegistry;
  readonly rateLimiter: LoginRateLimiter;
  readonly limits: Limits;
  readonly log: Log;
  readonly version: string;
  readonly product: string;
  readonly clusterName: () => string;
  readonly profile?: Profile | undefined;
  readonly anonymousAsGuest?: boolean | undefined;
  /** SASL EXTERNAL logs in the stored user that this part of a verified certificate names. */
  readonly certificateLogin?: CertificateLogin | undefined;
  /** Only these SASL mechanisms log users in. Absent: all. */
  readonly mechanisms?: readonly string[] | undefined;
}

export class Connections {
  readonly #options: ConnectionsOptions;
  readonly #connections: Set<AcceptedConnection> = new Set<AcceptedConnection>();
  readonly #ending: Set<Promise<void>> = new Set<Promise<void>>();
  #accepted = 0;

  constructor(options: ConnectionsOptions) {
    this.#options = options;
  }

  /** Connections that are not ending. */
  get size(): number {
    return this.#connections.size;
  }

  /**
   * Creates the connection for a transport. Undefined if too many sockets are open; it is then dropped without an
   * answer.
   */
  accept(transport: Transport): ProtocolConnection | undefined {
    const { protocol, registry, limits } = this.#options;
    const accepted = new AcceptedConnection(`${++this.#accepted}`, transport, this.#options, (released) => {
      this.#connections.delete(accepted);
      this.#ending.add(released);
      void released.finally(() => this.#ending.delete(released));
    });
    const connection = protocol.accept(transport, accepted);
    accepted.connection = connection;
    if (!registry.accepted(accepted, limits)) {
      connection.drop("too many sockets are open");
      return undefined;
    }
    this.#connections.add(accepted);
    return connection;
  }

  /** Closes each connection as soon as everything that its client has sent and received is settled. */
  async stopAll(reason: string, awaitJobs: AwaitJobs): Promise<void> {
    const stopping = [...this.#connections].map(async (accepted) => {
      await accepted.connection?.settled?.(awaitJobs);
      if (this.#connections.has(accepted)) accepted.connection?.fail(refuse("forced", { text: reason }));
    });
    await Promise.all(stopping);
    // A TLS handshake may have ended meanwhile.
    this.closeAll(reason);
  }

  /** Closes every connection with that reason. */
  closeAll(reason: string): void {
    for (const { connection } of [...this.#connections]) connection?.fail(refuse("forced", { text: reason }));
  }

  /** Resolves when every connection that has ended so far has given back what it held. */
  async released(): Promise<void> {
    await Promise.all(this.#ending);
  }
}

/** One connection, as the registry and its protocol see the server. */
class AcceptedConnection implements Services, RegisteredConnection {
  readonly id: string;
  readonly origin: string;
  readonly limits: Limits;
  readonly log: Log;
  readonly authenticator: Authenticator;
  readonly version: string;
  readonly product: string;
  readonly clusterName: string;
  readonly profile?: Profile | undefined;
  readonly anonymousAsGuest?: boolean | undefined;
  /** SASL EXTERNAL logs in the stored user that this part of a verified certificate names. */
  readonly certificateLogin?: CertificateLogin | undefined;
  /** Only these SASL mechanisms log users in. Absent: all. */
  readonly mechanisms?: readonly string[] | undefined;
  connection: ProtocolConnection | undefined;
  readonly #transport: Transport;
  readonly #registry: ConnectionRegistry;
  readonly #rateLimiter: LoginRateLimiter;
  readonly #ending: (released: Promise<void>) => void;
  #leave: (() => void) | undefined;
  #traffic: Traffic | undefined;

  constructor(
    id: string,
    transport: Transport,
    options: ConnectionsOptions,
    ending: (released: Promise<void>) => void,
  ) {
    this.id = id;
    this.origin = originOf(transport.remote);
    this.#transport = transport;
    this.limits = options.limits;
    this.log = options.log;
    this.authenticator = options.authenticator;
    this.version = options.version;
    this.product = options.product;
    this.profile = options.profile;
    this.anonymousAsGuest = options.anonymousAsGuest;
    this.mechanisms = options.mechanisms;
    this.certificateLogin = options.certificateLogin;
    this.clusterName = options.clusterName();
    this.#registry = options.registry;
    this.#rateLimiter = options.rateLimiter;
    this.#ending = ending;
  }

  opened(user: string): Refusal | undefined {
    const opened = this.#registry.opened(this, user, this.limits);
    if (typeof opened !== "function") return opened;
    this.#leave = opened;
    this.#registry.handshakeEnded(this);
    return undefined;
  }

  ending(released: Promise<void>): void {
    this.#registry.handshakeEnded(this);
    this.#leave?.();
    this.#ending(released);
  }

  countTraffic(protocol: ProtocolName): Traffic {
    this.#traffic = this.#registry.countTraffic(protocol);
    return this.#traffic;
  }

  closed(): void {
    this.#registry.closed(this);
    if (this.#traffic !== undefined) this.#registry.trafficEnded(this.#traffic);
  }

  loginDelay(atMost: number, user?: string): number | undefined {
    return this.#rateLimiter.delay(this.origin, performance.now(), atMost, user);
  }

  userRefused(name: RefusalName, user: string): void {
    this.#registry.userRefused(name, user);
  }

  charge(resource: HandshakeResource, amount: number): boolean {
    return this.#registry.charge(this, resource, amount);
  }

  tokenRefused(): void {
    this.#registry.loginFailed();
  }

  loginFailed(...[credentials, knownUser]: Parameters<Services["loginFailed"]>): void {
    this.#registry.loginFailed(knownUser, this.origin);
    this.#rateLimiter.failed(this.origin, performance.now(), credentials);
  }

  refused(name: RefusalName, text: string = "", { needsProfile }: Pick<Refusal, "needsProfile"> = {}): void {
    this.#registry.refused(name);
    if (!needsProfile || serves(this.profile, "all-arguments") || this.#registry.hasAdvisedProfile) return;
    // Frameworks retry such a refusal for ever, and log it quietly.
    this.#registry.hasAdvisedProfile = true;
    this.log.warn({ refusal: name }, `a client needs the RabbitMQ profile; this is logged once: ${reworded(text)}`);
  }

  /** RegisteredConnection. */
  drop(reason: string): void {
    this.connection?.drop(reason);
    // A socket that lingered would keep the connection's buffers.
    this.#transport.destroy();
  }
}
