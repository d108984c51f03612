/**
 * The server: opens ports, accepts sockets, and hands each to its protocol. Only this folder opens sockets.
 *
 * A port is closed while no client can be served, so that a readiness check by TCP connect (HIP §7) is accurate. An
 * accepted socket becomes a connection at once, so that the TLS handshake has the same limits and deadline as the AMQP
 * one.
 */

import { once } from "node:events";
import { createServer, type Server as NetServer, type Socket } from "node:net";
import type { FrontEnd, Log, Profile, TrafficCounts } from "@amqp/core/ports";
import { reportFailedAssertion, untilDone } from "@amqp/jetstream/util";
import { sleep, watchCounts } from "@amqp/util";
import {
  type AuthenticatedUser,
  type Authenticator,
  type Credentials,
  isLoginRefused,
  type LoginRefused,
} from "../auth/authenticator.ts";
import type { CertificateLogin } from "./certificate-name.ts";
import {
  ConnectionRegistry,
  type ConnectionStatistics,
  originOf,
  type ProtocolName,
  StatisticsLog,
} from "./connection-registry.ts";
import { Connections } from "./connections.ts";
import { JobWait } from "./job-wait.ts";
import { DEFAULT_LIMITS, type Limits } from "./limits.ts";
import { TOO_MANY_FAILED } from "./login.ts";
import { isGuessable, LoginRateLimiter } from "./login-rate-limiter.ts";
import type { AwaitJobs, ProtocolConnection, SharedProtocol } from "./protocol.ts";
import { byProtocolHeader, type Protocols } from "./protocol-header.ts";
import { readProxyHeader, TrustedProxies } from "./proxy-protocol.ts";
import { HandshakeError, Tls, type TlsOptions } from "./tls.ts";
import { CLOSE_LINGER_MS, SocketTransport } from "./transport.ts";

/** A port to open. */
export interface ListenOptions {
  readonly host: string;
  /** 0 = any free one. */
  readonly port: number;
  /** Told to clients in connection.start. */
  readonly version?: string;
  /** See `Services.product`; `RabbitMQ` by default. */
  readonly product?: string;
  /** Offers SASL ANONYMOUS, and checks it as the login `guest:guest`. */
  readonly anonymousAsGuest?: boolean | undefined;
  /** SASL EXTERNAL logs in the stored user that this part of a verified certificate names. */
  readonly certificateLogin?: CertificateLogin | undefined;
  /** The SASL mechanisms that may log users in; all of them if absent. */
  readonly mechanisms?: readonly string[] | undefined;
  readonly clusterName?: string;
  /** Changes to the limits of connections; milliseconds, octets, counts, as {@link Limits} says. */
  readonly limits?: Partial<Limits>;
  /** AMQP over TLS (`amqps`): nothing is read before its handshake. */
  readonly tls?: TlsOptions;
  /** Beside `tls`: clients that begin no handshake are served without it. */
  readonly tlsOptional?: boolean;
  /**
   * Load balancers whose connections begin with a header of the PROXY protocol, which names the client: addresses, or
   * networks such as `10.0.0.0/8`.
   */
  readonly trustedProxies?: readonly string[];
}

/** A port that AMQP shares with other protocols. */
export interface SharedListenOptions extends ListenOptions {
  /** The protocols that this port serves beside AMQP, with TLS and without. */
  readonly protocols?: readonly SharedProtocol[];
}

/** An open port. */
export interface Listening {
  readonly port: number;
  /** Connections that are not ending. */
  readonly connections: number;
  /**
   * Uses this certificate from now on; connections that are open go on.
   * @throws CertificateError, and the old one stays; an Error where the port has no TLS
   */
  renew(certificate: TlsOptions): void;
  /** Accepts no more, closes every connection with 320 CONNECTION_FORCED, resolves when everything is given back. */
  close(reason?: string): Promise<void>;
}

