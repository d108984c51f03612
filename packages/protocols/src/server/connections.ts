/**
 * The connections of one port, of any protocol: accepts them within the limits, counts them and closes them all. It
 * needs no socket, so connections can be tested without one.
 */

import { type Refusal, type RefusalName, refuse, serves, type Traffic } from "@amqp/core/ports";
import { reworded } from "@amqp/util";
import {
  type ConnectionRegistry,
  originOf,
  type ProtocolName,
  type RegisteredConnection,
} from "./connection-registry.ts";
import type { HandshakeResource } from "./handshake-budget.ts";
import type { LoginRateLimiter } from "./login-rate-limiter.ts";
import type { AwaitJobs, Protocol, ProtocolConnection, Services } from "./protocol.ts";
import type { Transport } from "./transport.ts";

/** The members of {@link Services} that are the same for all connections of a port. */
type PortSettings = Omit<Services, keyof AcceptedConnection | "clusterName">;

/** The options that the connections of a port share. */
export interface ConnectionsOptions extends PortSettings {
  readonly protocol: Protocol;
  /** The registry and the rate limiter belong to the process, and serve all of its ports. */
  readonly registry: ConnectionRegistry;
  readonly rateLimiter: LoginRateLimiter;
  readonly clusterName: () => string;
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
    const { protocol, registry, rateLimiter: _, clusterName, ...settings } = this.#options;
    const accepted = new AcceptedConnection(`${++this.#accepted}`, transport, this.#options, (released) => {
      this.#connections.delete(accepted);
      this.#ending.add(released);
      void released.finally(() => this.#ending.delete(released));
    });
    const connection = protocol.accept(transport, Object.assign(accepted, settings, { clusterName: clusterName() }));
    accepted.connection = connection;
    if (!registry.accepted(accepted, settings.limits)) {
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
    // A TLS handshake may have ended while the other connections were stopping.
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
class AcceptedConnection implements RegisteredConnection {
  readonly id: string;
  readonly origin: string;
  connection: ProtocolConnection | undefined;
  readonly #transport: Transport;
  readonly #options: ConnectionsOptions;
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
    this.#options = options;
    this.#ending = ending;
  }

  opened(user: string): Refusal | undefined {
    const opened = this.#options.registry.opened(this, user, this.#options.limits);
    if (typeof opened !== "function") return opened;
    this.#leave = opened;
    this.#options.registry.handshakeEnded(this);
    return undefined;
  }

  ending(released: Promise<void>): void {
    this.#options.registry.handshakeEnded(this);
    this.#leave?.();
    this.#ending(released);
  }

  countTraffic(protocol: ProtocolName): Traffic {
    this.#traffic = this.#options.registry.countTraffic(protocol);
    return this.#traffic;
  }

  closed(): void {
    this.#options.registry.closed(this);
    if (this.#traffic !== undefined) this.#options.registry.trafficEnded(this.#traffic);
  }

  loginDelay(atMost: number, user?: string): number | undefined {
    return this.#options.rateLimiter.delay(this.origin, performance.now(), atMost, user);
  }

  userRefused(name: RefusalName, user: string): void {
    this.#options.registry.userRefused(name, user);
  }

  charge(resource: HandshakeResource, amount: number): boolean {
    return this.#options.registry.charge(this, resource, amount);
  }

  tokenRefused(): void {
    this.#options.registry.loginFailed();
  }

  loginFailed(...[credentials, knownUser]: Parameters<Services["loginFailed"]>): void {
    this.#options.registry.loginFailed(knownUser, this.origin);
    this.#options.rateLimiter.failed(this.origin, performance.now(), credentials);
  }

  refused(name: RefusalName, text: string = "", { needsProfile }: Pick<Refusal, "needsProfile"> = {}): void {
    const { registry, profile, log } = this.#options;
    registry.refused(name);
    if (!needsProfile || serves(profile, "all-arguments") || registry.hasAdvisedProfile) return;
    // Frameworks retry such a refusal for ever, and log it quietly.
    registry.hasAdvisedProfile = true;
    log.warn({ refusal: name }, `a client needs the RabbitMQ profile; this is logged once: ${reworded(text)}`);
  }

  drop(reason: string): void {
    this.connection?.drop(reason);
    // A socket that lingered would keep the connection's buffers.
    this.#transport.destroy();
  }
}
