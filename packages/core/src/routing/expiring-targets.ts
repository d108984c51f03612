/**
 * Tells the leader which queues get messages with a time to live of their own. Publishes bypass a queue's owner, so
 * nobody would notice such a message in a queue without consumers. See `leader/expiring-queues.ts`.
 */

import { TaskStatus } from "@amqp/jetstream/util";
import type { Topology } from "@amqp/topology";
import { forEachConcurrently, type Lifetime } from "@amqp/util";
import type { Log } from "../logger.ts";

/** A longer delay spares more short-lived queues a write to the bucket, and lets a first message expire later. */
const REPORT_DELAY_MS = 1_000;
const CONCURRENCY = 16;

export class ExpiringTargets {
  readonly #topology: Topology;
  readonly #lifetime: Lifetime;
  readonly #report: (queue: string) => Promise<unknown>;
  readonly #status: TaskStatus;
  #names: Set<string> = new Set();
  #isScheduled: boolean = false;

  constructor(topology: Topology, lifetime: Lifetime, log: Log, report: (queue: string) => Promise<unknown>) {
    this.#topology = topology;
    this.#lifetime = lifetime;
    this.#report = report;
    const failure = "expired messages may stay in a queue without consumers";
    this.#status = new TaskStatus({ name: "expiry", failure, log });
  }

  add(queues: readonly string[]): void {
    for (const name of queues) this.#names.add(name);
    this.#schedule();
  }

  /** Reports the queues at once. Those that fail are reported again later. */
  async flush(): Promise<void> {
    const names = this.#names;
    this.#names = new Set();
    await forEachConcurrently(names, CONCURRENCY, async (name) => {
      const queue = this.#topology.queue(name);
      if (queue?.state !== "ready" || queue.type === "stream" || queue.hasExpiring === true) return;
      try {
        await this.#report(name);
        this.#status.succeeded();
      } catch (error) {
        this.#names.add(name);
        this.#status.failed(error);
      }
    });
  }

  #schedule(): void {
    if (this.#isScheduled || this.#names.size === 0) return;
    this.#isScheduled = true;
    this.#lifetime.after(REPORT_DELAY_MS, () => {
      void this.flush().then(() => {
        this.#isScheduled = false;
        this.#schedule();
      });
    });
  }
}
