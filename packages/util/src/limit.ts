/** Limits how many tasks run at once. */
import Fifo from "denque";

/** Tasks of high priority can arrive for ever, so one of low priority starts after so many of them. */
const MAX_OVERTAKES = 8;

/** Runs at most so many tasks at once. The others wait in order, and those of high priority get most of the turns. */
export class Limiter {
  #free: number;
  /** The tasks of high priority that have overtaken the first one of low priority. */
  #overtakes = 0;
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
      const next = this.#next();
      if (next === undefined) this.#free++;
      else next();
    }
  }

  #next(): (() => void) | undefined {
    const { high, low } = this.#waiting;
    if (low.length === 0) return high.shift();
    const mayOvertake = high.length > 0 && this.#overtakes < MAX_OVERTAKES;
    this.#overtakes = mayOvertake ? this.#overtakes + 1 : 0;
    return mayOvertake ? high.shift() : low.shift();
  }
}

/**
 * Starts `work` for the items in their order, at most `limit` at a time. Rejects with the first failure; the other
 * items go on.
 */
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
