/**
 * HTTP as one more protocol of the port that AMQP has. The broker accepts the connection, within its limits, and hands
 * over octets; Node's HTTP server reads them as if they came from a socket.
 *
 *   accepted ── a request with a login ──► logged in ⇄ idle ── too long ──► ended
 *       ├─ a request without one: ended after its answer
 *       └─ upgraded: a WebSocket carries AMQP from now on, which ends the connection (websocket.ts)
 */
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import type { Refusal } from "@amqp/core/ports";
import type { AwaitJobs, Protocol, ProtocolConnection, Services, SharedProtocol, Transport } from "@amqp/protocols";
import { clientAddress } from "./client-address.ts";
import { createServer } from "./node-http.ts";
import { TransportStream } from "./transport-stream.ts";

/** The client of a request. */
export interface HttpClient {
  /** `address:port`, as a reverse proxy names it. */
  readonly remote: string;
  readonly encrypted: boolean;
  readonly services: Services;
  /** Aborted when the client has left or the gateway stops: a request must not wait any longer. */
  readonly ending: AbortSignal;
  /** Aborts when the gateway begins to stop. */
  readonly stopping: AbortSignal;
  /** Makes a stop keep the connection open while the client works on a message. */
  readonly addJob: (isRunning: () => boolean) => void;
  /**
   * Logs the client in if `check` accepts its credentials, or returns the reason for the refusal. After failed logins
   * from its address the client is delayed, as over AMQP.
   */
  login(user: string, check: () => Promise<string | undefined>): Promise<string | undefined>;
}

export interface HttpHandlers {
  answer(request: IncomingMessage, response: ServerResponse, client: HttpClient): Promise<void>;
  /** Undefined where no request can be upgraded. */
  readonly upgrade?: (request: IncomingMessage, head: Buffer, connection: HttpConnection) => void;
}

/** The methods of HTTP/1.1. No AMQP connection begins with these bytes. */
const METHODS = ["GET", "PUT", "POST", "DELETE", "HEAD", "OPTIONS", "PATCH"].map((method) => Buffer.from(`${method} `));
/** A logged-in client is disconnected after this long without a request. */
const IDLE_TIMEOUT_MS = 60_000;
const MAX_HEADER_BYTES = 16 * 1024;
/**
 * Before a login, input is parsed in pieces of this size, so a pipelined request is noticed before hundreds more are
 * parsed.
 */
const PRE_LOGIN_CHUNK_BYTES = 1024;
/** The allowance for WebSocket framing around an AMQP handshake. */
const HANDSHAKE_FRAMING_BYTES = 1024;
const MAX_PIPELINED_BYTES = 1024 * 1024;

export class HttpProtocol implements SharedProtocol {
  readonly #server: Server;
  readonly #connections: WeakMap<Duplex, HttpConnection> = new WeakMap<Duplex, HttpConnection>();

  constructor({ answer, upgrade }: HttpHandlers) {
    // This server never listens: connections are handed to it.
    this.#server = createServer({ maxHeaderSize: MAX_HEADER_BYTES }, (request, response) => {
      this.#connections.get(request.socket)?.requested(request, response, answer);
    });
    if (upgrade !== undefined) {
      this.#server.on("upgrade", (request, stream, head) => {
        const connection = this.#connections.get(stream);
        // A pending response would be written between the WebSocket's messages.
        if (connection?.isBusy === true) stream.destroy();
        else if (connection !== undefined) upgrade(request, head, connection);
      });
    }
  }

  recognizes(octets: Buffer): boolean | undefined {
    let isShort = false;
    for (const method of METHODS) {
      const known = Math.min(octets.length, method.length);
      if (!octets.subarray(0, known).equals(method.subarray(0, known))) continue;
      if (known === method.length) return true;
      isShort = true;
    }
    return isShort ? undefined : false;
  }

  accept(transport: Transport, services: Services): ProtocolConnection {
    const connection = new HttpConnection(transport, services);
    this.#connections.set(connection.stream, connection);
    this.#server.emit("connection", connection.stream);
    return connection;
  }
}

