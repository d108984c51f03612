// The output memory of a socket, flushed once per turn of the event loop. Octets that were handed over are never moved
// or overwritten: the rest of a slab serves the next turn, and a full slab is left to the socket. Pieces of 2 KiB and
// more are passed by reference, and smaller ones are copied.
import { syntaxError } from "./error.ts";
import { SHORTSTR_MAX } from "./shortstr.ts";

/** Where a {@link Writer} writes: a `net.Socket`, or anything with these three methods. */
export interface ByteSink {
  /** Takes a chunk, which nobody writes to again; false asks to wait before more is written. */
  write(chunk: Uint8Array): boolean;
  cork(): void;
  uncork(): void;
}

/** Discards what is written to it. */
export const NULL_SINK: ByteSink = { write: () => true, cork() {}, uncork() {} };

/** A short string: its text, or the octets of {@link encodeShortstr}, which are copied as they are. */
export type Shortstr = string | Uint8Array;

const MIN_UNCOPIED_BYTES = 2048; // octets of a piece from which on it is not copied
const MIN_SLAB_BYTES = 1024;
const MAX_SLAB_BYTES = 64 * 1024;
const MAX_ASCII_LOOP_CHARS = 32; // characters up to which a loop beats a call into the runtime
const UINT32_RANGE = 2 ** 32;
const NO_SLAB: Buffer = Buffer.alloc(0);

/** A growing run of octets on their way out. */
export class Slab {
  /** Where the next octet goes in the buffer that {@link Slab.reserve} returned. */
  end = 0;
  #buffer: Buffer = NO_SLAB;
  #start = 0; // where the octets not yet sealed begin
  #sealed: Uint8Array[] = [];
  #sealedLength = 0;
  #nextSize = MIN_SLAB_BYTES;

  get bytesPending(): number {
    return this.#sealedLength + this.end - this.#start;
  }

  /** A buffer with room for `size` octets at `end`: a new one where the present one is too full. */
  reserve(size: number): Buffer {
    if (this.#buffer.length - this.end >= size) return this.#buffer;
    this.#seal();
    this.#buffer = Buffer.allocUnsafeSlow(Math.max(this.#nextSize, size));
    this.#nextSize = Math.min(MAX_SLAB_BYTES, this.#nextSize * 2);
    this.#start = 0;
    this.end = 0;
    return this.#buffer;
  }

  /** Adds octets: a large piece by reference, which nobody may write to again, a small one as a copy. */
  add(octets: Uint8Array): void {
    if (octets.length >= MIN_UNCOPIED_BYTES) {
      this.#seal();
      this.#sealed.push(octets);
      this.#sealedLength += octets.length;
    } else {
      this.reserve(octets.length).set(octets, this.end);
      this.end += octets.length;
    }
  }

  /**
   * Writes all pending octets to the sink, corked if there are several pieces. Returns the result of the last `write`.
   */
  flush(sink: ByteSink): boolean {
    const length = this.bytesPending;
    if (length === 0) return true;
    this.#seal();
    const pieces = this.#sealed;
    this.#sealed = [];
    this.#sealedLength = 0;
    // The next buffer is sized by this turn's output, so a quiet connection does not keep a large one.
    this.#nextSize = Math.min(MAX_SLAB_BYTES, Math.max(MIN_SLAB_BYTES, length * 2));
    if (this.#buffer.length > this.#nextSize * 8) {
      this.#buffer = NO_SLAB;
      this.#start = 0;
      this.end = 0;
    }
    let more = true;
    if (pieces.length > 1) sink.cork();
    for (const piece of pieces) more = sink.write(piece);
    if (pieces.length > 1) sink.uncork();
    return more;
  }

  /** Ends the current piece; what comes next starts another one in the same buffer. */
  #seal(): void {
    if (this.end === this.#start) return;
    this.#sealed.push(this.#buffer.subarray(this.#start, this.end));
    this.#sealedLength += this.end - this.#start;
    this.#start = this.end;
  }
}

/** Writes a 32-bit integer. */
export function putLong(slab: Buffer, at: number, value: number): void {
  slab[at] = value >>> 24;
  slab[at + 1] = value >>> 16;
  slab[at + 2] = value >>> 8;
  slab[at + 3] = value;
}

/** A safe integer as 64 bits: two halves, no bigint. */
export function putLonglong(slab: Buffer, at: number, value: number): number {
  putLong(slab, at, Math.floor(value / UINT32_RANGE));
  putLong(slab, at + 4, value >>> 0);
  return at + 8;
}

/** A shortstr; returns where the next field starts. */
export function putShortstr(slab: Buffer, at: number, text: Shortstr): number {
  if (typeof text !== "string") {
    slab.set(text, at);
    return at + text.length;
  }
  const length = text.length;
  if (length <= MAX_ASCII_LOOP_CHARS) {
    let i = 0;
    while (i < length) {
      const code = text.charCodeAt(i);
      if (code > 0x7f) break;
      slab[at + 1 + i] = code;
      i++;
    }
    if (i === length) {
      slab[at] = length;
      return at + 1 + length;
    }
  }
  const size = Buffer.byteLength(text);
  if (size > SHORTSTR_MAX) throw syntaxError(`a shortstr holds ${SHORTSTR_MAX} octets, not ${size}`);
  slab.write(text, at + 1, size, "utf8");
  slab[at] = size;
  return at + 1 + size;
}
