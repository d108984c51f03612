import { natsNow } from "@amqp/jetstream/util";
import type { Binding, Owner, Queue, QueueRecord, Topology } from "@amqp/topology";
import { implicitFilter, toName } from "@amqp/translator";
import { effectiveOfQueue } from "../policies/effective.ts";
import { PatternTooSlow } from "../policies/patterns.ts";
import { serves } from "../ports/behaviours.ts";
import { type CreatedConsumer, isUnanswered } from "../ports/jetstream.ts";
import { storageOf, usesReader } from "../ports/records/queue-storage.ts";
import { endsWithBroker, type QueueSpec } from "../ports/specs.ts";
import type { Verdict } from "../ports/verdict.ts";
import { isRefusal, type Refusal, refuse } from "../refusals.ts";
import { newEpoch } from "../storage/checkpoints.ts";
import { removeRouted } from "./bindings/routed-bindings.ts";
import type { ConsumerFilters } from "./consumer-filters.ts";
import { type LeaderContext, queueLock, retryConflicts } from "./context.ts";
import { MAX_PLACEMENTS, type MemoryConsumers } from "./memory-consumers.ts";
import type { ConsumerRestorer } from "./repair/consumer-restorer.ts";
import { createStream } from "./stream-queues.ts";

/**
 * The auto-delete exchanges of these bindings; not one that was declared again since, which may not have been bound
 * yet.
 */
export function autoDeleteExchanges(topology: Topology, bindings: readonly Binding[]): string[] {
  const names = new Set<string>();
  for (const { exchange: name, intervals } of bindings) {
    const exchange = topology.exchange(name);
    if (exchange?.autoDelete === true && intervals.some(({ exchangeId }) => exchangeId === exchange.id))
      names.add(name);
  }
  return [...names];
}

/** Attempts to create a replicated consumer. */
const MAX_CREATE_ATTEMPTS = 4;

type NewQueue = QueueRecord & Pick<Queue, "name" | "id">;

let latestId = 0;

/** The time in microseconds, which exceeds the ids of all earlier queues, including ids that were record revisions. */
function newQueueId(): number {
  latestId = Math.max(latestId + 1, natsNow() * 1_000);
  return latestId;
}

export class QueueLifecycle {
  /** The ids of the stream queues that are being declared. */
  readonly unrecordedStreams: Set<number> = new Set();
  readonly #context: LeaderContext;
  readonly #filters: ConsumerFilters;
  readonly #memoryConsumers: MemoryConsumers;
  readonly #restorer: ConsumerRestorer;

  constructor(
    context: LeaderContext,
    filters: ConsumerFilters,
    memoryConsumers: MemoryConsumers,
    restorer: ConsumerRestorer,
  ) {
    this.#context = context;
    this.#filters = filters;
    this.#memoryConsumers = memoryConsumers;
    this.#restorer = restorer;
  }

  /** Whether a queue of that kind would cost a Raft group. */
  isReplicated(spec: QueueSpec): boolean {
    return !endsWithBroker(spec) && !this.#takesReader(spec) && !this.#memoryConsumers.takes(spec);
  }

