// A pull on a queue's consumer. When a pull ends while the server is sending to it, the server requeues those messages
// by itself, so the end needs the same care as a NAK.

import type { Pull } from "@amqp/core/ports";
import type { BriefPull } from "@amqp/jetstream/internal";
import type { Removals } from "./removals.ts";

export interface EndingPull extends Pull {
  /** Drains after the requests have had a moment to end. */
  finish(): Promise<void>;
}

export class QueuePull implements EndingPull {
  readonly #pull: BriefPull;
  readonly #removals: Removals;
  readonly #flush: () => Promise<void>;

  /** @param flush resolves when the server has requeued what it could not send */
  constructor(pull: BriefPull, removals: Removals, flush: () => Promise<void>) {
    this.#pull = pull;
    this.#removals = removals;
    this.#flush = flush;
  }

  request(count: number, wait: boolean): void {
    this.#pull.request(count, wait);
  }

  async finish(): Promise<void> {
    await this.#pull.expire();
    await this.drain();
  }

  drain(): Promise<void> {
    if (!this.#pull.isActive) return this.#pull.drain();
    return this.#removals.suspendPurges(async () => {
      await this.#pull.drain();
      await this.#flush();
    });
  }
}