export interface ServerOptions {
  /** Read for each new connection. A name that it returns overrides the `clusterName` of the port. */
  readonly storedClusterName?: () => string | undefined;
  readonly profile?: Profile | undefined;
  readonly protocols: Protocols;
  readonly authenticator: Authenticator;
  readonly log: Log;
}

/** The ports of a broker. */
export class Server {
  readonly #options: ServerOptions;
  readonly #ports: Set<Port> = new Set<Port>();
  readonly #registry: ConnectionRegistry = new ConnectionRegistry();
  readonly #statisticsLog: StatisticsLog;
  readonly #unwatchCounts: () => void;
  readonly #jobs: JobWait = new JobWait();
  /** Clients cannot finish their jobs any more, so a stop waits only for `limits.settling`. */
  isHurried: boolean = false;
  #rateLimiter: LoginRateLimiter | undefined;

  constructor(options: ServerOptions) {
    this.#options = options;
    this.#statisticsLog = new StatisticsLog(this.#registry, options.log);
    this.#unwatchCounts = watchCounts((err) => reportFailedAssertion(options.log, { err }));
  }

  /**
   * Opens a port. Rejects with the system's error where it cannot be opened (`EADDRINUSE`, …), with a CertificateError
   * where the certificate cannot be used, with a RangeError where a proxy has no address.
   */
  async listen(options: SharedListenOptions): Promise<Listening> {
    const serviceBusChannelMax = options.limits?.channelMax ?? DEFAULT_LIMITS.serviceBusChannelMax;
    const limits = { ...DEFAULT_LIMITS, serviceBusChannelMax, ...options.limits };
    this.#rateLimiter ??= new LoginRateLimiter(limits.loginDelay);
    const { protocols, storedClusterName, ...shared } = this.#options;
    const connections = new Connections({
      ...shared,
      protocol: byProtocolHeader({ ...protocols, others: options.protocols }),
      registry: this.#registry,
      rateLimiter: this.#rateLimiter,
      limits,
      version: options.version ?? "0.0.0",
      anonymousAsGuest: options.anonymousAsGuest,
      mechanisms: options.mechanisms,
      certificateLogin: options.certificateLogin,
      product: options.product ?? "RabbitMQ",
      clusterName: () => storedClusterName?.() ?? options.clusterName ?? "amqp",
    });
    const port: Port = new Port(options, connections, this.#options, {
      forget: () => this.#ports.delete(port),
      awaitJobs: () => this.#jobs.within(Math.max(limits.settling, this.isHurried ? 0 : limits.stopping)),
    });
    await port.open();
    this.#ports.add(port);
    return port;
  }

  /** Logs in a client that has no AMQP connection. Failed logins from its address delay it, as they do a connection. */
  async logIn(credentials: Credentials): Promise<AuthenticatedUser | LoginRefused> {
    this.#rateLimiter ??= new LoginRateLimiter(DEFAULT_LIMITS.loginDelay);
    const origin = originOf(credentials.peer);
    const delay = isGuessable(credentials)
      ? this.#rateLimiter.delay(origin, performance.now(), DEFAULT_LIMITS.handshake / 2, credentials.user)
      : 0;
    if (delay === undefined) return TOO_MANY_FAILED;
    if (delay > 0) await sleep(delay);
    const answer = await this.#options.authenticator.authenticate(credentials);
    if (!isLoginRefused(answer)) return answer;
    const { peer, mechanism } = credentials;
    this.#options.log.warn({ peer, user: answer.user, mechanism, reason: answer.refused }, "login refused");
    this.#registry.loginFailed(answer.user, origin);
    this.#rateLimiter.failed(origin, performance.now(), credentials);
    return answer;
  }

  /** Counts the connections of all ports. */
  statistics(): ConnectionStatistics {
    return this.#registry.statistics();
  }

  /** Returns the traffic of all ports, by protocol. */
  traffic(): Readonly<Record<ProtocolName, TrafficCounts>> {
    return this.#registry.traffic();
  }

  /** Ports that accept nobody for the moment. */
  get closedPorts(): readonly number[] {
    return [...this.#ports].filter((port) => !port.isOpen).map(({ port }) => port);
  }

  /** Closes every port, as {@link Listening.close}. */
  async close(reason?: string): Promise<void> {
    await Promise.all([...this.#ports].map((port) => port.close(reason)));
    this.#statisticsLog.stop();
    this.#unwatchCounts();
  }
}

/** Milliseconds between two attempts to open a port again. */
const REOPEN_INTERVAL_MS = 500;

class Port implements Listening, FrontEnd {
  port: number;
  readonly #host: string;
  readonly #tls: Tls | undefined;
  readonly #isTlsOptional: boolean;
  readonly #proxies: TrustedProxies;
  /** Milliseconds for a proxy's header. */
  readonly #proxyHeaderTimeoutMs: number;
  readonly #connections: Connections;
  readonly #authenticator: Authenticator;
  readonly #log: Log;
  readonly #forget: () => void;
  readonly #awaitJobs: () => AwaitJobs;
  readonly #server: NetServer;
  /** Accepted sockets, each as it is written to. */
  readonly #sockets: Set<Socket> = new Set<Socket>();
  #isServing: boolean = true;
  #isReopening: boolean = false;
  #isClosed: boolean = false;

  /** @throws CertificateError, RangeError */
  constructor(
    { host, port, tls, tlsOptional = false, limits, trustedProxies = [] }: SharedListenOptions,
    connections: Connections,
    { authenticator, log }: ServerOptions,
    { forget, awaitJobs }: { forget(): void; awaitJobs(): AwaitJobs },
  ) {
    this.#host = host;
    this.port = port;
    this.#tls = tls && new Tls(tls);
    this.#isTlsOptional = tlsOptional;
    this.#proxies = new TrustedProxies(trustedProxies);
    this.#proxyHeaderTimeoutMs = limits?.handshake ?? DEFAULT_LIMITS.handshake;
    this.#connections = connections;
    this.#authenticator = authenticator;
    this.#log = log;
    this.#forget = forget;
    this.#awaitJobs = awaitJobs;
    this.#server = createServer({ noDelay: true, keepAlive: true }, (socket) => {
      if (this.#proxies.include(socket)) void this.#acceptFromProxy(socket);
      else this.#accept(socket);
    });
  }

  get connections(): number {
    return this.#connections.size;
  }

  get isOpen(): boolean {
    return this.#server.listening;
  }

  async open(): Promise<void> {
    await bind(this.#server, this.#host, this.port);
    this.port = portOf(this.#server) ?? this.port;
    this.#authenticator.join(this);
  }

  renew(certificate: TlsOptions): void {
    if (this.#tls === undefined) throw new Error(`port ${this.port} has no TLS`);
    this.#tls.renew(certificate);
  }

  async close(reason = "shutdown"): Promise<void> {
    this.#forget();
    this.#isClosed = true;
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    await this.#connections.stopAll(reason, this.#awaitJobs());
    await this.#connections.released();
    this.#authenticator.leave(this);
    for (const socket of this.#sockets) socket.destroySoon();
    const timer = setTimeout(() => {
      for (const socket of this.#sockets) socket.destroy();
    }, CLOSE_LINGER_MS);
    await closed;
    clearTimeout(timer);
  }

  /** A port ignores this and {@link writable}, because each login is told by its own virtual host. */
  blocked(): void {}

  writable(): void {}

  /** Closes the port and its connections, because nobody can be served. */
  closing(reason: string): void {
    if (this.#isServing && !this.#isClosed) {
      this.#isServing = false;
      this.#server.close();
      this.#log.warn({ port: this.port }, `port ${this.port} is closed until clients can be served again`);
    }
    this.#connections.closeAll(reason);
  }

  /** Opens the port again, because clients can be served. */
  serving(): void {
    if (this.#isServing || this.#isClosed) return;
    this.#isServing = true;
    void this.#reopen();
  }

  async #reopen(): Promise<void> {
    if (this.#isReopening) return;
    this.#isReopening = true;
    const task = { name: "listen", failure: `port ${this.port} cannot be opened again yet`, log: this.#log };
    const isWanted = (): boolean => this.#isServing && !this.#isClosed && !this.#server.listening;
    await untilDone({ ...task, delayMs: REOPEN_INTERVAL_MS, isWanted }, async () => {
      await bind(this.#server, this.#host, this.port);
      if (!this.#isServing || this.#isClosed) this.#server.close();
      else this.#log.info({ port: this.port }, `port ${this.port} is open again`);
    });
    this.#isReopening = false;
  }

  /** Reads the proxy's header first, so that limits apply to the client's address. */
  async #acceptFromProxy(socket: Socket): Promise<void> {
    const { remoteAddress: proxy } = socket;
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
    socket.on("error", () => undefined);
    try {
      const header = await readProxyHeader(socket, this.#proxyHeaderTimeoutMs);
      if (header !== undefined && this.#isServing && !this.#isClosed) this.#accept(socket, header.client);
      else socket.destroy();
    } catch (error) {
      socket.destroy();
      this.#log.warn({ err: error, proxy, port: this.port }, "a connection of a trusted proxy is dropped");
    }
  }

  #accept(socket: Socket, client?: string): void {
    let failure: Error | undefined;
    const watch = (each: Socket): void => {
      this.#sockets.add(each);
      // An error without a listener would end the process.
      each.on("error", (error) => {
        failure ??= error;
      });
      each.once("close", () => this.#sockets.delete(each));
    };
    watch(socket);
    const transport = new SocketTransport(socket, client);
    const connection = this.#connections.accept(transport);
    if (connection === undefined) {
      socket.destroy();
      return;
    }
    socket.once("close", () => connection.closed(failure));
    const tls = this.#tls;
    if (tls === undefined) {
      attach(socket, transport, connection);
      return;
    }
    const secure = (): void =>
      tls.secure(socket, (outcome) => {
        if (outcome instanceof Error) {
          const fields = { peer: transport.remote, port: this.port, reason: outcome.message };
          if (outcome instanceof HandshakeError) this.#log.warn(fields, "the TLS handshake failed");
          failure = outcome;
          socket.destroy();
        } else {
          watch(outcome);
          this.#sockets.delete(socket);
          transport.secured(outcome);
          attach(outcome, transport, connection);
        }
      });
    if (!this.#isTlsOptional) secure();
    else {
      socket.once("data", (chunk: Buffer) => {
        if (chunk[0] === TLS_HANDSHAKE) {
          socket.pause();
          socket.unshift(chunk); // the handshake reads it from there
          secure();
        } else {
          attach(socket, transport, connection);
          connection.receive(chunk);
        }
      });
    }
  }
}

/** The type of the record that a TLS client sends first (RFC 8446 5.1). AMQP and HTTP begin with a letter. */
const TLS_HANDSHAKE = 0x16;

function attach(socket: Socket, transport: SocketTransport, connection: ProtocolConnection): void {
  socket.on("data", (chunk: Buffer) => connection.receive(chunk));
  socket.on("drain", () => {
    transport.drained();
    connection.drained();
  });
}

/** A port that nothing listens on at the moment: `wanted`, or any for 0. Rejects as {@link Server.listen} does. */
export async function findFreePort(host: string, wanted: number = 0): Promise<number> {
  const server = createServer();
  await bind(server, host, wanted);
  const port = portOf(server) ?? 0;
  await new Promise((resolve) => server.close(resolve));
  return port;
}

/** Listens; rejects with the system's error where the port cannot be opened. */
async function bind(server: NetServer, host: string, port: number): Promise<void> {
  // After a restart all clients reconnect at once. The kernel caps the backlog (net.core.somaxconn).
  await once(server.listen({ host, port, backlog: DEFAULT_LIMITS.handshakes }), "listening");
}

/** The port that a server has; undefined where it listens on none. */
function portOf(server: NetServer): number | undefined {
  const address = server.address();
  return typeof address === "object" && address !== null ? address.port : undefined;
}
