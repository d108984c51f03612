/**
 * TLS on an accepted socket: the handshake, client certificates, and a certificate that can be renewed while
 * connections go on.
 *
 * A socket is accepted first and secured afterwards, so a port has the same limits and deadlines with and without TLS.
 * The `tls.Server` here never listens; sockets are handed to it.
 */
import { constants, randomBytes } from "node:crypto";
import type { Socket } from "node:net";
import { createServer, getCiphers, type SecureContextOptions, type Server, type TLSSocket } from "node:tls";
import { isWithinDepth } from "@amqp/util";

/** The certificate of a TLS port, and what it requires of clients. */
export interface TlsOptions {
  /** PEM: the server certificate followed by its intermediates. */
  readonly cert: string;
  /** PEM, without a passphrase. */
  readonly key: string;
  /** PEM: the CA whose client certificates are accepted. It also completes the chain of `cert`. */
  readonly ca?: string;
  /** Whether clients must present a certificate that `ca` signed. */
  readonly requireClientCertificate?: boolean;
  /** Clients may connect without a certificate, but one that they send must be signed by `ca`. */
  readonly requestClientCertificate?: boolean;
  /** Client certificates that are accepted whoever has signed them, as `X509Certificate.fingerprint256` names them. */
  readonly trustedFingerprints?: readonly string[];
  /** The allowed TLS versions; both by default. */
  readonly versions?: readonly ("TLSv1.2" | "TLSv1.3")[];
  /** OpenSSL's names, the preferred one first. */
  readonly ciphers?: readonly string[];
  /** The most intermediate certificates between a client's and its root. */
  readonly depth?: number;
  /** The server's order of ciphers wins over the client's. True by default, as are the next two. */
  readonly honorsCipherOrder?: boolean;
  readonly reusesSessions?: boolean;
  readonly allowsRenegotiation?: boolean;
}

/** The certificate, its key or its CA cannot be used: {@link Error.message} says why. */
export class CertificateError extends Error {
  override readonly name = "CertificateError";
}

/** One side refuses the other: {@link Error.message} says why. */
export class HandshakeError extends Error {
  override readonly name = "HandshakeError";
}

/** How a handshake ended; with another error than a {@link HandshakeError} where the peer went away. */
export type Secured = (outcome: TLSSocket | Error) => void;

/** Octets of the keys that encrypt session tickets, as Node defines them. */
const TICKET_KEYS_BYTES = 48;

export class Tls {
  readonly #server: Server;
  /** Handshakes that go on, by the peer's address and port. */
  readonly #waiting: Map<string, Secured> = new Map<string, Secured>();
  /**
   * The callback of the socket that closed last. Node.js reports a refused certificate right after the close, without
   * its peer.
   */
  #closed: Secured | undefined;
  #options: TlsOptions;
  readonly #requiresCertificate: boolean;

