/**
 * Computes rates by comparing counters with their values of a few seconds earlier. Counters are sampled only on
 * request.
 */

type Counts = Readonly<Record<string, number>>;

interface Sample {
  readonly at: number;
  readonly counts: Counts;
}

/** The usual and the shortest interval over which a rate is computed. */
const RATE_WINDOW_MS = 5_000;
const MIN_INTERVAL_MS = 500;
/** An older sample gives no rate: the counters of a gateway that has stopped are missing by then. */
const MAX_SAMPLE_AGE_MS = 120_000;
const MAX_SERIES = 1_000;

export class Rates {
  readonly #samples: Map<string, Sample[]> = new Map<string, Sample[]>();
  readonly #maxAgeMs: number;

  constructor(maxAgeMs: number = MAX_SAMPLE_AGE_MS) {
    this.#maxAgeMs = maxAgeMs;
  }

  /** The increase of each counter per second. `of` identifies the set of counters. */
  of(of: string, counts: Counts, now: number = performance.now()): Counts {
    const changes = Object.entries(this.ofLevels(of, counts, now));
    // Counters fall when a gateway stops.
    return Object.fromEntries(changes.map(([name, rate]) => [name, Math.max(0, rate)]));
  }

  /** Like {@link of}, but for numbers that can fall, such as the lengths of queues. */
  ofLevels(of: string, counts: Counts, now: number = performance.now()): Counts {
    const samples = this.#samples.get(of) ?? [];
    // Keep the newest sample outside the window as the baseline.
    while (samples[1] !== undefined && now - samples[1].at >= RATE_WINDOW_MS) samples.shift();
    const [first] = samples;
    const seconds = first === undefined ? 0 : (now - first.at) / 1000;
    const isFit = first !== undefined && seconds * 1000 >= MIN_INTERVAL_MS && seconds * 1000 < this.#maxAgeMs;
    const latest = samples.at(-1);
    if (latest === undefined || now - latest.at >= MIN_INTERVAL_MS) samples.push({ at: now, counts });
    this.#samples.delete(of);
    this.#samples.set(of, samples);
    if (this.#samples.size > MAX_SERIES) this.#samples.delete(this.#samples.keys().next().value ?? "");
    const rise = (name: string, count: number): number => (isFit ? (count - (first.counts[name] ?? 0)) / seconds : 0);
    return Object.fromEntries(Object.entries(counts).map(([name, count]) => [name, round(rise(name, count))]));
  }
}

function round(rate: number): number {
  return Math.round(rate * 10) / 10;
}
