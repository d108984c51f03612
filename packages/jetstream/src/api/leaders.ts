/**
 * Moves the leaders of streams and consumers off servers that cannot serve them. Each request names the successor, and
 * a leader refuses to hand over to itself, so several gateways may ask at once.
 */

import { forEachConcurrently } from "@amqp/util";
import type { StreamInfo } from "./answers.ts";
import { Code, hasCode } from "./errors.ts";
import { readNames } from "./paging.ts";
import { isHeard } from "./quorum.ts";
import type { Requests } from "./requests.ts";

const MAX_CONCURRENT_MOVES = 64;
/** Nobody answers for a consumer during its election, which must not hold up the others. */
const MOVE_TIMEOUT_MS = 500;

/** The member that should replace a stream's leader on one of these servers, if there is one. */
export function successorOf({ cluster }: StreamInfo, servers: readonly string[]): string | undefined {
  if (!servers.includes(cluster?.leader ?? "")) return undefined;
  const heard = (cluster?.replicas ?? []).filter(isHeard).map(({ name = "" }) => name);
  return heard.sort().find((name) => !servers.includes(name));
}

/**
 * Asks a stream's leader on one of these servers to hand over to another member. Resolves to that member, if it has
 * asked.
 */
export async function moveLeaderOff(
  requests: Requests,
  info: StreamInfo,
  servers: readonly string[],
): Promise<string | undefined> {
  const preferred = successorOf(info, servers);
  if (preferred !== undefined) await moveLeaderTo(requests, info.config.name, preferred);
  return preferred;
}

/** Asks a stream's leader to hand over to that server. */
export async function moveLeaderTo(requests: Requests, stream: string, preferred: string): Promise<void> {
  await requests.write(`STREAM.LEADER.STEPDOWN.${stream}`, { placement: { preferred } });
}

/**
 * Asks the leader of each of a stream's consumers to hand over to that server. NATS ignores this for a consumer with
 * one replica.
 * @param moved the consumers to skip; those that have agreed, or are there already, are added
 */
export async function moveConsumerLeaders(
  requests: Requests,
  stream: string,
  preferred: string,
  moved: Set<string> = new Set(),
): Promise<void> {
  const names = await readNames(requests, `CONSUMER.NAMES.${stream}`, "consumers");
  await forEachConcurrently(names, MAX_CONCURRENT_MOVES, async (name) => {
    if (moved.has(name)) return;
    moved.add(name);
    await requests
      .write(`CONSUMER.LEADER.STEPDOWN.${stream}.${name}`, { placement: { preferred } }, { timeout: MOVE_TIMEOUT_MS })
      .catch((error: unknown) => hasCode(error, Code.clusterNoPeers) || moved.delete(name));
  });
}
