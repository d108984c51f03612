/**
 * Waits for a consumer that has not seen the latest messages of its stream. A single server's consumer is milliseconds
 * behind. On a cluster, what only the last leader knew to be confirmed is applied after the next election.
 */

import { sleep } from "@amqp/util";
import { JetStreamUnavailable, type StreamReader } from "../ports/jetstream.ts";
import { shownName } from "../ports/records/shown-name.ts";

const MAX_PAUSE_MS = 250;
/** A search that took longer included an election of the consumer's own: its new leader gets as much time again. */
const SLOW_SEARCH_MS = 1_000;

export class ConsumerLag {
  readonly #stream: StreamReader;
  readonly #maxLagMs: number;
  /** The last sequence that counts. */
  #until: number | undefined;
  #end = 0;
  #last = 0;
  #pause = 1;
  /** When the consumer was last found behind. */
  #behindAt = 0;
  #hasTimedOut: boolean = false;

  /** `until`: the last sequence that counts; by default the stream's when first asked. */
  constructor(stream: StreamReader, until?: number, maxLagMs: number = stream.outageTimeoutMs) {
    this.#stream = stream;
    this.#until = until;
    this.#maxLagMs = maxLagMs;
  }

  /**
   * Checks whether a consumer lags behind its stream.
   * True, after a pause, if `holdsAny(until)` finds a message up to `until` that the consumer has not: try again. False
   * if there is none, or after longer than any consumer is behind.
   */
  async isBehind(holdsAny: (until: number | undefined) => Promise<boolean>): Promise<boolean> {
    if (!(await holdsAny(this.#until))) return false;
    const now = performance.now();
    if (this.#end === 0) {
      this.#end = now + this.#maxLagMs;
      this.#last = this.#end + this.#maxLagMs;
    } else if (now - this.#behindAt > SLOW_SEARCH_MS) this.#end = Math.min(now + this.#maxLagMs, this.#last);
    this.#until ??= await this.#stream.lastSequence();
    this.#hasTimedOut = now >= this.#end;
    if (this.#hasTimedOut) return false;
    await sleep(this.#pause);
    this.#pause = Math.min(this.#pause * 2, MAX_PAUSE_MS);
    this.#behindAt = performance.now();
    return true;
  }

  /**
   * Like {@link isBehind}, for a caller that would otherwise report an empty queue: rejects if the consumer never
   * catches up.
   */
  async isBehindOrFail(queue: string, holdsAny: (until: number | undefined) => Promise<boolean>): Promise<boolean> {
    const isBehind = await this.isBehind(holdsAny);
    if (this.#hasTimedOut)
      throw new JetStreamUnavailable(`queue '${shownName(queue)}' cannot be read: its consumer lags behind the stream`);
    return isBehind;
  }
}
