// Puts a message together from the payloads of its transfers (AMQP 2.6.14). A payload that makes up most of its buffer
// is kept as it is until the message is whole, and copied once. Others are copied into a growing buffer, so a peer that
// sends octet by octet costs only those octets, not a view and a chunk for each.

const MIN_BUFFER_BYTES = 1024;
/** The smallest payload that is kept without a copy. */
const MIN_UNCOPIED_BYTES = 4096;

export class Assembly {
  readonly #pieces: Uint8Array[] = [];
  /** Small payloads since the last piece. */
  #buffer: Buffer | undefined;
  #buffered = 0;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  add(payload: Uint8Array): void {
    this.#length += payload.length;
    if (payload.length >= MIN_UNCOPIED_BYTES && payload.length * 2 >= payload.buffer.byteLength) {
      this.#seal();
      this.#pieces.push(payload);
    } else this.#append(payload);
  }

  /** Returns the whole message. */
  take(): Uint8Array {
    this.#seal();
    const [first] = this.#pieces;
    return this.#pieces.length === 1 && first !== undefined ? first : Buffer.concat(this.#pieces, this.#length);
  }

  #append(payload: Uint8Array): void {
    const length = this.#buffered + payload.length;
    if (this.#buffer === undefined || length > this.#buffer.length) {
      const larger = Buffer.allocUnsafe(Math.max(MIN_BUFFER_BYTES, length * 2));
      this.#buffer?.copy(larger, 0, 0, this.#buffered);
      this.#buffer = larger;
    }
    this.#buffer.set(payload, this.#buffered);
    this.#buffered = length;
  }

  #seal(): void {
    if (this.#buffer === undefined) return;
    this.#pieces.push(this.#buffer.subarray(0, this.#buffered));
    this.#buffer = undefined;
    this.#buffered = 0;
  }
}
