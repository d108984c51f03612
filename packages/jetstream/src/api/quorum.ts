/**
 * Detects a deposed leader. A stream's leader that is cut off from its peers keeps answering reads, with outdated
 * state, while its successor stores messages.
 */

/**
 * How long a leader answers after it lost its quorum: nats-server checks every 10 s whether it has heard one within 10
 * s.
 */
export const DEPOSED_LEADER_MS = 20_000;

/** Peers answer a heartbeat every second, and elect a successor after four seconds without one at the earliest. */
const MAX_SILENCE_MS = 3_000;
const NS_PER_MS = 1_000_000;

/** The state of a Raft group, as an answer to `STREAM.INFO` or `CONSUMER.INFO` reports it. */
export interface StreamLeadership {
  /** The time of the answer, by the server's clock. */
  readonly ts?: string;
  /** Absent on a single server. */
  readonly cluster?: {
    readonly name?: string;
    readonly leader?: string;
    readonly leader_since?: string;
    /** The other members, as the leader sees them. */
    readonly replicas?: readonly {
      readonly name?: string;
      /** Nanoseconds since the leader heard from the member; 0 if it never has. */
      readonly active: number;
      /** The member has not joined yet. */
      readonly pending?: boolean;
      readonly offline?: boolean;
      readonly current?: boolean;
      /** Entries that the member has not acknowledged; absent if there are none. */
      readonly lag?: number;
    }[];
  };
}

/** Whether a member has answered its leader's recent heartbeats. */
export function isHeard({ active }: { readonly active: number }): boolean {
  return active > 0 && active / NS_PER_MS < MAX_SILENCE_MS;
}

/** Whether the answering leader has heard a majority so recently that it can have no successor. */
export function hasQuorum({ cluster }: StreamLeadership): boolean {
  const peers = (cluster?.replicas ?? []).filter(({ pending }) => pending !== true);
  const heard = peers.filter(isHeard);
  return (heard.length + 1) * 2 > peers.length + 1;
}

/**
 * Whether the stream's leader gave this answer. Without a leader every member of a stream's group answers, each with
 * its own outdated state. So does a deposed leader.
 */
export function isFromStreamLeader(answer: StreamLeadership): boolean {
  return answer.cluster === undefined || (Boolean(answer.cluster.leader) && hasQuorum(answer));
}

/**
 * Whether the answering leader was elected recently, and has not heard from a member since. That member may be its
 * predecessor, and answer `STREAM.MSG.GET` with "no message found". Such a reply does not name its server.
 */
export function mayHaveDeposedLeader({ ts = "", cluster }: StreamLeadership): boolean {
  const ledMs = Date.parse(ts) - Date.parse(cluster?.leader_since ?? "");
  const peers = cluster?.replicas ?? [];
  return ledMs < DEPOSED_LEADER_MS && peers.some(({ active }) => active === 0 || active / NS_PER_MS > ledMs);
}
