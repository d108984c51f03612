// Bounds the messages and requests that links have read and still hold, outside the window of a virtual host's publishes.
import type { ReadPauses } from "../server/flow-control.ts";

/** Two atomic batches, so that one client keeps NATS busy, and the writes of others wait for little. */
const MAX_CONNECTION_BYTES: number = 8 * 1024 * 1024;
/** The objects around one message. */
const OVERHEAD_BYTES = 512;

/** What all connections of a process hold. */
export interface HeldTotal {
  bytes: number;
  readonly maxBytes: number;
}

/** A connection is paused only while it holds something, so the end of its own work always resumes it. */
export class HeldInput {
  readonly #pauses: ReadPauses;
  readonly #total: HeldTotal;
  #bytes = 0;

  constructor(pauses: ReadPauses, total: HeldTotal) {
    this.#pauses = pauses;
    this.#total = total;
  }

  /** Returns the function that releases the bytes. */
  hold(bytes: number): () => void {
    this.#add(bytes + OVERHEAD_BYTES);
    return () => this.#add(-bytes - OVERHEAD_BYTES);
  }

  #add(bytes: number): void {
    this.#bytes += bytes;
    this.#total.bytes += bytes;
    const isFull = this.#bytes > MAX_CONNECTION_BYTES || (this.#bytes > 0 && this.#total.bytes > this.#total.maxBytes);
    if (isFull) this.#pauses.pause("held");
    else this.#pauses.resume("held");
  }
}
