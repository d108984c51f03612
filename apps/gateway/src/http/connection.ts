/**
 * HTTP as one more protocol of the port that AMQP has. The broker accepts the connection, within its limits, and hands over
 * octets; Node's HTTP server reads them as if they came from a socket.
 *
 *   accepted ── a request with a login ──► logged in ⇄ idle ── too long ──► ended
 *       ├─ a request without one: ended after its answer
 *       └─ upgraded: a WebSocket carries AMQP from now on, which ends the connection (websocket.ts)
 *
 * Used by endpoint.ts. Separate because what is answered is no matter of how it comes.
 */
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import type { Protocol, ProtocolConnection, Refusal, Services, SharedProtocol, Transport } from "@amqp/broker";
import { createServer } from "./node-http.ts";
import { TransportStream } from "./transport-stream.ts";

/** What a request is told of its client. */
export interface HttpClient {
  /** `address:port` */
  readonly remote: string;
  readonly encrypted: boolean;
  readonly services: Services;
  /** Aborted when the client has left or the gateway stops: a request must not wait any longer. */
  readonly ending: AbortSignal;
  /**
   * Lets the client in where `check` finds no fault with what it shows, and says why not otherwise. After failed logins from its
   * address it has to wait, as over AMQP.
   */
  login(user: string, check: () => Promise<string | undefined>): Promise<string | undefined>;
}

export interface HttpHandlers {
  answer(request: IncomingMessage, response: ServerResponse, client: HttpClient): Promise<void>;
  /** Undefined where no request can be upgraded. */
  readonly upgrade?: (request: IncomingMessage, head: Buffer, connection: HttpConnection) => void;
}

/** Of HTTP/1.1; no method of AMQP begins so. */
const METHODS = ["GET", "PUT", "POST", "DELETE", "HEAD", "OPTIONS", "PATCH"].map((method) => Buffer.from(`${method} `));
/** Milliseconds without a request after which a client that is logged in is disconnected. */
const IDLE = 60_000;
const HEADERS = 16 * 1024;
/** Octets that are read at once before a login: a request that came too early is noticed before hundreds of others are read. */
const PIECE = 1024;
/** Octets of the frames around a handshake. */
const FRAMES = 1024;

export class HttpProtocol implements SharedProtocol {
  readonly #server: Server;
  readonly #connections: WeakMap<Duplex, HttpConnection> = new WeakMap<Duplex, HttpConnection>();

