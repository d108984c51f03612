/**
 * How far every durable consumer of the stream is, for the trim.
 *
 * To tell it, a server reads a file for each consumer that is idle. So with many queues, only those are read again that may
 * need something of the stream, by its subjects. For the others the state of an earlier time is returned, which is safe: what
 * a consumer is done with only grows, and this leader knows which filters it has. Of others' consumers it does not, and always
 * reads them.
 */
import type { Queue } from "@amqp/topology";
import { FilterIndex } from "@amqp/translator";
import type { ReplicaContext } from "../context.ts";
import type { ConsumerState, StreamState, TrimmedStream } from "../jetstream.ts";
import { recordFilter, recordsLike } from "../transaction.ts";

/** Up to so many consumers are all read each time. */
const FEW = 100;
/** Listing the stream's subjects costs less than reading the consumers, up to so many subjects for each of them. */
const SUBJECTS_A_CONSUMER = 10;
/** If more than this part must be read, a list of all costs less. */
const PART = 0.3;
/** Read at once. */
const AT_ONCE = 16;

/** The leader's knowledge of the filters that it has written. */
export interface ConsumerFilters {
  /** Whether the queue's consumer is known to have exactly these filters. */
  match(queue: Queue, filters: readonly string[]): boolean;
}

export class ConsumerStates {
  readonly #context: ReplicaContext;
  readonly #stream: TrimmedStream;
  readonly #filters: ConsumerFilters;
  /** Consumers that had no unacknowledged message. */
  #idle: ReadonlyMap<string, ConsumerState> = new Map();

  constructor(context: ReplicaContext, stream: TrimmedStream, filters: ConsumerFilters) {
    this.#context = context;
    this.#stream = stream;
    this.#filters = filters;
  }

  /** `stream`: its state before this call. A consumer that does not answer has `isLeaderless`. */
  async read(stream: StreamState): Promise<readonly ConsumerState[]> {
    const states = (await this.#readNeeded(stream)) ?? (await this.#stream.allConsumers());
    const idle = states.filter(({ isLeaderless, ackPending }) => isLeaderless !== true && ackPending === 0);
    this.#idle = new Map(idle.map((state) => [state.queue, state]));
    return states;
  }

  /** Undefined if it costs less to read all. */
  async #readNeeded({ subjects }: StreamState): Promise<readonly ConsumerState[] | undefined> {
    if (this.#idle.size < FEW || subjects > this.#idle.size * SUBJECTS_A_CONSUMER) return undefined;
    const names = await this.#stream.consumerNames();
    const isNeeded = matching([...this.#idle.values()], await this.#stream.subjects(), this.#context.topology.root);
    const states: ConsumerState[] = [];
    const left: string[] = [];
    for (const name of names) {
      const idle = this.#idle.get(name);
      if (idle !== undefined && this.#isCurrent(idle) && !isNeeded.has(idle)) states.push(idle);
      else left.push(name);
    }
    if (left.length > names.length * PART) return undefined;
    const worker = async (): Promise<void> => {
      for (let name = left.pop(); name !== undefined; name = left.pop()) {
        const state = await this.#stream.durableConsumer(name);
        if (state !== undefined) states.push(state);
      }
    };
    await Promise.all(Array.from({ length: AT_ONCE }, worker));
    return states;
  }

  /** Whether the consumer still has these filters: false from before they are changed. */
  #isCurrent({ queue: name, queueId, filters }: ConsumerState): boolean {
    const queue = this.#context.topology.queue(name);
    return queue?.id === queueId && this.#filters.match(queue, filters);
  }
}

/** The consumers for which something may be in the stream: a message, or the record that one is acknowledged. */
function matching(
  states: readonly ConsumerState[],
  subjects: ReadonlyMap<string, number>,
  root: string,
): ReadonlySet<ConsumerState> {
  const found = new Set<ConsumerState>();
  const index = new FilterIndex<ConsumerState>();
  const records = new Set([...subjects.keys()].map(recordsLike));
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
