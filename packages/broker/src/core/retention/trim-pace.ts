/**
 * When the stream is trimmed, and how much history is kept (AMQP_STREAM_KEEP). Pure.
 *
 * A trim blocks publishes for as long as it takes, which depends on the number of consumers, not on what it removes. So it
 * is done when much can be removed, when the stream is nearly full, and when nothing is published.
 */
import type { StreamState } from "../jetstream.ts";

/** What must have been published since the last trim, in messages or octets, unless there is no traffic. */
const MESSAGES = 1_000;
const OCTETS = 16 * 1024 * 1024;
/** The part of its size limit at which a stream is nearly full. */
const NEARLY_FULL = 0.5;
/** Under traffic, trims take less than 0.5 % of the time, and reading the consumers before them less than 2 %. */
const PER_TRIM = 200;
const PER_READ = 50;
/** The shortest pause between two trims under traffic, and the longest between two reads without; milliseconds. */
const LEAST_PAUSE = 5_000;
const LONGEST_QUIET_PAUSE = 4_000;
/** The stream is idle when nothing was published for so many times the duration of the last trim, or for that long. */
const PER_QUIET = 40;
const LONGEST_QUIET = 5_000;

export class TrimPace {
  #last = -1;
  #isQuiet: boolean = false;
  /** When the stream was last seen to have grown. */
  #grewAt = 0;
  /** How long the last trim took, milliseconds. */
  #took = 0;
  #isFull: boolean = false;
  #isMuch: boolean = false;
  #isBounded: boolean = false;
  /** The stream as first seen after the last trim. */
  #left: StreamState | undefined;
  /** When consumers may be read again, and the stream be trimmed. */
  #nextRead = Number.NEGATIVE_INFINITY;
  #nextQuietRead = Number.NEGATIVE_INFINITY;
  #nextTrim = Number.NEGATIVE_INFINITY;

  /** The stream's state at `now`, milliseconds. It is quiet if it has not grown since the last call. */
  look(stream: StreamState, now: number): void {
    const { bytes, lastSequence, maxBytes } = stream;
    this.#left ??= stream;
    this.#isQuiet = lastSequence === this.#last;
    this.#last = lastSequence;
    if (!this.#isQuiet) this.#grewAt = now;
    this.#isBounded = maxBytes < Number.POSITIVE_INFINITY;
    this.#isFull = bytes > maxBytes * NEARLY_FULL;
    this.#isMuch = lastSequence - this.#left.lastSequence >= MESSAGES || bytes - this.#left.bytes >= OCTETS;
  }

  get isQuiet(): boolean {
    return this.#isQuiet;
  }

  /** Whether the stream has a size limit, so that publishers may wait for room. */
  get isBounded(): boolean {
    return this.#isBounded;
  }

  get isFull(): boolean {
    return this.#isFull;
  }

  /** Whether to read how far every consumer is. */
  mayRead(now: number): boolean {
    if (this.#isFull || this.#isHarmless(now)) return now >= this.#nextQuietRead;
    return (this.#isMuch || this.#isQuiet) && now >= this.#nextRead && now >= this.#nextTrim;
  }

  /** Whether to trim now. `isAll`: nothing would be left. */
  mayTrim(now: number, isAll: boolean): boolean {
    return this.#isFull || (isAll && this.#isHarmless(now)) || now >= this.#nextTrim;
  }

  /** All consumers were read, which took `took` milliseconds. */
  wasRead(now: number, took: number): void {
    this.#nextRead = now + took * PER_READ;
    this.#nextQuietRead = now + Math.min(took * PER_READ, LONGEST_QUIET_PAUSE);
  }

  /** The stream was trimmed, which took `took` milliseconds. */
  wasTrimmed(now: number, took: number): void {
    this.#nextTrim = now + Math.max(took * PER_TRIM, LEAST_PAUSE);
    this.#took = took;
    this.#left = undefined;
  }

  /** Nothing has been published for so long that a trim disturbs no one. */
  #isHarmless(now: number): boolean {
    return this.#isQuiet && now - this.#grewAt >= Math.min(this.#took * PER_QUIET, LONGEST_QUIET);
  }
}

/** How much is kept at least: what was published within that time, or that many octets. */
export type Keep = { readonly milliseconds: number } | { readonly octets: number };

interface Seen {
  readonly lastSequence: number;
  /** Octets of the stream at that time, without what was trimmed since. */
  readonly bytes: number;
  readonly at: number;
}

/** How many states are remembered at most, spread evenly. */
const LOOKS = 200;

export class KeptHistory {
  readonly #keep: Keep;
  /** Ascending. */
  #seen: Seen[] = [];
  #created: string = "";

  constructor(keep: Keep) {
    this.#keep = keep;
  }

  /** The stream's state at `now`, milliseconds. Returns the last sequence that may be removed. */
  limit(stream: StreamState, now: number): number {
    const { lastSequence, bytes, created, firstSequence } = stream;
    if (created !== this.#created) this.#seen = [];
    this.#created = created;
    const trimmed = this.#seen.findLast((seen) => seen.lastSequence < firstSequence)?.bytes ?? 0;
    if (trimmed > 0) this.#seen = this.#seen.map((seen) => ({ ...seen, bytes: Math.max(0, seen.bytes - trimmed) }));
    if (this.#isApart(bytes, now)) this.#seen.push({ lastSequence, bytes, at: now });
    const kept = this.#seen.findLastIndex((seen) => this.#isBehind(seen, bytes, now));
    // Of those beyond the limit, the latest is enough.
    if (kept > 0) this.#seen.splice(0, kept);
    return kept < 0 ? firstSequence - 1 : (this.#seen[0]?.lastSequence ?? 0);
  }

  #isBehind(seen: Seen, bytes: number, now: number): boolean {
    return "octets" in this.#keep ? bytes - seen.bytes >= this.#keep.octets : now - seen.at >= this.#keep.milliseconds;
  }

  #isApart(bytes: number, now: number): boolean {
    const last = this.#seen.at(-1);
    if (last === undefined) return true;
    return "octets" in this.#keep
      ? bytes - last.bytes >= this.#keep.octets / LOOKS
      : now - last.at >= this.#keep.milliseconds / LOOKS;
  }
}
