/**
 * A mutex by key: tasks of one key run one after another, in order.
 *
 * Every change of a queue or an exchange runs under its key. Binds of one queue that wait beside each other are done in
 * one batch, since they need only one update of its consumer.
 */
import { sleep } from "./wait.ts";

/** The wait for the next batch to fill, as a share of the last batch's duration. */
const GATHER_RATIO = 0.25;
const MAX_GATHER_MS = 50;

interface Step {
  run(): Promise<void>;
  /** The function of a batch, which further items may join. */
  readonly work?: unknown;
  readonly items?: unknown[];
}

/** An item of a batch and its caller. */
interface Waiting<Item, T> {
  readonly item: Item;
  resolve(value: T): void;
  reject(error: unknown): void;
}

export class KeyedMutex {
  readonly #queues: Map<string, Step[]> = new Map<string, Step[]>();

  /** Runs `task` after all earlier tasks of `name`; settles as it does. */
  run<T>(name: string, task: () => Promise<T>): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      this.#push(name, { run: () => task().then(resolve, reject) });
    });
  }

  /**
   * Like {@link run}, but with a function for many items: items that wait beside each other for the same `work` are
   * passed in one call, which returns one answer for each.
   */
  batch<Item, T>(name: string, item: Item, work: (items: readonly Item[]) => Promise<readonly T[]>): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      const waiting: Waiting<Item, T> = { item, resolve, reject };
      const last = this.#queues.get(name)?.at(-1);
      if (last?.work === work && last.items !== undefined) {
        last.items.push(waiting);
        return;
      }
      const items: Waiting<Item, T>[] = [waiting];
      this.#push(name, { work: work, items, run: () => runBatch(items, work) });
    });
  }

  isHeld(name: string): boolean {
    return this.#queues.has(name);
  }

  /** Resolves when all tasks given so far have run. */
  async idle(): Promise<void> {
    await Promise.all([...this.#queues.keys()].map((name) => this.run(name, async () => {})));
  }

  #push(name: string, step: Step): void {
    const steps = this.#queues.get(name);
    if (steps !== undefined) {
      steps.push(step);
      return;
    }
    const queue = [step];
    this.#queues.set(name, queue);
    // Deferred, so that items submitted in the same tick share a batch.
    queueMicrotask(() => void this.#run(name, queue));
  }

  async #run(name: string, steps: Step[]): Promise<void> {
    for (let step = steps.shift(); step !== undefined; step = steps.shift()) {
      const began = performance.now();
      await step.run();
      // Callers that were answered together call again together in a moment: they should share the next batch too.
      if (step.items !== undefined && step.items.length > 1)
        await sleep(Math.min((performance.now() - began) * GATHER_RATIO, MAX_GATHER_MS));
    }
    this.#queues.delete(name);
  }
}

async function runBatch<Item, T>(
  waiting: readonly Waiting<Item, T>[],
  work: (items: readonly Item[]) => Promise<readonly T[]>,
): Promise<void> {
  try {
    const answers = await work(waiting.map((one) => one.item));
    waiting.forEach((one, at) => {
      one.resolve(answers[at] as T);
    });
  } catch (error) {
    for (const one of waiting) one.reject(error);
  }
}
