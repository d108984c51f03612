/**
 * Wraps the broker's transport, which pushes bytes, as a Node stream, which Node's HTTP server takes in place of a
 * socket.
 */
import { Duplex } from "node:stream";
import type { Transport } from "@amqp/protocols";

/** The socket has a buffer already. A request that waits to be read inherits this size. */
const READ_AHEAD_BYTES = 1_024;

export class TransportStream extends Duplex {
  readonly transport: Transport;
  #continue: (() => void) | undefined;
  #isHeld: boolean = false;

  constructor(transport: Transport) {
    super({ allowHalfOpen: false, readableHighWaterMark: READ_AHEAD_BYTES });
    this.transport = transport;
  }

  /** Pauses reading until {@link release}, even if the stream asks for more. */
  hold(): void {
    this.#isHeld = true;
    this.transport.pause();
  }

  release(): void {
    if (!this.#isHeld) return;
    this.#isHeld = false;
    this.transport.resume();
  }

  /** The next octets from the peer. */
  receive(chunk: Buffer): void {
    if (!this.destroyed && !this.push(chunk)) this.transport.pause();
  }

  /** The peer has taken what was written. */
  drained(): void {
    const next = this.#continue;
    this.#continue = undefined;
    next?.();
  }

  override _read(): void {
    if (!this.#isHeld) this.transport.resume();
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, written: () => void): void {
    if (this.transport.write(chunk)) written();
    else this.#continue = written;
  }

  override _writev(chunks: { readonly chunk: Buffer }[], written: () => void): void {
    this.transport.cork();
    const isTaken = chunks.map(({ chunk }) => this.transport.write(chunk)).at(-1);
    this.transport.uncork();
    if (isTaken !== false) written();
    else this.#continue = written;
  }

  override _final(ended: () => void): void {
    this.transport.end();
    ended();
  }

  override _destroy(error: Error | null, destroyed: (error?: Error | null) => void): void {
    this.transport.destroy();
    destroyed(error);
  }
}
