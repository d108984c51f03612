/** Answers the questions that other replicas ask this one. Calls to the topology leader go to `LeaderClient.serve` instead. */

import type { ReplicaInspector } from "../monitoring/inspector.ts";
import type { SizeQuestion } from "../monitoring/queue-sizes.ts";
import type { Claims } from "../replicas/claims.ts";
import type { Crashes } from "../replicas/crashes.ts";
import type { ReplicaGateways } from "../replicas/gateways.ts";
import { UNKNOWN_QUESTION, type UseQuestion } from "../replicas/rpc.ts";
import type { WatchedLeases } from "../replicas/verdicts.ts";
import type { ReplicaContext } from "./context.ts";

/** The answer to a leader of a release without queue owners, beside which this replica reads no queue. */
const NOTHING_HELD = { consumers: 0, held: [], written: 0, isCurrent: true };

/** The parameters of other replicas' calls. */
interface Details {
  readonly revision: number;
  readonly queue: string;
  readonly name: string;
  readonly kind: string;
  readonly after: readonly [string | number, number];
  readonly id: string;
  readonly reason: string;
}

/** The parts of a `Replica` that have the answers. */
interface Answering {
  readonly context: ReplicaContext;
  readonly gateways: ReplicaGateways;
  readonly leases: WatchedLeases;
  readonly claims: Claims;
  readonly crashes: Crashes;
  readonly inspector: ReplicaInspector;
  displace(queue: string, name: string): Promise<boolean>;
}

/** Returns the answer, or a promise of it. Throws if the question is unknown. */
export function answer(replica: Answering, question: string, details: unknown): unknown {
  const { replicas, localQueues, streamQueues, readerStates } = replica.context;
  const { revision = 0, queue = "", name = "" } = (details ?? {}) as Partial<Details>;
  switch (question) {
    case "applied":
      return replicas.applied(revision);
    case "cache":
      return replica.gateways.answer(details);
    case "uses":
      return localQueues.report();
    case "silences":
      return replica.leases.watch.report();
    case "crashes":
      return replica.crashes.report();
    case "summon":
      return localQueues.summoned(queue);
    case "ending":
      return localQueues.ending(queue);
    case "connected":
      return replica.context.isConnected((details as Details).id);
    case "reconnected":
      return ++replicas.reconnects;
    case "position":
      return localQueues.position(queue) ?? null;
    case "positions":
      return readerStates.answer(details);
    case "rebuilt":
      return localQueues.consumerChanged(queue);
    case "claiming":
      return localQueues.find(queue)?.claim.isClaiming === true;
    case "consumers":
      return streamQueues.consumerCount(queue) + localQueues.useCount(details as UseQuestion);
    case "contest":
      return replica.claims.contest(name, (details as Details).id);
    case "inspect": {
      const { kind = "", after } = details as Partial<Details>;
      return replica.inspector.answer(kind, after, queue === "" ? undefined : queue);
    }
    case "sizes":
      return replica.inspector.queueSizes.answer(details as readonly SizeQuestion[]);
    case "close": {
      const { id = "", reason = "" } = details as Partial<Details>;
      return replica.inspector.closeOwn(id, reason);
    }
    case "displace":
      return replica.displace(queue, name);
    case "consuming":
      return [];
    case "pause":
    case "freeze":
    case "holding":
      return NOTHING_HELD;
    default:
      throw new Error(`${UNKNOWN_QUESTION} ${question}`);
  }
}
