// Splits a stream of octets into frames and decodes their performatives, however the stream was cut (AMQP 2.3). An
// engine feeds it what the socket gives and takes frames until there is none. A frame inside one chunk is read in
// place; one that spans chunks is gathered in a buffer that grows with the received octets, so a false size allocates
// nothing.
import type { Performative } from "./composites.ts";
import { FRAME_HEADER_SIZE, FrameType, MIN_MAX_FRAME_SIZE } from "./constants.ts";
import { CodecError, decodeError } from "./error.ts";
import { readDisposition, readFlow, readTransfer } from "./hot.ts";
import { type DecodeLimits, Reader } from "./reader.ts";
import { readComposite, readDescriptor } from "./table.ts";
import { asBuffer } from "./text.ts";
import { type DescribedName, PROVIDERS } from "./types.ts";

/** A frame: its performative (undefined in an empty frame, which keeps a connection alive) and what follows it. */
export interface Frame {
  readonly type: "amqp" | "sasl";
  readonly channel: number;
  readonly performative: Performative | undefined;
  /** The octets after the performative, which only a transfer has: a view that nobody writes to again. */
  readonly payload: Uint8Array;
}

/** The eight octets that announce a protocol: "AMQP", its id and its version (AMQP 2.2). */
export interface ProtocolHeader {
  readonly protocolId: number;
  readonly major: number;
  readonly minor: number;
  readonly revision: number;
}

/** How large a frame may be, and how much its performative may hold. */
export interface FrameLimits extends DecodeLimits {
  /** The most octets of a whole frame, as a max-frame-size counts. */
  readonly maxFrameSize: number;
}

const EMPTY = Buffer.alloc(0);
const MIN_CAPACITY_BYTES = 256;
const GROWTH_FACTOR = 16; // gathering a large frame from small segments takes a few buffers, never more than it needs
const AMQP = 0x414d5150;

/** Splits chunks into frames. After an error without a channel, the rest of the stream cannot be read. */
export class FrameReader {
  /** The most octets of a whole frame; takes effect with the next frame. */
  maxFrameSize: number;
  readonly #reader: Reader;
  #chunk: Buffer = EMPTY;
  #at = 0;
  #waiting: Buffer[] = []; // chunks pushed before the present one was used up
  #waitingLength = 0;
  #gathered: Buffer = EMPTY; // the item that began in an earlier chunk
  #gatheredLength = 0;

  constructor(limits: FrameLimits = { maxFrameSize: MIN_MAX_FRAME_SIZE }) {
    this.maxFrameSize = limits.maxFrameSize;
    this.#reader = new Reader(EMPTY, 0, limits);
  }

  /** Octets that were pushed and are in no frame yet. */
  get bytesHeld(): number {
    return this.#gatheredLength + this.#chunk.length - this.#at + this.#waitingLength;
  }

  /** Takes the next chunk, to which nobody may write again. */
  push(chunk: Uint8Array): void {
    if (this.#at === this.#chunk.length && this.#waitingLength === 0) {
      this.#chunk = asBuffer(chunk);
      this.#at = 0;
      return;
    }
    this.#waiting.push(asBuffer(chunk));
    this.#waitingLength += chunk.length;
  }

