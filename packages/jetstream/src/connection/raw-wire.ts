/**
 * Messages written and read as octets on the NATS client's own socket: PUB and HPUB out, MSG and HMSG in.
 *
 * It gathers the messages of a tick into one write, and takes the messages of its own subscriptions before the client
 * parses them. The client keeps all other work, including the subscriptions themselves. Measured, this costs a fraction
 * of the client's own calls (docs/contributors/design/performance.md). `clientInternals` checks these assumptions about
 * the client's internals; with a version that breaks any of them, `ClientWire` is used:
 *
 *   in:  for await (chunk of transport) this.parser.parse(chunk);     parser is created anew for each connection
 *        this.processMsg(message, data)                               calls a subscription's callback
 *   out: this.transport.send(this.outbound.drain())                   in flushPending(), while connected
 */
import { Buffer } from "node:buffer";
import { type ByteSink, NULL_SINK, Slab } from "@amqp/codec";
import { Cache } from "@amqp/util";
import type { NatsConnection } from "@nats-io/nats-core";
import { WriteGuard } from "../util/write-guard.ts";
import { type FrameHandler, OctetFrame } from "./frame.ts";
import { type Outgoing, requireSubject, type Wire, type WireSubscription } from "./wire.ts";

/** Above this size, a write leaves before the end of the tick, so that the server can work on it meanwhile. */
const EARLY_FLUSH_BYTES: number = 128 * 1024;
/**
 * How long a settlement may be written without checking the leases again, of which each virtual host on this connection
 * has its own. A lease is relied upon for 300 ms less than it lasts.
 */
const LEASE_RECHECK_MS = 200;
/** How many subjects' lines are cached. */
const MAX_CACHED_SUBJECTS = 4_096;
const MAX_DIGITS = 16;
const SPACE = 32;
const CR = 13;
const LF = 10;
const ZERO = 48;
const PUB: Buffer = Buffer.from("PUB ");
const HPUB: Buffer = Buffer.from("HPUB ");

export class RawWire implements Wire, SplitterListener {
  mayWrite: () => boolean = () => true;
  handlerFailed: (error: unknown) => void = () => undefined;
  yieldAfterBytes: number = Number.POSITIVE_INFINITY;
  readonly #connection: NatsConnection;
  readonly #protocol: ClientProtocol;
  readonly #slab: Slab = new Slab();
  readonly #writeGuard: WriteGuard = new WriteGuard(() => this.mayWrite(), LEASE_RECHECK_MS);
  readonly #handlers: Map<number, FrameHandler> = new Map<number, FrameHandler>();
  /** `HPUB <subject> <inbox>`, by subject. */
  readonly #lines: Cache<Buffer> = new Cache<Buffer>(MAX_CACHED_SUBJECTS);
  #linesInbox = "";
  #bytesSinceYield = 0;
  #parser: ClientParser;
  #splitter: Splitter = new Splitter(this);
  #scheduled: boolean = false;

  constructor(connection: NatsConnection, protocol: ClientProtocol) {
    this.#connection = connection;
    this.#protocol = protocol;
    this.#parser = protocol.parser;
    this.#intercept();
    protocol.processMsg = this.#guarded(protocol.processMsg.bind(protocol));
  }

