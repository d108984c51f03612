/**
 * Counts the messages of a queue that its consumer has not delivered yet.
 *
 * The consumer's own number can lag a PubAck, includes messages outside the bindings' intervals, and counts a message
 * twice if filters overlap. A temporary consumer is exact, but makes the server visit every matching subject. So an
 * exact count is kept: deliveries to the owner are subtracted, and only the part of the stream that was added since is
 * counted.
 */
import { isClosing, type Queue, type Topology } from "@amqp/topology";
import { isDisjoint } from "@amqp/translator";
import { type ConsumerState, isRejection, type JetStream, type PulledMessage } from "../../../ports/jetstream.ts";
import { countByConsumers } from "../../../storage/stream-count.ts";
import {
  anyAbove,
  countByScan,
  countWithin,
  intervalsOf,
  isSame,
  isWidened,
  type Segment,
  segmentsAbove,
} from "../../../storage/stream-search.ts";

/** Below these limits, finding the messages one by one is cheaper than a temporary consumer. */
const SEARCH_MAX_MESSAGES = 5;
const SEARCH_MAX_FILTERS = 16;
const SEARCH_MAX_SEQUENCES = 100_000;
/** How many messages are found one by one if JetStream refuses a temporary consumer. */
const FALLBACK_MAX_MESSAGES = 1_000;
/** A quick count of a longer queue may be an estimate, until this share of the queue has changed. */
const ESTIMATE_MIN_MESSAGES = 10_000;
const ESTIMATE_MAX_CHANGE_RATIO = 0.05;
/** Limits how long messages that an operator deleted from the stream can be counted. */
const TALLY_MAX_AGE_MS = 300_000;

/** The exact number of the queue's messages above `delivered`, up to `end`. */
interface Tally {
  messages: number;
  delivered: number;
  deliverySequence: number;
  end: number;
  /** The consumer's position at the latest count. A lower one means that the consumer was rebuilt. */
  reported: number;
  readonly expiresAt: number;
}

/** The messages above a sequence, which is past the consumer's state if more have arrived since. */
export interface Pending {
  readonly messages: number;
  readonly above: number;
}

export class PendingCount {
  readonly #name: string;
  readonly #jetstream: JetStream;
  readonly #topology: Topology;
  #tally: Tally | undefined;
  /** The latest count, and the consumer's state at that time. */
  #latest: { readonly messages: number; readonly state: ConsumerState } | undefined;
  /** The latest count found the consumer's own number right. */
  isPlain: boolean = false;
  /** JetStream refused the latest temporary consumer. */
  #wasRefused: boolean = false;

  constructor(name: string, jetstream: JetStream, topology: Topology) {
    this.#name = name;
    this.#jetstream = jetstream;
    this.#topology = topology;
  }

  /** Discards the count. Called when the bindings have changed, or when JetStream may have lost state. */
  forget(): void {
    this.#tally = undefined;
    this.#latest = undefined;
    this.isPlain = false;
  }

