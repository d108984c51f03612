/** What the stream's leader has said lately. Thousands of feeds share these requests. */
import { type JetStream, JetStreamUnavailable, type StreamState } from "../ports/jetstream.ts";
import { CommittedReads } from "../storage/transaction.ts";

export class StreamFacts {
  /** The latest answer, which may be old. */
  latest: StreamState | undefined;
  readonly committed: CommittedReads;
  readonly #jetstream: JetStream;
  #next: Promise<StreamState> | undefined;
  /** For a sequence: up to where no message follows it. */
  readonly #gaps: Map<number, number> = new Map();
  readonly #searches: Map<number, Promise<void>> = new Map();

  constructor(jetstream: JetStream) {
    this.#jetstream = jetstream;
    this.committed = new CommittedReads(jetstream);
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

  /** A cursor never reaches an end whose messages were deleted. A deposed leader may be wrong about that, so it moves no position. */
  isEmpty(above: number, end: number): boolean {
    return (this.#gaps.get(above) ?? above) >= end;
  }

  /** Finds out for {@link isEmpty}. */
  search(above: number, end: number): Promise<void> {
    const searching =
      this.#searches.get(above) ??
      this.#jetstream
        .nextAbove(">", above)
        .then((next = end + 1) => void this.#gaps.set(above, next - 1))
        .finally(() => this.#searches.delete(above));
    this.#searches.set(above, searching);
    return searching;
  }

  forgetGaps(): void {
    this.#gaps.clear();
  }

  /**
   * For a message that the leader did not return: up to which sequence the messages from it on are deleted. Rejects if that is
   * uncertain, since a deposed leader, or a server that cannot read a block, also finds none.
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
