/**
 * Declares queues and their priority levels. A redeclaration must come from the exclusive owner (405, before 406), and
 * must be equivalent (406).
 */

import { type Owner, type Queue, queueKey } from "@amqp/topology";
import { queueChurn } from "../monitoring/queue-churn.ts";
import { levelName, levelPolicy } from "../policies/priorities.ts";
import { comparedArguments, firstDifference } from "../ports/difference.ts";
import { ELECTION_TIMEOUT_MS, isRejection, NameClash } from "../ports/jetstream.ts";
import { countsAsReplicated } from "../ports/records/queue-storage.ts";
import { checkQuorum, type QueueSpec } from "../ports/specs.ts";
import { isRefusal, type Refusal, refuse } from "../refusals.ts";
import type { QueueCleanup } from "./bindings/bindings.ts";
import { changeQueue, isForeign, type LeaderContext, queueLock, retryConflicts } from "./context.ts";
import { mayOweDeadLetters } from "./endings.ts";
import type { QueueLifecycle } from "./queue-lifecycle.ts";
import type { Queues } from "./queues.ts";
import type { SubscriptionRegistry } from "./subscriptions.ts";

type Creation = Refusal | "conflict" | { readonly made: boolean };

export class QueueDeclarations {
  readonly #context: LeaderContext;
  readonly #lifecycle: QueueLifecycle;
  readonly #queues: Queues;
  readonly #subscriptions: SubscriptionRegistry;
  readonly #cleanup: QueueCleanup;
  /** Queues that are being created, which count towards `max-queues`. */
  readonly #creating: Set<string> = new Set();

  constructor(
    context: LeaderContext,
    lifecycle: QueueLifecycle,
    queues: Queues,
    subscriptions: SubscriptionRegistry,
    cleanup: QueueCleanup,
  ) {
    this.#context = context;
    this.#lifecycle = lifecycle;
    this.#queues = queues;
    this.#subscriptions = subscriptions;
    this.#cleanup = cleanup;
  }

  /** The spec has a name: the calling gateway generated one if the client gave none. */
  async declare(asker: Owner, spec: QueueSpec, signal?: AbortSignal): Promise<Refusal | { readonly made: boolean }> {
    const { name } = spec;
    const unfit = checkQuorum(spec);
    if (unfit !== undefined) return unfit;
    const { topology, mutex } = this.#context;
    await this.#queues.freeName(asker, name, signal);
    queueChurn.declared++;
    return mutex.run(queueLock(name), () =>
      retryConflicts(this.#context, async () => {
        const present = topology.queue(name);
        if (present?.state === "ready") return difference(asker, spec, present) ?? (await this.#redeclare(present));
        // `deleting`: since this runs under the queue's mutex, it was left by a crash or a lost connection.
        if (present !== undefined) await this.#queues.finishDeletion(present);
        if (spec.exclusive) await this.#queues.requireLease(asker.replica);
        signal?.throwIfAborted();
        return await this.#createWithinLimits(asker, spec, signal);
      }),
    );
  }

  /**
   * Lets an auto-delete queue that awaits its verdict wait for a first consumer again. It would otherwise vanish under
   * the declaring client.
   */
  async #redeclare(queue: Queue): Promise<Creation> {
    const mayBeEnding = mayOweDeadLetters(queue) && !this.#subscriptions.has(queue.name);
    if (queue.consumed && (mayBeEnding || this.#queues.isUndecided(queue)))
      await changeQueue(this.#context, queue, () => ({ consumed: false }));
    return { made: false };
  }

  async #createWithinLimits(asker: Owner, spec: QueueSpec, signal?: AbortSignal): Promise<Creation> {
    const { topology, replicatedQueues, keyPrefix = "" } = this.#context;
    const { maxQueues = -1 } = topology.settings().metadata;
    if (maxQueues >= 0) {
      const unrecorded = [...this.#creating].filter((name) => topology.queue(name) === undefined);
      if (topology.size.queues + unrecorded.length >= maxQueues)
        return refuse("queue-limit", { queue: spec.name, present: `${maxQueues}` });
    }
    if (replicatedQueues === undefined || !this.#lifecycle.isReplicated(spec))
      return await this.#create(asker, spec, signal);
    const key = keyPrefix + queueKey(spec.name);
    const create = async (): Promise<Creation> => {
      const creation = await this.#create(asker, spec, signal);
      // A tenant with its own stream has its own watch, which can be ahead of the one that counts.
      const queue = topology.queue(spec.name);
      if (queue?.state === "ready") replicatedQueues.changed(key, countsAsReplicated(queue));
      return creation;
    };
    return await replicatedQueues.admit([key], create, (text) => refuse("queue-nats-limit", { text }));
  }

  async #create(asker: Owner, spec: QueueSpec, signal?: AbortSignal): Promise<Creation> {
    const { topology, gateways } = this.#context;
    const { name } = spec;
    try {
      const owner = { ...asker, replica: gateways.presentId(asker.replica) ?? asker.replica };
      this.#creating.add(name);
      const made = await this.#lifecycle
        .make(name, spec, spec.exclusive ? owner : null, undefined, signal)
        .finally(() => this.#creating.delete(name));
      if (made === "conflict" || isRefusal(made)) return made;
      queueChurn.created++;
      return { made: true };
    } catch (error) {
      if (error instanceof NameClash) return error.refusal;
      if (topology.queue(name) !== undefined) return "conflict";
      // There may be a consumer without a record, or the record still comes: servers that elect a leader keep requests.
      this.#cleanup.scheduleLater(name, ELECTION_TIMEOUT_MS);
      if (spec.type === "stream") this.#cleanup.searchOrphansLater();
      throw error;
    }
  }

  /**
   * A level is durable whatever its queue is, so that it ends only with its queue. Resolves to the reason of a failure.
   */
  declareLevel(level: NonNullable<Queue["level"]>): Promise<string | undefined> {
    const { topology, mutex } = this.#context;
    return mutex.run(queueLock(level.queue), () =>
      retryConflicts(this.#context, async () => {
        const queue = topology.queue(level.queue);
        if (queue?.state !== "ready" || queue.id !== level.queueId) return "the queue was deleted";
        const name = levelName(queue, level.priority);
        if (topology.queue(name) !== undefined) return undefined;
        const flags = { durable: true, autoDelete: false, exclusive: false };
        const spec = { name, ...flags, type: queue.type, arguments: "", policy: levelPolicy(queue) };
        try {
          const made = await mutex.run(queueLock(name), () => this.#lifecycle.make(name, spec, null, level));
          if (made === "conflict") return made;
          return isRefusal(made) ? made.text : undefined;
        } catch (error) {
          this.#cleanup.scheduleLater(name, ELECTION_TIMEOUT_MS);
          if (isRejection(error)) return String(error);
          throw error;
        }
      }),
    );
  }
}

/** Compares the properties in RabbitMQ's order: exclusive owner, then durable, auto_delete, arguments. */
export function difference(asker: Owner, spec: QueueSpec, present: Queue): Refusal | undefined {
  const queue = present.name;
  if (isForeign(asker.connection, present) || spec.exclusive !== (present.exclusive !== null))
    return refuse("queue-locked", { queue });
  const different = firstDifference([
    // RabbitMQ does not compare `durable` of an exclusive queue, which ends with its connection.
    ["durable", spec.exclusive ? present.durable : spec.durable, present.durable],
    ["auto_delete", spec.autoDelete, present.autoDelete],
    ["x-queue-type", spec.type, present.type],
    comparedArguments(spec.arguments, present.arguments, spec.type),
  ]);
  return different && refuse("inequivalent-queue", { queue, ...different });
}