  constructor({ answer, upgrade }: HttpHandlers) {
    // It never listens: connections are handed to it.
    this.#server = createServer({ maxHeaderSize: HEADERS }, (request, response) => {
      this.#connections.get(request.socket)?.requested(request, response, answer);
    });
    if (upgrade !== undefined) {
      this.#server.on("upgrade", (request, stream, head) => {
        const connection = this.#connections.get(stream);
        // An answer that is still to come would end up between the messages of the WebSocket.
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

export class HttpConnection implements ProtocolConnection, HttpClient {
  readonly stream: TransportStream;
  readonly transport: Transport;
  readonly services: Services;
  #timer: NodeJS.Timeout | undefined;
  readonly #running: Set<Promise<void>> = new Set<Promise<void>>();
  /** The answer after which the connection ends, unless its request has a login. */
  #last: ServerResponse | undefined;
  /** Another request came before that answer. It gets none, and nothing more is read. */
  #isHasty: boolean = false;
  #isLoggedIn: boolean = false;
  /** The last thing that it showed was right. */
  #isTrusted: boolean = false;
  #isEnding: boolean = false;
  readonly #released: AbortController = new AbortController();
  /** That it may still send before it is logged in, once it is upgraded. */
  #octets: number;
  /** What it was upgraded to. */
  #upgraded: ProtocolConnection | undefined;

  constructor(transport: Transport, services: Services) {
    this.transport = transport;
    this.services = services;
    this.stream = new TransportStream(transport);
    this.#octets = services.limits.handshakeOctets + FRAMES;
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
    // Requests that do not wait for answers are cheap to send and costly to answer: no more are read than have come already.
    if (this.isBusy) this.stream.hold();
    if (this.#isLoggedIn) clearTimeout(this.#timer);
    else if (this.#last === undefined) this.#last = response.setHeader("Connection", "close");
    else {
      this.#isHasty = true;
      return;
    }
    response.once("close", () => this.#answered());
    const running = answer(request, response, this).catch((error: unknown) => {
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

  /** A request is being answered. */
  get isBusy(): boolean {
    return this.#running.size > 0;
  }

  #answered(): void {
    // Whoever shows no login keeps no connection.
    if (this.#isEnding || !this.#isLoggedIn) this.stream.end();
    else if (!this.stream.destroyed) this.#expect(IDLE);
  }

  async login(user: string, check: () => Promise<string | undefined>): Promise<string | undefined> {
    const { limits } = this.services;
    const delay = this.#isTrusted ? 0 : this.services.loginDelay(limits.handshake / 2);
    if (delay === undefined) return "too many logins from this address failed: wait a moment";
    if (delay > 0) await sleep(delay);
    const fault = await check();
    this.#isTrusted = fault === undefined;
    if (fault !== undefined) {
      this.services.loginFailed();
      return fault;
    }
    if (this.#isLoggedIn) return undefined;
    const refusal = this.services.opened(`http\0${user}`);
    this.#isLoggedIn = refusal === undefined;
    if (refusal !== undefined) return refusal.text;
    clearTimeout(this.#timer);
    if (!this.#isHasty) this.#last?.setHeader("Connection", "keep-alive");
    return undefined;
  }

  /** From now on the protocol ends the connection, and is told what happens to it. */
  upgrade(protocol: Protocol, transport: Transport): ProtocolConnection {
    clearTimeout(this.#timer);
    const services = observed(this.services, () => {
      this.#isLoggedIn = true;
    });
    this.#upgraded = protocol.accept(transport, services);
    return this.#upgraded;
  }

  // ProtocolConnection.

  receive(chunk: Buffer): void {
    // A message of a WebSocket is gathered before its protocol sees any of it.
    if (this.#upgraded !== undefined && !this.#isLoggedIn) this.#octets -= chunk.length;
    if (this.#octets < 0) this.stream.destroy();
    else if (this.#isLoggedIn || this.#upgraded !== undefined) this.stream.receive(chunk);
    else {
      for (let at = 0; at < chunk.length && !this.#isHasty; at += PIECE)
        this.stream.receive(chunk.subarray(at, at + PIECE));
    }
  }

  drained(): void {
    this.stream.drained();
  }

  closed(error?: Error): void {
    this.stream.destroy();
    this.#upgraded?.closed(error);
  }

  async settled(): Promise<void> {
    await this.#upgraded?.settled?.();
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
    this.#timer = setTimeout(() => this.drop("no request came in time"), milliseconds);
  }

  #end(): void {
    if (this.#upgraded !== undefined) return;
    clearTimeout(this.#timer);
    this.#release();
    this.services.closed();
  }

  /** What was begun is finished. */
  #release(): void {
    if (this.ending.aborted) return;
    this.#released.abort();
    this.services.ending(Promise.all(this.#running).then(() => undefined));
  }
}

/** The same services; `opened` is told when the client is logged in. */
function observed(services: Services, opened: () => void): Services {
  const { id, limits, log, authenticator, version, product, clusterName, profile } = services;
  return {
    ...{ id, limits, log, authenticator, version, product, clusterName, profile },
    loginDelay: (atMost) => services.loginDelay(atMost),
    loginFailed: () => services.loginFailed(),
    opened: (user) => {
      const refusal = services.opened(user);
      if (refusal === undefined) opened();
      return refusal;
    },
    ending: (released) => services.ending(released),
    closed: () => services.closed(),
    refused: (name) => services.refused(name),
    countTraffic: (protocol) => services.countTraffic(protocol),
  };
}
