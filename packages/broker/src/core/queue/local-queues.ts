/** The LocalQueue of each queue that this replica has used. Follows the queues' records, the connection and the lease. */
import type { Queue, Topology, UnseenMessages } from "@amqp/topology";
import type { Receiver } from "../../util/stalls.ts";
import type { QueueCounters } from "../monitoring/reports.ts";
import type { JetStream } from "../ports/jetstream.ts";
import type { Subscribed } from "../replicas/rpc.ts";
import { LocalQueue, type QueueOptions } from "./queue.ts";

/** How long after a restart of JetStream a queue's record may lack what its replicas had delivered, milliseconds. */
const UNCERTAIN = 30_000;

/** Keeps the list small enough for one NATS message. Beyond it, messages are flagged as redelivered. */
const MAX_UNSEEN_RANGES = 500;

interface Entry {
  readonly queueId: number;
  readonly localQueue: LocalQueue;
}

export class LocalQueues {
  readonly #jetstream: JetStream;
  readonly #topology: Topology;
  readonly #options: QueueOptions;
  readonly #queues: Map<string, Entry> = new Map<string, Entry>();
  #restartedAt = Number.NEGATIVE_INFINITY;
  #subscribedReports = 0;

  constructor(jetstream: JetStream, topology: Topology, options: QueueOptions) {
    this.#jetstream = jetstream;
    this.#topology = topology;
    this.#options = options;
  }

  /** The LocalQueue of this queue; a new one if the queue was deleted and declared again. */
  of(queue: Queue): LocalQueue {
    const present = this.#queues.get(queue.name);
    if (present?.queueId === queue.id) return present.localQueue;
    present?.localQueue.deleted();
    const localQueue = new LocalQueue(queue.name, this.#jetstream, this.#topology, this.#options);
    // What other replicas had delivered before the restart is not known here either; until it is, nothing is requested.
    if (!this.#jetstream.isConnected) localQueue.disconnected();
    else if (Date.now() - this.#restartedAt < UNCERTAIN) {
      localQueue.disconnected();
      localQueue.reconnected(true);
    }
    this.#queues.set(queue.name, { queueId: queue.id, localQueue });
    for (const level of this.#topology.levelsOf(queue)) localQueue.addLevel(this.of(level));
    return localQueue;
  }

  /** The LocalQueue of that name, if a client of this replica has used it. */
  find(queue: string): LocalQueue | undefined {
    return this.#queues.get(queue)?.localQueue;
  }

  /** Counts the calls of {@link subscribed}. A subscription that was being made during one is missing from its answer. */
  get subscribedReports(): number {
    return this.#subscribedReports;
  }

  /** The queues that clients of this replica are subscribed to, for a leader that does not know them. */
  subscribed(): Subscribed[] {
    this.#subscribedReports++;
    const all: Subscribed[] = [];
    for (const [queue, { localQueue }] of this.#queues)
      if (localQueue.subscriptionCount > 0)
        all.push({ queue, exclusive: localQueue.hasExclusive, priority: localQueue.candidatePriority });
    return all;
  }

  get receivers(): readonly Receiver[] {
    return [...this.#queues.values()].flatMap(({ localQueue }) =>
      localQueue.subscriptionCount > 0 ? localQueue.receiver : [],
    );
  }

  /** The queues that clients of this replica use now, and how. */
  uses(): { queue: string; consumers: number; unacked: number; counters: QueueCounters }[] {
    const all: { queue: string; consumers: number; unacked: number; counters: QueueCounters }[] = [];
    for (const [queue, { localQueue }] of this.#queues) {
      const { subscriptionCount: consumers, unackedCount: unacked, counters } = localQueue;
      if (consumers > 0 || unacked > 0 || counters.delivered > 0 || counters.removed > 0)
        all.push({ queue: this.#topology.queue(queue)?.level?.queue ?? queue, consumers, unacked, counters });
    }
    return all;
  }

  /** A queue's record changed: if it was deleted, or declared again, its LocalQueue ends. */
  queueChanged(name: string, queue: Queue | undefined): void {
    if (queue?.level !== undefined && queue.state === "ready") {
      const parent = this.#queues.get(queue.level.queue);
      if (parent?.queueId === queue.level.queueId) parent.localQueue.addLevel(this.of(queue));
    }
    const present = this.#queues.get(name);
    if (present === undefined) return;
    if (queue?.state === "ready" && queue.id === present.queueId) {
      present.localQueue.flagUpTo(queue.suspect ?? 0);
      if (queue.purged !== undefined) present.localQueue.bindingChanged();
      present.localQueue.policyChanged(queue.policy);
      present.localQueue.activeChanged(queue);
      return;
    }
    this.#queues.delete(name);
    present.localQueue.deleted();
  }

  /** A binding of that queue changed. */
  bindingChanged(queue: string): void {
    this.find(queue)?.bindingChanged();
  }

  disconnected(): void {
    for (const { localQueue } of this.#queues.values()) localQueue.disconnected();
  }

  reconnected(restarted: boolean): void {
    if (restarted) this.#restartedAt = Date.now();
    for (const { localQueue } of this.#queues.values()) localQueue.reconnected(restarted);
  }

  /** See `LocalQueue.leaseLost`. */
  leaseLost(): void {
    for (const { localQueue } of this.#queues.values()) localQueue.leaseLost();
  }

  /** See `LocalQueue.leaseRegained`. */
  leaseRegained(swept: boolean): void {
    for (const { localQueue } of this.#queues.values()) localQueue.leaseRegained(swept);
  }

  /** Another replica is about to read the queues. Resolves when all that was read ahead is ready for it. */
  async endReadAhead(): Promise<readonly UnseenMessages[]> {
    await Promise.all([...this.#queues.values()].map(({ localQueue }) => localQueue.endReadAhead()));
    return this.#unseen();
  }

  addUnseen(ranges: readonly UnseenMessages[]): void {
    for (const { queue: name, above, upTo } of ranges) {
      const queue = this.#topology.queue(name);
      if (queue?.state === "ready" && upTo > queue.from) this.of(queue).addUnseenRange({ above, upTo });
    }
  }

  #unseen(): readonly UnseenMessages[] {
    return [...this.#queues]
      .flatMap(([queue, { localQueue }]) => localQueue.unseenRanges.map((range) => ({ queue, ...range })))
      .sort((a, b) => b.upTo - a.upTo)
      .slice(0, MAX_UNSEEN_RANGES);
  }

  async close(): Promise<readonly UnseenMessages[]> {
    await Promise.all([...this.#queues.values()].map(({ localQueue }) => localQueue.close()));
    const unseen = this.#unseen();
    this.#queues.clear();
    return unseen;
  }
}
