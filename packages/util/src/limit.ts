/** Bounded concurrency. */
import { Fifo } from "./fifo.ts";

/** Runs at most so many tasks at once. The others wait in order, those of low priority behind all others. */
export class Limiter {
  #free: number;
  readonly #waiting: Record<"high" | "low", Fifo<() => void>> = { high: new Fifo(), low: new Fifo() };

  constructor(limit: number) {
    this.#free = limit;
  }

  /** A task that finds room starts synchronously. */
  async run<T>(task: () => Promise<T>, priority: "high" | "low" = "high"): Promise<T> {
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => this.#waiting[priority].push(resolve));
    try {
      return await task();
    } finally {
      const next = this.#waiting.high.shift() ?? this.#waiting.low.shift();
      if (next === undefined) this.#free++;
      else next();
    }
  }
}

/** Starts `work` for the items in their order, at most `limit` at a time. Rejects with the first failure; the other items go on. */
export async function forEachConcurrently<T>(
  items: Iterable<T>,
  limit: number,
  work: (item: T) => Promise<unknown>,
): Promise<void> {
  const left = [...items].values();
  const worker = async (): Promise<void> => {
    for (const item of left) await work(item);
  };
  await Promise.all(Array.from({ length: limit }, worker));
}
