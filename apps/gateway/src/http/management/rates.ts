/**
 * How fast counts rise: they are remembered when they are asked for, and compared with what they were some seconds before.
 * Nothing is sampled while nobody looks. Used by reports.ts.
 */

type Counts = Readonly<Record<string, number>>;

interface Sample {
  readonly at: number;
  readonly counts: Counts;
}

/** Milliseconds over which a rate is taken, and the least. */
const WINDOW = 5_000;
const LEAST = 500;
/** Who asks more seldom gets no rate: the counts of a gateway that has gone are missing by then. */
const FORGET = 120_000;
const MOST = 1_000;

export class Rates {
  readonly #samples: Map<string, Sample[]> = new Map<string, Sample[]>();

  /** How much each count has risen a second. `of` tells whose counts these are. */
  of(of: string, counts: Counts, now: number = performance.now()): Counts {
    const samples = this.#samples.get(of) ?? [];
    // The newest of the old ones stays to compare with.
    while (samples[1] !== undefined && now - samples[1].at >= WINDOW) samples.shift();
    const [first] = samples;
    const seconds = first === undefined ? 0 : (now - first.at) / 1000;
    const isFit = first !== undefined && seconds * 1000 >= LEAST && seconds * 1000 < FORGET;
    const latest = samples.at(-1);
    if (latest === undefined || now - latest.at >= LEAST) samples.push({ at: now, counts });
    this.#samples.delete(of);
    this.#samples.set(of, samples);
    if (this.#samples.size > MOST) this.#samples.delete(this.#samples.keys().next().value ?? "");
    const rise = (name: string, count: number): number =>
      // They fall where a gateway has gone.
      isFit ? Math.max(0, (count - (first.counts[name] ?? 0)) / seconds) : 0;
    return Object.fromEntries(Object.entries(counts).map(([name, count]) => [name, round(rise(name, count))]));
  }
}

function round(rate: number): number {
  return Math.round(rate * 10) / 10;
}
