/**
 * Reads the position of every durable consumer, for the trim.
 *
 * The server reads a file to report an idle consumer. With many queues, only consumers whose filters match a stored
 * subject are therefore read again. A cached state is safe for the rest: positions only advance, and the leader knows
 * its queues' filters. It does not know the filters of foreign consumers, so those are always read.
 */

import type { Queue } from "@amqp/topology";
import { FilterIndex } from "@amqp/translator";
import { forEachConcurrently } from "@amqp/util";
import type { ConsumerState, StreamState, TrimmedStream } from "../ports/jetstream.ts";
import { isLostFromMemory } from "../storage/consumer-state.ts";
import { recordFilter, recordsLike } from "../storage/transaction.ts";
import type { RetentionContext } from "./context.ts";

/** If fewer consumers than this are idle, reading all of them is cheaper than finding out which ones to skip. */
const SELECTIVE_READ_MIN_CONSUMERS = 100;
/** Listing the stream's subjects costs less than reading the consumers, up to so many subjects for each of them. */
const MAX_SUBJECTS_PER_CONSUMER = 10;
/** Above this share of the consumers, listing all is cheaper than reading each. */
const SELECTIVE_READ_MAX_RATIO = 0.3;
/** More concurrent reads finish sooner, and delay other requests to NATS. */
const READ_CONCURRENCY = 16;

/** The leader's knowledge of the filters that it has written. */
export interface ConsumerFilters {
  /** Whether the queue's consumer is known to have exactly these filters. */
  match(queue: Queue, filters: readonly string[]): boolean;
  /** Whether takeovers are waiting for requeued messages, which a purge would take from them. */
  readonly isRedelivering: boolean;
}

export class ConsumerStates {
  readonly #context: RetentionContext;
  readonly #stream: TrimmedStream;
  readonly #filters: ConsumerFilters;
  /** Consumers that had no unacknowledged message. */
  #idle: ReadonlyMap<string, ConsumerState> = new Map();

  constructor(context: RetentionContext, stream: TrimmedStream, filters: ConsumerFilters) {
    this.#context = context;
    this.#stream = stream;
    this.#filters = filters;
  }

  /**
   * Reads the consumers' states. `stream`: its state before this call. A consumer that does not answer has
   * `isLeaderless`.
   */
  async read(stream: StreamState): Promise<readonly ConsumerState[]> {
    const states = (await this.#readNeeded(stream)) ?? (await this.#stream.allConsumers());
    const idle = states.filter(({ isLeaderless, ackPending }) => isLeaderless !== true && ackPending === 0);
    this.#idle = new Map(idle.map((state) => [state.queue, state]));
    return states;
  }

  /**
   * Reads the consumers that may have messages, and takes the others from the cache. Undefined if reading all is
   * cheaper.
   */
  async #readNeeded({ subjects }: StreamState): Promise<readonly ConsumerState[] | undefined> {
    if (this.#idle.size < SELECTIVE_READ_MIN_CONSUMERS || subjects > this.#idle.size * MAX_SUBJECTS_PER_CONSUMER)
      return undefined;
    const names = await this.#stream.consumerNames();
    const isNeeded = matching([...this.#idle.values()], await this.#stream.subjects(), this.#context.topology.root);
    const states: ConsumerState[] = [];
    const left: string[] = [];
    for (const name of names) {
      const idle = this.#idle.get(name);
      if (idle !== undefined && this.#isCurrent(idle) && !isNeeded.has(idle)) states.push(idle);
      else left.push(name);
    }
    if (left.length > names.length * SELECTIVE_READ_MAX_RATIO) return undefined;
    await forEachConcurrently(left, READ_CONCURRENCY, async (name) => {
      const state = await this.#stream.durableConsumer(name);
      if (state !== undefined) states.push(state);
    });
    return states;
  }

  /** Whether the cached state has the consumer's present filters. It turns false before the leader changes them. */
  #isCurrent(state: ConsumerState): boolean {
    const { queue: name, queueId, filters } = state;
    const queue = this.#context.topology.queue(name);
    return queue?.id === queueId && !isLostFromMemory(queue, state) && this.#filters.match(queue, filters);
  }
}

/** The consumers that may have something in the stream: a message, or a transaction's record of an acknowledgement. */
function matching(
  states: readonly ConsumerState[],
  subjects: ReadonlyMap<string, number>,
  root: string,
): ReadonlySet<ConsumerState> {
  const found = new Set<ConsumerState>();
  const index = new FilterIndex<ConsumerState>();
  const records = new Set(subjects.keys().map(recordsLike));
  for (const state of states) {
    if (records.has(recordFilter(root, state.queue))) found.add(state);
    for (const filter of state.filters) {
      if (/[*>]/.test(filter)) index.add(filter, state);
      else if (subjects.has(filter)) found.add(state);
    }
  }
  for (const subject of subjects.keys()) index.collect(subject, found);
  return found;
}
