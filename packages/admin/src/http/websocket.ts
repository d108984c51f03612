/**
 * AMQP over WebSocket, on the port of AMQP: as on a socket, the first bytes identify the protocol. Azure's SDKs ask for
 * the subprotocol AMQPWSB10, others for `amqp` or for none; the path does not matter.
 */
import type { IncomingMessage } from "node:http";
import { CLOSE_LINGER_MS, type Protocol, type Transport } from "@amqp/protocols";
import { type WebSocket, WebSocketServer } from "ws";
import { clientAddress } from "./client-address.ts";
import type { HttpConnection } from "./connection.ts";
import { STATUS_CODES } from "./node-http.ts";
import { isAllowedOrigin } from "./origin.ts";

/** OASIS AMQP WebSocket Binding 2.1, and what Azure calls it. */
const SUBPROTOCOLS = ["amqp", "AMQPWSB10"];
/** The close code is defined in RFC 6455, 7.4.1. */
const UNSUPPORTED_DATA = 1003;

export interface WebSocketOptions {
  readonly amqp: Protocol;
  /** The size limit of a WebSocket message, in bytes. Clients put several AMQP frames into one. */
  readonly maxPayload: number;
  /** Pages that may connect: `https://shop.example`, or `*`. */
  readonly origins: readonly string[];
}

/** Takes requests to upgrade a connection to a WebSocket. */
export function webSockets({ amqp, maxPayload, origins }: WebSocketOptions) {
  const server = new WebSocketServer({
    noServer: true,
    maxPayload,
    clientTracking: false,
    handleProtocols: (offered) => SUBPROTOCOLS.find((name) => offered.has(name)) ?? false,
  });
  return (request: IncomingMessage, head: Buffer, connection: HttpConnection): void => {
    const { services, stream } = connection;
    const remote = clientAddress(connection.remote, request.headers);
    const { origin, host = "" } = request.headers;
    if (origin !== undefined && !isAllowedOrigin(origin, origins, host, connection.encrypted)) {
      services.log.warn({ peer: remote, origin }, "WebSocket refused: add its origin to AMQP_WEBSOCKET_ORIGINS");
      refuse(connection, 403, `the origin ${origin} is not in AMQP_WEBSOCKET_ORIGINS`);
      return;
    }
    server.handleUpgrade(request, stream, head, (socket) => {
      const amqpConnection = connection.upgrade(amqp, new WebSocketTransport(socket, connection, remote));
      stream.on("drain", () => amqpConnection.drained());
      socket.on("error", () => undefined); // the socket closes then
      socket.on("message", (data, isBinary) => {
        if (isBinary) amqpConnection.receive(data as Buffer);
        else socket.close(UNSUPPORTED_DATA, "AMQP is sent in binary messages");
      });
    });
  };
}

function refuse({ stream }: HttpConnection, status: number, text: string): void {
  const body = `${text}\n`;
  const headers = `Connection: close\r\nContent-Type: text/plain\r\nContent-Length: ${Buffer.byteLength(body)}`;
  stream.end(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${headers}\r\n\r\n${body}`);
}

class WebSocketTransport implements Transport {
  readonly remote: string;
  readonly certificateName: string | undefined;
  readonly certificate: Transport["certificate"];
  readonly encrypted: boolean;
  readonly #socket: WebSocket;
  readonly #connection: HttpConnection;

  constructor(socket: WebSocket, connection: HttpConnection, remote: string) {
    this.#socket = socket;
    this.#connection = connection;
    this.remote = remote;
    this.encrypted = connection.encrypted;
    this.certificateName = connection.transport.certificateName;
    this.certificate = connection.transport.certificate;
  }

  get tls(): Transport["tls"] {
    return this.#connection.transport.tls;
  }

  get bufferedOctets(): number {
    return this.#connection.stream.writableLength + this.#connection.transport.bufferedOctets;
  }

  write(chunk: Uint8Array): boolean {
    if (this.#socket.readyState !== this.#socket.OPEN) return false;
    this.#socket.send(chunk);
    return !this.#connection.stream.writableNeedDrain;
  }

  cork(): void {
    this.#connection.stream.cork();
  }

  uncork(): void {
    this.#connection.stream.uncork();
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  authenticated(): void {
    this.#connection.allowPipelining();
  }

  end(afterPeer: boolean = false): void {
    const socket = this.#socket;
    socket.resume(); // so that the peer's end is seen
    if (!afterPeer) socket.close();
    const timer = setTimeout(() => (afterPeer ? this.end() : socket.terminate()), CLOSE_LINGER_MS);
    timer.unref();
    socket.once("close", () => clearTimeout(timer));
  }

  destroy(): void {
    this.#socket.terminate();
  }
}
