/**
 * Promises that wait for a revision of the bucket, resolved in order.
 */
interface Waiter {
  readonly revision: number;
  resolve(): void;
  reject(error: Error): void;
}

export class Waiters {
  #waiting: Waiter[] = [];
  #reached = 0;

  /** Every entry up to this revision has been reported. */
  get reached(): number {
    return this.#reached;
  }

  /** Whether nobody waits. */
  get empty(): boolean {
    return this.#waiting.length === 0;
  }

  /** Resolves when {@link reach} is called with this revision or a later one. */
  wait(revision: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ revision, resolve, reject });
    });
  }

  reach(revision: number): void {
    if (revision > this.#reached) this.#reached = revision;
    if (this.empty) return;
    const waiting = this.#waiting;
    this.#waiting = waiting.filter((waiter) => waiter.revision > this.#reached);
    for (const waiter of waiting) if (waiter.revision <= this.#reached) waiter.resolve();
  }

  /** Rejects all waiters: no more revisions come. */
  fail(error: Error): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const waiter of waiting) waiter.reject(error);
  }
}
