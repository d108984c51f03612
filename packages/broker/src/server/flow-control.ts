/**
 * What slows a connection down, in either direction: pauses of reading from its socket, and the credit for deliveries that
 * its socket has.
 *
 * Used by: front ends, one of each a connection. Separate because both are the socket's, whatever is spoken on it.
 */
import { Credit } from "../core/ports/credit.ts";
import type { Transport } from "./transport.ts";

/**
 * `login`: the authenticator is asked; `commands`: too many commands wait; `capacity`: the window of publishes to JetStream
 * is full; `unsent`: the peer does not read; `stopping`: the gateway stops; `turn`: other sockets are read first.
 */
export type PauseReason = "login" | "commands" | "capacity" | "unsent" | "stopping" | "turn";

/** Node.js would read up to 2 MiB from one socket, while PubAcks and other clients wait. */
const TURN_BYTES: number = 256 * 1024;

/** Several parts may want a socket paused at a time: it is read again when the last of them resumes it. */
export class ReadPauses {
  readonly #transport: Transport;
  readonly #reasons: Set<PauseReason> = new Set<PauseReason>();
  #bytesSinceTurn = 0;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  get paused(): boolean {
    return this.#reasons.size > 0;
  }

  has(reason: PauseReason): boolean {
    return this.#reasons.has(reason);
  }

  pause(reason: PauseReason): void {
    if (this.#reasons.has(reason)) return;
    this.#reasons.add(reason);
    if (this.#reasons.size === 1) this.#transport.pause();
  }

  resume(reason: PauseReason): void {
    if (this.#reasons.delete(reason) && this.#reasons.size === 0) this.#transport.resume();
  }

  /** Counts received bytes, and pauses for one turn of the event loop after many. */
  received(bytes: number): void {
    this.#bytesSinceTurn += bytes;
    if (this.#bytesSinceTurn < TURN_BYTES) return;
    this.#bytesSinceTurn = 0;
    this.pause("turn");
    setImmediate(() => this.resume("turn"));
  }

  /** Ends every pause at once. */
  clear(): void {
    if (!this.paused) return;
    this.#reasons.clear();
    this.#transport.resume();
  }
}

/** Deliveries of a connection that may be under way from JetStream. */
const WINDOW = 1024;
/** So many times the mark: no more deliveries are written then. */
const OVERFULL = 16;

/**
 * The credit of a socket, which bounds consumers that nothing else bounds: a window of deliveries, granted again
 * as they leave. Nothing is requested while the socket's buffer is above its mark, and nothing is written to it above a
 * multiple of that. So a slow reader costs bounded memory whatever its prefetch, and one that merely pauses takes what was
 * under way, which would be redelivered otherwise.
 */
export class SocketCredit {
  readonly credit: Credit = new Credit(WINDOW, true);
  readonly #mark: number;
  /** Delivered and not granted again. */
  #owed = 0;
  /** Credit taken away while the socket is overfull. */
  #parked = 0;
  #full: boolean = false;

  /** @param mark octets of the buffer above which nothing is requested. */
  constructor(mark: number) {
    this.#mark = mark;
  }

  get full(): boolean {
    return this.#full;
  }

  /** One delivery was written; so many octets wait now. */
  delivered(waiting: number): void {
    this.#owed++;
    if (waiting > this.#mark) this.#shut(waiting);
  }

  /** Octets left, or the buffer drained: so many wait now. */
  moved(waiting: number): void {
    if (waiting > this.#mark) {
      this.#shut(waiting);
      return;
    }
    if (!this.#full && this.#owed < WINDOW / 2) return;
    const granted = this.#owed + this.#parked;
    this.#owed = 0;
    this.#parked = 0;
    this.#full = false;
    this.credit.resume(granted);
  }

  #shut(waiting: number): void {
    if (!this.#full) {
      this.#full = true;
      this.credit.pause();
    }
    const { left } = this.credit;
    if (waiting <= this.#mark * OVERFULL || left === 0) return;
    this.#parked += left;
    this.credit.grant(-left);
  }
}
