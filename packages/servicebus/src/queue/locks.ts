// The message locks of one queue on this gateway, by token. A lock that is not renewed expires, and is then reported as
// lost.
// The token is the delivery-tag. It allows settling the message over any link, so it must be unguessable. Clients that
// follow .NET's GUID layout reorder its first eight bytes in requests, so those are random but symmetric under that
// reordering. Two bytes identify the state of the message, and the last six are its sequence, so that another
// gateway can adopt the lock.
import { randomFillSync } from "node:crypto";

export const LOCK_LOST = "com.microsoft:message-lock-lost";
export const SESSION_LOST = "com.microsoft:session-lock-lost";
/** Azure's wording, which programs match. */
export const LOCK_LOST_TEXT =
  "The lock supplied is invalid. Either the lock expired, or the message has already been removed from the queue.";

export interface Lock {
  readonly token: Uint8Array;
  readonly sequence: number;
  /** The expiry, by the monotonic clock. */
  readonly until: number;
}

interface Entry<Held> {
  readonly held: Held;
  /** By the monotonic clock. */
  deadline: number;
}

const TOKEN_BYTES = 16;
const STAMP_OFFSET = 8;
const STAMP_MODULUS = 65_536;
const SEQUENCE_OFFSET = 10;
/** Pairs of token position and random byte. Reversing the GUID fields of 4, 2 and 2 bytes leaves the token unchanged. */
const RANDOM_BYTE_LAYOUT = [0, 1, 1, 0, 2, 2, 3, 3].map((from, at) => [at, from] as const);
const RANDOM_BYTES = 4;

/** A pool of random bytes for many tokens. */
const random: Buffer = Buffer.alloc(1_000 * RANDOM_BYTES);
let used = random.length;

/** @param stamp changes when a delivery of the message has failed */
export function newToken(sequence: number, stamp: number): Buffer {
  if (used === random.length) {
    randomFillSync(random);
    used = 0;
  }
  const token = Buffer.allocUnsafe(TOKEN_BYTES);
  for (const [at, from] of RANDOM_BYTE_LAYOUT) token[at] = random[used + from] ?? 0;
  used += RANDOM_BYTES;
  token.writeUInt16BE(stamp % STAMP_MODULUS, STAMP_OFFSET);
  token.writeUIntBE(sequence, SEQUENCE_OFFSET, TOKEN_BYTES - SEQUENCE_OFFSET);
  return token;
}

export function uuidOf(token: Buffer): string {
  return token.toString("hex").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

export function hasStamp(token: Buffer, stamp: number): boolean {
  return token.length === TOKEN_BYTES && token.readUInt16BE(STAMP_OFFSET) === stamp % STAMP_MODULUS;
}

/** The bytes that tell a token from the others of its message. */
export function randomPartOf(token: Uint8Array): number {
  return [0, 1, 4, 6].reduce((number, at) => number * 256 + (token[at] ?? 0), 0);
}

export function sequenceOf(token: Uint8Array): number {
  let number = 0;
  for (let at = SEQUENCE_OFFSET; at < TOKEN_BYTES; at++) number = number * 256 + (token[at] ?? 0);
  return number;
}

export class Locks<Held extends { readonly token: Uint8Array }> {
  #durationMs: number;
  readonly #expired: (held: Held, lateMs: number) => void;
  /** In order of expiry, unless the duration was changed. */
  readonly #entries: Map<number, Entry<Held>> = new Map<number, Entry<Held>>();
  #hasMixedDurations: boolean = false;
  #timer: NodeJS.Timeout | undefined;
  /** When the timer fires, by the monotonic clock. */
  #nextDeadline: number = Number.POSITIVE_INFINITY;

  /**
   * @param duration in milliseconds; infinite if the locks end with their session
   * @param expired receives the delay of the call, which is long after the process was paused
   */
  constructor(duration: number, expired: (held: Held, lateMs: number) => void) {
    this.#durationMs = duration;
    this.#expired = expired;
  }

  /** Applies to locks taken or renewed from now on. */
  set duration(milliseconds: number) {
    if (this.#durationMs === Number.POSITIVE_INFINITY) return;
    this.#durationMs = milliseconds;
    this.#hasMixedDurations = this.#entries.size > 0;
  }

  get size(): number {
    return this.#entries.size;
  }

  get all(): readonly Held[] {
    return [...this.#entries.values()].map(({ held }) => held);
  }

  /** @param since a time no later than the start of JetStream's ack wait, by the monotonic clock */
  add(held: Held, since: number = performance.now()): void {
    this.#put(held, since);
  }

  find(token: Uint8Array): Held | undefined {
    const entry = token.length === TOKEN_BYTES ? this.#entries.get(sequenceOf(token)) : undefined;
    if (entry === undefined || entry.deadline <= performance.now()) return undefined;
    return Buffer.compare(token, entry.held.token) === 0 ? entry.held : undefined;
  }

  /** Restarts a lock; false if it has already ended. */
  renew(held: Held, since: number): boolean {
    if (!this.take(held)) return false;
    this.#put(held, since);
    return true;
  }

  /** Removes a lock; false if it has already ended. */
  take(held: Held): boolean {
    const number = sequenceOf(held.token);
    const entry = this.#entries.get(number);
    if (entry?.held !== held || entry.deadline <= performance.now()) return false;
    this.#entries.delete(number);
    return true;
  }

  /** Removes all locks and returns the unexpired ones. */
  close(): readonly Held[] {
    clearTimeout(this.#timer);
    this.#nextDeadline = Number.POSITIVE_INFINITY;
    const now = performance.now();
    const left = [...this.#entries.values()].filter(({ deadline }) => deadline > now);
    this.#entries.clear();
    return left.map(({ held }) => held);
  }

  #put(held: Held, since: number): void {
    const deadline = since + this.#durationMs;
    // An expired lock on the same message would keep its place in the order.
    this.#entries.delete(sequenceOf(held.token));
    this.#entries.set(sequenceOf(held.token), { held, deadline });
    if (deadline < this.#nextDeadline) this.#wakeAt(deadline);
  }

  #wakeAt(deadline: number): void {
    clearTimeout(this.#timer);
    this.#nextDeadline = deadline;
    if (deadline === Number.POSITIVE_INFINITY) return;
    this.#timer = setTimeout(() => this.#expire(), Math.max(1, deadline - performance.now())).unref();
  }

  #expire(): void {
    const now = performance.now();
    let next = Number.POSITIVE_INFINITY;
    for (const [number, { held, deadline }] of this.#entries) {
      if (deadline <= now) {
        this.#entries.delete(number);
        this.#expired(held, now - deadline);
        continue;
      }
      next = Math.min(next, deadline);
      if (!this.#hasMixedDurations) break;
    }
    if (this.#entries.size === 0) this.#hasMixedDurations = false;
    this.#wakeAt(next);
  }
}
