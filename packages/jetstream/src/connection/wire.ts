/**
 * Messages on one NATS connection: the port for publishes, deliveries and acknowledgements, and its implementation with
 * the client's own calls, which works with every version of the client. `raw-wire.ts` is the faster one. Connecting,
 * TLS, logins and pings are always the client's.
 */
import { Buffer } from "node:buffer";
import type { MsgHdrs, NatsConnection } from "@nats-io/nats-core";
import { ClientFrame, type FrameHandler } from "./frame.ts";

/** The server's limit for headers. */
export const HEADER_LIMIT = 65_535;

/** A message to publish, with its header block. */
export interface Outgoing {
  readonly subject: string;
  readonly head: Uint8Array;
  readonly body: readonly Uint8Array[];
  /** Octets of header block and body. */
  readonly size: number;
}

/** A message from its parts. `head` is an encoded header block. */
export function toOutgoing(subject: string, head: Uint8Array, body: readonly Uint8Array[]): Outgoing {
  return { subject, head, body, size: body.reduce((sum, { length }) => sum + length, head.length) };
}

/** A subscription of a {@link Wire}. */
export interface WireSubscription {
  /** Resolves when nothing more can arrive; messages in transit are handled first. */
  drain(): Promise<void>;
  unsubscribe(): void;
}

export interface Wire {
  /**
   * Whether acknowledgements may still be written late in their tick. If not, the bytes of the tick are dropped, and
   * the connection is opened again. Not called for the client's own calls.
   */
  mayWrite: () => boolean;
  /**
   * Called when a subscription's handler throws, also one that was given to the client itself. `ClientWire` does not
   * call it.
   */
  handlerFailed?: (error: unknown) => void;
  /**
   * After so many received bytes, other sockets get a turn. Node.js would read up to 2 MiB first. `ClientWire` cannot
   * yield.
   */
  yieldAfterBytes?: number;
  /** `failed` is called if the server does not permit the subscription. */
  subscribe(subject: string, handler: FrameHandler, failed: (error: Error) => void): WireSubscription;
  /**
   * An empty `reply` is none; `head` is a header block. The subject is not checked: see {@link requireSubject}.
   *
   * @throws as {@link send}
   */
  publish(subject: string, reply: string, payload: Uint8Array, head?: Uint8Array): void;
  /** Like {@link publish} without a reply subject. It consults {@link mayWrite}. */
  settle(subject: string, payload: Uint8Array): void;
  /**
   * The reply subject is `inbox` followed by `number`. The octets must not change until there is an answer.
   *
   * @throws if the message is too large, or the connection is closed for good
   */
  send(message: Outgoing, inbox: string, number: number): void;
  /**
   * Writes the messages gathered in this tick. Call it before the client sends something that must not overtake them.
   */
  flush(): void;
  /** Writes the client's own buffer now, not after the tick's microtasks. */
  flushClient(): void;
  /** Octets that this connection has received; undefined if the client does not say. */
  readonly received: number | undefined;
  /**
   * Opens the connection again, to another server if there is one, and waits for nothing that is still to be written.
   */
  abandon(): void;
}

export class ClientWire implements Wire {
  mayWrite: () => boolean = () => true;
  readonly #connection: NatsConnection;

  constructor(connection: NatsConnection) {
    this.#connection = connection;
  }

  subscribe(subject: string, handler: FrameHandler, failed: (error: Error) => void): WireSubscription {
    return this.#connection.subscribe(subject, {
      callback: (error, message) => {
        if (error === null) handler(new ClientFrame(message));
        else failed(error);
      },
    });
  }

  publish(subject: string, reply: string, payload: Uint8Array, head?: Uint8Array): void {
    const headers = head === undefined ? {} : { headers: encoded(head) };
    this.#connection.publish(subject, payload, reply === "" ? headers : { ...headers, reply });
  }

  settle(subject: string, payload: Uint8Array): void {
    this.publish(subject, "", payload);
  }

  send({ subject, head, body }: Outgoing, inbox: string, number: number): void {
    const [first] = body;
    const payload = body.length === 1 && first !== undefined ? first : Buffer.concat(body);
    this.publish(subject, `${inbox}${number}`, payload, head);
  }

  flush(): void {
    // The client keeps the order of its own calls.
  }

  flushClient(): void {
    void this.#connection.flush().catch(() => undefined);
  }

  get received(): undefined {
    return undefined;
  }

  abandon(): void {
    void this.#connection.reconnect().catch(() => undefined);
  }
}

/** @throws if the subject would split the protocol line of a message; the client refuses it too */
export function requireSubject(subject: string): void {
  if (subject === "" || /[ \n\r\t]/.test(subject)) throw new Error(`'${subject}' is not a valid subject`);
}

/** The client only calls `encode` of the headers; the block is already encoded. */
function encoded(head: Uint8Array): MsgHdrs {
  return { encode: () => head } as unknown as MsgHdrs;
}
