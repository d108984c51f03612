// A growing output buffer for one value or a turn's frames. Complete items and octets that were handed over never move:
// only the item in progress (from `mark` on) is copied when the buffer is full. Large pieces are added by reference.

const MIN_BUFFER_BYTES = 128;
const EMPTY: Buffer = Buffer.alloc(0);
const MAX_BUFFER_BYTES = 64 * 1024;
/** Pieces of this size or more are not copied. */
const MIN_UNCOPIED_BYTES = 2048;

/** Octets being written: `buffer[end]` is the next one, after `reserve`. */
export class Octets {
  buffer: Buffer;
  end = 0;
  /** Where the item in progress begins; positions in it are kept relative to this. */
  mark = 0;
  #start = 0; // the first octet that is in no piece yet
  #pieces: Uint8Array[] = [];
  #piecesLength = 0;
  #next: number;

  constructor(capacity: number = MIN_BUFFER_BYTES) {
    this.buffer = Buffer.allocUnsafe(capacity);
    this.#next = capacity * 2;
  }

  /** All octets written and not yet taken. */
  get length(): number {
    return this.#piecesLength + this.end - this.#start;
  }

  /** Makes room for `size` octets at `end`. */
  reserve(size: number): void {
    if (this.buffer.length - this.end < size) this.#grow(size);
  }

  /** Begins an item: what came before it stays where it is. */
  begin(): void {
    this.mark = this.end;
  }

  /** Drops the item in progress. */
  rollback(): void {
    this.end = this.mark;
  }

  /** Adds octets: a copy of a small piece; a large one itself, to which nobody may write again. */
  add(octets: Uint8Array): void {
    if (octets.length < MIN_UNCOPIED_BYTES) {
      this.copy(octets);
      return;
    }
    this.#seal(this.end);
    this.#pieces.push(octets);
    this.#piecesLength += octets.length;
    this.mark = this.end;
  }

  /** Adds a copy of the octets. */
  copy(octets: Uint8Array): void {
    this.reserve(octets.length);
    this.buffer.set(octets, this.end);
    this.end += octets.length;
  }

  /** Hands everything over, in order. The buffer's rest serves what is written next. */
  take(): readonly Uint8Array[] {
    this.#seal(this.end);
    this.mark = this.end;
    const pieces = this.#pieces;
    this.#pieces = [];
    // The next buffer is sized by this output, so a quiet writer does not keep a large one.
    this.#next = Math.min(MAX_BUFFER_BYTES, Math.max(MIN_BUFFER_BYTES, this.#piecesLength * 2));
    this.#piecesLength = 0;
    if (this.buffer.length > this.#next * 8) {
      this.buffer = EMPTY;
      this.#start = 0;
      this.mark = 0;
      this.end = 0;
    }
    return pieces;
  }

  #seal(end: number): void {
    if (end === this.#start) return;
    this.#pieces.push(this.buffer.subarray(this.#start, end));
    this.#piecesLength += end - this.#start;
    this.#start = end;
  }

  #grow(size: number): void {
    const open = this.end - this.mark;
    this.#seal(this.mark);
    const larger = Buffer.allocUnsafe(Math.max(this.#next, (open + size) * 2));
    this.buffer.copy(larger, 0, this.mark, this.end);
    this.buffer = larger;
    this.#next = Math.min(MAX_BUFFER_BYTES, larger.length * 2);
    this.#start = 0;
    this.mark = 0;
    this.end = open;
  }
}
