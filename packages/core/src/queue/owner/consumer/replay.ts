/**
 * Prepares the takeover of a consumer that NATS keeps in memory, and may therefore have lost and the leader have
 * rebuilt.
 */

import type { ConsumerState, PulledMessage } from "../../../ports/jetstream.ts";
import { type Checkpoint, isSettled, lastSettled, settledUpTo } from "../../../ports/records/checkpoint.ts";
import { storageOf } from "../../../ports/records/queue-storage.ts";
import { readCheckpoint } from "../../../storage/checkpoints.ts";
import { ConsumerMissing } from "../../../storage/consumer-state.ts";
import type { Level } from "../../state/view.ts";
import type { CheckpointWriter } from "../checkpoint-writer.ts";
import type { OwnerParts } from "../parts.ts";

export class Replay {
  readonly #parts: OwnerParts;
  readonly #level: Level;
  readonly #writer: CheckpointWriter;
  /** The epoch whose stored checkpoint this owner knows. */
  #knownEpoch: string | undefined;
  #isFirst: boolean = true;
  #created: string | undefined;

  constructor(parts: OwnerParts, level: Level, writer: CheckpointWriter) {
    this.#parts = parts;
    this.#level = level;
    this.#writer = writer;
  }

  /**
   * Reads the stored checkpoint beside the consumer's state, and returns the step that gets that state.
   * @param isRepaired the leader has just checked the consumer
   * @param check throws if the takeover has to begin again
   */
  begin(isRepaired: boolean, check: () => void): (state: ConsumerState) => Promise<void> {
    const { topology } = this.#parts;
    const { progress } = this.#level;
    const { epoch } = progress;
    const reading = epoch === this.#knownEpoch ? undefined : this.#read(epoch);
    reading?.catch(() => undefined);
    return async (state) => {
      if (!progress.isUnreplicated) return;
      const { stored, committed = [] } = (await reading) ?? {};
      // The leader removes the epoch before it creates such a consumer.
      if (state.deliversAll === true && state.created !== this.#created) await topology.sync();
      check();
      // Such a consumer replaces one that may have skipped messages.
      if (state.deliversAll !== true) this.#learn(stored, epoch);
      else if (epoch === undefined) progress.forget();
      if (!isRepaired) this.#requireKnownStart(state);
      // A rebuilt consumer would deliver the messages that transactions have acknowledged since the last checkpoint.
      progress.learnSettled([...committed]);
      await this.#inherit(state);
      check();
    };
  }

  /**
   * Whether a pulled message has to wait for a takeover, which brings it again. It comes from a new consumer, and the
   * checkpoint would discard it. Only a takeover can tell whether the old consumer had skipped it.
   */
  defers({ sequence, attempts }: PulledMessage): boolean {
    const level = this.#level;
    if (attempts > 1 || (level.isSynced && sequence > level.position)) return false;
    this.#parts.state.checkpoint(level);
    if (!level.progress.isUnreplicated || !isSettled(level.progress.checkpoint, sequence)) return false;
    level.replays(sequence);
    return true;
  }

  /** The records of transactions come first, because the trim removes one when a stored checkpoint has passed it. */
  async #read(epoch: string | undefined): Promise<{ stored: Checkpoint | undefined; committed: Iterable<number> }> {
    const { jetstream, topology, streamReader } = this.#parts;
    const { name } = this.#level;
    const committed = await streamReader.facts.committed.read(topology.root, name);
    return { committed, stored: await readCheckpoint(jetstream, topology.root, { name, epoch }) };
  }

  #learn(stored: Checkpoint | undefined, epoch: string | undefined): void {
    const level = this.#level;
    if (!this.#isFirst && this.#knownEpoch === epoch) return;
    this.#knownEpoch = epoch;
    if (stored !== undefined) {
      level.progress.learn(stored);
      level.progress.wasStored(0, stored.seenUpTo);
    }
    const { seenUpTo } = level.progress.checkpoint;
    const { suspect = 0 } = this.#parts.topology.fleet();
    level.flagUpTo(seenUpTo);
    // An earlier owner may have begun with a consumer that was rebuilt after that crash.
    if (suspect <= seenUpTo) level.suspect(suspect);
  }

  /**
   * A returning server creates its consumers again with their old starts, which are wrong if the stream has lost its
   * tail since.
   */
  #requireKnownStart({ deliveredSequence, delivered }: ConsumerState): void {
    const { name, progress } = this.#level;
    const queue = this.#parts.topology.queue(name);
    if (queue === undefined || storageOf(queue).server === undefined) return;
    if (deliveredSequence === 0 && delivered > Math.max(queue.from, settledUpTo(progress.checkpoint)))
      throw new ConsumerMissing("the leader has to check where a consumer starts");
  }

  async #inherit({ deliveredSequence, delivered, created }: ConsumerState): Promise<void> {
    const level = this.#level;
    const { progress } = level;
    const isBehind = delivered < lastSettled(progress.checkpoint);
    if (isBehind || (!this.#isFirst && created !== this.#created)) level.replays(lastSettled(progress.checkpoint));
    this.#created = created;
    if (this.#isFirst && progress.epoch !== undefined) {
      if (isBehind || deliveredSequence === 0) level.suspect(await this.#parts.peers.suspectUpTo());
      // The consumer may know settlements that a crashed owner has not stored.
      else progress.changes++;
    }
    this.#isFirst = false;
    await this.#writer.flagged(delivered);
  }
}
