/**
 * Returns requeued messages to their positions in the queue.
 *
 * JetStream redelivers in the order of the naks. If this replica naks a message while a later one is waiting, the queue is
 * recovered before this replica reads it again: a recovery naks all waiting messages in ascending order. Repeating naks outside
 * a recovery would be unsafe, because another replica's client may hold the message by then.
 */
import { atMost } from "../../util/at-most.ts";
import type { JetStream, PulledMessage } from "../ports/jetstream.ts";
import type { Dispatcher, QueueOptions } from "./dispatcher.ts";
import type { Ackable, Settlements } from "./settlements.ts";
import type { UnackedDeliveries } from "./unacked.ts";

/** Sorting costs a nak for each waiting message. This many are always sorted, and more for each misplaced one. */
const ALWAYS_SORTED_MESSAGES = 1_000;
const SORTED_PER_MISPLACED_MESSAGE = 10;
/** Acknowledged messages between the waiting ones cost a nak too. */
const MAX_SETTLED_MESSAGES = 10_000;
/** Deliveries resume unsorted after this time, for example during an election. */
const SORT_TIMEOUT_MS = 5_000;

interface Parts {
  readonly name: string;
  readonly jetstream: JetStream;
  readonly options: QueueOptions;
  readonly dispatcher: Dispatcher;
  readonly settlements: Settlements;
  readonly unacked: UnackedDeliveries;
}

export class RequeueOrder {
  readonly #parts: () => Parts;
  /** Requeued messages that have not arrived again. Too high if other replicas took some. */
  #waiting = 0;
  #highestWaiting = 0;
  /** Subscriptions lacked credit for the waiting messages. With credit, each is redelivered as soon as it is requeued. */
  #isBacklog: boolean = false;
  #misplaced = 0;
  #sorting: Promise<void> | undefined;

  constructor(parts: () => Parts) {
    this.#parts = parts;
  }

  /** These naks were sent, in ascending order. */
  requeued(naks: readonly Ackable[]): void {
    this.#waiting += naks.length;
    this.#isBacklog ||= this.#waiting > this.#parts().dispatcher.capacity;
    for (const { sequence } of naks) {
      if (sequence >= this.#highestWaiting) this.#highestWaiting = sequence;
      else if (this.#isBacklog) this.#misplaced++;
    }
  }

  /** A recovery on this replica is about to requeue `count` messages up to that sequence, in order. */
  recovering(count: number, highest: number): void {
    this.#waiting = count;
    this.#highestWaiting = highest;
    this.#isBacklog = true;
    this.#misplaced = 0;
  }

  /** Another replica has requeued at most `count` messages up to that sequence. */
  waitingElsewhere(count: number, highest: number): void {
    this.#waiting += count;
    this.#highestWaiting = Math.max(this.#highestWaiting, highest);
    this.#isBacklog = true;
  }

  arrived({ attempts }: PulledMessage): void {
    if (this.#waiting === 0) return;
    // JetStream delivers a new message only when no requeued one is waiting.
    const isDrained = attempts > 1 ? --this.#waiting === 0 : this.#parts().settlements.areNaksProcessed;
    if (isDrained) this.#reset();
  }

  /** Resolves when the waiting messages are sorted; undefined if there is nothing to do. Not under the queue's mutex. */
  sorted(): Promise<void> | undefined {
    if (this.#sorting !== undefined || this.#misplaced === 0) return this.#sorting;
    const limit = Math.max(ALWAYS_SORTED_MESSAGES, this.#misplaced * SORTED_PER_MISPLACED_MESSAGE);
    if (this.#waiting > limit) return undefined;
    this.#misplaced = 0;
    const { name, options } = this.#parts();
    const sorting = this.#sort(limit).catch((error: unknown) =>
      options.log.warn({ queue: name, err: error }, "requeued messages may be redelivered out of order"),
    );
    this.#sorting = atMost(SORT_TIMEOUT_MS, sorting).then(() => {
      this.#sorting = undefined;
    });
    return this.#sorting;
  }

  async #sort(limit: number): Promise<void> {
    const { name, jetstream, options, settlements, unacked } = this.#parts();
    const [elsewhere] = await Promise.all([options.unackedElsewhere(name), settlements.settled()]);
    const state = await jetstream.consumerState(name);
    if (state === undefined) return;
    this.#waiting = state.ackPending - unacked.size - elsewhere.size;
    if (this.#waiting <= 0) this.#reset();
    const isAffordable = this.#waiting <= limit && (state.settledAbove ?? 0) <= MAX_SETTLED_MESSAGES;
    if (this.#waiting > 1 && isAffordable) await options.recover(name);
  }

  #reset(): void {
    this.#waiting = 0;
    this.#highestWaiting = 0;
    this.#isBacklog = false;
    this.#misplaced = 0;
  }
}
