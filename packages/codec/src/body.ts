// Gathers a message's body frames into few pieces, because a body sent one octet per frame would otherwise cost a
// hundred times its size in views. Large payloads are kept without a copy, and consecutive small ones are copied
// together.

/** Payloads of fewer octets are copied together, larger ones kept by reference. */
const MIN_UNCOPIED_BYTES = 2048;
const GATHER_BUFFER_BYTES = 4096;

/** The body of a message while its frames arrive. */
export class Body {
  readonly #pieces: Uint8Array[] = [];
  #tail: Uint8Array | undefined; // being filled with small payloads
  #tailLength = 0;

  /** Adds a payload; `remaining` is how many octets of the body are missing, this payload included. */
  add(payload: Uint8Array, remaining: number): void {
    if (payload.length === 0) return;
    const whole = payload.length === remaining && this.#tail === undefined;
    if (payload.length >= MIN_UNCOPIED_BYTES || whole) {
      this.#closeTail();
      this.#pieces.push(payload);
      return;
    }
    if (this.#tail !== undefined && this.#tailLength + payload.length > this.#tail.length) this.#closeTail();
    this.#tail ??= Buffer.allocUnsafe(Math.min(remaining, GATHER_BUFFER_BYTES));
    this.#tail.set(payload, this.#tailLength);
    this.#tailLength += payload.length;
  }

  /** The pieces in order; nothing may be added after it. */
  take(): readonly Uint8Array[] {
    this.#closeTail();
    return this.#pieces;
  }

  #closeTail(): void {
    if (this.#tail === undefined) return;
    this.#pieces.push(this.#tail.subarray(0, this.#tailLength));
    this.#tail = undefined;
    this.#tailLength = 0;
  }
}
