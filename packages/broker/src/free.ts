/**
 * Frees the memory of large buffers at once.
 *
 * V8 counts the bytes of all buffers, and collects the whole heap whenever about 32 MiB have been added. With bodies of 1 MiB
 * that was half of the gateway's CPU time (docs/operators/performance.md). So the buffers of large messages are freed
 * explicitly.
 */
import type { PublishOutcome, PublishSink } from "./core/ports/jetstream.ts";

/** In bytes. Smaller buffers are not worth freeing, and Node carves some of them from shared pools. */
export const LEAST_FREED: number = 40 * 1024;

/**
 * Frees a buffer that nobody reads any more: a chunk of a socket, or the payload of a frame that came in several chunks.
 * A small buffer, or a view of part of a buffer, is left to the garbage collector.
 */
export function free({ buffer, byteOffset, byteLength }: Uint8Array): void {
  // The octet that ends a frame is gathered with its payload.
  if (byteLength < LEAST_FREED || byteOffset > 0 || buffer.byteLength > byteLength + 1) return;
  if (buffer instanceof ArrayBuffer) buffer.transfer(0);
}

/** Frees a published message's buffers once it is stored. Not for replies, which are reported as stored while still being sent. */
export class Freeing implements PublishSink {
  readonly #sink: PublishSink;
  readonly #published: readonly Uint8Array[];

  constructor(sink: PublishSink, published: readonly Uint8Array[]) {
    this.#sink = sink;
    this.#published = published;
  }

  get publisher(): unknown {
    return this.#sink.publisher ?? this.#sink;
  }

  get blocksWhenFull(): boolean | undefined {
    return this.#sink.blocksWhenFull;
  }

  published(tag: number, outcome: PublishOutcome, subject?: string): void {
    // Otherwise it may still be on its way to NATS.
    if (outcome === "stored") this.#published.forEach(free);
    this.#sink.published(tag, outcome, subject);
  }
}
