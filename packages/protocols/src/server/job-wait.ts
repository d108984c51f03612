/** The wait of an orderly stop for the jobs in progress: the deliveries that clients have not settled yet. */

import { atMostUntil } from "@amqp/util";
import type { AwaitJobs } from "./protocol.ts";

/** Shared by all ports of a server. */
export class JobWait {
  /** One for each connection that still has jobs. */
  readonly #waits: Set<Promise<void>> = new Set();
  #all: Promise<unknown> | undefined;

  /**
   * Returns the wait for the connections of one port. A connection with consumers waits only for its own jobs, so that its client soon
   * consumes through another gateway. Any other stays open for all jobs, which may publish their results through it.
   */
  within(timeoutMs: number): AwaitJobs {
    return async ({ hasConsumers, areFinished }) => {
      const own = atMostUntil(timeoutMs, areFinished);
      this.#waits.add(own);
      await own;
      this.#waits.delete(own);
      if (hasConsumers) return;
      this.#all ??= this.#awaitAll();
      await this.#all;
    };
  }

  async #awaitAll(): Promise<void> {
    await Promise.all(this.#waits);
    this.#all = undefined;
  }
}
