/**
 * Looks after queues without a client. The leader deletes unused ones (`x-expires`), and gives an owner to those whose
 * messages expire or overflow. The owner does the rest.
 */

import { isDeepStrictEqual } from "node:util";
import { TaskStatus } from "@amqp/jetstream/util";
import type { Queue, Topology } from "@amqp/topology";
import { NotLeading } from "../gateways/leader-election.ts";
import { needsWatching } from "../policies/effective.ts";
import { shownName } from "../ports/records/shown-name.ts";
import type { Verdict } from "../ports/verdict.ts";
import type { LeaderContext } from "./context.ts";
import { ExpiringQueues } from "./expiring-queues.ts";
import type { OwnerRegistry } from "./owners.ts";
import type { SubscriptionRegistry } from "./subscriptions.ts";

const CHECK_INTERVAL_MS = 50;
/** Checks are skipped so that, on average, each covers at most this many watched queues. */
const MAX_CHECKED_QUEUES = 1_000;

/** See `Queues.expire`. */
type Remove = (queue: Queue, judge: () => Verdict | undefined) => Promise<void>;

interface Watched {
  queue: Queue;
  /** When it was last known to be in use, by the monotonic clock. */
  usedAt: number;
  isBusy: boolean;
  status?: TaskStatus;
}

export class Expiry {
  readonly messages: ExpiringQueues;
  readonly #context: LeaderContext;
  readonly #subscriptions: SubscriptionRegistry;
  readonly #owners: OwnerRegistry;
  readonly #remove: Remove;
  readonly #watched: Map<string, Watched> = new Map<string, Watched>();
  #skipped = 0;
  #stopChecks: (() => void) | undefined;

  constructor(context: LeaderContext, subscriptions: SubscriptionRegistry, owners: OwnerRegistry, remove: Remove) {
    this.#context = context;
    this.#subscriptions = subscriptions;
    this.#owners = owners;
    this.#remove = remove;
    this.messages = new ExpiringQueues(context, (queue) => subscriptions.has(queue));
  }

  /**
   * Called when this gateway begins to lead. How long queues have been unused is unknown, so their idle time restarts.
   */
  begin(): void {
    this.#watched.clear();
    for (const queue of this.#context.topology.queues()) this.queueChanged(queue.name, queue);
  }

  /** To be called on every gateway: only the leader acts. */
  queueChanged(name: string, queue: Queue | undefined): void {
    const before = this.#watched.get(name);
    const isReady = queue?.state === "ready" && queue.level === undefined;
    if (!isReady || (queue.policy?.expires === undefined && !needsOwner(queue, this.#context.topology)))
      this.#watched.delete(name);
    else if (before === undefined || restartsIdleTime(before.queue, queue)) {
      this.#watched.set(name, { queue, usedAt: performance.now(), isBusy: false });
      this.#stopChecks ??= this.#context.lifetime.every(CHECK_INTERVAL_MS, () => this.#checkAll());
    } else before.queue = queue;
  }

  /** A client has declared the queue again, or got a message from it. */
  used(name: string): void {
    const watched = this.#watched.get(name);
    if (watched !== undefined) watched.usedAt = performance.now();
  }

  /** Restarts all idle times, because the gateway may have served a use that it could not report. */
  gatewayEnded(): void {
    for (const name of this.#watched.keys()) this.used(name);
  }

  #checkAll(): void {
    const { election, jetstream, localQueues } = this.#context;
    if (this.#watched.size === 0) {
      this.#stopChecks?.();
      this.#stopChecks = undefined;
    }
    if (++this.#skipped < this.#watched.size / MAX_CHECKED_QUEUES || !election.isLeader || !jetstream.isConnected)
      return;
    this.#skipped = 0;
    const now = performance.now();
    for (const watched of this.#watched.values()) {
      const { queue } = watched;
      if (this.#subscriptions.has(queue.name)) watched.usedAt = now;
      // The first comparison saves a verdict for most queues.
      const mayBeIdle = now - watched.usedAt > expiresOf(queue);
      if (mayBeIdle && this.#judge(watched) !== undefined) this.#expire(watched);
      else if (this.#owners.ownerOf(queue.name, queue.id) === undefined && needsOwner(queue, this.#context.topology))
        localQueues.wake(queue);
    }
  }

  #judge({ queue, usedAt }: Watched): Verdict | undefined {
    return this.#context.verdicts.idle(usedAt, expiresOf(queue));
  }

  #expire(watched: Watched): void {
    if (watched.isBusy) return;
    const { log } = this.#context;
    const fields = { queue: shownName(watched.queue) };
    watched.isBusy = true;
    watched.status ??= new TaskStatus({ name: "expiry", failure: "deleting an unused queue failed", fields, log });
    log.debug({ ...fields, expires: watched.queue.policy?.expires }, "deleting a queue that was not used");
    const { queue, usedAt } = watched;
    const isUntouched = (): boolean => this.#watched.get(queue.name) === watched && watched.usedAt === usedAt;
    void this.#remove(queue, () => (isUntouched() ? this.#judge(watched) : undefined))
      // A queue that is still there was in use.
      .then(() => this.used(queue.name))
      .catch((error: unknown) => error instanceof NotLeading || watched.status?.failed(error))
      .finally(() => {
        watched.isBusy = false;
      });
  }
}

function restartsIdleTime(before: Queue, after: Queue): boolean {
  return (
    before.id !== after.id || before.isPaused !== after.isPaused || !isDeepStrictEqual(before.policy, after.policy)
  );
}

/** A paused queue waits for its consumers to be repaired, so it does not expire. */
function expiresOf({ policy, isPaused }: Queue): number {
  return (isPaused ? undefined : policy?.expires) ?? Number.POSITIVE_INFINITY;
}

/** An exclusive queue is always owned by its connection's gateway. */
function needsOwner(queue: Queue, topology: Topology): boolean {
  if (queue.exclusive !== null || queue.type === "stream") return false;
  if (needsWatching(queue)) return true;
  if (queue.policy?.deadLetter === undefined) return false;
  return (
    topology.fleet().handovers?.some(({ queueId, deaths }) => queueId === queue.id && deaths !== undefined) === true
  );
}
