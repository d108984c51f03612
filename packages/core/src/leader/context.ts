/**
 * The parts of a gateway that the leader needs, and the checks that several operations begin with: whether a queue
 * exists, and whether a client may use it.
 */

import { isDeepStrictEqual } from "node:util";
import type { RetriedTask } from "@amqp/jetstream/util";
import type { Queue, QueueRecord } from "@amqp/topology";
import type { NameRule } from "@amqp/translator";
import type { KeyedMutex } from "@amqp/util";
import type { GatewayGroup } from "../gateways/gateway-group.ts";
import type { Verdicts } from "../gateways/verdicts.ts";
import type { Profile } from "../ports/profile.ts";
import type { ReplicatedQueues } from "../ports/records/replicated-queues.ts";
import type { DiscardRecorder } from "../ports/reporting/discards.ts";
import type { LocalQueues } from "../queue/local-queues.ts";
import { type Refusal, refuse } from "../refusals.ts";
import type { RetentionContext } from "../retention/context.ts";
import type { DueMessages } from "../streams/due.ts";
import type { StreamQueues } from "../streams/stream-queues.ts";
import type { WaitingMessages } from "../streams/waiting.ts";

export interface LeaderContext extends RetentionContext {
  readonly gateways: GatewayGroup;
  readonly verdicts: Verdicts;
  readonly mutex: KeyedMutex;
  readonly localQueues: Pick<
    LocalQueues,
    "of" | "ending" | "find" | "wake" | "held" | "report" | "useCount" | "position" | "checkpoint" | "consumerChanged"
  >;
  readonly streamQueues: Pick<StreamQueues, "streamOf" | "count" | "consumerCount">;
  readonly dueMessages: Pick<DueMessages, "begin" | "open" | "close">;
  readonly delayed: WaitingMessages;
  /** Whether the connection with that id is open on this gateway. */
  readonly isConnected: (connection: string) => boolean;
  readonly replicatedQueues?: ReplicatedQueues | undefined;
  /** The prefix of a tenant's keys in the whole bucket. */
  readonly keyPrefix?: string | undefined;
  readonly discards: DiscardRecorder;
  /** All gateways have the same rule for names. */
  readonly names: NameRule;
  readonly profile: Profile;
}

/** The keys of the mutex for a queue and for an exchange, which may have the same name. */
export const queueLock = (name: string): string => `q.${name}`;
export const exchangeLock = (name: string): string => `x.${name}`;

/**
 * The queue if clients may see it. Undefined is certain, because the cache catches up with the bucket first.
 */
export async function readyQueue(context: LeaderContext, name: string): Promise<Queue | undefined> {
  const queue = context.topology.queue(name);
  if (queue?.state === "ready") return queue;
  await context.topology.sync();
  const again = context.topology.queue(name);
  return again?.state === "ready" ? again : undefined;
}

/** Whether the queue is exclusive to another connection. Connection ids are unique among all gateways. */
export function isForeign(connection: string, queue: Queue): boolean {
  return queue.exclusive !== null && queue.exclusive.connection !== connection;
}

/** The queue, if this connection may use it; else 404, or 405 where another connection owns it. */
export async function usableQueue(context: LeaderContext, connection: string, name: string): Promise<Queue | Refusal> {
  let queue = await readyQueue(context, name);
  if (queue !== undefined && isForeign(connection, queue)) {
    // Other gateways are not waited for when an exclusive queue is deleted.
    await context.topology.sync();
    queue = await readyQueue(context, name);
  }
  if (queue === undefined) return refuse("no-queue", { queue: name });
  return isForeign(connection, queue) ? refuse("queue-locked", { queue: name }) : queue;
}

/** Attempts at a compare-and-set before the conflicts count as a bug. */
const MAX_WRITE_ATTEMPTS = 20;

/**
 * Repeats `attempt` until it does not return "conflict", after catching up with the bucket. With one leader a conflict
 * is rare: an operator's change, or the last write of an earlier leader.
 */
export async function retryConflicts<T>(context: LeaderContext, attempt: () => Promise<T | "conflict">): Promise<T> {
  for (let tries = 0; tries < MAX_WRITE_ATTEMPTS; tries++) {
    // The lease is checked in the same tick as the write: a leader that was stopped for longer than its lease must not
    // write.
    context.election.requireLease();
    const written = await attempt();
    if (written !== "conflict") return written;
    await context.topology.sync();
  }
  throw new Error("the topology bucket kept changing under a write; is another program writing to it?");
}

/**
 * Writes the fields that `change` returns, unless the queue is gone or has them. The caller holds the queue's mutex.
 */
export async function changeQueue(
  context: LeaderContext,
  { name, id }: Queue,
  change: (present: Queue) => Partial<QueueRecord>,
): Promise<void> {
  await retryConflicts(context, async () => {
    const present = context.topology.queue(name);
    if (present?.id !== id || present.state !== "ready") return undefined;
    const fields = change(present);
    const hasThem = Object.entries(fields).every(([key, value]) =>
      isDeepStrictEqual(present[key as keyof Queue], value),
    );
    return hasThem ? undefined : context.topology.updateQueue(present, fields);
  });
}

const LEADER_RETRY_MS = 1_000;

/**
 * A background task of the topology leader. It ends with the lease: the next leader starts its own when it takes over.
 */
export function leaderTask(
  { election, log, lifetime }: LeaderContext,
  name: string,
  failure: string,
  fields: object = {},
): RetriedTask {
  return {
    name,
    failure,
    fields,
    log,
    delayMs: LEADER_RETRY_MS,
    signal: lifetime.signal,
    isWanted: () => election.mayWrite,
  };
}
