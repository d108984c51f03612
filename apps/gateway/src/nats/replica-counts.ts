/**
 * Compares the numbers of messages in the replicas of a stream. NATS neither reports nor repairs a gap inside one of
 * them (nats-server #7549). Without the system account, only a consumer on a server shows what that server has.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { StreamRequests } from "@amqp/jetstream";
import type { StreamInfo } from "@amqp/jetstream/internal";

/** NATS chooses the server of each consumer at random. */
const MAX_COUNTS = 100;
/** A difference counts only if it remains after the replicas have had so long to catch up. */
const CATCH_UP_MS: readonly number[] = [0, 200, 3_000];

/** Whether the stream has several replicas, and NATS takes all of them for complete. */
export function hasCurrentReplicas({ cluster }: StreamInfo): boolean {
  const { replicas = [] } = cluster ?? {};
  return replicas.length > 0 && replicas.every(({ current, offline }) => current === true && offline !== true);
}

/**
 * Resolves to each server's number of messages if they differ by more than the traffic explains, and otherwise to
 * undefined.
 */
export async function findDifferingReplicas(stream: StreamRequests): Promise<ReadonlyMap<string, number> | undefined> {
  const counts = new Map<string, number>();
  for (const pauseMs of CATCH_UP_MS) {
    const { state: before, config } = await stream.info();
    await sleep(pauseMs);
    counts.clear();
    for (let asked = 0; counts.size < config.num_replicas; asked++) {
      if (asked === MAX_COUNTS) throw new Error("NATS places no consumers on one of the servers");
      const { server, messages } = await stream.consumers.countOnOneServer();
      if (server !== undefined) counts.set(server, messages);
    }
    const { state: after } = await stream.info();
    const added = after.last_seq - before.last_seq;
    if ([...counts.values()].every((count) => count >= after.messages - added && count <= before.messages + added))
      return undefined;
  }
  return counts;
}
