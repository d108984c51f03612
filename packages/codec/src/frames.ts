// Splits a byte stream into frames (AMQP 4.2.3), however the stream was cut into chunks. A payload inside one chunk is
// a view on it. One that spans chunks is gathered in a buffer that grows with the received octets, so a false size
// allocates nothing and no chunk is copied repeatedly.
import { FRAME_END, FRAME_HEADER_SIZE, FRAME_OVERHEAD, FrameType, PROTOCOL_HEADER, ReplyCode } from "./constants.ts";
import { CodecError, NoFrameError } from "./error.ts";

/** Called with each frame; `payload` may be kept: nothing writes to it again. */
export type FrameListener = (type: FrameType, channel: number, payload: Buffer) => void;

/** How large a frame may be. */
export interface FrameDecoderOptions {
  /** The most octets of a whole frame, header and frame end included, as a frame-max counts; 0 = no limit. */
  readonly maxFrameSize: number;
}

const MIN_CAPACITY_BYTES = 256;
// Two or three buffers for the largest usual frame (128 KiB) read in segments; memory stays in step with the received
// octets.
const GROWTH_FACTOR = 16;
// Small frames that follow a large one in a chunk are copied, so that they do not keep the whole chunk in memory.
const LARGE_FRAME_BYTES = 32 * 1024;
const SMALL_FRAME_BYTES = 1024;

/**
 * Splits chunks into frames. After an error, or an exception in the listener, the decoder is unusable and the
 * connection must be closed.
 */
export class FrameDecoder {
  #maxFrameSize: number;
  readonly #header: Buffer = Buffer.alloc(FRAME_HEADER_SIZE);
  #headerLength = 0;
  // The frame begun in an earlier chunk: its payload and frame end so far.
  #gathered: Buffer | undefined;
  #gatheredLength = 0;

  constructor({ maxFrameSize }: FrameDecoderOptions) {
    this.#maxFrameSize = maxFrameSize;
  }

  /** The most octets of a whole frame; 0 = no limit. */
  get maxFrameSize(): number {
    return this.#maxFrameSize;
  }

  /** Takes effect with the next frame, also within a chunk (the listener may set it after tune-ok). */
  set maxFrameSize(octets: number) {
    this.#maxFrameSize = octets;
  }

  /** Octets of an unfinished frame held back until the rest comes. */
  get bytesHeld(): number {
    return this.#headerLength + this.#gatheredLength;
  }

  /**
   * Takes the next chunk and calls `onFrame` for every frame that it completes, in order. Returns whether a payload is
   * a view on the chunk; if none is, the chunk's memory can be used again.
   *
   * @throws CodecError 501 as soon as the seven header octets show a frame above the limit; NoFrameError where they
   * show an unknown type, and where a frame does not end in the frame end octet.
   */
  push(chunk: Buffer, onFrame: FrameListener): boolean {
    let isViewed = false;
    let at = 0;
    const isOfLarge = this.#gatheredLength > 0 && this.#header.readUInt32BE(3) >= LARGE_FRAME_BYTES;
    while (at < chunk.length) {
      if (this.#headerLength === 0 && chunk.length - at >= FRAME_HEADER_SIZE) {
        // The common case: header and payload in this chunk, nothing copied.
        const size = this.#requireFrame(chunk, at);
        const start = at + FRAME_HEADER_SIZE;
        const end = start + size;
        if (end < chunk.length) {
          requireFrameEnd(chunk[end]);
          const type = chunk[at] as FrameType;
          const channel = ((chunk[at + 1] as number) << 8) | (chunk[at + 2] as number);
          at = end + 1;
          const payload = chunk.subarray(start, end);
          const isCopied = isOfLarge && size < SMALL_FRAME_BYTES;
          if (!isCopied) isViewed = true;
          onFrame(type, channel, isCopied ? Buffer.from(payload) : payload);
          continue;
        }
      }
      at = this.#headerLength < FRAME_HEADER_SIZE ? this.#takeHeader(chunk, at) : this.#takePayload(chunk, at, onFrame);
    }
    return isViewed;
  }

  #takeHeader(chunk: Buffer, from: number): number {
    const taken = chunk.copy(this.#header, this.#headerLength, from);
    this.#headerLength += taken;
    if (this.#headerLength === FRAME_HEADER_SIZE) this.#requireFrame(this.#header, 0);
    return from + taken;
  }

  #takePayload(chunk: Buffer, from: number, onFrame: FrameListener): number {
    const size = this.#header.readUInt32BE(3);
    const taken = Math.min(size + 1 - this.#gatheredLength, chunk.length - from);
    const gathered = this.#reserve(taken, size + 1);
    chunk.copy(gathered, this.#gatheredLength, from, from + taken);
    this.#gatheredLength += taken;
    if (this.#gatheredLength === size + 1) {
      requireFrameEnd(gathered[size]);
      this.#headerLength = 0;
      this.#gathered = undefined;
      this.#gatheredLength = 0;
      onFrame(this.#header[0] as FrameType, this.#header.readUInt16BE(1), gathered.subarray(0, size));
    }
    return from + taken;
  }

  /** A buffer with room for `more` octets: `GROWTH_FACTOR` times what has come, at most the `needed` ones. */
  #reserve(more: number, needed: number): Buffer {
    const held = this.#gathered;
    const length = this.#gatheredLength + more;
    if (held !== undefined && held.length >= length) return held;
    const grown = Buffer.allocUnsafe(Math.min(needed, Math.max(length * GROWTH_FACTOR, MIN_CAPACITY_BYTES)));
    held?.copy(grown, 0, 0, this.#gatheredLength);
    this.#gathered = grown;
    return grown;
  }

  /** Checks type and size of the frame whose header stands at `at`; returns its payload's size. */
  #requireFrame(octets: Buffer, at: number): number {
    const type = octets[at] as number;
    if (!isFrameType(type)) throw new NoFrameError(`unknown frame type ${type}`);
    const size = octets.readUInt32BE(at + 3);
    const max = this.#maxFrameSize;
    if (max > 0 && size > max - FRAME_OVERHEAD) {
      throw new CodecError(
        ReplyCode.FRAME_ERROR,
        `a frame of ${size + FRAME_OVERHEAD} octets exceeds the maximum of ${max}`,
      );
    }
    return size;
  }
}

function isFrameType(type: number): type is FrameType {
  return type <= FrameType.BODY ? type >= FrameType.METHOD : type === FrameType.HEARTBEAT;
}

function requireFrameEnd(octet: number | undefined): void {
  if (octet !== FRAME_END) throw new NoFrameError(`a frame ends with octet ${octet}, not 206`);
}

/** The header of AMQP 0-9, which 0-9-1 corrects. Perl's AnyEvent::RabbitMQ sends it, and RabbitMQ accepts it. */
const HEADER_0_9 = [65, 77, 81, 80, 1, 1, 0, 9];

/**
 * Compares the first octets of a connection with the protocol header `AMQP 0 0 9 1`, or that of 0-9: "ok" once its
 * eight octets are there (more may follow), "need-more" while they may still come, "foreign" as soon as one differs.
 */
export function parseProtocolHeader(octets: Uint8Array): "need-more" | "ok" | "foreign" {
  const head = octets.subarray(0, PROTOCOL_HEADER.length);
  const begins = (header: readonly number[]): boolean => head.every((octet, place) => octet === header[place]);
  if (!begins(PROTOCOL_HEADER) && !begins(HEADER_0_9)) return "foreign";
  return head.length === PROTOCOL_HEADER.length ? "ok" : "need-more";
}
