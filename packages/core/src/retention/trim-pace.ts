/**
 * When the stream is trimmed, and how much history is kept (AMQP_STREAM_KEEP). Pure.
 *
 * A trim blocks publishes while it runs, and its duration depends on the number of consumers, not of removed messages. So it
 * runs when much can be removed, when the stream is nearly full, and when nothing is published. It does take longer with each
 * subject that it removes, so waiting for more subjects would only lengthen the next block.
 */
import { UsualDuration } from "@amqp/jetstream/util";
import type { StreamState } from "../ports/jetstream.ts";
import { Crowding } from "./crowding.ts";

/** Growth since the last trim that justifies another one under traffic. */
const MIN_GROWTH_MESSAGES = 1_000;
const MIN_GROWTH_BYTES = 16 * 1024 * 1024;
const NEARLY_FULL_RATIO = 0.5;
/** Unless the stream is crowded, trims take less than 0.5 % of the time under traffic, and reading the consumers less than 2 %. */
const TRIM_PAUSE_FACTOR = 200;
const READ_PAUSE_FACTOR = 50;
/** A single read or trim that takes longer has probably waited for NATS. */
const PLAUSIBLE_DURATION_MS = 250;
/** The shortest pause between two trims under traffic, and the longest between two reads without; milliseconds. */
const MIN_TRIM_PAUSE_MS = 5_000;
const MAX_QUIET_READ_PAUSE_MS = 4_000;
/** The stream is idle when nothing was published for so many times the duration of the last trim, or for that long. */
const IDLE_FACTOR = 40;
const MAX_IDLE_WAIT_MS = 5_000;

export class TrimPace {
  #lastSequence = -1;
  #isQuiet: boolean = false;
  /** When the stream was last seen to have grown. */
  #grewAt = 0;
  /** How long the last trim took, milliseconds. */
  #lastTrimMs = 0;
  #isFull: boolean = false;
  #hasGrownEnough: boolean = false;
  #isCrowded: boolean = false;
  #subjects = 0;
  readonly #crowding: Crowding = new Crowding();
  #isBounded: boolean = false;
  /** The stream as first seen after the last trim. */
  #afterLastTrim: StreamState | undefined;
  /** When consumers may be read again, and the stream be trimmed. */
  #nextRead = Number.NEGATIVE_INFINITY;
  #nextQuietRead = Number.NEGATIVE_INFINITY;
  #nextTrim = Number.NEGATIVE_INFINITY;
  readonly #reads: UsualDuration = new UsualDuration(PLAUSIBLE_DURATION_MS);
  readonly #trims: UsualDuration = new UsualDuration(PLAUSIBLE_DURATION_MS);

  /** The stream's state at `now`, milliseconds. It is quiet if it has not grown since the last call. */
  look(stream: StreamState, now: number): void {
    const { bytes, lastSequence, maxBytes, subjects } = stream;
    this.#afterLastTrim ??= stream;
    this.#isQuiet = lastSequence === this.#lastSequence;
    this.#lastSequence = lastSequence;
    if (!this.#isQuiet) this.#grewAt = now;
    this.#isBounded = maxBytes < Number.POSITIVE_INFINITY;
    this.#isFull = bytes > maxBytes * NEARLY_FULL_RATIO;
    this.#subjects = subjects;
    this.#isCrowded = this.#crowding.look(subjects);
    this.#hasGrownEnough =
      lastSequence - this.#afterLastTrim.lastSequence >= MIN_GROWTH_MESSAGES ||
      bytes - this.#afterLastTrim.bytes >= MIN_GROWTH_BYTES;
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
    if (this.#isCrowded) return true;
    if (this.#isFull || this.#isIdle(now)) return now >= this.#nextQuietRead;
    return (this.#hasGrownEnough || this.#isQuiet) && now >= this.#nextRead && now >= this.#nextTrim;
  }

  /** Whether to trim now. `isAll`: nothing would be left. `isMost`: less than half would. */
  mayTrim(now: number, isAll: boolean, isMost: boolean): boolean {
    return this.#isFull || (isAll && this.#isIdle(now)) || (isMost && this.#isCrowded) || now >= this.#nextTrim;
  }

  /** All consumers were read, which took `took` milliseconds. Their number is unknown if that failed. */
  wasRead(now: number, took: number, consumers: number = this.#crowding.consumers): void {
    this.#crowding.consumers = consumers;
    if (this.#isCrowded) this.#crowding.reset(this.#subjects);
    this.#nextRead = now + this.#reads.after(took) * READ_PAUSE_FACTOR;
    this.#nextQuietRead = now + Math.min(took * READ_PAUSE_FACTOR, MAX_QUIET_READ_PAUSE_MS);
  }

  /** The stream was trimmed, which took `took` milliseconds. */
  wasTrimmed(now: number, took: number): void {
    this.#nextTrim = now + Math.max(this.#trims.after(took) * TRIM_PAUSE_FACTOR, MIN_TRIM_PAUSE_MS);
    this.#lastTrimMs = took;
    this.#afterLastTrim = undefined;
  }

  /** Nothing has been published for so long that a trim disturbs no one. */
  #isIdle(now: number): boolean {
    return this.#isQuiet && now - this.#grewAt >= Math.min(this.#lastTrimMs * IDLE_FACTOR, MAX_IDLE_WAIT_MS);
  }
}

/** The history that is kept at least: the messages published within that time, or that many bytes. */
export type Keep = { readonly milliseconds: number } | { readonly octets: number };

interface Sample {
  readonly lastSequence: number;
  /** Octets of the stream at that time, without what was trimmed since. */
  readonly bytes: number;
  readonly at: number;
}

/** How many states are remembered at most, spread evenly. */
const MAX_SAMPLES = 200;

export class KeptHistory {
  readonly #keep: Keep;
  /** Ascending. */
  #samples: Sample[] = [];
  #created: string = "";

  constructor(keep: Keep) {
    this.#keep = keep;
  }

  /** The stream's state at `now`, milliseconds. Returns the last sequence that may be removed. */
  limit(stream: StreamState, now: number): number {
    const { lastSequence, bytes, created, firstSequence } = stream;
    if (created !== this.#created) this.#samples = [];
    this.#created = created;
    const trimmed = this.#samples.findLast((seen) => seen.lastSequence < firstSequence)?.bytes ?? 0;
    if (trimmed > 0)
      this.#samples = this.#samples.map((seen) => ({ ...seen, bytes: Math.max(0, seen.bytes - trimmed) }));
    if (this.#isSampleDue(bytes, now)) this.#samples.push({ lastSequence, bytes, at: now });
    const kept = this.#samples.findLastIndex((seen) => this.#isBehind(seen, bytes, now));
    // Of the samples beyond the limit, only the latest is needed.
    if (kept > 0) this.#samples.splice(0, kept);
    return kept < 0 ? firstSequence - 1 : (this.#samples[0]?.lastSequence ?? 0);
  }

  #isBehind(seen: Sample, bytes: number, now: number): boolean {
    return "octets" in this.#keep ? bytes - seen.bytes >= this.#keep.octets : now - seen.at >= this.#keep.milliseconds;
  }

  #isSampleDue(bytes: number, now: number): boolean {
    const last = this.#samples.at(-1);
    if (last === undefined) return true;
    return "octets" in this.#keep
      ? bytes - last.bytes >= this.#keep.octets / MAX_SAMPLES
      : now - last.at >= this.#keep.milliseconds / MAX_SAMPLES;
  }
}
