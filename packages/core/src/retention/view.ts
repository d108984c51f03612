/**
 * The proof on which every deletion rests: a complete view of who needs which messages. Only a view can delete.
 *
 * The order of the reads makes it safe: the stream's end, then the records of all tenants, then the consumers. See
 * docs/contributors/design/trim.md.
 */
import { fittedName } from "@amqp/jetstream/util";
import type { Queue, Topology } from "@amqp/topology";
import { forEachConcurrently } from "@amqp/util";
import type { RecordedQueue } from "../gateways/reader-states.ts";
import { type ConsumerState, type StreamState, splitConsumerName, type TrimmedStream } from "../ports/jetstream.ts";
import { NO_CHECKPOINT, settledUpTo } from "../ports/records/checkpoint.ts";
import { isUnreplicated, type QueueStorage, storageOf, storesCheckpoints } from "../ports/records/queue-storage.ts";
import { checkpointSubject, mayHideOthers, readCheckpoint } from "../storage/checkpoints.ts";
import { isLostFromMemory } from "../storage/consumer-state.ts";
import { HeaderScan, visitedPrefixes } from "../storage/header-scan.ts";
import { intervalsOf, uncovered } from "../storage/stream-search.ts";
import type { ConsumerStates } from "./consumer-states.ts";
import type { RetentionContext } from "./context.ts";
import { PurgeGuard } from "./purge-guard.ts";
import { EVERYTHING, MIN_STALLING_VISITS } from "./purges.ts";
import { type FirstWanted, outsideOf, type Sample, settledTo, type WantedInterval, wantedBy } from "./removable.ts";

/** Nothing may be deleted now. The message names the reason. */
export class IncompleteView extends Error {
  override readonly name: string = "IncompleteView";
}

/** More concurrent reads build the view sooner, and delay other requests to NATS. */
const READ_CONCURRENCY = 16;
/** Each sampled message improves the estimates and costs a request. */
const SAMPLED_MESSAGES = 8;
/** The position of a consumer that has settled nothing. */
const AT_START = { pending: 0, ackPending: 0, ackFloor: 0, delivered: 0, deliveredSequence: 0 } as const;

export class RetentionView {
  /** The stream before anything else was read. No message above its last sequence is deleted. */
  readonly stream: StreamState;
  /**
   * Every durable consumer. A queue that has lost its consumer is listed at its checkpoint, or as one that has settled
   * nothing.
   */
  readonly consumers: readonly ConsumerState[];
  /** The names of the consumers that the leader has to repair: lost ones, and those that a conversion left behind. */
  readonly missing: readonly string[];
  /** Refuses every purge until {@link sparing} has named the wanted messages. */
  readonly guard: PurgeGuard;
  readonly #context: RetentionContext;
  readonly #jetstream: TrimmedStream;

