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

const FIRST_OF_HEADER = 0x41; // "A": a frame that begins with it would have more than a billion octets

/**
 * Reads what one side of a connection sent, once the stream is decrypted. It may start at a protocol header or at any
 * frame, and be cut into chunks anyhow.
 */
export function* readTrace(
  stream: Uint8Array | Iterable<Uint8Array>,
  { direction, maxFrameSize = 2 ** 32 - 1 }: TraceOptions = {},
): Generator<TraceEntry, void, undefined> {
  const origin = direction === undefined ? {} : { direction };
  const reader = new FrameReader({ maxFrameSize });
  for (const chunk of stream instanceof Uint8Array ? [stream] : stream) {
    reader.push(chunk);
    for (let entry = next(reader); entry !== undefined; entry = next(reader)) {
      yield { ...origin, ...entry };
      if (entry.kind === "malformed" && entry.error.channel === undefined) return;
    }
  }
  if (reader.bytesHeld > 0) yield { ...origin, kind: "truncated", octets: reader.bytesHeld };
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
