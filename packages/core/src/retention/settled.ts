/**
 * Removes the messages that a queue has settled above one that a client holds, for example because it forgot to
 * acknowledge it.
 *
 * The trim ends at the held message, and a purge of its subject would remove it. So the others are removed one by one.
 * That costs JetStream as much as their acknowledgements did, and is done only if they are many.
 */
import { TaskStatus } from "@amqp/jetstream/util";
import { FilterIndex } from "@amqp/translator";
import type { ConsumerState, Held, StoredMessage, StreamState, TrimmedStream } from "../ports/jetstream.ts";
import { consumerFields } from "../ports/records/shown-name.ts";
import type { RetentionContext } from "./context.ts";
import type { WantedInterval } from "./removable.ts";
import type { RetentionView } from "./view.ts";

/**
 * Removal starts when a queue has settled this much above a held message. Higher values save deletions and use more
 * disk.
 */
const MIN_SETTLED_MESSAGES = 1_000;
const MIN_SETTLED_BYTES = 16 * 1024 * 1024;
/** The threshold above, as a share of the stream's size limit. */
const MIN_SETTLED_RATIO = 0.05;
/**
 * Above this share of the size limit, free space matters more than the load on NATS, and removal runs at full speed.
 */
const NEARLY_FULL_RATIO = 0.5;
/** More queues in a run share one view, but the compaction waits until the run ends. */
const MAX_QUEUES_PER_RUN = 10;
/** Larger batches need fewer listings, and load NATS for longer between two pauses. */
const BATCH_MESSAGES = 2_000;
/**
 * The pause before a queue is examined again, which doubles while nothing can be removed. Shorter pauses free space
 * sooner, and ask the queue's owner more often.
 */
const PAUSE_WHEN_FULL_MS = 500;
const PAUSE_MS = 5_000;
const MAX_PAUSE_MS = 30_000;

/** The result of a queue's latest examination. */
interface Examined {
  /** The time of the examination, by the monotonic clock. */
  readonly at: number;
  /** Milliseconds until the next examination. */
  readonly pause: number;
  readonly ackFloor: number;
  /** Messages removed above the ack floor. */
  readonly removed: number;
}

export class SettledMessages {
  readonly #context: RetentionContext;
  readonly #stream: TrimmedStream;
  readonly #examined: Map<string, Examined> = new Map();
  /** The sequence up to which each queue's messages were listed at least once. */
  readonly #listedUpTo: Map<string, number> = new Map();
  readonly #status: TaskStatus;
  #running: Promise<void> | undefined;
  #next = Number.POSITIVE_INFINITY;

  constructor(context: RetentionContext, stream: TrimmedStream) {
    this.#context = context;
    this.#stream = stream;
    this.#status = new TaskStatus({ name: "trim", failure: "removing settled messages failed", log: context.log });
  }

  async idle(): Promise<void> {
    await this.#running;
  }

  /** Whether messages were removed some seconds ago, so that there may be more by now. */
  get isDue(): boolean {
    return performance.now() >= this.#next;
  }

  /** Starts a removal in the background if a queue has settled enough. Returns whether a removal is running. */
  run(view: RetentionView): boolean {
    if (this.#running !== undefined) return true;
    this.#next = Number.POSITIVE_INFINITY;
    const worthwhile = view.consumers
      .filter((state) => this.#isWorthwhile(state, view.stream))
      .slice(0, MAX_QUEUES_PER_RUN);
    if (worthwhile.length === 0) return false;
    this.#running = this.#removeOf(worthwhile, view)
      .then(
        () => this.#status.succeeded(),
        (error: unknown) => this.#status.failed(error),
      )
      .finally(() => {
        this.#running = undefined;
      });
    return true;
  }

  #isWorthwhile(state: ConsumerState, read: StreamState): boolean {
    const { queue, queueId, ackPending, settledAbove = 0 } = state;
    // The messages held by a foreign consumer are unknown.
    if (ackPending === 0 || queueId === 0) return false;
    const last = this.#examined.get(queue);
    if (last !== undefined && performance.now() < last.at + (isNearlyFull(read) ? PAUSE_WHEN_FULL_MS : last.pause))
      return false;
    const more = settledAbove - this.#removedOf(state);
    return (
      more >= MIN_SETTLED_MESSAGES ||
      (read.bytes / read.messages) * more >= Math.min(MIN_SETTLED_BYTES, read.maxBytes * MIN_SETTLED_RATIO)
    );
  }

  /** How many messages above its present ack floor were removed before. */
  #removedOf({ queue, ackFloor }: ConsumerState): number {
    const last = this.#examined.get(queue);
    return last?.ackFloor === ackFloor ? last.removed : 0;
  }

