/**
 * Holds the requests whose NATS service is absent, outside the prefetch, so that they delay no other service's calls.
 *
 * A request is retried by releasing it, so only its queue decides whether it has expired. Each second, one request of
 * each subject is released, and all follow when the service has answered one. A request is held for {@link HOLD_MS}
 * between two attempts at most, and at most {@link MAX_WAITING_REQUESTS} are held at once.
 */

const MAX_WAITING_REQUESTS = 10_000;
/** Bounds the retries of one second if many subjects are absent. The subjects take turns. */
const MAX_PROBES = 100;
const RETRY_INTERVAL_MS = 1_000;
/** Expired requests give up their places after this time. */
const HOLD_MS = 30_000;

interface Waiting {
  readonly deadline: number;
  release(): void;
}

export class WaitingRequests {
  /** The requests of each subject, the longest held first. */
  readonly #waiting: Map<string, Set<Waiting>> = new Map();
  readonly #timer: NodeJS.Timeout = setInterval(() => this.#retry(), RETRY_INTERVAL_MS).unref();
  #count = 0;

  /** Holds a request that has found no service. Returns false if too many are held. */
  add(subject: string, release: () => void): boolean {
    if (this.#count >= MAX_WAITING_REQUESTS) return false;
    const requests = this.#waiting.get(subject) ?? new Set<Waiting>();
    this.#waiting.set(subject, requests.add({ deadline: performance.now() + HOLD_MS, release }));
    this.#count++;
    return true;
  }

  /** Releases the requests of a subject whose service has appeared. */
  serviceFound(subject: string): void {
    for (const request of this.#waiting.get(subject) ?? []) this.#release(subject, request);
  }

  /** The waiting requests return to their queue when its consumer ends. */
  close(): void {
    clearInterval(this.#timer);
  }

  #retry(): void {
    const now = performance.now();
    for (const [subject, requests] of this.#waiting)
      for (const request of requests) if (now >= request.deadline) this.#release(subject, request);
    for (const [subject, requests] of [...this.#waiting].slice(0, MAX_PROBES)) {
      this.#waiting.delete(subject);
      this.#waiting.set(subject, requests);
      const [first] = requests;
      if (first !== undefined) this.#release(subject, first);
    }
  }

  #release(subject: string, request: Waiting): void {
    const requests = this.#waiting.get(subject);
    requests?.delete(request);
    if (requests?.size === 0) this.#waiting.delete(subject);
    this.#count--;
    request.release();
  }
}
