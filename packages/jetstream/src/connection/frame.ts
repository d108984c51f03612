/**
 * A message as it came from NATS: subject, reply, headers and payload, each decoded only when it is read.
 *
 * A frame is valid during the call that passes it; its `head` and `body` are views that may be kept.
 */
import { Buffer } from "node:buffer";
import type { Msg } from "@nats-io/nats-core";

const SPACE = 32;
const CR = 13;
const ZERO = 48;
const H = 72;
/** Octets of `MSG ` and `HMSG `. */
const MSG = 4;
const HMSG = 5;

export interface Frame {
  readonly subject: string;
  /** Empty if there is none. */
  readonly reply: string;
  /** The header block; undefined if there is none. */
  readonly head: Buffer | undefined;
  /** Whether the header block is that one. */
  hasHead(block: Buffer): boolean;
  readonly body: Uint8Array;
  /** Bytes of subject, reply, headers and payload, which the server counts against a pull's max_bytes. */
  readonly weight: number;
  /** The decimal number at the end of the subject, from that character on. */
  number(from: number): number;
  /** Calls `read` with the bytes of the reply subject, from `start` up to `end`, and returns its result. */
  inReply<T>(read: (octets: Uint8Array, start: number, end: number) => T): T;
}

/** A frame in octets. A connection has one object for all: {@link OctetFrame.read} moves it to the next one. */
export class OctetFrame implements Frame {
  #octets: Buffer = Buffer.alloc(0);
  #subjectStart = 0;
  #subjectEnd = 0;
  #replyStart = 0;
  #replyEnd = 0;
  #payload = 0;
  #headLength = 0;
  #size = 0;
  /** The latest subject that was all ASCII, whose characters can be compared with octets. */
  #lastSubject = "";
  /** The subscription's id. */
  sid = 0;

  /** Reads the `MSG` or `HMSG` line at `at`; false if it is incomplete. */
  read(octets: Buffer, at: number): boolean {
    this.#octets = octets;
    const hasHead = octets[at] === H;
    let start = at + (hasHead ? HMSG : MSG);
    let end = endOfWord(octets, start);
    this.#subjectStart = start;
    this.#subjectEnd = end;
    start = end + 1;
    end = endOfWord(octets, start);
    if (end >= octets.length) return false;
    this.sid = toNumber(octets, start, end);
    start = end + 1;
    end = endOfWord(octets, start);
    // One token is left for the size (two with headers); one more is the reply, which comes first.
    let next = end + 1;
    let nextEnd = octets[end] === CR ? end : endOfWord(octets, next);
    const isReply = hasHead ? octets[nextEnd] === SPACE : octets[end] === SPACE;
    this.#replyStart = start;
    this.#replyEnd = isReply ? end : start;
    if (isReply) {
      start = next;
      end = nextEnd;
      next = end + 1;
      nextEnd = hasHead ? endOfWord(octets, next) : end;
    }
    this.#headLength = hasHead ? toNumber(octets, start, end) : 0;
    this.#size = hasHead ? toNumber(octets, next, nextEnd) : toNumber(octets, start, end);
    this.#payload = nextEnd + 2;
    return nextEnd + 1 < octets.length;
  }

  /** Where the frame after this one begins. */
  get end(): number {
    return this.#payload + this.#size + 2;
  }

  get subject(): string {
    const octets = this.#octets;
    const last = this.#lastSubject;
    const start = this.#subjectStart;
    const length = this.#subjectEnd - start;
    // Consecutive messages often have the same subject: returning the same string saves decoding and hashing it.
    let i = length === last.length ? 0 : length;
    while (i < length && octets[start + i] === last.charCodeAt(i)) i++;
    if (i === length && length === last.length) return last;
    const subject = octets.toString("utf8", start, this.#subjectEnd);
    if (subject.length === length) this.#lastSubject = subject;
    return subject;
  }

  get reply(): string {
    return this.#octets.toString("utf8", this.#replyStart, this.#replyEnd);
  }

  get head(): Buffer | undefined {
    if (this.#headLength === 0) return undefined;
    return this.#octets.subarray(this.#payload, this.#payload + this.#headLength);
  }

  hasHead(block: Buffer): boolean {
    const octets = this.#octets;
    const start = this.#payload;
    const { length } = block;
    if (length !== this.#headLength) return false;
    for (let i = 0; i < length; i++) if (octets[start + i] !== block[i]) return false;
    return true;
  }

  get body(): Uint8Array {
    return this.#octets.subarray(this.#payload + this.#headLength, this.#payload + this.#size);
  }

  get weight(): number {
    return this.#subjectEnd - this.#subjectStart + this.#replyEnd - this.#replyStart + this.#size;
  }

  number(from: number): number {
    return toNumber(this.#octets, this.#subjectStart + from, this.#subjectEnd);
  }

  inReply<T>(read: (octets: Uint8Array, start: number, end: number) => T): T {
    return read(this.#octets, this.#replyStart, this.#replyEnd);
  }
}

/** The next space or CR; the length if there is none. */
function endOfWord(octets: Buffer, from: number): number {
  const { length } = octets;
  let at = from;
  while (at < length) {
    const octet = octets[at];
    if (octet === SPACE || octet === CR) return at;
    at++;
  }
  return length;
}

export function toNumber(octets: Uint8Array, start: number, end: number): number {
  let value = 0;
  for (let at = start; at < end; at++) value = value * 10 + ((octets[at] ?? ZERO) - ZERO);
  return value;
}

/** The client's message as a frame. */
export class ClientFrame implements Frame {
  readonly #message: Msg;

  constructor(message: Msg) {
    this.#message = message;
  }

  get subject(): string {
    return this.#message.subject;
  }

  get reply(): string {
    return this.#message.reply ?? "";
  }

  get head(): Buffer | undefined {
    const { headers } = this.#message;
    if (headers === undefined) return undefined;
    let block = `NATS/1.0${headers.code > 0 ? ` ${headers.code} ${headers.description}` : ""}\r\n`;
    for (const [name, values] of headers) for (const value of values) block += `${name}: ${value}\r\n`;
    return Buffer.from(`${block}\r\n`);
  }

  hasHead(block: Buffer): boolean {
    return this.head?.equals(block) === true;
  }

  get body(): Uint8Array {
    return this.#message.data;
  }

  get weight(): number {
    // The published type lacks `size`, which every message of the client has.
    return (this.#message as unknown as { size(): number }).size();
  }

  number(from: number): number {
    return Number(this.#message.subject.slice(from));
  }

  inReply<T>(read: (octets: Uint8Array, start: number, end: number) => T): T {
    const octets = Buffer.from(this.reply);
    return read(octets, 0, octets.length);
  }
}

export interface Status {
  /** 0 if the block has no status. */
  readonly code: number;
  readonly description: string;
}

const NO_STATUS: Status = { code: 0, description: "" };
const STATUS_LINE = /^NATS\/1\.0[ \t]*(\d{3})?[ \t]*([^\r]*)/;

export function readStatus(head: Buffer | undefined): Status {
  const [, code, description] = STATUS_LINE.exec(head?.toString("latin1") ?? "") ?? [];
  return code === undefined ? NO_STATUS : { code: Number(code), description: (description ?? "").trim() };
}

/** The header's first value, or empty. */
export function readHeader(head: Buffer | undefined, name: string): string {
  for (const line of (head?.toString("latin1") ?? "").split("\r\n")) {
    if (line.startsWith(`${name}:`)) return line.slice(name.length + 1).trim();
  }
  return "";
}

/** Receives a message; the frame is valid during the call. */
export type FrameHandler = (frame: Frame) => void;
