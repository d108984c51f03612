/**
 * A new leader's first task: it reconciles the records with the stream's consumers, from any state that a crash left.
 *
 * It finishes interrupted declares, deletes and unbinds, deletes exclusive queues whose owner is gone (and transient
 * ones when all gateways were stopped), corrects every consumer's filters, and learns who is subscribed. Consumers
 * without a record are left to `cleanup.ts`: the record may still come.
 */

import { untilDone } from "@amqp/jetstream/util";
import { hasOpen, type Queue } from "@amqp/topology";
import { forEachConcurrently } from "@amqp/util";
import type { QueueUses } from "../../gateways/rpc.ts";
import { REQUESTED } from "../../gateways/verdicts.ts";
import { type ConsumerState, isUnanswered } from "../../ports/jetstream.ts";
import { storageOf, usesReader } from "../../ports/records/queue-storage.ts";
import { shownName } from "../../ports/records/shown-name.ts";
import type { Verdict } from "../../ports/verdict.ts";
import { isLostFromMemory } from "../../storage/consumer-state.ts";
import { holdsAny } from "../../storage/stream-search.ts";
import { ownConsumers } from "../../storage/tenant.ts";
import type { IntervalCloser } from "../bindings/bindings.ts";
import { removeRouted } from "../bindings/routed-bindings.ts";
import type { Cleanup } from "../cleanup.ts";
import type { ConsumerFilters } from "../consumer-filters.ts";
import { type LeaderContext, leaderTask, queueLock } from "../context.ts";
import { reportUnfinished } from "../endings.ts";
import type { Exchanges } from "../exchanges.ts";
import { countUnowned, leftoversOf, reportLeftovers } from "../leftovers.ts";
import type { MemoryConsumers } from "../memory-consumers.ts";
import type { OwnerRegistry } from "../owners.ts";
import type { QueueLifecycle } from "../queue-lifecycle.ts";
import type { SubscriptionRegistry } from "../subscriptions.ts";
import type { Repair } from "./repair.ts";

/** How many queues are reconciled at once. */
const RECONCILE_CONCURRENCY = 16;

export interface ReconcileParts {
  readonly context: LeaderContext;
  readonly filters: ConsumerFilters;
  readonly lifecycle: QueueLifecycle;
  readonly closer: IntervalCloser;
  readonly exchanges: Exchanges;
  readonly cleanup: Cleanup;
  readonly repair: Repair;
  readonly memoryConsumers: MemoryConsumers;
  readonly subscriptions: SubscriptionRegistry;
  readonly owners: OwnerRegistry;
}

/**
 * Reconciles all records, and with the verdict `restart` deletes the non-durable ones. Resolves to the queues that may
 * have lost a consumer in memory, for which nobody has to wait.
 */
export async function reconcile(parts: ReconcileParts, restart: Verdict | undefined): Promise<readonly Queue[]> {
  const { context } = parts;
  parts.filters.forgetAll();
  await parts.repair.records();
  await learnUses(parts);
  /** Exchanges that lost a binding here. */
  const unbound = new Set<string>();
  const listed = await ownConsumers(context.jetstream, await parts.memoryConsumers.offline());
  const states = new Map(listed.map((state) => [state.queue, state]));
  const lost: Queue[] = [];
  await forEachConcurrently(context.topology.queues(), RECONCILE_CONCURRENCY, async (queue) => {
    const state = states.get(queue.name);
    const { isLost, needsCheck } = assess(queue, state);
    if (needsCheck) lost.push(queue);
    // This gateway began to rebuild it before its lease lapsed.
    if (isLost && context.mutex.isHeld(queueLock(queue.name))) return void reconcileLater(parts, queue, restart);
    try {
      if (isLost || state?.isLeaderless !== true)
        return await context.mutex.run(queueLock(queue.name), () =>
          reconcileQueue(parts, queue, isLost ? "lost" : state, restart, unbound),
        );
      context.log.warn(
        { queue: shownName(queue) },
        "a queue's consumer has no leader; the queue is available when it has one",
      );
    } catch (error) {
      // A failure of this queue alone must not stop the others.
      if (isUnanswered(error) || !context.election.mayWrite) throw error;
    }
    void reconcileLater(parts, queue, restart);
  });
  const stale = [...context.topology.routed.all()].filter((binding) => !context.topology.isActive(binding));
  for (const exchange of await removeRouted(context, stale)) unbound.add(exchange);
  for (const exchange of [...context.topology.exchanges()]) {
    if (exchange.state === "deleting") await parts.exchanges.finishDeletion(exchange);
    else if (restart !== undefined && !exchange.durable)
      await parts.exchanges.delete(exchange.name, restart, { ifUnused: false });
    else if (unbound.has(exchange.name) || wasBound(context, exchange.name))
      await parts.exchanges.bindingsRemoved(exchange.name);
  }
  return lost;
}

/**
 * `isLost`: the queue is reconciled without a consumer. `needsCheck`: its consumer is rebuilt or deleted afterwards.
 */
