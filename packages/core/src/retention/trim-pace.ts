/**
 * Decides when the stream is trimmed, and how much history is kept (AMQP_STREAM_KEEP), without I/O.
 *
 * A trim blocks publishes. Its duration grows with the consumers and the removed subjects, but not with the removed
 * messages. So it waits until it can remove much, unless the stream is nearly full, idle, or crowded with subjects.
 */
import { UsualDuration } from "@amqp/util";
import type { StreamState } from "../ports/jetstream.ts";
import { Crowding } from "./crowding.ts";

/**
 * The growth that justifies another trim under traffic. Higher values block publishes less often, and use more disk.
 */
const MIN_GROWTH_MESSAGES = 1_000;
const MIN_GROWTH_BYTES = 16 * 1024 * 1024;
/** After this time without that growth, the consumers are read anyway: they may have finished a backlog. */
const MAX_GROWTH_WAIT_MS = 20_000;
/** Above this share of the size limit, free space matters more than latency, and trims do not wait. */
const NEARLY_FULL_RATIO = 0.5;
/**
 * The pause after a trim, and after a read of the consumers, as a multiple of its duration. Under traffic they take
 * less than 0.5 % and 2 % of the time, unless the stream is crowded. Higher factors use more disk.
 */
const TRIM_PAUSE_FACTOR = 200;
const READ_PAUSE_FACTOR = 50;
/**
 * A single read or trim counts for at most this long. A slower one has probably waited for NATS, and would cause a long
 * pause.
 */
const PLAUSIBLE_DURATION_MS = 250;
/** The shortest pause between two trims under traffic. It keeps even fast trims rare, at the cost of disk space. */
const MIN_TRIM_PAUSE_MS = 5_000;
/**
 * The longest pause between two reads of an idle or nearly full stream. A shorter one frees space sooner, and loads
 * NATS more.
 */
const MAX_QUIET_READ_PAUSE_MS = 4_000;
/**
 * The stream is idle after no publish for this multiple of the last trim's duration, or for the maximum. A shorter wait
 * frees space sooner, and is more likely to block the next publish.
 */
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
  #growthDeadline = Number.POSITIVE_INFINITY;
  readonly #reads: UsualDuration = new UsualDuration(PLAUSIBLE_DURATION_MS);
  readonly #trims: UsualDuration = new UsualDuration(PLAUSIBLE_DURATION_MS);

  /**
   * Records the stream's state at `now`, in milliseconds. The stream is quiet if it has not grown since the last call.
   */
  look(stream: StreamState, now: number): void {
    const { bytes, lastSequence, maxBytes, subjects } = stream;
    if (this.#afterLastTrim === undefined) this.#growthDeadline = now + MAX_GROWTH_WAIT_MS;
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

  /** Whether to read the consumers' positions now. */
  mayRead(now: number): boolean {
    if (this.#isCrowded) return true;
    if (this.#isFull || this.#isIdle(now)) return now >= this.#nextQuietRead;
    const isDue = this.#hasGrownEnough || this.#isQuiet || now >= this.#growthDeadline;
    return isDue && now >= this.#nextRead && now >= this.#nextTrim;
  }

  /** Whether to trim now. `isAll`: the trim would empty the stream. `isMost`: it would remove more than half. */
  mayTrim(now: number, isAll: boolean, isMost: boolean): boolean {
    return this.#isFull || (isAll && this.#isIdle(now)) || (isMost && this.#isCrowded) || now >= this.#nextTrim;
  }

  /** Records a read of all consumers that took `took` milliseconds. `consumers` is omitted if the read failed. */
  wasRead(now: number, took: number, consumers: number = this.#crowding.consumers): void {
    this.#crowding.consumers = consumers;
    if (this.#isCrowded) this.#crowding.reset(this.#subjects);
    this.#growthDeadline = now + MAX_GROWTH_WAIT_MS;
    this.#nextRead = now + this.#reads.after(took) * READ_PAUSE_FACTOR;
    this.#nextQuietRead = now + Math.min(took * READ_PAUSE_FACTOR, MAX_QUIET_READ_PAUSE_MS);
  }

  /** Records a trim that took `took` milliseconds. */
  wasTrimmed(now: number, took: number): void {
    this.#nextTrim = now + Math.max(this.#trims.after(took) * TRIM_PAUSE_FACTOR, MIN_TRIM_PAUSE_MS);
    this.#lastTrimMs = took;
    this.#afterLastTrim = undefined;
  }

  /** Whether publishers have been silent for so long that a trim is unlikely to block one. */
  #isIdle(now: number): boolean {
    return this.#isQuiet && now - this.#grewAt >= Math.min(this.#lastTrimMs * IDLE_FACTOR, MAX_IDLE_WAIT_MS);
  }
}

/** The history that is kept at least: the messages published within that time, or that many bytes. */
export type Keep = { readonly milliseconds: number } | { readonly octets: number };

interface Sample {
  readonly lastSequence: number;
  /** The stream's size at that time, minus the bytes trimmed since. */
  readonly bytes: number;
  readonly at: number;
}

/** The samples across the kept history. More samples take memory, and keep less beyond the configured amount. */
const MAX_SAMPLES = 200;

export class KeptHistory {
  readonly #keep: Keep;
  /** The samples, in ascending order. */
  #samples: Sample[] = [];
  #created: string = "";

  constructor(keep: Keep) {
    this.#keep = keep;
  }

  /** Records the stream's state at `now`, in milliseconds. Returns the last sequence that may be removed. */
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
