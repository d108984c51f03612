/**
 * How long JetStream takes to answer, as histograms: a PubAck, the first answer to a pull request, a call of its API.
 *
 * Only one publish at a time is timed, so that the others cost nothing. A pull request counts only if it does not wait
 * for messages.
 */

/** The upper bounds of the buckets, seconds; one more bucket has the rest. */
export const LATENCY_BOUNDS: readonly number[] = [
  0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5,
];

/**
 * A histogram: how many there were within each of {@link LATENCY_BOUNDS} and above the last one, and the sum, seconds.
 */
export interface LatencyCounts {
  readonly buckets: readonly number[];
  readonly sum: number;
}

export class Latency {
  readonly #buckets: number[] = new Array<number>(LATENCY_BOUNDS.length + 1).fill(0);
  #sum = 0;

  /** Records the latency of an answer. `began`: by `performance.now()`. */
  answered(began: number): void {
    const seconds = (performance.now() - began) / 1000;
    const within = LATENCY_BOUNDS.findIndex((bound) => seconds <= bound);
    const place = within < 0 ? LATENCY_BOUNDS.length : within;
    this.#buckets[place] = (this.#buckets[place] ?? 0) + 1;
    this.#sum += seconds;
  }

  get counts(): LatencyCounts {
    return { buckets: [...this.#buckets], sum: this.#sum };
  }
}

/** The histograms of a process, over all of its connections to NATS. */
export class Latencies {
  readonly publish: Latency = new Latency();
  readonly pull: Latency = new Latency();
  readonly api: Latency = new Latency();
}
