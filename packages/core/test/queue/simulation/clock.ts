// A virtual clock. Tasks run in the order of their times, and all promises settle between two of them.
import { setImmediate as nextTurn } from "node:timers/promises";

const EPOCH_MS = 1_700_000_000_000;

export class VirtualTime {
  now = 0;
  /** By descending time, so that the next one is last. */
  readonly #tasks: { at: number; run: (() => void) | undefined }[] = [];

  get epoch(): number {
    return EPOCH_MS + Math.floor(this.now);
  }

  at(at: number, run: () => void): () => void {
    const task: { at: number; run: (() => void) | undefined } = { at: Math.max(at, this.now), run };
    let index = this.#tasks.length;
    while (index > 0 && (this.#tasks[index - 1]?.at ?? 0) <= task.at) index--;
    this.#tasks.splice(index, 0, task);
    return () => {
      task.run = undefined;
    };
  }

  after(delayMs: number, run: () => void): () => void {
    return this.at(this.now + delayMs, run);
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.after(delayMs, resolve));
  }

  /** Resolves to whether the work has ended by that time. */
  async run(work: Promise<unknown>, until: number): Promise<boolean> {
    let isOver = false;
    const end = () => {
      isOver = true;
    };
    work.then(end, end);
    await nextTurn();
    while (!isOver) {
      const task = this.#tasks.pop();
      if (task === undefined || task.at > until) return false;
      if (task.run === undefined) continue;
      this.now = task.at;
      task.run();
      await nextTurn();
    }
    await work;
    return true;
  }
}

/** One direction of a connection: in order, with a random delay. */
export class Pipe {
  readonly #time: VirtualTime;
  readonly #delay: () => number;
  #batch: { at: number; tasks: (() => void)[] } | undefined;
  #last = 0;

  constructor(time: VirtualTime, delay: () => number) {
    this.#time = time;
    this.#delay = delay;
  }

  /** What is sent at one time arrives together, as in one read of a socket. */
  send(task: () => void): void {
    if (this.#batch?.at !== this.#time.now) {
      const batch = { at: this.#time.now, tasks: [] as (() => void)[] };
      this.#batch = batch;
      this.#last = Math.max(this.#last, this.#time.now + this.#delay());
      this.#time.at(this.#last, () => {
        for (const each of batch.tasks) each();
      });
    }
    this.#batch.tasks.push(task);
  }
}
