/**
 * Counts and reports the messages that end with a queue which no client deletes. A count never prevents the deletion.
 */
import type { Queue } from "@amqp/topology";
import { antichain } from "@amqp/translator";
import { within } from "@amqp/util";
import { usesReader } from "../ports/records/queue-storage.ts";
import { shownName } from "../ports/records/shown-name.ts";
import { countByConsumers } from "../storage/stream-count.ts";
import { anyWithin, holdsAny, intervalsOf, isWidened, segmentsAbove } from "../storage/stream-search.ts";
import type { LeaderContext } from "./context.ts";

/** A declaration of the same name may wait for the count, so this is less than it waits. */
const COUNT_TIMEOUT_MS = 1_000;

/** A number of messages; null if it is unknown. */
export type Leftovers = number | null;

/** Resolves to null if the count fails or takes too long. */
export async function leftoversOf(
  counting: Promise<Leftovers>,
  timeoutMs: number = COUNT_TIMEOUT_MS,
): Promise<Leftovers> {
  return (await within(timeoutMs, counting).catch(() => null)) ?? null;
}

/**
 * Counts a queue without asking an owner. Without a consumer in NATS, only its owner knew which messages were
 * acknowledged.
 */
export async function countUnowned(context: LeaderContext, queue: Queue): Promise<Leftovers> {
  const { jetstream, topology } = context;
  const count = async (level: Queue): Promise<Leftovers> => {
    if (!(await holdsAny(context, level, level.from, await jetstream.lastSequence()))) return 0;
    const state = usesReader(level) ? undefined : await jetstream.consumerState(level.name);
    return state?.queueId === level.id ? state.pending + state.ackPending : null;
  };
  const counts = await Promise.all([queue, ...topology.levelsOf(queue)].map(count));
  return counts.reduce((sum, each) => (sum === null || each === null ? null : sum + each));
}

/**
 * Counts the messages above `position` of a queue that has just ended, so that its deletion waits for no count. The
 * queue's consumer knows the number. If the deletion has overtaken that question, or messages were on their way to the
 * owner, the stream is searched instead. The trim pauses for that search after a change of the topology.
 */
export async function countUnread(
  { jetstream, topology }: Pick<LeaderContext, "jetstream" | "topology">,
  queue: Queue,
  position: number,
): Promise<Leftovers> {
  // The bindings end with the queue, so they are read before the first wait.
  const intervals = isWidened(topology, queue) ? undefined : intervalsOf(topology, queue);
  const state = usesReader(queue) ? undefined : await jetstream.consumerState(queue.name);
  if (state?.queueId === queue.id) {
    const mayLackSent = state.ackPending > 0 && state.delivered > position;
    if (!mayLackSent || intervals === undefined) return state.pending;
  }
  if (intervals === undefined) return null;
  const end = await jetstream.lastSequence();
  const ended = intervals.map((each) => ({ ...each, until: Math.min(each.until ?? end, end) }));
  const segments = segmentsAbove(position, ended);
  if (!(await anyWithin(jetstream, segments, end))) return 0;
  return await countByConsumers(jetstream, antichain(intervals.flatMap(({ filters }) => filters)), segments);
}

/**
 * Lists the messages of a queue that has ended. The application of an expired queue expected its dead letters, if it
 * has any.
 */
export function reportLeftovers(
  { discards, log }: Pick<LeaderContext, "discards" | "log">,
  { name, level, policy }: Queue,
  messages: Leftovers,
  { hasExpired = false }: { readonly hasExpired?: boolean } = {},
): void {
  if (messages === 0 || level !== undefined) return;
  const outcome = hasExpired && policy?.deadLetter !== undefined ? "dead_letter_queue_expired" : "dropped";
  discards.record({ kind: "queue", name, reason: "deleted", outcome, messages });
  const fields = { queue: shownName(name), messages };
  if (hasExpired) log.warn(fields, "a queue has expired, and its messages were dropped");
  else log.debug(fields, "a temporary queue has ended, and its messages were dropped");
}
