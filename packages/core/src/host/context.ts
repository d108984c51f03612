import type { LeaderContext } from "../leader/context.ts";
import type { Discards } from "../monitoring/discards.ts";
import type { LocalQueues } from "../queue/local-queues.ts";
import type { StreamQueues } from "../streams/stream-queues.ts";

/** The parts that the leader and the virtual host share. */
export interface GatewayContext extends LeaderContext {
  readonly discards: Discards;
  readonly localQueues: LocalQueues;
  readonly streamQueues: StreamQueues;
  repair(queue: string): Promise<void>;
}
