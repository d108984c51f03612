// The locks under which one queue has handed out messages here, by their tokens.
// A lock ends when its time is up, unless it is renewed: then whoever asks for it is told that it is lost. The token is the
// delivery-tag: whoever has it may settle the message, over any link, so that it cannot be guessed. Clients of .NET's school reorder
// its first eight octets where they name it in a request: these are random, but such that it makes no difference. Two more are
// random, and the other six count.
import { randomFillSync } from "node:crypto";

/** What a client holds of a message, in one way or another. */
export interface Lock {
  readonly token: Uint8Array;
  readonly sequence: number;
  /** When it ends, milliseconds since the epoch. */
  readonly until: number;
}

interface Entry<Held> {
  readonly held: Held;
  /** By the monotonic clock. */
  deadline: number;
}

/** Octets of a token, and where its number stands. */
const TOKEN = 16;
const NUMBER = 10;
/** Which of its random octets stands where: the same in the orders that .NET gives to a uuid's parts of 4, 2 and 2 octets. */
const ORDER = [0, 1, 1, 0, 2, 2, 3, 3, 4, 5].map((from, at) => [at, from] as const);
const RANDOM = 6;

/** Made for many tokens at once. */
const random: Buffer = Buffer.alloc(1_000 * RANDOM);
let used = random.length;
let latest = 0;

/** A token that no other message has, on no replica. */
export function newToken(): Buffer {
  if (used === random.length) {
    randomFillSync(random);
    used = 0;
  }
  const token = Buffer.allocUnsafe(TOKEN);
  for (const [at, from] of ORDER) token[at] = random[used + from] ?? 0;
  used += RANDOM;
  token.writeUIntBE(++latest, NUMBER, TOKEN - NUMBER);
  return token;
}

function numberOf(token: Uint8Array): number {
  return Buffer.from(token.buffer, token.byteOffset, token.length).readUIntBE(NUMBER, TOKEN - NUMBER);
}

export class Locks<Held extends { readonly token: Uint8Array }> {
  #duration: number;
  readonly #expired: (held: Held, late: number) => void;
  /** The first one ends first, unless the duration was changed. */
  readonly #entries: Map<number, Entry<Held>> = new Map<number, Entry<Held>>();
  #isMixed: boolean = false;
  #timer: NodeJS.Timeout | undefined;
  /** When it is up, by the monotonic clock. */
  #next: number = Number.POSITIVE_INFINITY;

  /**
   * @param duration milliseconds; infinite where something else ends them
   * @param expired is told by how many milliseconds it comes too late, as after the process stood still
   */
  constructor(duration: number, expired: (held: Held, late: number) => void) {
    this.#duration = duration;
    this.#expired = expired;
  }

  /** For those that begin from now on. */
  set duration(milliseconds: number) {
    if (this.#duration === Number.POSITIVE_INFINITY) return;
    this.#duration = milliseconds;
    this.#isMixed = this.#entries.size > 0;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** `since`: when JetStream's own time began at the latest, by the monotonic clock. */
  add(held: Held, since: number = performance.now()): void {
    this.#put(held, since);
  }

  find(token: Uint8Array): Held | undefined {
    const entry = token.length === TOKEN ? this.#entries.get(numberOf(token)) : undefined;
    if (entry === undefined || entry.deadline <= performance.now()) return undefined;
    return Buffer.compare(token, entry.held.token) === 0 ? entry.held : undefined;
  }

  /** Begins it anew; false where it has ended. */
  renew(held: Held, since: number): boolean {
    if (!this.take(held)) return false;
    this.#put(held, since);
    return true;
  }

  /** Ends it, as its holder wishes; false where it had ended before. */
  take(held: Held): boolean {
    const number = numberOf(held.token);
    const entry = this.#entries.get(number);
    if (entry === undefined || entry.deadline <= performance.now()) return false;
    this.#entries.delete(number);
    return true;
  }

  /** Ends all; returns those that had not ended. */
  close(): readonly Held[] {
    clearTimeout(this.#timer);
    this.#next = Number.POSITIVE_INFINITY;
    const now = performance.now();
    const left = [...this.#entries.values()].filter(({ deadline }) => deadline > now);
    this.#entries.clear();
    return left.map(({ held }) => held);
  }

  #put(held: Held, since: number): void {
    const deadline = since + this.#duration;
    this.#entries.set(numberOf(held.token), { held, deadline });
    if (deadline < this.#next) this.#wakeAt(deadline);
  }

  #wakeAt(deadline: number): void {
    clearTimeout(this.#timer);
    this.#next = deadline;
    if (deadline === Number.POSITIVE_INFINITY) return;
    this.#timer = setTimeout(() => this.#expire(), Math.max(1, deadline - performance.now())).unref();
  }

  #expire(): void {
    const now = performance.now();
    let next = Number.POSITIVE_INFINITY;
    for (const [number, { held, deadline }] of this.#entries) {
      if (deadline <= now) {
        this.#entries.delete(number);
        this.#expired(held, now - deadline);
        continue;
      }
      next = Math.min(next, deadline);
      if (!this.#isMixed) break;
    }
    if (this.#entries.size === 0) this.#isMixed = false;
    this.#wakeAt(next);
  }
}
