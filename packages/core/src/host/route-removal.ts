/**
 * Keeps the removal of a route from overtaking the dead letters that need it. A client rejects a message or overfills a
 * queue, and then unbinds the dead-letter queue. The source queue's owner routes the dead letter a little later, and
 * would find no target.
 */
import { isLiteralSubject } from "@amqp/jetstream/util";
import type { Exchange, Queue, Topology } from "@amqp/topology";
import { keyMatches, matches } from "@amqp/translator";
import { forEachConcurrently, settledOr } from "@amqp/util";
import { mayOweDeadLetters } from "../leader/endings.ts";
import { dropHeadLimit } from "../policies/effective.ts";
import { ConsumerMissing } from "../storage/consumer-state.ts";
import { intervalsOf } from "../storage/stream-search.ts";
import type { GatewayContext } from "./context.ts";

const MAX_CONCURRENT_WAITS = 256;
/** Asking a queue takes about two requests. With fewer queues or more subjects, a list of the subjects costs more. */
const MIN_QUEUES_TO_LIST = 4;
const SUBJECTS_PER_QUEUE = 100;
const MAX_LISTED_SUBJECTS = 2_000;

/** Whether a change may affect the messages that reach this exchange with this routing key, or with an unknown one. */
type Removal = (exchange: Exchange, routingKey: string | undefined) => boolean;

/**
 * The causes of each queue's dead letters at its latest completed wait: this gateway's returned deliveries, plus the
 * stream's last sequence if the queue can overflow. Both only rise, so an equal sum means that nothing new is owed.
 */
const awaitedCauses: WeakMap<Queue, number> = new WeakMap();

/** Describes the removal of a binding. Its exchange may be deleted with it, and then takes its alternate along. */
export function unbinding(source: string, bindingKey: string): Removal {
  return ({ name, kind, autoDelete }, routingKey) =>
    name === source && (routingKey === undefined || autoDelete || keyMatches(kind, bindingKey, routingKey));
}

/**
 * Resolves when the dead letters that the removal may affect are stored or refused. It waits for the queues that can
 * overflow, and for those whose messages were returned through this gateway, but not for their later dead letters.
 */
export async function storeLettersBefore(context: GatewayContext, removal: Removal): Promise<void> {
  const { topology, localQueues, jetstream } = context;
  const canOverflow = (queue: Queue): boolean => dropHeadLimit(queue.policy) !== undefined;
  const returned = (queue: Queue): number => localQueues.find(queue.name)?.deliveries.returned ?? 0;
  const sources = [...topology.queues()].filter(
    (queue) =>
      mayOweDeadLetters(queue) &&
      (canOverflow(queue) || returned(queue) > 0) &&
      deadLetterRoute(topology, queue).some((exchange) => removal(exchange, queue.policy?.deadLetter?.key)),
  );
  const end = sources.some(canOverflow) ? await jetstream.lastSequence() : 0;
  const causesOf = (queue: Queue): number => returned(queue) + (canOverflow(queue) ? end : 0);
  const changed = sources.filter((queue) => causesOf(queue) !== awaitedCauses.get(queue));
  await forEachConcurrently(await withoutEmpty(context, changed), MAX_CONCURRENT_WAITS, async (queue) => {
    if (topology.queue(queue.name)?.id !== queue.id) return;
    const causes = causesOf(queue);
    await storeLetters(context, queue);
    awaitedCauses.set(queue, causes);
  });
}

/**
 * A message stays in the stream until its dead letter is stored, so a queue without any message there owes none. One
 * list of the stream's subjects tells that for all queues.
 */
async function withoutEmpty({ topology, jetstream }: GatewayContext, queues: Queue[]): Promise<Queue[]> {
  if (queues.length < MIN_QUEUES_TO_LIST) return queues;
  const [state] = await Promise.all([jetstream.streamState(), topology.sync()]);
  if (state.subjects > Math.min(MAX_LISTED_SUBJECTS, queues.length * SUBJECTS_PER_QUEUE)) return queues;
  const subjects = new Set(await jetstream.subjectsOn(`${topology.root}.>`));
  const listed = [...subjects];
  // Only literal subjects are certain to be listed as they are stored.
  if (!listed.every(isLiteralSubject)) return queues;
  const hasMessage = (filter: string): boolean =>
    isLiteralSubject(filter) ? subjects.has(filter) : listed.some((subject) => matches(filter, subject));
  return queues.filter((queue) =>
    [queue, ...topology.levelsOf(queue)].some((level) =>
      intervalsOf(topology, level).some(({ filters }) => filters.some(hasMessage)),
    ),
  );
}

/** A damaged queue, and an exclusive queue whose gateway has gone, must not block the commands on other objects. */
async function storeLetters({ localQueues, gateways }: GatewayContext, queue: Queue): Promise<void> {
  const isAbandoned = (): boolean => queue.exclusive !== null && !gateways.isAlive(queue.exclusive);
  const storing = localQueues.of(queue).finishDeadLetters({ timeoutMs: 0, waitsForStorage: false });
  await settledOr(storing, isAbandoned);
  if (isAbandoned()) return;
  await storing.catch((error: unknown) => {
    if (!(error instanceof ConsumerMissing)) throw error;
  });
}

/** The queue's dead-letter exchange, and the exchanges behind its bindings and alternate exchanges. */
function deadLetterRoute(topology: Topology, { policy }: Queue): Exchange[] {
  const first = policy?.deadLetter?.exchange;
  const reached = new Set(first ? [first] : []);
  for (const name of reached) {
    const { alternate } = topology.exchange(name) ?? {};
    if (alternate !== undefined) reached.add(alternate);
    for (const { destinationType, destination } of topology.routed.from(name))
      if (destinationType === "exchange") reached.add(destination);
  }
  return [...reached].flatMap((name) => topology.exchange(name) ?? []);
}
