/**
 * Recovery of a queue: messages that were delivered and that no client holds are requeued.
 *
 * Every live replica pauses and reports its unacknowledged deliveries; the rest is nak'd. Recovery runs after a replica died,
 * JetStream restarted, or the leader changed. Only the leader runs it: two recoveries at once would requeue messages that are
 * on their way to a client.
 */

import { untilDone } from "../../util/background.ts";
import { forEachConcurrently } from "../../util/concurrently.ts";
import { leaderTask, type ReplicaContext, readyQueue } from "../host/context.ts";
import { withRequeued } from "../replicas/replica-lease.ts";
import type { Holding } from "../replicas/rpc.ts";
import { ownConsumers } from "../storage/namespace.ts";
import type { Repair } from "./repair.ts";

/** The delay before a queue whose consumer has no leader is retried. */
const RETRY_DELAY_MS = 2_000;
/** How many queues are recovered at once. */
const RECOVERY_CONCURRENCY = 8;

export class Recovery {
  readonly #context: ReplicaContext;
  readonly #repair: Repair;
  /** Queue → the recovery that waits for the running one, and the running one. */
  readonly #waiting: Map<string, Promise<number>> = new Map<string, Promise<number>>();
  readonly #running: Map<string, Promise<unknown>> = new Map<string, Promise<unknown>>();
  /** Queue → its recovery by {@link recoverEach}, which the first call begins. */
  readonly #due: Map<string, () => Promise<number>> = new Map<string, () => Promise<number>>();
  /** The last revision that was added to {@link Fleet.requeued}. */
  #disowned = -1;

  constructor(context: ReplicaContext, repair: Repair) {
    this.#repair = repair;
    this.#context = context;
  }

  /**
   * Recovers a queue from the start, after any running recovery of it; several calls share one. Resolves to the highest
   * sequence that a client of any replica received: an upper bound if a replica died lately.
   */
  recover(name: string): Promise<number> {
    const waiting = this.#waiting.get(name);
    if (waiting !== undefined) return waiting;
    const running: Promise<unknown> = this.#running.get(name) ?? Promise.resolve();
    const next = running
      .catch(() => undefined)
      .then(() => {
        this.#waiting.delete(name);
        return this.#run(name, () => this.#sweep(name));
      });
    this.#waiting.set(name, next);
    return next;
  }

  /** Runs another task that pauses the queue. During a recovery of the queue it skips the task and resolves to undefined. */
  async unlessRecovering<T>(name: string, task: () => Promise<T>): Promise<T | undefined> {
    return this.#waiting.has(name) || this.#running.has(name) ? undefined : await this.#run(name, task);
  }

  #run<T>(name: string, task: () => Promise<T>): Promise<T> {
    const running = task().finally(() => {
      if (this.#running.get(name) === running) this.#running.delete(name);
    });
    this.#running.set(name, running);
    return running;
  }

  /** Recovers every queue with unacknowledged deliveries. A queue whose consumer has no leader follows when it has one. */
  async recoverAll(): Promise<void> {
    const states = await ownConsumers(this.#context.jetstream);
    for (const { queue, isLeaderless } of states) if (isLeaderless === true) this.#recoverLater(queue);
    await this.recoverEach(states.filter(({ ackPending }) => ackPending > 0).map(({ queue }) => queue));
  }

  #recoverLater(name: string): void {
    const task = leaderTask(this.#context, "recovery", "recovering a queue failed", { queue: name });
    setTimeout(() => void untilDone(task, () => this.recover(name)), RETRY_DELAY_MS).unref();
  }

  async recoverEach(names: readonly string[]): Promise<void> {
    const recoveries = new Map(names.map((name) => [name, once(() => this.recover(name))]));
    for (const [name, recover] of recoveries) this.#due.set(name, recover);
    await forEachConcurrently(recoveries, RECOVERY_CONCURRENCY, async ([name, recover]) => {
      await recover();
      if (this.#due.get(name) === recover) this.#due.delete(name);
    });
  }

  /**
   * Resolves when no recovery of the queue is running, since a recovery does not know of a replica that subscribes meanwhile. A
   * due recovery runs first, so that a reconnected client first gets the messages that it held.
   */
  async finished(name: string): Promise<void> {
    const recover = this.#due.get(name);
    await recover?.().catch(() => undefined);
    await this.#running.get(name)?.catch(() => undefined);
  }

  async #sweep(name: string): Promise<number> {
    // A replica that is not in this cache yet may have deliveries too.
    await this.#context.topology.sync();
    const queue = await readyQueue(this.#context, name);
    if (queue === undefined || queue.type === "stream") return 0;
    const { replicas, jetstream, election } = this.#context;
    // Replicas recover a queue after a NATS restart before they pull, so no damaged consumer delivers.
    await this.#repair.consumer(queue, await jetstream.consumerState(name));
    if (this.#context.topology.queue(name)?.id !== queue.id) return 0;
    const localQueue = this.#context.localQueues.of(queue);
    try {
      for (;;) {
        const { answers } = await replicas.callAll<Holding>("pause", { queue: name, id: replicas.self });
        election.requireLease();
        const written = [...answers.values()].map((answer) => answer.written ?? Number.NaN);
        const received = Math.max(localQueue.highestDelivered, ...written);
        const held = (): Promise<ReadonlySet<number>> => this.#heldElsewhere(name);
        if (!(await localQueue.recover(held, () => this.#disown(answers), received))) continue;
        return replicas.lostOneLately || Number.isNaN(received) ? await jetstream.lastSequence() : received;
      }
    } finally {
      void replicas.callAll("resume", { queue: name }).catch(() => undefined);
    }
  }

  /** The sequences that clients of the other replicas hold, once JetStream has processed their acknowledgements. */
  async #heldElsewhere(name: string): Promise<ReadonlySet<number>> {
    const { answers } = await this.#context.replicas.callAll<Holding>("holding", { queue: name });
    return new Set([...answers.values()].flatMap(({ held }) => held));
  }

  /**
   * Runs before messages that no live replica holds are requeued. A replica whose lease lapsed may hold them, and learns from
   * the bucket that it has lost them. False if a replica has returned that was not asked.
   */
  async #disown(asked: ReadonlyMap<string, Holding>): Promise<boolean> {
    const { topology, replicas, election } = this.#context;
    for (;;) {
      const { revision } = topology;
      if (!replicas.others.every((id) => asked.has(id))) return false;
      if (this.#disowned >= replicas.lastExpiry) return true;
      const requeued = withRequeued(topology.fleet(), revision);
      const written = await topology.writeFleet({ requeued }, election.leaseCheck);
      if (written !== "conflict") this.#disowned = revision;
    }
  }
}

/** Runs `task` at the first call only; later calls share its result. */
function once<T>(task: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | undefined;
  return () => {
    result ??= task();
    return result;
  };
}
