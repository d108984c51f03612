/**
 * A lease: a key of the bucket that belongs to this process for as long as it keeps renewing it, and expires by itself.
 *
 * Leases mark a gateway as alive (its exclusive queues live as long) and elect the leader. A lease that has lapsed is
 * never renewed, so two processes never hold one key.
 *
 * States: held → lapsed (its time was up, or another process wrote the key), or held → released.
 */
import type { Bucket, Written } from "./bucket.ts";
import { encodeRecord } from "./records.ts";

/** How a lease is held. */
export interface LeaseOptions {
  /** How long it outlives its last refresh, milliseconds: 3,000 if not given; 1,000 (JetStream's least) to 5,000. */
  readonly ttl?: number;
  /**
   * While writes to the bucket are slow, the time to live grows up to this many milliseconds. By default it is fixed.
   */
  readonly maxTtl?: number;
  /** The time to live that the present load needs, in milliseconds. It applies between `ttl` and `maxTtl`. */
  neededTtl?(): number;
  /** The lease lapses as soon as this is found to be false. Such a lease may have a longer time to live. */
  requires?(): boolean;
  /** Called once, when the lease is lost (not when it is released). Another process may hold the key from now on. */
  lapsed(): void;
}

const DEFAULT_TTL_MS = 3_000;
const MIN_TTL_MS = 1_000;
const MAX_TTL_MS = 5_000;
const RETRY_DELAY_MS = 50;

/** The part of the time to live that is not relied upon: clocks drift, and an allowed write takes a moment to leave. */
const SAFETY_MARGIN_RATIO = 0.1;

/** The time to live covers this many of the slowest recent writes. */
const WRITES_PER_TTL = 10;
const SLOW_WRITE_HALF_LIFE_MS = 10_000;
/**
 * The slowest recent write of any lease on a bucket, so that the successor of a lapsed lease starts with enough time.
 */
const slowWrites: WeakMap<Bucket, { readonly duration: number; readonly at: number }> = new WeakMap();

function slowestWrite(bucket: Bucket): number {
  const { duration = 0, at = 0 } = slowWrites.get(bucket) ?? {};
  return duration / 2 ** ((performance.now() - at) / SLOW_WRITE_HALF_LIFE_MS);
}

function currentTtl(bucket: Bucket, options: LeaseOptions): number {
  // Runs first, because `maxTtl` may be a getter that depends on its result.
  const needed = options.neededTtl?.() ?? 0;
  const { ttl = DEFAULT_TTL_MS, maxTtl = ttl } = options;
  return Math.max(ttl, Math.min(maxTtl, Math.max(needed, slowestWrite(bucket) * WRITES_PER_TTL)));
}

/** A lease on one key of the bucket. */
export class Lease {
  readonly #bucket: Bucket;
  readonly #key: string;
  readonly #value: Uint8Array;
  readonly #options: LeaseOptions;
  #revision: number;
  /** The time until which this lease certainly holds the key, by the monotonic clock. */
  #deadline: number;
  #state: "held" | "lapsed" | "released" = "held";
  #timer: NodeJS.Timeout | undefined;
  #refreshing: Promise<void> | undefined;

  private constructor(bucket: Bucket, key: string, value: Uint8Array, options: LeaseOptions, first: Stamp) {
    this.#bucket = bucket;
    this.#key = key;
    this.#value = value;
    this.#options = options;
    this.#revision = first.revision;
    this.#deadline = first.sent + first.ttl * (1 - SAFETY_MARGIN_RATIO);
    this.#wait();
  }

  /**
   * Takes a free key with a time to live and keeps refreshing it; "conflict" if another process holds it. The value
   * must be unique to this holder (include its id), because it identifies a write of unknown outcome. Rejects if
   * JetStream does not answer; a retry with the same value takes over the key that the first attempt may have written.
   * Throws a RangeError for a ttl outside 1,000 to 5,000, unless the lease `requires` something else.
   */
  static async take(bucket: Bucket, key: string, value: object, options: LeaseOptions): Promise<Lease | "conflict"> {
    const ttl = options.ttl ?? DEFAULT_TTL_MS;
    if (!(ttl >= MIN_TTL_MS && (ttl <= MAX_TTL_MS || options.requires !== undefined))) {
      throw new RangeError(`a lease lives ${MIN_TTL_MS} to ${MAX_TTL_MS} ms, not ${ttl}`);
    }
    const octets = encodeRecord(value);
    const sent = performance.now();
    const firstTtl = currentTtl(bucket, options);
    const revision = await write(bucket, key, octets, 0, firstTtl);
    return revision === "conflict"
      ? revision
      : new Lease(bucket, key, octets, options, { revision, sent, ttl: firstTtl });
  }

