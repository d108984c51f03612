import { getHeapStatistics } from "node:v8";
import { Count, memoryLimit } from "@amqp/util";

/** The objects and the ack subject of one delivery. */
export const DELIVERY_OVERHEAD_BYTES = 1_024;

/** Deliveries resume below this part of the free budget, so that they do not pause again at once. */
const RESUME_RATIO = 0.75;

/** Half of the machine's or container's memory, and no more than V8's heap limit. */
const BUDGET_BYTES: number = Math.min(memoryLimit() / 2, getHeapStatistics().heap_size_limit);

let freeBytes: number = BUDGET_BYTES;
const exhausted: Set<MemoryShare> = new Set();

/** One queue's part of the budget. */
export class MemoryShare {
  isExhausted: boolean = false;
  readonly #bytes: Count = new Count("unacknowledged bytes");
  readonly #changed: () => void;

  /** `changed` is called when {@link isExhausted} changes. */
  constructor(changed: () => void) {
    this.#changed = changed;
  }

  take(bytes: number): void {
    this.#bytes.add(bytes);
    freeBytes -= bytes;
    if (this.#bytes.value > freeBytes && !this.isExhausted) this.#set({ isExhausted: true });
  }

  /** Releases everything by default. */
  release(bytes: number = this.#bytes.value): void {
    this.#bytes.add(-bytes);
    freeBytes += bytes;
    if (exhausted.size === 0) return;
    for (const share of exhausted)
      if (share.#bytes.value <= Math.max(0, freeBytes * RESUME_RATIO)) share.#set({ isExhausted: false });
  }

  #set({ isExhausted }: { isExhausted: boolean }): void {
    this.isExhausted = isExhausted;
    if (isExhausted) exhausted.add(this);
    else exhausted.delete(this);
    this.#changed();
  }
}
