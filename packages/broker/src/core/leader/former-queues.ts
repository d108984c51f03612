/**
 * Tracks how far the messages of deleted queues may reach in the stream. A new queue of the same name must not get them, though
 * the server with its single copy may lag behind the stream's leader and take them for new. Most names are used only once and
 * need no read of the stream's end, which costs a cluster as much as a message to each of its servers.
 */
import type { JetStream } from "../ports/jetstream.ts";

/** How long other replicas may still publish to a deleted queue. */
const LATE_PUBLISH_MS = 1_000;
/** After this many remembered names, the stream's end is read so that they can be forgotten. */
const MAX_REMEMBERED_NAMES = 1_000;

export class FormerQueues {
  readonly #jetstream: Pick<JetStream, "lastSequence">;
  /** The deletion time of each queue that was deleted since the stream's end was read, or shortly before. */
  readonly #deleted: Map<string, number> = new Map<string, number>();
  #last: number | undefined;

  constructor(jetstream: Pick<JetStream, "lastSequence">) {
    this.#jetstream = jetstream;
  }

  deleted(queue: string): void {
    this.#deleted.set(queue, performance.now());
    // If the read fails, the next deletion repeats it.
    if (this.#deleted.size % MAX_REMEMBERED_NAMES === 0) void this.#readLastSequence().catch(() => undefined);
  }

  /** Another replica may have led meanwhile, and deleted other queues. */
  forgetAll(): void {
    this.#last = undefined;
  }

  /** Resolves to a sequence that no message of an earlier queue of that name is above. */
  async end(queue: string): Promise<number> {
    return this.#last === undefined || this.#deleted.has(queue) ? await this.#readLastSequence() : this.#last;
  }

  async #readLastSequence(): Promise<number> {
    const began = performance.now();
    const last = await this.#jetstream.lastSequence();
    this.#last = Math.max(last, this.#last ?? 0);
    for (const [queue, at] of this.#deleted) if (at < began - LATE_PUBLISH_MS) this.#deleted.delete(queue);
    return this.#last;
  }
}