  subscribe(subject: string, handler: FrameHandler, failed: (error: Error) => void): WireSubscription {
    const subscription = this.#connection.subscribe(subject, {
      callback: (error) => {
        if (error !== null) failed(error);
      },
    });
    const sid = subscription.getID();
    this.#handlers.set(sid, this.#guarded(handler));
    return {
      drain: async () => {
        this.flush();
        try {
          await subscription.drain();
        } finally {
          this.#handlers.delete(sid);
        }
      },
      unsubscribe: () => {
        this.flush();
        this.#handlers.delete(sid);
        subscription.unsubscribe();
      },
    };
  }

  publish(subject: string, reply: string, payload: Uint8Array, head?: Uint8Array): void {
    const size = payload.length + (head?.length ?? 0);
    this.#requireSendable(size);
    const verb = head === undefined ? PUB : HPUB;
    const slab = this.#slab.reserve(verb.length + 3 * (subject.length + reply.length) + 2 * MAX_DIGITS + 6);
    let at = this.#slab.end;
    slab.set(verb, at);
    at += verb.length;
    at += slab.write(subject, at);
    slab[at++] = SPACE;
    if (reply !== "") {
      at += slab.write(reply, at);
      slab[at++] = SPACE;
    }
    if (head !== undefined) {
      at = putNumber(slab, at, head.length);
      slab[at++] = SPACE;
    }
    at = putNumber(slab, at, size);
    slab[at++] = CR;
    slab[at++] = LF;
    this.#slab.end = at;
    if (head !== undefined) this.#slab.add(head);
    this.#slab.add(payload);
    this.#endLine();
    this.#schedule();
  }

  settle(subject: string, payload: Uint8Array): void {
    this.#writeGuard.requireLease();
    this.publish(subject, "", payload);
  }

  send({ subject, head, body, size }: Outgoing, inbox: string, number: number): void {
    this.#requireSendable(size);
    const line = this.#line(subject, inbox);
    const slab = this.#slab.reserve(line.length + 3 * MAX_DIGITS + head.length + 6);
    let at = this.#slab.end;
    slab.set(line, at);
    at = putNumber(slab, at + line.length, number);
    slab[at++] = SPACE;
    at = putNumber(slab, at, head.length);
    slab[at++] = SPACE;
    at = putNumber(slab, at, size);
    slab[at++] = CR;
    slab[at++] = LF;
    slab.set(head, at);
    this.#slab.end = at + head.length;
    for (const piece of body) this.#slab.add(piece);
    this.#endLine();
    this.#schedule();
  }

  flush(): void {
    if (this.#slab.bytesPending === 0) return;
    if (!this.#writeGuard.mayWrite()) {
      this.#slab.flush(NULL_SINK);
      // The other messages of the dropped write are repeated, as after any lost connection.
      void this.#connection.reconnect().catch(() => undefined);
      return;
    }
    const { connected, transport } = this.#protocol;
    // Without a connection it is dropped, as the client drops its buffer when it reconnects.
    const socket = connected && transport.socket?.writable === true ? transport.socket : NULL_SINK;
    this.#protocol.flushPending();
    this.#slab.flush(socket);
  }

  flushClient(): void {
    this.#protocol.flushPending();
  }

  get received(): number | undefined {
    return this.#protocol.transport.socket?.bytesRead;
  }

  /** The client would first wait until the server has read all pending writes, which a silent server never does. */
  abandon(): void {
    this.#protocol.transport.socket?.destroy();
  }

  handlerOf(sid: number): FrameHandler | undefined {
    return this.#handlers.get(sid);
  }

  rest(octets: Buffer): void {
    this.#parser.parse(octets);
  }

  /**
   * Anyone in the account can send to a subscription. If its handler threw, the client would stop reading the socket.
   */
  #guarded<Message>(handle: (message: Message, data?: Uint8Array) => void): typeof handle {
    return (message, data) => {
      try {
        handle(message, data);
      } catch (error) {
        this.handlerFailed(error);
      }
    };
  }

  /** Installs itself before the client's parser, and before the ones that it creates for later connections. */
  #intercept(): void {
    // The client finishes a frame that it has begun to parse.
    let between = this.#parser.state === 0;
    const before: ClientParser = {
      state: -1,
      parse: (chunk) => {
        this.#countRead(chunk.length);
        if (between) this.#splitter.push(asBuffer(chunk));
        else {
          this.#parser.parse(chunk);
          between = this.#parser.state === 0;
        }
      },
    };
    Object.defineProperty(this.#protocol, "parser", {
      configurable: true,
      enumerable: true,
      get: () => before,
      set: (parser: ClientParser) => {
        this.#parser = parser;
        this.#splitter = new Splitter(this);
        between = true;
      },
    });
  }

  #countRead(bytes: number): void {
    this.#bytesSinceYield += bytes;
    if (this.#bytesSinceYield < this.yieldAfterBytes) return;
    this.#bytesSinceYield = 0;
    const { socket } = this.#protocol.transport;
    socket?.pause();
    setImmediate(() => socket?.resume());
  }

  #line(subject: string, inbox: string): Buffer {
    if (inbox !== this.#linesInbox) {
      this.#lines.clear();
      this.#linesInbox = inbox;
    }
    let line = this.#lines.get(subject);
    if (line === undefined) {
      requireSubject(subject);
      line = Buffer.from(`HPUB ${subject} ${inbox}`);
      this.#lines.set(subject, line, line.length);
    }
    return line;
  }

  #endLine(): void {
    const slab = this.#slab.reserve(2);
    slab[this.#slab.end++] = CR;
    slab[this.#slab.end++] = LF;
  }

  /** The server closes a connection that sends a message above `max_payload`. */
  #requireSendable(size: number): void {
    if (this.#connection.isClosed()) throw new Error("the connection to NATS is closed");
    const most = this.#protocol.info?.max_payload ?? Number.POSITIVE_INFINITY;
    if (size > most) throw new Error(`a message of ${size} bytes exceeds the NATS limit of ${most}`);
  }

  #schedule(): void {
    if (this.#slab.bytesPending > EARLY_FLUSH_BYTES) this.flush();
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#writeGuard.begin();
    setImmediate(() => {
      this.#scheduled = false;
      this.flush();
    });
  }
}