  /** @throws IncompleteView */
  static async read(
    context: RetentionContext,
    jetstream: TrimmedStream,
    states: ConsumerStates,
    stream: StreamState,
  ): Promise<RetentionView> {
    const { topology } = context;
    await topology.sync();
    const unlisted = readyQueues(topology);
    // A consumer that does not answer may be listed under its hashed name.
    const memoryConsumers = new Map(
      [...unlisted].flatMap(([name, queue]) =>
        storageOf(queue).server === undefined ? [] : [[fittedName(name), queue]],
      ),
    );
    const consumers: ConsumerState[] = [];
    const lost = new Set<number>();
    const missing: string[] = [];
    for (const state of await states.read(stream)) {
      const { queue: name, queueId, isLeaderless } = state;
      const owned = unlisted.get(name);
      // Reports a consumer that a conversion to the reader left behind, so that its virtual host's leader deletes it.
      if (owned !== undefined && isLeftBehind(storageOf(owned), state)) {
        missing.push(name);
        continue;
      }
      const queue = memoryConsumers.get(fittedName(name));
      if (queue !== undefined && (isLeaderless === true || queueId === queue.id) && isLostFromMemory(queue, state)) {
        lost.add(queue.id);
        continue;
      }
      if (isLeaderless === true) throw new IncompleteView(`the consumer ${name} is offline or has no leader`);
      if (unlisted.get(name)?.id === queueId) unlisted.delete(name);
      consumers.push(state);
    }
    // Most unlisted queues were deleted while the consumers were read.
    if (unlisted.size > 0) await topology.sync();
    const readers = new Map<string, RecordedQueue>();
    await forEachConcurrently(unlisted, READ_CONCURRENCY, async ([name, { id: queueId }]) => {
      const recorded = findQueue(topology, name, queueId);
      if (recorded?.queue.state !== "ready") return;
      const { queue, namespace } = recorded;
      const { kind } = storageOf(queue);
      switch (kind) {
        case "reader":
          return void readers.set(name, recorded);
        case "memory":
          // Its consumer may be rebuilt at any moment.
          break;
        case "replicated": {
          const state = await jetstream.durableConsumer(name);
          if (state?.queueId === queueId || state?.isLeaderless === true)
            throw new IncompleteView(`JetStream's list of consumers lacks ${name}`);
          break;
        }
        default:
          return kind satisfies never;
      }
      missing.push(name);
      const startsAbove = await storedPosition(context, recorded);
      // A purge by filter could disturb a consumer that is only slow: see `outsideOf`.
      const canPurge = !lost.has(queueId) || (await context.jetstream.isUnserved(name));
      const position = { ...AT_START, startsAbove, delivered: startsAbove, canPurge };
      consumers.push({ ...position, queue: name, queueId, revision: 0, filters: namespace.filters(queue.name) });
    });
    const positions = await context.readerStates.read([...readers.values()], stream.lastSequence);
    for (const [index, queue] of [...readers.keys()].entries())
      consumers.push({ ...(positions[index] as ConsumerState), queue });
    missing.sort();
    const guard = new PurgeGuard([{ filter: EVERYTHING, first: 0, by: undefined }], context.log);
    return new RetentionView(context, jetstream, { stream, consumers, missing, guard });
  }

  private constructor(
    context: RetentionContext,
    jetstream: TrimmedStream,
    { stream, consumers, missing, guard }: Pick<RetentionView, "stream" | "consumers" | "missing" | "guard">,
  ) {
    this.#context = context;
    this.#jetstream = jetstream;
    this.stream = stream;
    this.consumers = consumers;
    this.missing = missing;
    this.guard = guard;
  }

  /** The present state of one of {@link consumers}. */
  static async reread(
    context: RetentionContext,
    jetstream: TrimmedStream,
    { queue, queueId, isReader }: ConsumerState,
  ): Promise<ConsumerState | undefined> {
    if (isReader !== true) return await jetstream.durableConsumer(queue);
    const recorded = findQueue(context.topology, queue, queueId);
    return recorded && (await context.readerStates.of(recorded.namespace, recorded.queue));
  }

  /**
   * The {@link consumers} that exist in NATS, which a purge can slow down or disturb. The reader's queues are left out.
   */
  get inNats(): readonly ConsumerState[] {
    return this.consumers.filter(({ isReader }) => isReader !== true);
  }