  /** Whether the latest count found any. */
  get hadMessages(): boolean {
    return (this.#latest?.messages ?? 0) > 0;
  }

  arrived({ sequence, deliverySequence, subject }: PulledMessage): void {
    const tally = this.#tally;
    if (tally === undefined) return;
    // A gap is a delivery that has not arrived.
    if (deliverySequence !== ++tally.deliverySequence || sequence > tally.end) this.#tally = undefined;
    else if (sequence > tally.delivered) {
      tally.delivered = sequence;
      if (this.#topology.holds(this.#name, subject, sequence)) tally.messages--;
    }
  }

  /**
   * Counts the undelivered messages. Without the stream's end at the start of the count, it is quick: it may miss the
   * last milliseconds.
   */
  async read(state: ConsumerState, queue: Queue, streamEnd: number | undefined): Promise<Pending> {
    const quick = streamEnd === undefined;
    const own = { messages: state.pending, above: state.delivered };
    if (quick && state.pending === 0) return own;
    const isScanned = isWidened(this.#topology, queue);
    this.isPlain = !isScanned && isPlain(this.#segments(queue, state.delivered), state.filters);
    if (quick && this.isPlain) return own;
    const end = streamEnd ?? (await this.#jetstream.lastSequence());
    const tally = this.#tallyAt(state);
    const { messages: known, delivered: above, end: start } = tally;
    // The consumer cannot be behind if it has counted every sequence since the tally.
    if (this.isPlain && known > 0 && above === state.delivered && state.pending === known + end - start) return own;
    const segments = isScanned ? [] : this.#segments(queue, start);
    const isFew =
      (known > 0 || state.pending < SEARCH_MAX_MESSAGES) &&
      state.filters.length <= SEARCH_MAX_FILTERS &&
      end - start <= SEARCH_MAX_SEQUENCES;
    const isSearched = (isFew && !isScanned) || end <= start;
    let added = isSearched ? await countWithin(this.#jetstream, segments, end, SEARCH_MAX_MESSAGES) : 0;
    let isExact = true;
    if (!isSearched || added >= SEARCH_MAX_MESSAGES) {
      const estimate = quick ? this.#estimate(state) : undefined;
      if (estimate !== undefined) return { ...own, messages: estimate };
      if (isScanned)
        added = await countByScan({ jetstream: this.#jetstream, topology: this.#topology }, queue, start, end);
      else ({ added, isExact } = await this.#countMany(segments, state.filters, end, state.pending - known, quick));
    }
    // A concurrent count may have extended the tally.
    if (isExact && tally.end === start && end > start) {
      tally.messages += added;
      tally.end = end;
    }
    this.#latest = { messages: known + added, state };
    return { messages: known + added, above };
  }

  #segments(queue: Queue, above: number): readonly Segment[] {
    return segmentsAbove(above, intervalsOf(this.#topology, queue));
  }

  /** The kept tally if it agrees with the consumer's state, otherwise an empty one at the consumer's position. */
  #tallyAt({ delivered, deliveredSequence, pending }: ConsumerState): Tally {
    const kept = this.#tally;
    const now = performance.now();
    const isCurrent = kept !== undefined && kept.reported <= delivered && delivered <= kept.delivered;
    if (isCurrent && kept.messages > 0 && kept.messages <= pending && now < kept.expiresAt) {
      kept.reported = delivered;
      return kept;
    }
    const position = { delivered, deliverySequence: deliveredSequence, end: delivered, reported: delivered };
    const empty = { ...position, messages: 0, expiresAt: now + TALLY_MAX_AGE_MS };
    // The messages of a closing binding are undecided.
    this.#tally = this.#topology.bindingsOf(this.#name).some(isClosing) ? undefined : empty;
    return empty;
  }

  /** The latest count plus the change of the consumer's own number; undefined if the queue has to be counted. */
  #estimate({ pending, deliveredSequence }: ConsumerState): number | undefined {
    const minimum = this.#wasRefused ? FALLBACK_MAX_MESSAGES : ESTIMATE_MIN_MESSAGES;
    if (this.#latest === undefined || this.#latest.messages <= minimum) return undefined;
    const { messages, state } = this.#latest;
    const growth = pending - state.pending;
    const change = Math.max(Math.abs(growth), Math.abs(deliveredSequence - state.deliveredSequence));
    return change <= messages * ESTIMATE_MAX_CHANGE_RATIO ? messages + growth : undefined;
  }

  /** `expected`: the number according to the queue's consumer. `isExact`: the result is the number up to `end`. */
  async #countMany(
    segments: readonly Segment[],
    filters: readonly string[],
    end: number,
    expected: number,
    isQuick: boolean,
  ): Promise<{ readonly added: number; readonly isExact: boolean }> {
    const jetstream = this.#jetstream;
    try {
      const added = await countByConsumers(jetstream, filters, segments, { isQuick });
      this.#wasRefused = false;
      // On a cluster, the server that counts may be behind the stream's leader.
      const isTrusted = !jetstream.isClustered || added === expected;
      return { added, isExact: isTrusted && !(await anyAbove(jetstream, filters, end, undefined)) };
    } catch (error) {
      if (!isRejection(error)) throw error;
    }
    // The stream or the account has no spare consumer.
    this.#wasRefused = true;
    if (expected > FALLBACK_MAX_MESSAGES && isPlain(segments, filters)) return { added: expected, isExact: false };
    const found = await countWithin(jetstream, segments, end, FALLBACK_MAX_MESSAGES + 1);
    const isExact = found <= FALLBACK_MAX_MESSAGES;
    return { added: isExact ? found : Math.max(found, expected), isExact };
  }
}

/** Whether the consumer's filters are exactly the bindings' and do not overlap, so that its own number is right. */
function isPlain([first, ...others]: readonly Segment[], filters: readonly string[]): boolean {
  return first !== undefined && others.length === 0 && isSame(first.filters, filters) && isDisjoint(filters);
}
