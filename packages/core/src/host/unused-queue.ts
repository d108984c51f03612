/**
 * Recognises a queue that has nothing to count. A recovering client declares thousands of those, and an owner for each
 * costs seven requests.
 */
import type { Queue } from "@amqp/topology";
import { usesReader } from "../ports/records/queue-storage.ts";
import { isCheapToSearch } from "../reader/seek.ts";
import { anyAbove } from "../storage/stream-search.ts";
import type { LocalGateway } from "./local-gateway.ts";

/** Each filter costs a request, so an owner is cheaper for a queue with more. */
const MAX_FILTERS = 4;
const STATE_MAX_AGE_MS = 1_000;
const ANSWER_TIMEOUT_MS = 250;

/**
 * Whether the queue has no consumer on any gateway, and no message in the stream. False if that is not cheap to prove.
 */
export async function isUnused({ context }: LocalGateway, queue: Queue): Promise<boolean> {
  const { topology, jetstream, gateways, localQueues } = context;
  const { name } = queue;
  if (!usesReader(queue) || localQueues.find(name) !== undefined) return false;
  if (gateways.others.length > 0) {
    const asking = gateways.callAll("consumers", { queue: name }, ANSWER_TIMEOUT_MS);
    const [{ answers, unresponsive }] = await Promise.all([asking, topology.sync()]);
    if (unresponsive.length > 0 || answers.values().some((consumers) => consumers > 0)) return false;
  }
  const filters = topology.filters(name);
  if (filters.length > MAX_FILTERS || topology.levelsOf(queue).length > 0) return false;
  if (!isCheapToSearch(await jetstream.streamState(STATE_MAX_AGE_MS), filters)) return false;
  return !(await anyAbove(jetstream, filters, queue.from, undefined));
}