  async #removeOf(queues: readonly ConsumerState[], view: RetentionView): Promise<void> {
    const states = view.consumers;
    for (const name of this.#examined.keys()) {
      if (states.some(({ queue }) => queue === name)) continue;
      this.#examined.delete(name);
      this.#listedUpTo.delete(name);
    }
    const held = new Map<string, Held>();
    for (const state of queues) {
      this.#recordExamination(state, 0);
      const found = await this.#stream.held(state.queue);
      if (found !== undefined) held.set(state.queue, found);
    }
    const isNeeded = neededBy(states, held, (state) => view.wantedBy(state));
    for (const state of queues) {
      const known = held.get(state.queue);
      const removed = known === undefined ? 0 : await this.#remove(state, known, view, isNeeded);
      if (removed === 0) continue;
      this.#recordExamination(state, removed);
      this.#next = performance.now() + PAUSE_MS;
      this.#context.log.debug(
        { ...consumerFields(state.queue), removed },
        "removed a queue's acknowledged messages that follow an unacknowledged one",
      );
    }
  }

  #recordExamination(state: ConsumerState, removed: number): void {
    const before = this.#examined.get(state.queue)?.pause ?? PAUSE_MS / 2;
    const pause = removed > 0 ? PAUSE_MS : Math.min(before * 2, MAX_PAUSE_MS);
    const all = this.#removedOf(state) + removed;
    this.#examined.set(state.queue, { at: performance.now(), pause, ackFloor: state.ackFloor, removed: all });
  }

  /** Deletes a queue's settled messages that no consumer needs, and resolves to their number. */
  async #remove(
    { queue, filters, ackFloor }: ConsumerState,
    held: Held,
    view: RetentionView,
    isNeeded: (message: StoredMessage) => boolean,
  ): Promise<number> {
    const upTo = Math.min(held.upTo, view.stream.lastSequence);
    let removed = 0;
    let above = ackFloor;
    while (above < upTo && !this.#context.lifetime.hasEnded) {
      const began = performance.now();
      const messages = await this.#stream.list(filters, above, Math.min(BATCH_MESSAGES, upTo - above));
      const last = messages.at(-1)?.sequence ?? upTo;
      // A message that a client holds was deleted, so it is uncertain which messages are settled.
      const stored = new Set(messages.map(({ sequence }) => sequence));
      const heldHere = held.sequences.filter((sequence) => sequence > above && sequence <= last);
      if (heldHere.some((sequence) => !stored.has(sequence))) break;
      const settled = messages.filter((message) => message.sequence <= upTo && !isNeeded(message));
      if (settled.length > 0) await view.remove(settled.map(({ sequence }) => sequence));
      removed += settled.length;
      const listedUpTo = Math.max(this.#listedUpTo.get(queue) ?? 0, Math.min(last, upTo));
      this.#listedUpTo.set(queue, listedUpTo);
      // If other queues need a whole batch, they probably still need the following ones that an earlier run has left.
      above = settled.length + heldHere.length === 0 ? listedUpTo : last;
      // Sleep half of the time, unless publishers may be waiting for space.
      if (!isNearlyFull(await this.#stream.streamState()))
        await this.#context.lifetime.sleep(performance.now() - began);
    }
    return removed;
  }
}

function isNearlyFull({ bytes, maxBytes }: StreamState): boolean {
  return bytes > maxBytes * NEARLY_FULL_RATIO;
}

/**
 * Whether any consumer may need a message. `held` has the exact sequences of some queues. `wanted` decides for the
 * other queues, and for all undelivered messages.
 */
export function neededBy(
  states: readonly ConsumerState[],
  held: ReadonlyMap<string, Held>,
  wanted: (state: ConsumerState) => readonly WantedInterval[],
): (message: StoredMessage) => boolean {
  const index = new FilterIndex<WantedInterval>();
  const sequences = new Set<number>();
  for (const state of states) {
    const known = held.get(state.queue);
    for (const sequence of known?.sequences ?? []) sequences.add(sequence);
    const above = known && { ackPending: 0, ackFloor: known.upTo, delivered: known.upTo };
    for (const interval of wanted({ ...state, ...above })) index.add(interval.filter, interval);
  }
  return ({ subject, sequence }) =>
    sequences.has(sequence) ||
    index.some(subject, ({ above, until }) => sequence > above && (until === undefined || sequence <= until));
}
