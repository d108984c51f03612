/**
 * Removing messages that no queue needs one by one, from subjects with few messages each, such as replies to many clients.
 *
 * A purge of such a subject costs as much as ten or more of these removals, and more with every message that it has to read.
 * Consumers forget nothing by them. What is needed is determined as for the trim (docs/design-notes.md).
 */
import type { ReplicaContext } from "../context.ts";
import type { TrimmedStream } from "../jetstream.ts";
import { recordsLike } from "../transaction.ts";
import { neededBy } from "./settled.ts";
import type { RetentionView } from "./view.ts";

const BATCH_MESSAGES = 2_000;
const MAX_RUN_MS = 200;

export class ScatteredMessages {
  readonly #context: ReplicaContext;
  readonly #stream: TrimmedStream;
  /** The last sequence scanned. The scan restarts when it reaches the stream's end. */
  #readTo = 0;

  constructor(context: ReplicaContext, stream: TrimmedStream) {
    this.#context = context;
    this.#stream = stream;
  }

  /** Resolves to the number of messages removed. */
  async remove(view: RetentionView): Promise<number> {
    const { topology } = this.#context;
    const read = view.stream;
    const isNeeded = neededBy(view.consumers, new Map(), (state) => view.wantedBy(state));
    if (this.#readTo >= read.lastSequence) this.#readTo = 0;
    const end = performance.now() + MAX_RUN_MS;
    let removed = 0;
    while (this.#readTo < read.lastSequence && performance.now() < end) {
      const messages = await this.#stream.list([`${topology.root}.>`], this.#readTo, BATCH_MESSAGES);
      const unneeded = messages
        .filter(({ sequence, subject }) => sequence <= read.lastSequence && recordsLike(subject) === undefined)
        .filter((message) => !isNeeded(message))
        .map(({ sequence }) => sequence);
      await view.remove(unneeded);
      removed += unneeded.length;
      this.#readTo = messages.at(-1)?.sequence ?? read.lastSequence;
    }
    return removed;
  }
}
