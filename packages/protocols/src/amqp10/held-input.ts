// Bounds the messages and requests that links have read and still hold, outside the window of a virtual host's
// publishes.

import type { IncomingDelivery } from "@amqp/engine10";
import { Count } from "@amqp/util";
import type { ReadPauses } from "../server/flow-control.ts";

/** Two atomic batches, so that one client keeps NATS busy, and the writes of others wait for little. */
const MAX_CONNECTION_BYTES: number = 8 * 1024 * 1024;
/** The objects around one message. */
const OVERHEAD_BYTES = 512;

/** The input that all connections of a process hold together. */
export interface HeldTotal {
  bytes: number;
  readonly maxBytes: number;
}

/** A connection is paused only while it holds something, so the end of its own work always resumes it. */
export class HeldInput {
  readonly #pauses: ReadPauses;
  readonly #total: HeldTotal;
  readonly #bytes: Count;
  #isClosed: boolean = false;

  constructor(pauses: ReadPauses, total: HeldTotal, failed?: (error: Error) => void) {
    this.#pauses = pauses;
    this.#total = total;
    this.#bytes = new Count("held input bytes", failed);
  }

  /** Returns the function that releases the bytes. */
  hold(bytes: number): () => void {
    this.#add(bytes + OVERHEAD_BYTES);
    return () => this.#add(-bytes - OVERHEAD_BYTES);
  }

  /** Takes its bytes out of the shared total, so that a connection that has ended cannot pause the others. */
  close(): void {
    this.#total.bytes -= this.#bytes.value;
    this.#pauses.resume("held");
    this.#isClosed = true;
  }

  #add(bytes: number): void {
    this.#bytes.add(bytes);
    if (this.#isClosed) return;
    this.#total.bytes += bytes;
    const isFull =
      this.#bytes.value > MAX_CONNECTION_BYTES || (this.#bytes.value > 0 && this.#total.bytes > this.#total.maxBytes);
    if (isFull) this.#pauses.pause("held");
    else this.#pauses.resume("held");
  }
}

/** Deliveries that wait in arrival order. A delivery's bytes are held exactly as long as it is in here. */
export class HeldDeliveries {
  readonly #input: Pick<HeldInput, "hold">;
  readonly #entries: { readonly delivery: IncomingDelivery; readonly release: () => void }[] = [];

  constructor(input: Pick<HeldInput, "hold">) {
    this.#input = input;
  }

  get length(): number {
    return this.#entries.length;
  }

  push(delivery: IncomingDelivery): void {
    this.#entries.push({ delivery, release: this.#input.hold(delivery.size) });
  }

  /** Returns the oldest deliveries without removing them. */
  peek(count: number = this.length): IncomingDelivery[] {
    return this.#entries.slice(0, count).map(({ delivery }) => delivery);
  }

  /** Removes and returns the oldest deliveries. */
  take(count: number = this.length): IncomingDelivery[] {
    const taken = this.#entries.splice(0, count);
    for (const { release } of taken) release();
    return taken.map(({ delivery }) => delivery);
  }
}
