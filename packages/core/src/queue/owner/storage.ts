/**
 * The owner's one interface to the storage of a priority level. `consumer/` implements it on the level's JetStream
 * consumer, and `reader/` on the gateway's reader.
 */

import type { Settlement } from "../../ports/jetstream.ts";
import type { ReaderPosition } from "../../ports/records/checkpoint.ts";
import type { Entry, Level } from "../state/view.ts";
import type { CheckpointWriter } from "./checkpoint-writer.ts";
import type { Membership } from "./membership.ts";
import type { OwnerParts } from "./parts.ts";
import type { StreamEnd } from "./stream-end.ts";

export interface QueueParts extends OwnerParts {
  /** The highest priority first. */
  storages(): readonly LevelStorage[];
  /** Runs the task while nothing is read or delivered. */
  whilePaused<T>(task: () => Promise<T>): Promise<T>;
}

/** It brings the level's messages into the state, in order, and keeps their settlements. */
export interface LevelStorage {
  readonly level: Level;
  readonly usesReader: boolean;
  readonly membership: Membership;
  readonly checkpoints: CheckpointWriter;

  // Reading and settling.

  /** Counts the messages that have arrived. */
  readonly arrivals: number;
  /** Reads what the state demands. To be called after each step in which the queue is served. */
  request(): void;
  /**
   * A publisher has the confirm of a message of this level up to that sequence. Lower levels wait until it has arrived.
   */
  confirmed?(upTo: number): void;
  /** That message may not have arrived yet. */
  readonly lacksConfirmed?: boolean;
  settle(entry: Entry, how: Settlement): void;
  /** Resolves when NATS has processed the settlements until now. */
  settled(): Promise<void>;
  /**
   * Purges a long backlog without reading it, if that can begin before the deadline. Resolves to the number of its
   * messages.
   */
  skip(upTo: number, deadline: number): Promise<number>;
  bindingChanged(): void;
  /** Runs once a second. */
  tick(): void;

  // Counting the ready messages.

  /**
   * `expired`: the first one has expired, and has to arrive before the next attempt. `isQuick`: it may miss the last
   * milliseconds.
   */
  count(end: StreamEnd, isQuick: boolean): Promise<number | "expired">;
  /** The stream's end, if the level gets every new message without asking. */
  readonly followedEnd?: number | undefined;
  /** Undefined unless it is known without a request. */
  knownCount(): number | undefined;
  /** Cheaper than a count, and never a reason to drop a message. */
  estimate(): Promise<number>;
  /** Stands for the state of a consumer, if the level has none. `end`: the stream's end. */
  report(end: number): ReaderPosition | undefined;

  // Recovering and stopping.

  /** It has no message to read, and nothing that a tick would have to repeat. */
  readonly isDormant: boolean;
  /** Rises with each reason for a takeover. */
  readonly faults: number;
  /** Whether the storage has read the state that the previous owner left. */
  readonly hasInherited: boolean;
  /** The time since which the storage has waited for the leader to repair it, by the monotonic clock. */
  readonly missingSince: number | undefined;
  /** The time when a takeover last got further than its earlier attempts, by the monotonic clock. */
  readonly advancedAt?: number;
  /** How far it has read, for `Handover.levels`. */
  readonly mark: number | undefined;
  /** Begins a takeover. `mayBeDamaged`: a NATS server has restarted. */
  resync(mayBeDamaged?: boolean): void;
  /** Begins a takeover if a message was lost on its way. */
  audit(): Promise<void>;
  /** The stream did not return the entry's message. */
  unreadable(entry: Entry): void;
  /** Resolves when nothing more can arrive before the next request, to whether it was reading. */
  pause(): Promise<boolean>;
  /**
   * Undefined if NATS may lack settlements. `isCutOff`: the pause has left messages that the next owner must recover.
   */
  finalMark(
    wasReading: boolean,
  ): Promise<{ readonly mark: number | undefined; readonly isCutOff: boolean } | undefined>;
}
