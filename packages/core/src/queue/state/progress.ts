/**
 * A gateway's knowledge of the settled messages of one priority level. It outlives the gateway's owners of the queue.
 */
import type { QueueRecord } from "@amqp/topology";
import {
  type Checkpoint,
  isSettled,
  joinRanges,
  merged,
  NO_CHECKPOINT,
  type Range,
  settledUpTo,
} from "../../ports/records/checkpoint.ts";
import { storageOf } from "../../ports/records/queue-storage.ts";

/** A checkpoint is void once either of these has changed. */
interface History {
  readonly epoch?: string | undefined;
  readonly restoredAt?: number | undefined;
}

export function historyOf(queue: QueueRecord): History {
  return { epoch: storageOf(queue).epoch, restoredAt: queue.restoredAt };
}

/** No checkpoint or handover has room for the failures of more messages. Those nearest to the head are kept. */
export const MAX_FAILURE_COUNTS = 100_000;

export interface Unsettled {
  readonly sequence: number;
  /** The level's previous message, if it is known. */
  readonly follows: number | undefined;
  readonly failures: number;
}

export class Progress {
  /** NATS may lose the level's consumer. Otherwise no checkpoint is made. */
  isUnreplicated: boolean = false;
  /** See `QueueStorage.epoch`. Without one, the checkpoint stays in memory. */
  epoch: string | undefined;
  checkpoint: Checkpoint = NO_CHECKPOINT;
  /** Counts settlements and failed deliveries. */
  changes: number = 0;
  /** How much of this the stream has. */
  stored: { readonly changes: number; readonly seenUpTo: number } = { changes: 0, seenUpTo: 0 };
  /** Settled while the level's entries were incomplete. */
  #settledSingly: Range[] = [];
  #restoredAt: number | undefined;

  constructor(history: History = {}, isUnreplicated: boolean = false) {
    this.begin(history, isUnreplicated);
  }

  /** The stream lacks settlements, or deliveries that must be flagged. */
  get isUnstored(): boolean {
    const { epoch, checkpoint, changes, stored } = this;
    const hasFlags = checkpoint.seenUpTo > Math.max(stored.seenUpTo, settledUpTo(checkpoint));
    return epoch !== undefined && (hasFlags || changes > stored.changes);
  }

  holdsFor({ epoch, restoredAt }: History): boolean {
    return epoch === this.epoch && restoredAt === this.#restoredAt;
  }

  begin({ epoch, restoredAt }: History, isUnreplicated: boolean): void {
    this.epoch = epoch;
    this.#restoredAt = restoredAt;
    this.isUnreplicated = isUnreplicated;
    this.forget();
  }

  /** The checkpoint may have passed messages that nobody saw. */
  forget(): void {
    this.checkpoint = NO_CHECKPOINT;
    this.stored = { changes: this.changes, seenUpTo: 0 };
    this.#settledSingly = [];
  }

  /** Records a settlement. `isComplete`: the next call of {@link reach} will show it. */
  settled(sequence: number, isComplete: boolean): void {
    this.changes++;
    if (!isComplete && this.isUnreplicated) this.#settledSingly.push([sequence - 1, sequence]);
  }

  wasStored(changes: number, seenUpTo: number): void {
    const { stored } = this;
    this.stored = { changes: Math.max(stored.changes, changes), seenUpTo: Math.max(stored.seenUpTo, seenUpTo) };
  }

  learn(known: Partial<Checkpoint>): void {
    const settled = [...(known.settled ?? []), ...this.#settledSingly.splice(0)];
    this.checkpoint = merged(this.checkpoint, { ...NO_CHECKPOINT, ...known, settled });
  }

  /** Adds messages that were settled under an earlier owner. Returns whether the checkpoint lacked any. */
  learnSettled(sequences: readonly number[]): boolean {
    const unknown = sequences.filter((sequence) => !isSettled(this.checkpoint, sequence));
    this.learn({ settled: unknown.map((sequence): Range => [sequence - 1, sequence]) });
    if (unknown.length > 0) this.changes++;
    return unknown.length > 0;
  }

  /**
   * Records that exactly these messages are unsettled in the range. Outside the range, the checkpoint stays as it was.
   */
  reach([start, position]: Range, unsettled: Unsettled[], seenUpTo: number): void {
    if (this.#settledSingly.length > 0) this.learn({});
    const before = this.checkpoint;
    const settled: Range[] = [];
    const failures = new Map<number, number>();
    for (const [sequence, count] of before.failures) if (sequence > position) failures.set(sequence, count);
    let above = start;
    for (const { sequence, follows, failures: count } of ascending(unsettled)) {
      if (count > 0 && failures.size < MAX_FAILURE_COUNTS) failures.set(sequence, count);
      if (sequence <= start || sequence > position) continue;
      // Between two neighbours there are only other queues' messages, which need no range.
      if (sequence - 1 > above && (above === 0 || follows !== above)) settled.push([above, sequence - 1]);
      above = sequence;
    }
    if (position > above) settled.push([above, position]);
    for (const [from, until] of before.settled) {
      if (from < start) settled.push([from, Math.min(until, start)]);
      if (until > position) settled.push([Math.max(from, position), until]);
    }
    this.checkpoint = { settled: joinRanges(settled), seenUpTo, failures };
  }
}

/** Messages usually arrive in order, and checking that is much faster than a sort. */
function ascending(unsettled: Unsettled[]): readonly Unsettled[] {
  let previous = 0;
  for (const { sequence } of unsettled) {
    if (sequence < previous) return unsettled.sort((a, b) => a.sequence - b.sequence);
    previous = sequence;
  }
  return unsettled;
}