  /** @throws CertificateError */
  constructor(options: TlsOptions) {
    this.#options = options;
    const { requireClientCertificate = false } = options;
    this.#requiresCertificate = requireClientCertificate;
    const requestCert = requireClientCertificate || options.requestClientCertificate === true;
    if (requestCert && options.ca === undefined) {
      throw new CertificateError("client certificates are required, but no CA is set to verify them");
    }
    this.#server = attempt(() =>
      createServer({
        ...toSecureContext(options),
        requestCert,
        rejectUnauthorized: requireClientCertificate && options.trustedFingerprints === undefined,
        handshakeTimeout: HANDSHAKE_TIMEOUT_MS, // the connection's own clock is shorter
      }),
    );
    this.#server.on("secureConnection", (socket: TLSSocket) => {
      const fault = requestCert ? this.#checkClient(socket) : undefined;
      if (fault === undefined) return this.#ended(socket, socket);
      socket.on("error", () => undefined);
      // Node.js can crash if the underlying socket is destroyed within this event.
      setImmediate(() => {
        this.#ended(socket, new HandshakeError(`the client's certificate is refused: ${fault}`));
        socket.destroy();
      });
    });
    this.#server.on("tlsClientError", (error, socket) => {
      const { authorizationError: refused } = socket;
      if (refused) this.#closed?.(new HandshakeError(`the client's certificate is refused: ${refused}`));
      else this.#ended(socket, explain(error));
    });
  }

  /** Begins a handshake; `secured` is told once, unless the socket closes before. */
  secure(socket: Socket, secured: Secured): void {
    const peer = peerOf(socket);
    this.#waiting.set(peer, secured);
    socket.once("close", () => {
      this.#closed = secured;
      if (this.#waiting.get(peer) === secured) this.#waiting.delete(peer);
    });
    this.#server.emit("connection", socket);
  }

  /**
   * Handshakes from now on use this; open connections go on. Tickets of earlier sessions are void, so that no client
   * resumes a session that another CA allowed. Whether client certificates are required does not change.
   * @throws CertificateError, and nothing has changed
   */
  renew(options: TlsOptions): void {
    attempt(() => this.#server.setSecureContext(toSecureContext(options)));
    this.#options = options;
    this.#server.setTicketKeys(randomBytes(TICKET_KEYS_BYTES));
  }

  /**
   * Returns why the client is refused. A trusted certificate makes the socket authorized, so that it can log a user in.
   */
  #checkClient(socket: TLSSocket): string | undefined {
    const { fingerprint256, valid_from: from, valid_to: to } = socket.getPeerCertificate() ?? {};
    if (fingerprint256 === undefined) return this.#requiresCertificate ? "the client has sent none" : undefined;
    if (!this.#options.trustedFingerprints?.includes(fingerprint256))
      return clientCertificateFault(socket, this.#options);
    socket.authorized = Date.parse(from) <= Date.now() && Date.now() <= Date.parse(to);
    return socket.authorized ? undefined : `it is valid only from ${from} to ${to}`;
  }

  #ended(socket: TLSSocket, outcome: TLSSocket | Error): void {
    const peer = peerOf(socket);
    const secured = this.#waiting.get(peer);
    this.#waiting.delete(peer);
    if (secured === undefined) socket.destroy();
    else secured(outcome);
  }
}

const HANDSHAKE_TIMEOUT_MS = 3_600_000;

/** Whether Node.js has a cipher suite of this name. */
export function isKnownCipher(name: string): boolean {
  return getCiphers().includes(name.toLowerCase());
}

/** Node's options for a port with TLS. */
export function toSecureContext(options: TlsOptions): SecureContextOptions {
  // RFC 8996 deprecates everything below 1.2.
  const { cert, key, ca, versions = ["TLSv1.2", "TLSv1.3"], ciphers, depth } = options;
  // A resumed session has lost the client's chain, and a renegotiation could replace it.
  const unless = (isAllowed: boolean | undefined, flag: number): number =>
    isAllowed !== false && depth === undefined && options.trustedFingerprints === undefined ? 0 : flag;
  return {
    cert,
    key,
    ca,
    minVersion: versions.includes("TLSv1.2") ? "TLSv1.2" : "TLSv1.3",
    maxVersion: versions.includes("TLSv1.3") ? "TLSv1.3" : "TLSv1.2",
    ...(ciphers && { ciphers: ciphers.join(":"), dhparam: "auto" }),
    honorCipherOrder: options.honorsCipherOrder ?? true,
    secureOptions:
      unless(options.reusesSessions, constants.SSL_OP_NO_TICKET) |
      unless(options.allowsRenegotiation, constants.SSL_OP_NO_RENEGOTIATION),
  };
}

/** Why the certificate that a client has sent is refused. Undefined if it is accepted, or there is none. */
export function clientCertificateFault(socket: TLSSocket, { depth, ca = "" }: TlsOptions): string | undefined {
  if (!socket.authorized) return socket.getPeerX509Certificate() && `${socket.authorizationError}`;
  if (depth === undefined || isWithinDepth(socket.getPeerCertificate(true), depth, ca)) return undefined;
  return `its chain has more than ${depth} intermediate certificates`;
}

const NO_TLS = "the client does not speak TLS: connect it to amqps:// or wss://, or to the port without TLS";
/** The most common handshake errors, with their remedies. */
const ERROR_EXPLANATIONS: Readonly<Record<string, string>> = {
  ERR_SSL_WRONG_VERSION_NUMBER: NO_TLS,
  ERR_SSL_HTTP_REQUEST: NO_TLS,
  ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE: "the client has no certificate, which AMQP_TLS_VERIFY=require asks for",
  ERR_SSL_TLSV1_ALERT_UNKNOWN_CA:
    "the client does not know the CA of the gateway's certificate: add it to the client's trusted CAs",
};

function explain(error: Error & { readonly code?: string; readonly reason?: string }): Error {
  const { code = "", reason } = error;
  return reason === undefined ? error : new HandshakeError(ERROR_EXPLANATIONS[code] ?? reason, { cause: error });
}

function peerOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}

function attempt<T>(act: () => T): T {
  try {
    return act();
  } catch (error) {
    throw new CertificateError(error instanceof Error ? error.message : String(error), { cause: error });
  }
}