function asBuffer(chunk: Uint8Array): Buffer {
  return Buffer.isBuffer(chunk) ? chunk : Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength);
}

/** Writes a number in decimal; returns where the next octet goes. */
function putNumber(slab: Buffer, at: number, value: number): number {
  let digits = 1;
  for (let power = 10; power <= value; power *= 10) digits++;
  let rest = value;
  for (let place = at + digits - 1; place >= at; place--) {
    const tens = Math.floor(rest / 10);
    slab[place] = ZERO + rest - tens * 10;
    rest = tens;
  }
  return at + digits;
}

export interface ClientParser {
  parse(chunk: Uint8Array): void;
  /** 0 between two frames. */
  readonly state: number;
}

interface ClientSocket extends ByteSink {
  readonly writable: boolean;
  readonly bytesRead: number;
  pause(): void;
  resume(): void;
  destroy(): void;
}

export interface ClientProtocol {
  parser: ClientParser;
  /** From the end of the handshake until the socket is lost. */
  readonly connected: boolean;
  readonly transport: { readonly socket?: ClientSocket };
  readonly info?: { readonly max_payload: number };
  /** Writes what the client has buffered. */
  flushPending(): void;
  processMsg(message: unknown, data?: Uint8Array): void;
}

/** The client's internals, or undefined if they are not as expected. */
export function clientInternals(connection: NatsConnection): ClientProtocol | undefined {
  const { protocol } = connection as { readonly protocol?: Partial<ClientProtocol> };
  if (typeof protocol !== "object" || protocol === null) return undefined;
  const own = Object.getOwnPropertyDescriptor(protocol, "parser");
  const { parser, transport } = protocol;
  const isKnown =
    own?.configurable === true &&
    own.writable === true &&
    typeof parser?.parse === "function" &&
    typeof parser.state === "number" &&
    typeof protocol.flushPending === "function" &&
    typeof protocol.processMsg === "function" &&
    typeof protocol.connected === "boolean" &&
    typeof transport?.socket?.write === "function" &&
    typeof transport.socket.cork === "function" &&
    typeof transport.socket.pause === "function" &&
    typeof transport.socket.destroy === "function" &&
    connection.info?.headers === true;
  return isKnown ? (protocol as ClientProtocol) : undefined;
}

const H = 72;
const M = 77;
/** Bytes by which the buffer of an incomplete line grows. */
const LINE_GROWTH_BYTES = 1_024;
/** Smaller chunks are not worth freeing (docs/contributors/design/performance.md). */
const MIN_FREED_CHUNK_BYTES = 40 * 1024;

export interface SplitterListener {
  /** The handler of that subscription; undefined if it is not one of ours. */
  handlerOf(sid: number): FrameHandler | undefined;
  /** Complete frames that are not ours, in order. */
  rest(octets: Buffer): void;
}