  /** The bucket's revision at its latest refresh. */
  get revision(): number {
    return this.#revision;
  }

  /** Whether the key is surely ours in this very tick, by this process's own clock. Once false, for ever. */
  held(): boolean {
    if (this.#state !== "held") return false;
    if (performance.now() < this.#deadline && this.#options.requires?.() !== false) return true;
    this.#lapse();
    return false;
  }

  /**
   * Ends the lease if a watch found its key gone at a revision after the latest refresh, as when NATS's clock has
   * stepped forward.
   */
  missingAt(revision: number): void {
    if (revision > this.#revision) this.#lapse();
  }

  /** Gives the key up at once, if it is still ours. Rejects where JetStream does not answer: the key then expires. */
  async release(): Promise<void> {
    if (this.#state !== "held") return;
    this.#state = "released";
    clearTimeout(this.#timer);
    await this.#refreshing;
    const removed = await this.#bucket.remove(this.#key, this.#revision);
    if (removed !== "conflict") return;
    // A refresh whose answer was lost moved the revision on.
    const ours = await revisionOf(this.#bucket, this.#key, this.#value);
    if (ours !== undefined) await this.#bucket.remove(this.#key, ours);
  }

  /** Stops renewing the key, which then expires like that of a crashed holder. */
  abandon(): void {
    if (this.#state === "held") this.#state = "released";
    clearTimeout(this.#timer);
  }

  #wait(milliseconds: number = (this.#options.ttl ?? DEFAULT_TTL_MS) / 3): void {
    clearTimeout(this.#timer);
    const left = Math.max(0, this.#deadline - performance.now());
    this.#timer = setTimeout(() => this.#wake(), Math.min(milliseconds, left));
    this.#timer.unref();
  }

  #wake(): void {
    if (!this.held()) return;
    this.#refreshing ??= this.#refresh().finally(() => {
      this.#refreshing = undefined;
    });
    // The clock goes on while JetStream is silent.
    this.#wait();
  }

  async #refresh(): Promise<void> {
    const sent = performance.now();
    const ttl = currentTtl(this.#bucket, this.#options);
    const deadline = sent + ttl * (1 - SAFETY_MARGIN_RATIO);
    // A shorter time to live takes effect even if its answer is lost.
    this.#deadline = Math.min(this.#deadline, deadline);
    try {
      // A lease that expires before the write is sent is not written again.
      const written = await write(this.#bucket, this.#key, this.#value, this.#revision, ttl, () => this.held());
      if (written === "conflict") {
        this.#lapse();
      } else {
        this.#revision = written;
        // An answer that comes after the deadline renews nothing.
        if (this.held()) this.#deadline = deadline;
      }
    } catch {
      // The outcome is unknown, and the next refresh finds it out. The deadline stays.
      if (this.#state === "held") this.#wait(RETRY_DELAY_MS);
    }
  }

  #lapse(): void {
    if (this.#state !== "held") return;
    this.#state = "lapsed";
    clearTimeout(this.#timer);
    this.#options.lapsed();
  }
}

/**
 * Writes the key over that revision. If `mayRepeat` still holds, also over a later write of this holder whose answer
 * was lost.
 */
async function write(
  bucket: Bucket,
  key: string,
  value: Uint8Array,
  revision: number,
  ttl: number,
  mayRepeat: () => boolean = () => true,
): Promise<Written> {
  const sent = performance.now();
  const written = await bucket.refresh(key, value, revision, ttl);
  const at = performance.now();
  slowWrites.set(bucket, { duration: Math.max(slowestWrite(bucket), Math.min(at - sent, ttl)), at });
  if (written !== "conflict") return written;
  const ours = await revisionOf(bucket, key, value);
  return ours === undefined || !mayRepeat() ? "conflict" : bucket.refresh(key, value, ours, ttl);
}

/** The key's revision if that value is its latest. */
async function revisionOf(bucket: Bucket, key: string, value: Uint8Array): Promise<number | undefined> {
  const present = await bucket.read(key);
  return present.value !== undefined && Buffer.compare(present.value, value) === 0 ? present.revision : undefined;
}

/** A write's revision, and when it left by the monotonic clock. */
interface Stamp {
  readonly revision: number;
  readonly sent: number;
  readonly ttl: number;
}
