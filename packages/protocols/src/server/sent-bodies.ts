/**
 * Frees the bodies of acknowledged deliveries, rather than leaving them to V8 (see `free.ts`).
 *
 * The socket may still need such a body: a client can acknowledge a delivery that it has not read, and the operating system reads
 * memory that is being written even if it was freed. So a body is freed only once the transport has sent its last byte.
 */
import { isFreeable } from "@amqp/jetstream/util";
import type { Transport } from "./transport.ts";

interface SentBody {
  readonly body: Uint8Array;
  /** The total of bytes written to the transport, up to this body's last byte. */
  readonly end: number;
}

export class SentBodies {
  readonly #transport: Pick<Transport, "bufferedOctets">;
  #written = 0;
  /** The {@link SentBody.end} of each unacknowledged body. */
  readonly #ends: WeakMap<Uint8Array, number> = new WeakMap<Uint8Array, number>();
  /** Acknowledged, and not freed yet. */
  #spent: SentBody[] = [];

  constructor(transport: Pick<Transport, "bufferedOctets">) {
    this.#transport = transport;
  }

  /** Registers a body that ends `pending` bytes after everything written so far. */
  sending(body: Uint8Array, pending: number): void {
    if (isFreeable(body)) this.#ends.set(body, this.#written + pending);
  }

  /** Counts bytes handed to the transport. */
  writing(octets: number): void {
    this.#written += octets;
  }

  acknowledged(body: Uint8Array): void {
    if (!isFreeable(body)) return;
    const end = this.#ends.get(body);
    if (end === undefined) return;
    this.#ends.delete(body);
    this.#spent.push({ body, end });
    this.free();
  }

  /** Frees the acknowledged bodies that the transport has sent. */
  free(): void {
    if (this.#spent.length === 0) return;
    const sent = this.#written - this.#transport.bufferedOctets;
    this.#spent = this.#spent.filter(({ body: { buffer }, end }) => {
      if (end > sent) return true;
      if (buffer instanceof ArrayBuffer) buffer.transfer(0);
      return false;
    });
  }
}