function assess(queue: Queue, state: ConsumerState | undefined): { isLost: boolean; needsCheck: boolean } {
  const { kind } = storageOf(queue);
  switch (kind) {
    case "reader":
      return { isLost: true, needsCheck: state !== undefined };
    case "memory":
    case "replicated": {
      const isLost = state === undefined ? kind === "memory" : isLostFromMemory(queue, state);
      return { isLost, needsCheck: isLost };
    }
  }
}

/**
 * Retries a queue whose consumer has no leader, or could not be repaired, while the other queues proceed. Its mutex is
 * held until then, so that nothing changes the queue first.
 */
async function reconcileLater(parts: ReconcileParts, queue: Queue, restart: Verdict | undefined): Promise<void> {
  const { context } = parts;
  const unbound = new Set<string>();
  await untilDone(leaderTask(context, "reconcile", "reconciling a queue failed", { queue: queue.name }), async () => {
    await context.mutex.run(queueLock(queue.name), async () => {
      const present = context.topology.queue(queue.name);
      if (present?.id === queue.id) await reconcileQueue(parts, present, undefined, restart, unbound);
    });
    for (const exchange of unbound) await parts.exchanges.bindingsRemoved(exchange);
  });
}

/** Subscriptions and owners are not stored, so every gateway is asked for its own. */
async function learnUses({ context, subscriptions, owners }: ReconcileParts): Promise<void> {
  subscriptions.clear();
  owners.clear();
  const tell = (gateway: string, { subscribed, owned }: QueueUses): void => {
    for (const { queue, exclusive } of subscribed) subscriptions.add(queue, gateway, exclusive);
    for (const claim of owned) owners.claim(gateway, claim);
  };
  tell(context.gateways.self, context.localQueues.report());
  const { answers } = await context.gateways.callAll("uses", null);
  for (const [gateway, uses] of answers) tell(gateway, uses);
}

/** `listed`: the state of its consumer, which may have been read before this call had the queue's mutex. */
async function reconcileQueue(
  parts: ReconcileParts,
  { name, id }: Queue,
  listed: ConsumerState | "lost" | undefined,
  restart: Verdict | undefined,
  unbound: Set<string>,
): Promise<void> {
  const { context, repair, closer, cleanup } = parts;
  const { topology } = context;
  // A priority level may just have been deleted with its queue.
  const queue = topology.queue(name);
  if (queue?.id !== id) return;
  // The policies provision its stream.
  if (queue.type === "stream" && queue.state === "ready") return;
  // A declaration that began before this gateway lost the lead, and has it again, may have made the consumer since.
  const state = listed === "lost" ? undefined : listed?.queueId === id ? listed : await repair.stateOf(queue);
  const isLost = state === undefined || state.queueId !== queue.id;
  // An earlier leader's late write can leave an empty level behind. One with messages is kept: its queue's record may
  // be lost.
  const isStray =
    queue.level !== undefined &&
    topology.queue(queue.level.queue)?.id !== queue.level.queueId &&
    (usesReader(queue)
      ? !(await holdsAny(context, queue, 0, await context.jetstream.lastSequence()))
      : isLost || state.pending + state.ackPending === 0);
  const verdict = queue.state !== "ready" || isStray ? REQUESTED : verdictOn(context, queue, restart);
  const isCounted = verdict !== undefined && queue.state === "ready" && queue.level === undefined;
  const leftovers = isCounted ? await leftoversOf(countUnowned(context, queue)) : 0;
  const ended = verdict && (await parts.lifecycle.beginDeletion(queue, verdict));
  if (ended !== undefined) {
    reportLeftovers(context, queue, leftovers);
    if (queue.state === "ready") reportUnfinished(context, queue);
    for (const exchange of await parts.lifecycle.finishDeletion(ended)) unbound.add(exchange);
    return;
  }
  // After a start of all gateways there are no consumers: an auto-delete queue waits for its first one, as after a
  // declare.
  if (restart?.holds() === true && queue.consumed) await topology.updateQueue(queue, { consumed: false });
  for (const exchange of await closer.finish(queue)) unbound.add(exchange);
  if (listed !== "lost") await repair.consumerLocked(queue, state);
  if (topology.bindingsOf(queue.name).some(({ intervals }) => intervals.some(({ until }) => until !== undefined)))
    cleanup.schedule(queue.name);
}

/** An exclusive queue ends with its gateway, and any other non-durable queue with the broker. */
function verdictOn(
  { gateways, verdicts }: LeaderContext,
  { exclusive, durable }: Queue,
  restart: Verdict | undefined,
): Verdict | undefined {
  if (exclusive === null) return durable ? undefined : restart;
  return restart?.holds() === true && !gateways.isAlive(exclusive) ? restart : verdicts.dead(exclusive.replica);
}

/** Whether an exchange lost its last binding while there was no leader. */
function wasBound(context: LeaderContext, exchange: string): boolean {
  const bindings = context.topology.bindingsFrom(exchange);
  return (
    bindings.length > 0 &&
    !bindings.some((binding) => {
      const queue = context.topology.queue(binding.queue);
      return queue !== undefined && hasOpen(binding, queue);
    })
  );
}
