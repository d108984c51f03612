/**
 * Keeps the removal of a route from overtaking the dead letters that need it. A client rejects a message or overfills a
 * queue, and then unbinds the dead-letter queue. The source queue's owner routes the dead letter a little later, and
 * would find no target.
 */
import type { Queue, Topology } from "@amqp/topology";
import { forEachConcurrently } from "@amqp/util";
import { mayOweDeadLetters } from "../leader/endings.ts";
import { dropHeadLimit } from "../policies/effective.ts";
import { ConsumerMissing } from "../storage/consumer-state.ts";
import type { GatewayContext } from "./context.ts";

const MAX_CONCURRENT_WAITS = 256;

/**
 * Resolves when the dead letters that are owed now, and may pass through an affected exchange, are stored or refused.
 * Later dead letters and those of other exchanges are not awaited.
 */
export async function storeLettersThrough(
  context: GatewayContext,
  isAffected: (exchange: string) => boolean,
): Promise<void> {
  const { topology, localQueues } = context;
  // A queue overflows without its gateways' knowledge, so only its owner can tell.
  const mayOwe = (queue: Queue): boolean =>
    dropHeadLimit(queue.policy) !== undefined || localQueues.find(queue.name)?.mayOweLetters === true;
  const sources = [...topology.queues()].filter(
    (queue) => mayOweDeadLetters(queue) && mayOwe(queue) && deadLetterRoute(topology, queue).some(isAffected),
  );
  await forEachConcurrently(sources, MAX_CONCURRENT_WAITS, async (queue) => {
    if (topology.queue(queue.name)?.id !== queue.id) return;
    try {
      await localQueues.of(queue).finishDeadLetters({ timeoutMs: 0, waitsForStorage: false });
    } catch (error) {
      // A damaged queue must not block the commands on other objects.
      if (!(error instanceof ConsumerMissing)) throw error;
    }
  });
}

/** The queue's dead-letter exchange, and the exchanges behind its bindings and alternate exchanges. */
function deadLetterRoute(topology: Topology, { policy }: Queue): string[] {
  const exchange = policy?.deadLetter?.exchange;
  const reached = new Set(exchange ? [exchange] : []);
  for (const name of reached) {
    const { alternate } = topology.exchange(name) ?? {};
    if (alternate !== undefined) reached.add(alternate);
    for (const { destinationType, destination } of topology.routed.from(name))
      if (destinationType === "exchange") reached.add(destination);
  }
  return [...reached];
}