export class Splitter {
  readonly #listener: SplitterListener;
  readonly #frame: OctetFrame = new OctetFrame();
  /** A frame that began in an earlier chunk. */
  #gathered: Buffer | undefined;
  #length = 0;
  /** The frame's length; 0 while its line is incomplete. */
  #needed = 0;

  constructor(listener: SplitterListener) {
    this.#listener = listener;
  }

  /**
   * Splits a socket's chunk into frames. A large chunk is freed if all of it was copied, so the caller must not read it
   * again.
   */
  push(chunk: Buffer): void {
    const isCopied = this.#split(chunk);
    const { buffer, length } = chunk;
    if (isCopied && length >= MIN_FREED_CHUNK_BYTES && length === buffer.byteLength)
      (buffer as ArrayBuffer).transfer(0);
  }

  /** Returns true if no frame is a view of the chunk. */
  #split(chunk: Buffer): boolean {
    let at = this.#gathered === undefined ? 0 : this.#gather(chunk);
    if (at === chunk.length) return true;
    const first = at;
    let from = at;
    while (at < chunk.length) {
      const end = this.#endOf(chunk, at);
      if (end === 0 || end > chunk.length) {
        this.#rest(chunk, from, at);
        this.#begin(chunk, at, end === 0 ? 0 : end - at);
        return at === first;
      }
      const handler = isMessage(chunk, at) ? this.#listener.handlerOf(this.#frame.sid) : undefined;
      if (handler !== undefined) {
        this.#rest(chunk, from, at);
        handler(this.#frame);
        from = end;
      }
      at = end;
    }
    this.#rest(chunk, from, at);
    return false;
  }

  /** Where the frame at `at` ends, which may be beyond the chunk; 0 if its line is incomplete. */
  #endOf(octets: Buffer, at: number): number {
    if (isMessage(octets, at)) return this.#frame.read(octets, at) ? this.#frame.end : 0;
    return octets.indexOf(LF, at) + 1;
  }

  #rest(octets: Buffer, from: number, to: number): void {
    if (from < to) this.#listener.rest(octets.subarray(from, to));
  }

  #begin(chunk: Buffer, at: number, needed: number): void {
    this.#length = 0;
    this.#needed = needed;
    this.#gathered = Buffer.allocUnsafe(needed > 0 ? needed : LINE_GROWTH_BYTES);
    this.#append(chunk, at, chunk.length);
  }

  /** Continues an incomplete frame; returns where the next one begins. */
  #gather(chunk: Buffer): number {
    let at = 0;
    if (this.#needed === 0) {
      const line = chunk.indexOf(LF) + 1;
      at = this.#append(chunk, 0, line === 0 ? chunk.length : line);
      if (line === 0) return at;
      const gathered = this.#gathered as Buffer;
      this.#needed = isMessage(gathered, 0) ? this.#endOf(gathered.subarray(0, this.#length), 0) : this.#length;
    }
    at = this.#append(chunk, at, Math.min(chunk.length, at + this.#needed - this.#length));
    if (this.#length < this.#needed) return at;
    const whole = (this.#gathered as Buffer).subarray(0, this.#length);
    this.#gathered = undefined;
    this.#endOf(whole, 0);
    const handler = isMessage(whole, 0) ? this.#listener.handlerOf(this.#frame.sid) : undefined;
    if (handler === undefined) this.#listener.rest(whole);
    else handler(this.#frame);
    return at;
  }

  #append(chunk: Buffer, from: number, to: number): number {
    const length = this.#length + to - from;
    let gathered = this.#gathered as Buffer;
    if (gathered.length < length || gathered.length < this.#needed) {
      gathered = Buffer.allocUnsafe(Math.max(this.#needed, length + LINE_GROWTH_BYTES));
      (this.#gathered as Buffer).copy(gathered, 0, 0, this.#length);
      this.#gathered = gathered;
    }
    chunk.copy(gathered, this.#length, from, to);
    this.#length = length;
    return to;
  }
}

/** `MSG` or `HMSG`: nothing else that a server sends begins with these letters. */
function isMessage(octets: Buffer, at: number): boolean {
  return octets[at] === M || octets[at] === H;
}