  /** The next frame, undefined where more octets are needed. */
  next(): Frame | undefined {
    const start = this.#at;
    if (this.#gatheredLength === 0 && this.#chunk.length - start >= FRAME_HEADER_SIZE) {
      // The common case: the frame is in this chunk.
      const size = this.#requireSize(this.#chunk, start);
      if (size <= this.#chunk.length - start) {
        this.#at = start + size;
        return decodeFrameAt(this.#reader, this.#chunk, start, size);
      }
    }
    const head = this.#peek(FRAME_HEADER_SIZE);
    if (head === undefined) return undefined;
    const size = this.#requireSize(head, this.#position);
    const frame = this.#peek(size);
    if (frame === undefined) return undefined;
    const at = this.#position;
    this.#consume(size);
    return decodeFrameAt(this.#reader, frame, at, size);
  }

  /**
   * The protocol header at which the stream stands, undefined where more octets are needed. A connection has one at its
   * start and after each security layer: ask for it there, instead of a frame.
   */
  nextHeader(): ProtocolHeader | undefined {
    const octets = this.#peek(8);
    if (octets === undefined) return undefined;
    const at = this.#position;
    if (octets.readUInt32BE(at) !== AMQP) throw framingError("a protocol header expected");
    this.#consume(8);
    const [protocolId = 0, major = 0, minor = 0, revision = 0] = octets.subarray(at + 4, at + 8);
    return { protocolId, major, minor, revision };
  }

  /** The next octet, which stays: a protocol header begins with "A", no frame of a usual size does. */
  peek(): number | undefined {
    return this.#peek(1)?.[this.#position];
  }

  /** Where the octets of the last {@link FrameReader.#peek} begin. */
  get #position(): number {
    return this.#gatheredLength > 0 ? 0 : this.#at;
  }

  /** A buffer in which the next `size` octets stand together, or undefined while they have not all come. */
  #peek(size: number): Buffer | undefined {
    for (;;) {
      if (this.#gatheredLength === 0 && this.#chunk.length - this.#at >= size) return this.#chunk;
      if (this.#gatheredLength >= size) return this.#gathered;
      const taken = Math.min(size - this.#gatheredLength, this.#chunk.length - this.#at);
      if (taken > 0) this.#gather(taken, size);
      else if (!this.#advance()) return undefined;
    }
  }

  #requireSize(octets: Buffer, at: number): number {
    const size = octets.readUInt32BE(at);
    if (size < FRAME_HEADER_SIZE) throw framingError(`a frame of ${size} octets`);
    if (size > this.maxFrameSize)
      throw framingError(`a frame of ${size} octets exceeds the max-frame-size of ${this.maxFrameSize}`);
    return size;
  }

  #gather(taken: number, needed: number): void {
    const length = this.#gatheredLength + taken;
    if (length > this.#gathered.length) {
      const larger = Buffer.allocUnsafe(
        Math.min(Math.max(needed, FRAME_HEADER_SIZE), Math.max(length * GROWTH_FACTOR, MIN_CAPACITY_BYTES)),
      );
      this.#gathered.copy(larger, 0, 0, this.#gatheredLength);
      this.#gathered = larger;
    }
    this.#chunk.copy(this.#gathered, this.#gatheredLength, this.#at, this.#at + taken);
    this.#gatheredLength = length;
    this.#at += taken;
  }

  #advance(): boolean {
    const chunk = this.#waiting.shift();
    this.#chunk = chunk ?? EMPTY;
    if (chunk === undefined) this.#reader.restart(EMPTY, 0, 0); // a quiet connection holds no chunk
    this.#at = 0;
    this.#waitingLength -= this.#chunk.length;
    return chunk !== undefined;
  }

  #consume(size: number): void {
    if (this.#gatheredLength === 0) {
      this.#at += size;
      return;
    }
    this.#gathered = EMPTY; // a payload may be a view on it
    this.#gatheredLength = 0;
  }
}

/** Decodes one whole frame. */
export function decodeFrame(octets: Uint8Array, limits?: DecodeLimits): Frame {
  const frame = asBuffer(octets);
  if (frame.length < FRAME_HEADER_SIZE || frame.readUInt32BE(0) !== frame.length) {
    throw framingError(`${frame.length} octets are not a whole frame`);
  }
  return decodeFrameAt(new Reader(frame, 0, limits), frame, 0, frame.length);
}

function decodeFrameAt(reader: Reader, octets: Buffer, start: number, size: number): Frame {
  const offset = (octets[start + 4] as number) * 4; // what stands between header and body is for extensions
  const typeCode = octets[start + 5] as number;
  if (offset < FRAME_HEADER_SIZE || offset > size)
    throw framingError(`a frame of ${size} octets with its body at ${offset}`);
  if (typeCode !== FrameType.AMQP && typeCode !== FrameType.SASL) throw framingError(`unknown frame type ${typeCode}`);
  const sasl = typeCode === FrameType.SASL;
  const type = sasl ? "sasl" : "amqp";
  // The channel's octets mean nothing in a SASL frame (AMQP 5.3.1).
  const channel = sasl ? 0 : ((octets[start + 6] as number) << 8) | (octets[start + 7] as number);
  const end = start + size;
  if (offset === size) return { type, channel, performative: undefined, payload: EMPTY };
  reader.restart(octets, start + offset, end);
  const performative = readPerformative(reader, sasl, channel);
  const payload = reader.position === end ? EMPTY : octets.subarray(reader.position, end);
  return { type, channel, performative, payload };
}

function readPerformative(reader: Reader, sasl: boolean, channel: number): Performative {
  try {
    return sasl ? readSasl(reader) : readAmqp(reader);
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    throw new CodecError(error.condition, error.message, channel);
  }
}

function readAmqp(reader: Reader): Performative {
  const name = readDescriptor(reader);
  if (name === "transfer") return readTransfer(reader);
  if (name === "flow") return readFlow(reader);
  if (name === "disposition") return readDisposition(reader);
  return readKnown(reader, name, PROVIDERS.frame);
}

function readSasl(reader: Reader): Performative {
  return readKnown(reader, readDescriptor(reader), PROVIDERS["sasl-frame"]);
}

function readKnown(
  reader: Reader,
  name: DescribedName | undefined,
  known: readonly Performative["type"][],
): Performative {
  const found = known.find((candidate) => candidate === name);
  if (found === undefined)
    throw decodeError(`${known[0]} or another performative expected, got ${name ?? "an unknown type"}`);
  return readComposite(reader, found);
}

function framingError(message: string): CodecError {
  return new CodecError("amqp:connection:framing-error", message);
}