  /** Returns a copy of this view that ends at `lastSequence`. */
  upTo(lastSequence: number): RetentionView {
    return new RetentionView(this.#context, this.#jetstream, { ...this, stream: { ...this.stream, lastSequence } });
  }

  /** Returns a copy of this view that may purge all messages except the wanted ones. */
  sparing(wanted: readonly FirstWanted[]): RetentionView {
    const guard = new PurgeGuard(wanted, this.#context.log);
    return new RetentionView(this.#context, this.#jetstream, { ...this, guard });
  }

  /** The intervals of the stream that a consumer may still need. */
  wantedBy(state: ConsumerState): readonly WantedInterval[] {
    return this.sparedFor(state).filter(({ isOutside }) => isOutside !== true);
  }

  /** The intervals that a purge above the first needed message has to spare for a consumer. */
  sparedFor(state: ConsumerState): readonly WantedInterval[] {
    const { topology } = this.#context;
    const recorded = findQueue(topology, state.queue, state.queueId);
    if (recorded === undefined) return wantedBy(state, topology, undefined);
    // A consumer that has delivered nothing has settled nothing, wherever it stands: it may have lost its state file.
    const position =
      state.deliveredSequence === 0 && state.startsAbove === undefined ? { ...state, ...AT_START } : state;
    const wanted = wantedBy(position, recorded.namespace, recorded.queue);
    return [...wanted, ...outsideOf(position, wanted, recorded.queue)];
  }

  /** The {@link missing} consumers that NATS should have kept on disk. */
  get damaged(): readonly string[] {
    const { topology } = this.#context;
    const missing = new Set(this.missing);
    return this.consumers
      .flatMap(({ queue: name, queueId }) => {
        const recorded = missing.has(name) ? findQueue(topology, name, queueId) : undefined;
        return recorded === undefined || isUnreplicated(recorded.queue) ? [] : name;
      })
      .sort();
  }

  /** The subject of a consumer's checkpoints. */
  checkpointSubject(consumer: string): string {
    const { root } = this.#context.topology;
    const { queue, tenant } = splitConsumerName(consumer);
    return checkpointSubject(tenant === undefined ? root : `${root}.@${tenant}`, queue);
  }

  /** Whether the consumer's checkpoint at that sequence makes the earlier ones needless. */
  async supersedes({ queue, queueId }: ConsumerState, sequence: number): Promise<boolean> {
    const epoch = storageOf(findQueue(this.#context.topology, queue, queueId)?.queue)?.epoch;
    if (epoch === undefined) return true;
    const message = await this.#context.jetstream.readMessage(sequence);
    return message !== undefined && !mayHideOthers(message, epoch);
  }

  /**
   * Returns the sequence up to which the consumer has settled everything, even if it is rebuilt from its checkpoint.
   */
  async safelySettledTo(state: ConsumerState): Promise<number> {
    const recorded = findQueue(this.#context.topology, state.queue, state.queueId);
    if (recorded === undefined || !storesCheckpoints(recorded.queue)) return settledTo(state);
    return Math.min(settledTo(state), await storedPosition(this.#context, recorded));
  }

  /** Whether one of these consumers in memory was lost since it was read. See `purge-fence.ts`. */
  async mayBeRebuilt(states: readonly ConsumerState[]): Promise<boolean> {
    const checks = states.map(async ({ queue, isInMemory, created, deliveredSequence }) => {
      if (isInMemory !== true) return false;
      const present = await this.#jetstream.durableConsumer(queue);
      return present === undefined || present.created !== created || present.deliveredSequence < deliveredSequence;
    });
    return (await Promise.all(checks)).includes(true);
  }

  /** The consumers that lack a filter of their queue's bindings, and so may have skipped messages. */
  get lackingFilters(): readonly string[] {
    const lacks = ({ queue, queueId, filters }: ConsumerState): boolean => {
      const recorded = findQueue(this.#context.topology, queue, queueId);
      return recorded !== undefined && uncovered(intervalsOf(recorded.namespace, recorded.queue), filters).length > 0;
    };
    return this.inNats.filter(lacks).map(({ queue }) => queue);
  }

  /** Whether the consumer may have gained a filter since it was read, or is about to. See `purge-fence.ts`. */
  mayBeExtended(state: ConsumerState): boolean {
    const recorded = findQueue(this.#context.topology, state.queue, state.queueId);
    if (recorded === undefined) return false;
    const { queue, namespace } = recorded;
    if (queue.extendedAt !== undefined) return queue.extendedAt >= state.revision;
    // A stored binding may lack that mark.
    const read = new Set(state.filters);
    return !namespace.filters(queue.name).every((filter) => read.has(filter));
  }

  /**
   * Estimates from a sample how many subjects the consumers' filters visit after a purge that leaves the messages above
   * that sequence.
   */
  async visitsAfterPurge(above: number): Promise<number> {
    const prefixes = HeaderScan.reads(this.stream) ? visitedPrefixes(this.inNats) : [];
    if (prefixes.length === 0) return 0;
    const { subjects, lastSequence } = await this.#jetstream.streamState();
    const left = Math.min(subjects, lastSequence - above);
    if (left * prefixes.length < MIN_STALLING_VISITS) return 0;
    const distinct = [...new Set((await this.sample(above, lastSequence)).map(({ subject }) => subject))];
    const visitors = distinct.flatMap((subject) => prefixes.filter((prefix) => subject.startsWith(prefix)));
    return (left * visitors.length) / SAMPLED_MESSAGES;
  }

  /** A few messages, spread evenly between the two sequences. */
  async sample(above: number, upTo: number): Promise<readonly Sample[]> {
    const messages = (upTo - above) / SAMPLED_MESSAGES;
    const found = await Promise.all(
      Array.from({ length: SAMPLED_MESSAGES }, (_, index) =>
        this.#context.jetstream.messageAbove(">", above + Math.floor(messages * index)),
      ),
    );
    return found.flatMap((each) =>
      each === undefined ? [] : { subject: each.subject, sequence: each.sequence, messages },
    );
  }

  /** Deletes every message up to that sequence. */
  async trim(sequence: number): Promise<void> {
    if (!this.guard.allows({ filter: EVERYTHING, below: sequence + 1 })) return;
    await this.#requireCovered(sequence);
    await this.#jetstream.trim(sequence, this.#context.election.leaseCheck);
  }

  /** Deletes the messages that match the filter below that sequence; resolves to their number. */
  async purge(filter: string, below: number): Promise<number> {
    if (!this.guard.allows({ filter, below })) return 0;
    await this.#requireCovered(below - 1);
    return await this.#jetstream.purge(filter, below, this.#context.election.leaseCheck);
  }

  /** Deletes single messages, given in ascending order. */
  async remove(sequences: readonly number[]): Promise<void> {
    await this.#requireCovered(sequences.at(-1) ?? 0);
    await this.#jetstream.remove(sequences, this.#context.election.leaseCheck);
  }

  /**
   * Throws unless the view covers the sequence and the stream is still the same. A stream that was recreated or rolled
   * back reuses sequences, and a purge beyond its end would delete everything.
   */
  async #requireCovered(sequence: number): Promise<void> {
    const { created, lastSequence } = this.stream;
    if (sequence > lastSequence) throw new RangeError(`sequence ${sequence} is beyond the view's end ${lastSequence}`);
    const present = await this.#jetstream.streamState();
    if (present.created !== created || present.lastSequence < lastSequence)
      throw new IncompleteView("the stream was replaced while its consumers were read");
  }
}

function isLeftBehind({ kind, isConverting }: QueueStorage, { queueId, isLeaderless }: ConsumerState): boolean {
  switch (kind) {
    case "reader":
      return queueId > 0 || (isLeaderless === true && isConverting);
    case "memory":
    case "replicated":
      return false;
  }
}

async function storedPosition({ jetstream }: RetentionContext, { queue, namespace }: RecordedQueue): Promise<number> {
  return settledUpTo(
    (await readCheckpoint(jetstream, namespace.root, { name: queue.name, epoch: storageOf(queue).epoch })) ??
      NO_CHECKPOINT,
  );
}

/** Consumer name → queue, for all tenants on this stream. */
function readyQueues(topology: Topology): Map<string, Queue> {
  const queues = new Map<string, Queue>();
  const add = (prefix: string, all: Iterable<Queue>): void => {
    for (const queue of all)
      if (queue.state === "ready" && queue.type !== "stream") queues.set(prefix + queue.name, queue);
  };
  add("", topology.queues());
  for (const [name, tenant] of topology.tenants()) if (!tenant.hasOwnStream) add(`${name}@`, tenant.queues());
  return queues;
}

function findQueue(topology: Topology, consumer: string, queueId: number): RecordedQueue | undefined {
  const { queue: name, tenant } = splitConsumerName(consumer);
  const namespace = tenant === undefined ? topology : topology.tenants().get(tenant);
  const queue = namespace?.queue(name);
  return namespace !== undefined && queue?.id === queueId ? { queue, namespace } : undefined;
}
