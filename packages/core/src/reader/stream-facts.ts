/** Caches the stream's state and its gaps, so that thousands of feeds share the requests to its leader. */
import { type JetStream, JetStreamUnavailable, type StreamState } from "../ports/jetstream.ts";
import { CommittedReads } from "../storage/transaction.ts";

export class StreamFacts {
  /** The latest answer, which may be old. */
  latest: StreamState | undefined;
  readonly committed: CommittedReads;
  readonly #jetstream: JetStream;
  #next: Promise<StreamState> | undefined;
  /** Maps a sequence to the end of the gap that follows it. */
  readonly #gaps: Map<number, number> = new Map();
  readonly #searches: Map<number, Promise<void>> = new Map();

  constructor(jetstream: JetStream) {
    this.#jetstream = jetstream;
    this.committed = new CommittedReads(jetstream);
  }

  /** The average size of the stored messages. */
  get averageBytes(): number {
    const { bytes = 0, messages = 0 } = this.latest ?? {};
    return bytes / Math.max(1, messages);
  }

  /** All calls of one tick share one request, which is sent after them. */
  read(): Promise<StreamState> {
    this.#next ??= Promise.resolve().then(async () => {
      this.#next = undefined;
      this.latest = await this.#jetstream.streamState();
      return this.latest;
    });
    return this.#next;
  }

  /**
   * Whether the stream is known to have no message after `above`, up to `end`. A cursor cannot show that if the last
   * messages were deleted. The answer may come from a deposed leader, so it may end a wait, but must not move a
   * position.
   */
  isEmpty(above: number, end: number): boolean {
    return (this.#gaps.get(above) ?? above) >= end;
  }

  /** Asks the leader for the next message after `above`, and records the gap for {@link isEmpty}. */
  search(above: number, end: number): Promise<void> {
    return this.#searches.getOrInsertComputed(above, () =>
      this.#jetstream
        .nextAbove(">", above)
        .then((next = end + 1) => void this.#gaps.set(above, next - 1))
        .finally(() => this.#searches.delete(above)),
    );
  }

  forgetGaps(): void {
    this.#gaps.clear();
  }

  /**
   * Returns the end of the deleted range that begins at a missing message. Rejects if the deletion is uncertain,
   * because a deposed leader, or a server that cannot read a block, also finds no message.
   */
  async deletedUpTo(sequence: number): Promise<number> {
    const { firstSequence, lastSequence, mayHaveDeposedLeader } = await this.read();
    if (sequence < firstSequence) return firstSequence - 1;
    if (sequence <= lastSequence && mayHaveDeposedLeader !== true) {
      const next = await this.#jetstream.nextAbove(">", sequence - 1);
      if (next !== undefined && next > sequence) return next - 1;
      if (next === undefined && (await this.#jetstream.count([">"], sequence - 1)) === 0) return lastSequence;
    }
    throw new JetStreamUnavailable(`JetStream does not return the message at sequence ${sequence}`);
  }
}
