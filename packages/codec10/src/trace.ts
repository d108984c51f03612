// A captured stream of octets as a sequence of protocol headers and frames: the tooling side of the codec.
// For debugging, tests and protocol tools, with format.ts to print them. What is malformed is reported, never thrown.
import { CodecError } from "./error.ts";
import { type Frame, FrameReader, type ProtocolHeader } from "./frames.ts";

/** Which side of the connection sent what was captured. */
export type Direction = "client" | "server";

/** How to read a trace. */
export interface TraceOptions {
  /** Copied into each entry, to tell the two streams of a connection apart. */
  readonly direction?: Direction;
  /** The most octets of a frame; without it any size is taken. */
  readonly maxFrameSize?: number;
}

/** One item of a stream. */
export type TraceEntry = { readonly direction?: Direction } & (
  | { readonly kind: "protocol-header"; readonly header: ProtocolHeader }
  | { readonly kind: "frame"; readonly frame: Frame }
  /** Octets that are not AMQP. The trace goes on where the error has a channel, else it ends. */
  | { readonly kind: "malformed"; readonly error: CodecError }
  /** The stream ended inside a frame, of which so many octets were there. */
  | { readonly kind: "truncated"; readonly octets: number }
);

/** An entry with its place in the stream. */
export type DecodedEntry = TraceEntry & {
  /** The number of bytes before it. */
  readonly offset: number;
};

const FIRST_OF_HEADER = 0x41; // "A": a frame that begins with it would have more than a billion octets

/**
 * Reads what one side of a live connection sends, from a Node.js stream or a web stream. It may start at a protocol
 * header or at any frame. Bad input gives the entries "malformed" and "truncated". If no further frame can be found,
 * reading ends, which closes the stream.
 */
export function readTrace(
  stream: AsyncIterable<Uint8Array>,
  options?: TraceOptions,
): AsyncGenerator<DecodedEntry, void, undefined>;
/**
 * Reads what one side of a connection has sent, whole or in any chunks. It may start at a protocol header or at any
 * frame. Bad input gives the entries "malformed" and "truncated".
 */
export function readTrace(
  stream: Uint8Array | Iterable<Uint8Array>,
  options?: TraceOptions,
): Generator<DecodedEntry, void, undefined>;
export function readTrace(
  stream: Uint8Array | Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  options: TraceOptions = {},
): Iterable<DecodedEntry> | AsyncIterable<DecodedEntry> {
  const decoder = new TraceDecoder(options);
  if (stream instanceof Uint8Array) return readChunks([stream], decoder);
  return Symbol.iterator in stream ? readChunks(stream, decoder) : readStream(stream, decoder);
}

function* readChunks(chunks: Iterable<Uint8Array>, decoder: TraceDecoder): Iterable<DecodedEntry> {
  for (const chunk of chunks) {
    yield* decoder.push(chunk);
    if (decoder.hasEnded) return;
  }
  yield* decoder.end();
}

async function* readStream(stream: AsyncIterable<Uint8Array>, decoder: TraceDecoder): AsyncIterable<DecodedEntry> {
  for await (const chunk of stream) {
    yield* decoder.push(chunk);
    if (decoder.hasEnded) return;
  }
  yield* decoder.end();
}

/** Decodes what one side of a connection sends, from chunks that the caller pushes. Use one for each direction. */
export class TraceDecoder {
  #hasEnded: boolean = false;
  readonly #origin: { readonly direction?: Direction };
  readonly #reader: FrameReader;
  #pushedBytes: number = 0;

  constructor({ direction, maxFrameSize = 2 ** 32 - 1 }: TraceOptions = {}) {
    this.#origin = direction === undefined ? {} : { direction };
    this.#reader = new FrameReader({ maxFrameSize });
  }

  /** True after `end`, and after bytes behind which no further frame can be found. Later chunks are ignored. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Returns the entries that this chunk completes. They may share its memory, so do not overwrite it. */
  push(chunk: Uint8Array): DecodedEntry[] {
    if (typeof chunk === "string") throw new TypeError("a trace needs bytes, not text: set no encoding on the stream");
    if (this.#hasEnded) return [];
    this.#reader.push(chunk);
    this.#pushedBytes += chunk.length;
    const entries: DecodedEntry[] = [];
    while (!this.#hasEnded) {
      const offset = this.#pushedBytes - this.#reader.bytesHeld;
      const entry = next(this.#reader);
      if (entry === undefined) break;
      entries.push({ ...this.#origin, ...entry, offset });
      this.#hasEnded = entry.kind === "malformed" && entry.error.channel === undefined;
    }
    return entries;
  }

  /** Ends the trace. Returns the entries "truncated" for what is incomplete. */
  end(): DecodedEntry[] {
    if (this.#hasEnded) return [];
    this.#hasEnded = true;
    const octets = this.#reader.bytesHeld;
    return octets > 0 ? [{ ...this.#origin, kind: "truncated", offset: this.#pushedBytes - octets, octets }] : [];
  }
}

function next(reader: FrameReader): TraceEntry | undefined {
  try {
    if (reader.peek() === FIRST_OF_HEADER) {
      const header = reader.nextHeader();
      return header && { kind: "protocol-header", header };
    }
    const frame = reader.next();
    return frame && { kind: "frame", frame };
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    return { kind: "malformed", error };
  }
}