  #takesReader({ type }: Pick<QueueSpec, "type">): boolean {
    return this.#context.gateways.wantReader(type) === true;
  }

  /**
   * Creates the consumer first and then the record, since a client that sees the queue may publish to it. If the leader
   * dies in between, the next one finds a consumer without a record. The other gateways are not awaited: they sync
   * before they report a queue as missing. "conflict": another writer created the queue first.
   */
  async make(
    name: string,
    spec: QueueSpec,
    exclusive: Owner | null,
    level?: Queue["level"],
    signal?: AbortSignal,
  ): Promise<Queue | "conflict" | Refusal> {
    const { topology, election } = this.#context;
    const record: QueueRecord = {
      state: "ready",
      durable: spec.durable,
      autoDelete: spec.autoDelete,
      exclusive,
      type: spec.type,
      arguments: spec.arguments,
      ...(spec.policy === undefined ? {} : { policy: spec.policy }),
      ...(level === undefined ? {} : { level }),
      from: 0,
      consumed: false,
    };
    election.requireLease();
    const id = newQueueId();
    if (spec.type === "stream") {
      // The stream is created with its policies' retention: NATS reserves `max_bytes`, and may lack room for the
      // argument's value.
      const effective = { ...record, ...effectiveOfQueue({ name, ...record }, topology.settings()) };
      this.unrecordedStreams.add(id);
      try {
        await createStream(this.#context, { name, id, ...effective });
        election.requireLease();
        signal?.throwIfAborted();
        return await topology.createQueue(name, effective, id);
      } finally {
        this.unrecordedStreams.delete(id);
      }
    }
    const placed = await this.#place({ ...record, name, id });
    if (isRefusal(placed)) return placed;
    election.requireLease();
    // The caller cleans up a consumer without a record.
    signal?.throwIfAborted();
    const made = await topology.createQueue(name, { ...record, ...this.#initialPolicy(name, record), ...placed }, id);
    const queue = topology.queue(name);
    if (made !== "conflict" || queue?.id === id) return queue ?? made;
    // An earlier leader's write arrived late: the consumer must belong to that queue.
    if (queue?.state === "ready" && queue.type !== "stream" && !usesReader(queue)) await this.#restorer.replace(queue);
    return made;
  }

  /**
   * Applies the policies to a new record, because a time to live that follows would miss the queue's first messages.
   */
  #initialPolicy(name: string, record: QueueRecord): Pick<QueueRecord, "policy" | "applied"> {
    const { topology, profile } = this.#context;
    if (record.level !== undefined || !serves(profile, "live-policies")) return {};
    try {
      return effectiveOfQueue({ name, ...record }, topology.settings());
    } catch (error) {
      // `Policies` tries again, and logs the pattern.
      if (error instanceof PatternTooSlow) return {};
      throw error;
    }
  }

  /**
   * Creates the consumer of a new queue, in memory or replicated. Resolves to the server of a consumer in memory, and
   * to the stream's last sequence at its creation: the consumer cannot have passed anything above it.
   */
  async #place(queue: NewQueue): Promise<Pick<QueueRecord, "from" | "server" | "epoch" | "reader"> | Refusal> {
    const { jetstream, election } = this.#context;
    if (this.#takesReader(queue)) {
      // An exclusive queue ends with the gateway that has its checkpoint in memory.
      const epoch = queue.exclusive === null ? newEpoch() : undefined;
      return { from: await jetstream.lastSequence(), epoch, reader: epoch ?? "" };
    }
    // A returning server creates its consumers in memory again, and would start them at the stream's end of that time.
    const isPinned = jetstream.isClustered && this.#memoryConsumers.takes(queue);
    const startsAbove = isPinned ? await jetstream.lastSequence() : undefined;
    const created = await this.#createFirst(queue, startsAbove);
    if (isRefusal(created)) return created;
    const { made, server: name, from = startsAbove ?? (await jetstream.lastSequence()) } = created;
    // The storage that the gateways want may have changed during the creation. Only checkpoints make a consumer in
    // memory durable.
    const needsEpoch = !endsWithBroker(queue) || this.#memoryConsumers.wantsCheckpoints(queue) === true;
    const placed = { from, ...(made.isInMemory === true && needsEpoch && { epoch: newEpoch() }) };
    if (name === undefined) return placed;
    const server = await this.#memoryConsumers.run(name);
    if (server !== undefined) return { ...placed, server };
    // The end of that server would not be noticed.
    await jetstream.deleteConsumer(queue.name, election.leaseCheck);
    return await this.#place(queue);
  }

  /**
   * After a failure, the existing consumer of that name is deleted: it is an earlier queue's, or a consumer in memory
   * that JetStream placed on a server that had just been killed. Three kinds are kept: a replicated consumer whose
   * servers have yet to elect a leader, that of a queue which an earlier leader has just created, and a NATS client's.
   */
  async #createFirst(queue: NewQueue, startsAbove: number | undefined): Promise<CreatedConsumer | Refusal> {
    const { jetstream, election, topology } = this.#context;
    const { revision } = topology;
    const filters = [implicitFilter(toName(queue.name), topology.root)];
    const mayBeInMemory = this.#memoryConsumers.takes(queue);
    // The last attempt creates it replicated.
    const attempts = mayBeInMemory ? MAX_PLACEMENTS : MAX_CREATE_ATTEMPTS;
    let refusals = 0;
    for (let tries = 1; ; tries++) {
      const isInMemory = mayBeInMemory && tries < attempts;
      try {
        return await this.#filters.create(queue, { filters, isInMemory, startsAbove }, revision);
      } catch (error) {
        if (isUnanswered(error) ? tries >= attempts : ++refusals >= MAX_CREATE_ATTEMPTS) throw error;
        // Creating the same consumer again does not change it; another one might need an election too.
        if (!isInMemory && isUnanswered(error)) continue;
        await topology.sync();
        // An earlier leader has just created that queue.
        if (topology.queue(queue.name) !== undefined) throw error;
        const present = await jetstream
          .consumerState(queue.name, /* isInMemory */ true)
          .catch(async (silence: unknown) => {
            // A consumer in memory on a dead server never answers. Unless this name may have had one, it could be a
            // NATS client's consumer.
            if (!mayBeInMemory && !(await topology.wasDeleted(queue.name))) throw silence;
            return undefined;
          });
        if (present?.queueId === 0) return refuse("native-consumer", { queue: queue.name });
        await jetstream.deleteConsumer(queue.name, election.leaseCheck);
      }
    }
  }

  /**
   * Marks the queue as `deleting`, and resolves to its record; undefined if it is gone, or the verdict no longer holds.
   * The record of a queue without bindings and levels is removed at once: a new leader after a crash finds a consumer
   * that no record names.
   */
  beginDeletion(queue: Queue, verdict: Verdict): Promise<Queue | undefined> {
    const { topology } = this.#context;
    const { name, id, type } = queue;
    return retryConflicts(this.#context, async () => {
      const present = topology.queue(name);
      if (present?.id !== id) return undefined;
      if (present.state === "deleting") return present;
      if (!verdict.holds()) return undefined;
      const dependents = [topology.bindingsOf(name), topology.routed.to("queue", name), topology.levelsOf(queue)];
      if (type === "stream" || dependents.some(({ length }) => length > 0))
        return topology.updateQueue(present, { state: "deleting" });
      const removed = await topology.removeQueue(present);
      return removed === "conflict" ? removed : present;
    });
  }

  #deleteLevel(name: string): Promise<unknown> {
    const { topology, mutex } = this.#context;
    return mutex.run(queueLock(name), () =>
      retryConflicts(this.#context, async () => {
        const level = topology.queue(name);
        const marked = level?.state === "ready" ? await topology.updateQueue(level, { state: "deleting" }) : level;
        return typeof marked === "object" ? await this.finishDeletion(marked) : marked;
      }),
    );
  }

  /** From `deleting` (or `making`, after a crash) to deleted; resolves to the auto-delete exchanges it was bound to. */
  async finishDeletion(queue: Queue): Promise<readonly string[]> {
    const { topology, gateways, jetstream, election } = this.#context;
    await Promise.all(topology.levelsOf(queue).map(({ name }) => this.#deleteLevel(name)));
    if (queue.type === "stream") await jetstream.sideStreams.delete(topology.root, queue.id, election.leaseCheck);
    else if (!usesReader(queue) || storageOf(queue).isConverting)
      await jetstream.deleteConsumer(queue.name, election.leaseCheck);
    this.#filters.forget(queue.name);
    const bindings = topology.bindingsOf(queue.name);
    // Most exclusive queues return here: the record is gone already, and every gateway knows.
    if (bindings.length === 0 && topology.queue(queue.name) === undefined) return [];
    const exchanges = autoDeleteExchanges(topology, bindings);
    exchanges.push(...(await removeRouted(this.#context, topology.routed.to("queue", queue.name))));
    await Promise.all(
      bindings.map((binding) =>
        retryConflicts(this.#context, async () => {
          const present = topology.binding(queue.name, binding.exchange, binding.key, binding.arguments);
          return present === undefined ? "removed" : topology.removeBinding(present);
        }),
      ),
    );
    await retryConflicts(this.#context, async () => {
      const present = topology.queue(queue.name);
      return present?.id === queue.id ? topology.removeQueue(present) : "removed";
    });
    // The leader that began this deletion may have crashed before its barrier.
    await gateways.flushingBarrier(topology.revision);
    return exchanges;
  }
}