export class HttpConnection implements ProtocolConnection {
  readonly stream: TransportStream;
  readonly transport: Transport;
  readonly services: Services;
  #timer: NodeJS.Timeout | undefined;
  readonly #running: Set<Promise<void>> = new Set<Promise<void>>();
  /** The response after which the connection ends, unless its request has a login. */
  #last: ServerResponse | undefined;
  /** Another request arrived before that answer. It is not answered, and nothing more is read. */
  #hasPipelined: boolean = false;
  #isLoggedIn: boolean = false;
  /** The client's latest credentials were valid. */
  #isTrusted: boolean = false;
  #isEnding: boolean = false;
  readonly #released: AbortController = new AbortController();
  readonly #stopping: AbortController = new AbortController();
  /** Set once the client has had a job: tests whether each of its jobs still runs. */
  #jobs: (() => boolean)[] | undefined;
  /** The bytes that an upgraded connection may still send before its login. */
  #handshakeBytesLeft: number;
  /** The protocol connection after an upgrade. */
  #upgraded: ProtocolConnection | undefined;

  constructor(transport: Transport, services: Services) {
    this.transport = transport;
    this.services = services;
    this.stream = new TransportStream(transport);
    this.#handshakeBytesLeft = services.limits.handshakeOctets + HANDSHAKE_FRAMING_BYTES;
    this.stream.on("error", () => undefined); // its end is all that counts
    this.stream.on("finish", () => this.#end());
    this.stream.on("close", () => this.#end());
    this.#expect(services.limits.handshake);
  }

  get remote(): string {
    return this.transport.remote;
  }

  get ending(): AbortSignal {
    return this.#released.signal;
  }

  get encrypted(): boolean {
    return this.transport.encrypted === true;
  }

  /** A request has begun. */
  requested(request: IncomingMessage, response: ServerResponse, answer: HttpHandlers["answer"]): void {
    // Pipelined requests are cheap to send and costly to answer, so reading pauses until those received are answered.
    if (this.isBusy) this.stream.hold();
    if (this.#isLoggedIn) clearTimeout(this.#timer);
    else if (this.#last === undefined) this.#last = response.setHeader("Connection", "close");
    else {
      this.#hasPipelined = true;
      return;
    }
    response.once("close", () => this.#answered());
    const { encrypted, services, ending } = this;
    // A proxy sends the requests of several clients on one connection.
    const remote = clientAddress(this.remote, request.headers);
    const client: HttpClient = {
      remote,
      encrypted,
      services,
      ending,
      stopping: this.#stopping.signal,
      addJob: (isRunning) => this.#addJob(isRunning),
      login: (user, check) => this.login(user, check),
    };
    const running = answer(request, response, client).catch((error: unknown) => {
      this.services.log.error({ peer: this.remote, url: request.url, err: error }, "an HTTP request failed");
      if (response.headersSent) this.stream.destroy();
      else response.writeHead(500).end();
    });
    this.#running.add(running);
    void running.then(() => {
      this.#running.delete(running);
      // The last one may still wait for its body.
      if (this.#running.size <= 1) this.stream.release();
    });
  }

  #addJob(isRunning: () => boolean): void {
    this.#jobs = [...(this.#jobs ?? []).filter((each) => each()), isRunning];
  }

  /** A request is being answered. */
  get isBusy(): boolean {
    return this.#running.size > 0;
  }

  #answered(): void {
    // A connection without a login is not kept alive.
    if (this.#isEnding || !this.#isLoggedIn) this.stream.end();
    else if (!this.stream.destroyed) this.#expect(IDLE_TIMEOUT_MS);
  }

  async login(user: string, check: () => Promise<string | undefined>): Promise<string | undefined> {
    const { limits } = this.services;
    const delay = this.#isTrusted ? 0 : this.services.loginDelay(limits.handshake / 2, user);
    if (delay === undefined) return "too many logins from this address failed: wait a moment";
    if (delay > 0) await sleep(delay);
    const fault = await check();
    this.#isTrusted = fault === undefined;
    if (fault !== undefined) {
      this.services.loginFailed({ user });
      return fault;
    }
    if (this.#isLoggedIn) return undefined;
    const refusal = this.services.opened(`http\0${user}`);
    this.#isLoggedIn = refusal === undefined;
    if (refusal !== undefined) return refusal.text;
    clearTimeout(this.#timer);
    if (!this.#hasPipelined) this.#last?.setHeader("Connection", "keep-alive");
    return undefined;
  }

  /** Hands the connection to the protocol, which from now on gets its events and ends it. */
  upgrade(protocol: Protocol, transport: Transport): ProtocolConnection {
    clearTimeout(this.#timer);
    const services = observed(this.services, () => {
      this.#isLoggedIn = true;
    });
    this.#upgraded = protocol.accept(transport, services);
    return this.#upgraded;
  }

  /** Accepts the frames that an authenticated AMQP 1.0 client sends behind its open. */
  allowPipelining(): void {
    this.#handshakeBytesLeft += MAX_PIPELINED_BYTES;
  }

  // The methods of `ProtocolConnection`.

  receive(chunk: Buffer): void {
    // A message of a WebSocket is gathered before its protocol sees any of it.
    if (this.#upgraded !== undefined && !this.#isLoggedIn) this.#handshakeBytesLeft -= chunk.length;
    if (this.#handshakeBytesLeft < 0) this.stream.destroy();
    else if (this.#isLoggedIn || this.#upgraded !== undefined) this.stream.receive(chunk);
    else {
      for (let at = 0; at < chunk.length && !this.#hasPipelined; at += PRE_LOGIN_CHUNK_BYTES)
        this.stream.receive(chunk.subarray(at, at + PRE_LOGIN_CHUNK_BYTES));
    }
  }

  drained(): void {
    this.stream.drained();
  }

  closed(error?: Error): void {
    this.stream.destroy();
    this.#upgraded?.closed(error);
  }

  async settled(awaitJobs?: AwaitJobs): Promise<void> {
    this.#stopping.abort();
    const jobs = this.#jobs;
    if (this.#upgraded !== undefined) await this.#upgraded.settled?.(awaitJobs);
    else if (jobs !== undefined) {
      const areFinished = (): boolean => this.stream.destroyed || !jobs.some((isRunning) => isRunning());
      await awaitJobs?.({ remote: this.remote, hasConsumers: true, areFinished });
    }
  }

  fail(refusal: Refusal): void {
    if (this.#upgraded !== undefined) this.#upgraded.fail(refusal);
    else {
      this.#isEnding = true;
      this.#release();
      if (this.#running.size === 0) this.stream.end();
    }
  }

  drop(reason: string): void {
    if (this.#upgraded !== undefined) this.#upgraded.drop(reason);
    else {
      this.services.log.debug({ peer: this.remote, reason }, "HTTP connection dropped");
      this.stream.end();
    }
  }

  #expect(milliseconds: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.drop("timed out waiting for a request"), milliseconds);
  }

  #end(): void {
    if (this.#upgraded !== undefined) return;
    clearTimeout(this.#timer);
    this.#release();
    this.services.closed();
  }

  /** Running requests are finished first. */
  #release(): void {
    if (this.ending.aborted) return;
    this.#released.abort();
    this.services.ending(Promise.all(this.#running).then(() => undefined));
  }
}

/** Wraps the services so that `opened` is called when the client has logged in. */
function observed(services: Services, opened: () => void): Services {
  return {
    ...services,
    loginDelay: (atMost, user) => services.loginDelay(atMost, user),
    loginFailed: (credentials, knownUser) => services.loginFailed(credentials, knownUser),
    userRefused: (name, user) => services.userRefused(name, user),
    charge: (resource, amount) => services.charge(resource, amount),
    tokenRefused: () => services.tokenRefused(),
    opened: (user) => {
      const refusal = services.opened(user);
      if (refusal === undefined) opened();
      return refusal;
    },
    ending: (released) => services.ending(released),
    closed: () => services.closed(),
    refused: (...refusal) => services.refused(...refusal),
    countTraffic: (protocol) => services.countTraffic(protocol),
  };
}
