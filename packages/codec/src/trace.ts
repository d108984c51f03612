// Decodes a captured or live byte stream into commands, for debugging, tests and protocol tools; format.ts prints them.
// It covers a whole connection (all channels, heartbeats, protocol header), and reports malformed input instead of
// throwing.
import { CommandAssembler } from "./commands.ts";
import { FRAME_OVERHEAD, FrameType, PROTOCOL_HEADER } from "./constants.ts";
import { CodecError } from "./error.ts";
import { FrameDecoder } from "./frames.ts";
import { decodeProperties, type Properties } from "./properties.ts";
import { asBuffer } from "./reader.ts";
import type { ContentMethod, Method } from "./types.ts";

/** Which side of the connection sent what was captured. */
export type Direction = "client" | "server";

/** How to read a trace. */
export interface TraceOptions {
  /** Copied into each entry, to tell the two streams of a connection apart. */
  readonly direction?: Direction;
  /** The most octets of a frame, as a frame-max counts; 0, the default, is no limit. */
  readonly maxFrameSize?: number;
}

/** The direction and channel of a trace entry. */
export interface TraceOrigin {
  readonly direction?: Direction;
  readonly channel: number;
}

/** One item of a byte stream. */
export type TraceEntry =
  /** `AMQP` and a version: the start of a connection, or a server's answer to a foreign one. */
  | (TraceOrigin & { readonly kind: "protocol-header"; readonly octets: Uint8Array })
  | (TraceOrigin & { readonly kind: "heartbeat" })
  /** A method without content. */
  | (TraceOrigin & { readonly kind: "method"; readonly method: Exclude<Method, ContentMethod> })
  /** A method with its content, once the body was whole. */
  | (TraceOrigin & {
      readonly kind: "message";
      readonly method: ContentMethod;
      readonly properties: Properties;
      readonly body: readonly Uint8Array[];
      readonly bodySize: number;
    })
  /**
   * Octets that are not AMQP. After a malformed frame (channel 0) the trace ends; a channel's error ends its command.
   */
  | (TraceOrigin & { readonly kind: "malformed"; readonly error: CodecError })
  /** The stream ended inside a frame or a content: so many octets, or commands, were cut short. */
  | (TraceOrigin & { readonly kind: "truncated"; readonly octets: number });

/** An entry with its place in the stream. */
export type DecodedEntry = TraceEntry & {
  /**
   * The number of bytes before it. For a message, that is the offset of its method frame. For a malformed command, it
   * is the offset of the frame at which the error showed.
   */
  readonly offset: number;
};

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
  readonly #direction: { readonly direction?: Direction };
  readonly #frames: FrameDecoder;
  readonly #channels = new Map<number, CommandAssembler>();
  /** Where the current command of each channel began. */
  readonly #commandOffsets = new Map<number, number>();
  /** Where the next frame begins. */
  #offset: number = 0;
  #head: Buffer | undefined = Buffer.alloc(0); // the stream's first octets, until they are known to be a header or not

  constructor({ direction, maxFrameSize = 0 }: TraceOptions = {}) {
    this.#direction = direction === undefined ? {} : { direction };
    this.#frames = new FrameDecoder({ maxFrameSize });
  }

  /** True after `end`, and after bytes behind which no further frame can be found. Later chunks are ignored. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Returns the entries that this chunk completes. They may share its memory, so do not overwrite it. */
  push(chunk: Uint8Array): DecodedEntry[] {
    if (typeof chunk === "string") throw new TypeError("a trace needs bytes, not text: set no encoding on the stream");
    if (this.#hasEnded) return [];
    const entries: DecodedEntry[] = [];
    let frames = asBuffer(chunk);
    if (this.#head !== undefined) {
      const head = Buffer.concat([this.#head, chunk]);
      if (startsHeader(head)) {
        this.#head = head;
        if (head.length < PROTOCOL_HEADER.length) return entries;
        const octets = head.subarray(0, PROTOCOL_HEADER.length);
        entries.push({ kind: "protocol-header", ...this.#direction, channel: 0, offset: 0, octets });
        this.#offset = octets.length;
        frames = head.subarray(PROTOCOL_HEADER.length);
      } else frames = head;
      this.#head = undefined;
    }
    try {
      this.#frames.push(frames, (type, channel, payload) => {
        const entry = this.#take(type, channel, payload);
        if (entry !== undefined) {
          const offset = entry.kind === "message" ? this.#commandOffsets.get(channel) : undefined;
          entries.push({ ...entry, offset: offset ?? this.#offset });
        }
        this.#offset += payload.length + FRAME_OVERHEAD;
      });
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.#hasEnded = true;
      entries.push({ kind: "malformed", ...this.#direction, channel: 0, offset: this.#offset, error });
    }
    return entries;
  }

  /** Ends the trace. Returns the entries "truncated" for what is incomplete. */
  end(): DecodedEntry[] {
    if (this.#hasEnded) return [];
    this.#hasEnded = true;
    const entries: DecodedEntry[] = [];
    for (const [channel, assembler] of this.#channels) {
      const offset = this.#commandOffsets.get(channel) ?? 0;
      if (!assembler.idle) entries.push({ kind: "truncated", ...this.#direction, channel, offset, octets: 0 });
    }
    const octets = this.#frames.bytesHeld + (this.#head?.length ?? 0);
    if (octets > 0) entries.push({ kind: "truncated", ...this.#direction, channel: 0, offset: this.#offset, octets });
    return entries;
  }

  #take(type: FrameType, channel: number, payload: Buffer): TraceEntry | undefined {
    const origin = { ...this.#direction, channel };
    if (type === FrameType.HEARTBEAT) return { kind: "heartbeat", ...origin };
    let assembler = this.#channels.get(channel);
    if (assembler === undefined) {
      assembler = new CommandAssembler();
      this.#channels.set(channel, assembler);
    }
    if (assembler.idle) this.#commandOffsets.set(channel, this.#offset);
    const result = assembler.process(type, payload);
    switch (result.kind) {
      case "need-more":
      case "header":
        return undefined;
      case "error":
        this.#channels.delete(channel);
        return { kind: "malformed", ...origin, error: result.error };
      case "command": {
        if (!result.content) return { kind: "method", ...origin, method: result.method };
        const { method, body, bodySize } = result;
        try {
          return {
            kind: "message",
            ...origin,
            method,
            properties: decodeProperties(result.properties),
            body,
            bodySize,
          };
        } catch (error) {
          if (!(error instanceof CodecError)) throw error;
          return { kind: "malformed", ...origin, error };
        }
      }
    }
  }
}

// A frame's first octet is its type, which is no "A", so a protocol header is recognised by "AMQP" alone.
function startsHeader(head: Buffer): boolean {
  for (let i = 0; i < Math.min(head.length, 4); i++) if (head[i] !== PROTOCOL_HEADER[i]) return false;
  return true;
}
