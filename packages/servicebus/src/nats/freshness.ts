// Knows whether this gateway's cached records include every confirmed change. A change waits for each gateway that has
// a lease, so they do if they were read under the present lease, and every change since then was applied.

import type { Gateways } from "@amqp/core/ports";
import { Code, JetStreamError } from "@amqp/jetstream";
import { atMostUntil, within } from "@amqp/util";

/** A gateway that needs longer for a change stops routing, so that the change need not wait for it. */
const APPLY_TIMEOUT_MS = 2_500;

/** Reads one record, or all. */
type Read = (path: string | undefined) => Promise<void>;

export class Freshness {
  readonly #gateways: Pick<Gateways, "lease">;
  readonly #read: Read;
  readonly #timeoutMs: number;
  #readUnder: string | undefined;
  #invalidations = 0;
  #catchingUp: Promise<void> | undefined;
  #isClosed = false;

  constructor(gateways: Pick<Gateways, "lease">, read: Read, timeoutMs: number) {
    this.#gateways = gateways;
    this.#read = read;
    this.#timeoutMs = timeoutMs;
  }

  get #isFresh(): boolean {
    return this.#readUnder !== undefined && this.#readUnder === this.#gateways.lease;
  }

  /**
   * Reads the records that this gateway has missed.
   * Undefined if the records are up to date; otherwise resolves when they are. Concurrent calls share the work.
   */
  catchUp(): Promise<void> | undefined {
    if (this.#catchingUp !== undefined || this.#isFresh) return this.#catchingUp;
    this.#catchingUp = this.#readAll().finally(() => {
      this.#catchingUp = undefined;
    });
    // The next call repeats a failed attempt.
    this.#catchingUp.catch(() => undefined);
    return this.#catchingUp;
  }

  /** Starts to catch up, because a change may have been missed. */
  invalidate(): void {
    this.#readUnder = undefined;
    this.#invalidations++;
    void this.catchUp();
  }

  /** Resolves when nothing is routed by the record's earlier version any more. Never rejects. */
  async apply(path: string | undefined): Promise<void> {
    const reading = this.#read(path).then(() => true);
    if (!(await within(APPLY_TIMEOUT_MS, reading).catch(() => false))) this.invalidate();
  }

  close(): void {
    this.#isClosed = true;
  }

  async #readAll(): Promise<void> {
    while (!this.#isFresh) {
      await atMostUntil(this.#timeoutMs, () => this.#isClosed || this.#gateways.lease !== undefined);
      const { lease } = this.#gateways;
      const invalidations = this.#invalidations;
      if (lease === undefined || this.#isClosed)
        throw new JetStreamError("this gateway has no lease", { code: Code.noResponders, timeout: false });
      await this.#read(undefined);
      if (invalidations === this.#invalidations) this.#readUnder = lease;
    }
  }
}
