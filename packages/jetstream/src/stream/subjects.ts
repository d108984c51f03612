/**
 * nats-server keeps every distinct subject of every stream in memory. This limits them for a server that shares this
 * process's memory.
 */
import { memoryLimit } from "@amqp/util";
import type { StreamRequests } from "./stream-requests.ts";

/**
 * A subject needs up to a third of this while the server starts. The rest is for the gateway, and for the server's
 * caches.
 */
const MEMORY_PER_SUBJECT_BYTES = 2_048;
/** Publishers are unblocked below this part of the limit. */
const RESUME_RATIO = 0.95;
const MAX_AGE_MS = 1_000;

/** Names the limit in logs and troubles. */
export const SUBJECT_LIMIT = "memory for distinct keys";

/** A stream's `StreamSpace`. */
export interface SubjectCounter {
  readonly stream: StreamRequests;
  readonly subjects: number;
  readonly readAt: number;
  /** Whether there has been a write since the latest reading. */
  readonly hasWritten: boolean;
  read(): Promise<void>;
}

const budgets: Map<string, SubjectBudget> = new Map();

/** The distinct subjects of all streams in one store directory. */
export class SubjectBudget {
  readonly counters: Set<SubjectCounter> = new Set();
  #isSpent: boolean = false;

  static of(storeDir: string): SubjectBudget {
    return budgets.getOrInsertComputed(storeDir, () => new SubjectBudget());
  }

  get limit(): number {
    return Math.floor(memoryLimit() / MEMORY_PER_SUBJECT_BYTES);
  }

  get used(): number {
    const latest = new Map(
      [...this.counters].sort((a, b) => a.readAt - b.readAt).map(({ stream, subjects }) => [stream.name, subjects]),
    );
    return latest.values().reduce((sum, each) => sum + each, 0);
  }

  /** Whether clients have to wait. */
  check(): boolean {
    this.#isSpent = this.used >= this.limit * (this.#isSpent ? RESUME_RATIO : 1);
    if (this.#isSpent) void this.refresh();
    return this.#isSpent;
  }

  /** A stream that drains or rests is not read otherwise. Never rejects. */
  async refresh(): Promise<void> {
    const due = [...this.counters].filter(
      ({ subjects, readAt, hasWritten }) =>
        performance.now() - readAt > MAX_AGE_MS &&
        (subjects > (this.limit * (1 - RESUME_RATIO)) / this.counters.size / 2 || hasWritten),
    );
    await Promise.all(due.map((counter) => counter.read()));
  }
}
