/**
 * How far the messages of deleted queues may reach in the stream. A new queue of the same name must not get them, though the
 * server that keeps its only copy may be behind the stream's leader, and takes them for new. Most names are used once: for those
 * the stream need not be asked, which costs a cluster as much as a message to each of its servers.
 */
import type { JetStream } from "../ports/jetstream.ts";

/** For so long other replicas may still publish to a queue that is deleted, milliseconds. */
const LATE = 1_000;
/** So many names are remembered before the stream is asked for their sake. */
const MANY = 1_000;

export class FormerQueues {
  readonly #jetstream: Pick<JetStream, "lastSequence">;
  /** Deleted since the stream was asked, or shortly before; and when. */
  readonly #deleted: Map<string, number> = new Map<string, number>();
  #last: number | undefined;

  constructor(jetstream: Pick<JetStream, "lastSequence">) {
    this.#jetstream = jetstream;
  }

  deleted(queue: string): void {
    this.#deleted.set(queue, performance.now());
    // Where that fails, the next deletion asks again.
    if (this.#deleted.size % MANY === 0) void this.#ask().catch(() => undefined);
  }

  /** Another replica may have led meanwhile, and deleted others. */
  forgetAll(): void {
    this.#last = undefined;
  }

  /** Resolves to a sequence that no message of an earlier queue of that name is above. */
  async end(queue: string): Promise<number> {
    return this.#last === undefined || this.#deleted.has(queue) ? await this.#ask() : this.#last;
  }

  async #ask(): Promise<number> {
    const began = performance.now();
    const last = await this.#jetstream.lastSequence();
    this.#last = Math.max(last, this.#last ?? 0);
    for (const [queue, at] of this.#deleted) if (at < began - LATE) this.#deleted.delete(queue);
    return this.#last;
  }
}
