/**
 * Holds the requests whose NATS service is absent, outside the prefetch, so that they delay no other service's calls.
 *
 * A request is retried by releasing it, so its queue still decides whether it has expired. Each second, one request of
 * each subject is released, and all follow when the service has answered one. A request waits for `timeoutMs` at most,
 * and at most {@link MAX_WAITING_REQUESTS} wait at once.
 */

const MAX_WAITING_REQUESTS = 10_000;
/** Bounds the retries of one second if many subjects are absent. The subjects take turns. */
const MAX_PROBES = 100;
const RETRY_INTERVAL_MS = 1_000;
/** A released request that has not come back after this time has expired, or has gone to another consumer. */
const RETURN_TIMEOUT_MS = 60_000;

interface Waiting {
  readonly deadline: number;
  release(): void;
}

export class WaitingRequests {
  readonly #timeoutMs: number;
  /** By subject, and then by sequence. */
  readonly #waiting: Map<string, Map<number, Waiting>> = new Map();
  /** The deadlines of the released requests, by sequence. */
  readonly #released: Map<number, { readonly deadline: number; readonly releasedAt: number }> = new Map();
  readonly #timer: NodeJS.Timeout;
  #count = 0;

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
    this.#timer = setInterval(() => this.#retry(), Math.min(RETRY_INTERVAL_MS, timeoutMs)).unref();
  }

  /** Holds a request that has found no service. Returns false if it has waited long enough, or too many wait. */
  add(subject: string, sequence: number, release: () => void): boolean {
    const now = performance.now();
    const deadline = this.#released.get(sequence)?.deadline ?? now + this.#timeoutMs;
    this.#released.delete(sequence);
    if (now >= deadline || this.#count >= MAX_WAITING_REQUESTS) return false;
    const requests = this.#waiting.get(subject) ?? new Map<number, Waiting>();
    this.#waiting.set(subject, requests.set(sequence, { deadline, release }));
    this.#count++;
    return true;
  }

  /** Releases the requests of a subject whose service has appeared. */
  serviceFound(subject: string): void {
    for (const sequence of this.#waiting.get(subject)?.keys() ?? []) this.#release(subject, sequence);
  }

  /** The waiting requests return to their queue when its consumer ends. */
  close(): void {
    clearInterval(this.#timer);
  }

  #retry(): void {
    const now = performance.now();
    for (const [sequence, { releasedAt }] of this.#released)
      if (now - releasedAt > RETURN_TIMEOUT_MS) this.#released.delete(sequence);
    for (const [subject, requests] of this.#waiting)
      for (const [sequence, { deadline }] of requests) if (now >= deadline) this.#release(subject, sequence);
    for (const [subject, requests] of [...this.#waiting].slice(0, MAX_PROBES)) {
      this.#waiting.delete(subject);
      this.#waiting.set(subject, requests);
      const [first = 0] = requests.keys();
      this.#release(subject, first);
    }
  }

  #release(subject: string, sequence: number): void {
    const requests = this.#waiting.get(subject);
    const request = requests?.get(sequence);
    if (requests === undefined || request === undefined) return;
    requests.delete(sequence);
    if (requests.size === 0) this.#waiting.delete(subject);
    this.#count--;
    this.#released.set(sequence, { deadline: request.deadline, releasedAt: performance.now() });
    request.release();
  }
}
