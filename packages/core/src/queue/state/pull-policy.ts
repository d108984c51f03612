/**
 * Decides how many messages an owner pulls: enough for its consumers and operations, and more where reading ahead saves
 * round trips.
 */
import type { QueuePolicy } from "@amqp/topology";
import { dropHeadLimit } from "../../policies/effective.ts";
import type { Times } from "../clock.ts";
import type { Size } from "../protocol.ts";
import type { Consumers } from "./consumers.ts";
import type { Consumer, Level } from "./entities.ts";

/** The most messages that are requested for the consumers at once. */
export const MAX_CREDIT = 2_000;
/** How far selectors and groups look past messages that no consumer takes, in each priority level. */
export const LOOK_AHEAD: Size = { messages: 1_000, bytes: 16 * 1024 * 1024 };
/** Requested at once of messages that are going to be removed. */
const REMOVAL_BATCH = 500;

/** Reading ahead begins after so many small deliveries in quick succession, from a backlog of small messages. */
const READ_AHEAD = { streak: 32, smallMessages: 4, intervalMs: 10, bodyBytes: 32 * 1024, batch: 32, refillAt: 16 };

/**
 * While many deliveries go to another gateway, its credit takes a round trip. A pull for each would add a second one.
 */
const REMOTE_READ_AHEAD = { bodyBytes: 4 * 1024, batch: 300, refillAt: 100 };

/** See `QueueState`. */
export interface PulledQueue {
  readonly levels: readonly Level[];
  readonly consumers: Consumers;
  readonly policy: QueuePolicy | undefined;
  readonly isCongested: boolean;
  readonly isSearching: boolean;
  readonly isWatched: boolean;
  readonly needsBacklog: boolean;
}

export class PullPolicy {
  readonly #queue: PulledQueue;
  readonly #clock: Times;
  #streak = 0;
  #deliveredAt: number = Number.NEGATIVE_INFINITY;
  #forwardedAt: number = Number.NEGATIVE_INFINITY;
  #lastBodyBytes = 0;

  constructor(queue: PulledQueue, clock: Times) {
    this.#clock = clock;
    this.#queue = queue;
  }

  arrived(bodyBytes: number): void {
    this.#lastBodyBytes = bodyBytes;
  }

  sentTo(consumer: Consumer): void {
    if (consumer.inFlight.length > READ_AHEAD.batch) this.#forwardedAt = this.#clock.now();
  }

  /** One step of the queue has delivered so many messages. */
  stepped(delivered: number): void {
    if (delivered === 0) return;
    const now = this.#clock.now();
    const isQuick = delivered <= READ_AHEAD.smallMessages && isRecent(this.#deliveredAt, now);
    this.#streak = isQuick ? this.#streak + 1 : 0;
    this.#deliveredAt = now;
  }

  /** How many messages the level should have ready or requested. `outstanding`: requested and not arrived. */
  demand(level: Level, outstanding: number): number {
    const { ready } = level;
    // JetStream delivers the requeued messages first, and with them the bodies that were not kept.
    const supply = ready.at(0)?.isEvicted === true ? 0 : ready.length;
    const doomed =
      Math.max(level.purgeUpTo, this.#queue.isCongested ? 0 : level.overflowUpTo) >
      Math.max(level.position, level.consumer.skippedUpTo);
    let wanted = Math.max(level.asked, doomed ? supply + REMOVAL_BATCH : 0);
    if (!this.#queue.isCongested) wanted = Math.max(wanted, this.#wanted(level, supply, outstanding));
    if (wanted > supply) wanted += Math.min(level.dropped * 2, REMOVAL_BATCH);
    const missing = Math.min(wanted - supply, MAX_CREDIT) - outstanding;
    return missing > 0 && missing >= outstanding ? missing : 0;
  }

  #wanted(level: Level, supply: number, outstanding: number): number {
    const queue = this.#queue;
    const { levels } = queue;
    let credit = queue.consumers.turns.wanted(MAX_CREDIT);
    if (levels.length > 1) {
      // Higher levels get the credit first. An open request tells of each new message in a level that seems empty.
      for (const higher of levels.slice(0, levels.indexOf(level))) credit -= higher.ready.length + higher.pending;
      if (credit < 0 || (!level.hasMore && level !== levels.at(-1))) credit = 0;
      if (queue.consumers.size > 0) credit = Math.max(credit, 2);
    }
    if (queue.isSearching && level.ready.bytes < LOOK_AHEAD.bytes)
      credit = Math.max(credit, Math.min(LOOK_AHEAD.messages, supply * 2));
    const { streak, bodyBytes, batch, refillAt } = READ_AHEAD;
    const now = this.#clock.now();
    const isFast = this.#streak >= streak && isRecent(this.#deliveredAt, now);
    if (isFast && level.pending >= batch && this.#lastBodyBytes <= bodyBytes && supply + outstanding <= refillAt)
      credit += batch + refillAt;
    const isForwarding = isRecent(this.#forwardedAt, now) && this.#lastBodyBytes <= REMOTE_READ_AHEAD.bodyBytes;
    if (isForwarding && supply + outstanding <= REMOTE_READ_AHEAD.refillAt) credit += REMOTE_READ_AHEAD.batch;
    if (!queue.isWatched) return credit;
    const holdsAll = dropHeadLimit(queue.policy) !== undefined && !queue.needsBacklog;
    return Math.max(credit, holdsAll ? supply + REMOVAL_BATCH : 1);
  }
}

/** A time from before a step of the clock is not recent, in either direction. */
function isRecent(time: number, now: number): boolean {
  return Math.abs(now - time) < READ_AHEAD.intervalMs;
}
