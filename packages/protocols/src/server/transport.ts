/**
 * A connection's view of its socket: write, pause, resume and end. The interface lets a WebSocket replace the socket,
 * and lets tests feed a connection any bytes in any chunks.
 */
import type { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { ByteSink } from "@amqp/codec";
import { describeTls } from "./tls-description.ts";

/** The way to a client: a socket, or what takes its place. */
export interface Transport extends ByteSink {
  /** The peer, as logs name it: `127.0.0.1:50412`. */
  readonly remote: string;
  /** The gateway's own address and port. */
  readonly local?: string;
  /** Whom the peer's certificate names, where the port requires one: its common name. */
  readonly certificateName?: string | undefined;
  /** The peer's certificate, if the port has verified one. */
  readonly certificate?: X509Certificate | undefined;
  /** Nobody on the way can read it. */
  readonly encrypted?: boolean;
  /** The version, the cipher and the client's certificate, by the names of RabbitMQ's HTTP API. */
  readonly tls?: Readonly<Record<string, string>> | undefined;
  /** Octets handed to `write` that the peer's side has not taken yet. */
  readonly bufferedOctets: number;
  /** Stops reading: nothing is received until {@link resume}, but for what was under way. */
  pause(): void;
  resume(): void;
  /**
   * The client has authenticated. A transport that limits the bytes before a login must now accept frames behind the
   * open.
   */
  authenticated?(): void;
  /**
   * Ends after what was written has gone out; the peer gets a moment to read it, then the transport is destroyed.
   * @param afterPeer the peer asked for the close, and first gets a moment to end the transport itself. Some clients,
   * amqp091-go for example, report an end that arrives together with the answer as a failure.
   */
  end(afterPeer?: boolean): void;
  /** Drops it at once. */
  destroy(): void;
}

/** Milliseconds for the peer to take what was written before its socket is destroyed. */
export const CLOSE_LINGER_MS = 2000;

/**
 * Above this, further output is queued here until the socket drains. Node.js joins all buffered pieces into one write
 * and keeps each until the last is sent; with large bodies that would be everything that a client has credit for.
 */
const MAX_SOCKET_BUFFER_BYTES: number = 256 * 1024;

/** A socket, which may become a TLS one before anything is read. */
export class SocketTransport implements Transport {
  readonly remote: string;
  #socket: Socket;
  #waiting: Uint8Array[] = [];
  #waitingOctets = 0;
  #tls: Transport["tls"];

  /** @param client whom a proxy has named as the peer, as {@link Transport.remote} */
  constructor(socket: Socket, client?: string) {
    this.#socket = socket;
    this.remote = client ?? `${socket.remoteAddress}:${socket.remotePort}`;
  }

  /** From now on octets go through this one, which wraps the one before. */
  secured(socket: Socket): void {
    this.#socket = socket;
  }

  get certificateName(): string | undefined {
    const socket = this.#socket;
    if (!(socket instanceof TLSSocket) || !socket.authorized) return undefined;
    const name = socket.getPeerCertificate().subject?.CN;
    return typeof name === "string" ? name : undefined;
  }

  get certificate(): X509Certificate | undefined {
    const socket = this.#socket;
    return socket instanceof TLSSocket && socket.authorized ? socket.getPeerX509Certificate() : undefined;
  }

  get tls(): Transport["tls"] {
    if (this.#socket instanceof TLSSocket && !this.#socket.destroyed)
      this.#tls ??= describeTls(this.#socket, this.certificate);
    return this.#tls;
  }

  get local(): string {
    return `${this.#socket.localAddress}:${this.#socket.localPort}`;
  }

  get encrypted(): boolean {
    return this.#socket instanceof TLSSocket;
  }

  get bufferedOctets(): number {
    return this.#socket.writableLength + this.#waitingOctets;
  }

  write(chunk: Uint8Array): boolean {
    const socket = this.#socket;
    if (!socket.writable) return false;
    if (this.#waitingOctets === 0 && socket.writableLength < MAX_SOCKET_BUFFER_BYTES) return socket.write(chunk);
    this.#waiting.push(chunk);
    this.#waitingOctets += chunk.length;
    return false;
  }

  /** The socket has written all that it was given. */
  drained(): void {
    if (this.#waitingOctets > 0) this.#writeWaiting(MAX_SOCKET_BUFFER_BYTES);
  }

  cork(): void {
    this.#socket.cork();
  }

  uncork(): void {
    this.#socket.uncork();
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  end(afterPeer: boolean = false): void {
    const socket = this.#socket;
    this.#writeWaiting(Number.POSITIVE_INFINITY);
    socket.resume(); // so that the peer's end is seen
    if (!afterPeer) socket.end();
    const timer = setTimeout(() => (afterPeer ? this.end() : socket.destroy()), CLOSE_LINGER_MS);
    timer.unref();
    socket.once("close", () => clearTimeout(timer));
  }

  destroy(): void {
    this.#socket.destroy();
  }

  /** Writes queued chunks until the socket buffers `most` bytes. */
  #writeWaiting(most: number): void {
    const socket = this.#socket;
    let written = 0;
    socket.cork();
    for (const chunk of this.#waiting) {
      if (!socket.writable || socket.writableLength >= most) break;
      socket.write(chunk);
      this.#waitingOctets -= chunk.length;
      written++;
    }
    socket.uncork();
    this.#waiting.splice(0, written);
  }
}
