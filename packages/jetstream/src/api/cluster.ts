/**
 * Support for a cluster of NATS servers: election advisories, and waiting for servers that lag.
 *
 * A consumer's creation is answered by its leader alone. If that server died before another one had the consumer, the
 * next leader would start it at the stream's end of that time, behind messages that were confirmed meanwhile
 * (docs/operators/cluster.md). Without permission for the advisories, elections are noticed later, by the pulls.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection, Subscription } from "@nats-io/nats-core";
import type { StreamInfo } from "./answers.ts";
import { Code, hasCode, isUnavailable, JetStreamError, unless } from "./errors.ts";
import type { StreamLeadership } from "./quorum.ts";
import type { Requests } from "./requests.ts";

/**
 * How long an operation waits for another leader, of the topology or of a Raft group, milliseconds. An election of NATS
 * servers takes 5 to 9 s (measured); then leases are taken and the topology is reconciled.
 */
export const ELECTION_TIMEOUT_MS = 18_000;

/** Calls `elected` with the name of each stream or consumer that matches and has a new leader, or its first one. */
export function onElection(
  connection: NatsConnection,
  kind: "STREAM" | "CONSUMER",
  filter: string,
  elected: (name: string) => void,
): Subscription {
  return connection.subscribe(`$JS.EVENT.ADVISORY.${kind}.LEADER_ELECTED.${filter}`, {
    // A missing permission is no failure: the client logs it once.
    callback: (error, message) => {
      if (error === null) elected(message.subject.slice(message.subject.lastIndexOf(".") + 1));
    },
  });
}

const MAX_POLL_INTERVAL_MS = 100;
/**
 * A consumer usually exists on all servers within milliseconds: until then, the stream's leader is not asked who is
 * connected.
 */
const USUAL_CREATION_MS = 20;
/** How long one answer of a new consumer's leader is waited for. */
const INFO_TIMEOUT_MS = 500;
/** Servers send something every second; one that was silent for longer is not receiving the stream either. */
const MAX_SILENCE_MS = 3_000;

/**
 * Resolves when the consumer has a leader, and every reachable server of its group has created it. `created` is the
 * answer to its creation. Throws {@link JetStreamError} if that takes longer than an election.
 */
export async function untilCreated(
  requests: Requests,
  stream: string,
  consumer: string,
  created: StreamLeadership,
): Promise<void> {
  // A stream on a single server, elsewhere.
  if (created.cluster === undefined) return;
  const began = performance.now();
  let info = created;
  let pause = 1;
  let hasMovedLeader = false;
  for (;;) {
    const { leader, replicas = [] } = info.cluster ?? {};
    const missing = replicas.filter(({ active }) => active === 0).map(({ name }) => name);
    const waited = performance.now() - began;
    // Only the consumer's first leader decides where in the stream it begins.
    if (leader !== undefined) {
      if (missing.length === 0) return;
      if (waited > USUAL_CREATION_MS && (await areAway(requests, stream, missing, waited))) return;
      if (waited > MAX_SILENCE_MS && !hasMovedLeader)
        hasMovedLeader = await moveToStreamLeader(requests, stream, consumer, info);
    }
    if (waited > ELECTION_TIMEOUT_MS)
      throw new JetStreamError(`a NATS server has not created the consumer ${consumer}`, { code: 0, timeout: true });
    await sleep(pause);
    try {
      info = await requests.read<StreamLeadership>(`CONSUMER.INFO.${stream}.${consumer}`, undefined, INFO_TIMEOUT_MS);
    } catch (error) {
      // The consumer was deleted between two polls.
      if (hasCode(error, Code.consumerNotFound)) return;
      // Nobody answers before its first leader is elected.
      if (!isUnavailable(error)) throw error;
    }
    pause = Math.min(pause * 2, MAX_POLL_INTERVAL_MS);
  }
}

/**
 * A consumer's leader at one end of a broken link never hears the other end. Asks it to hand over to the stream's
 * leader, which does, if that server has the consumer's state. Resolves to whether it has asked.
 */
async function moveToStreamLeader(
  requests: Requests,
  stream: string,
  consumer: string,
  { cluster }: StreamLeadership,
): Promise<boolean> {
  const preferred = (await requests.read<StreamLeadership>(`STREAM.INFO.${stream}`)).cluster?.leader;
  if (!cluster?.replicas?.some(({ name, current, active }) => name === preferred && current && active > 0))
    return false;
  await requests
    .write(`CONSUMER.LEADER.STEPDOWN.${stream}.${consumer}`, { placement: { preferred } })
    .catch(() => undefined);
  return true;
}

/** Whether none of these servers leads the stream or receives its messages. `waited`: milliseconds so far. */
async function areAway(
  requests: Requests,
  stream: string,
  servers: readonly (string | undefined)[],
  waited: number,
): Promise<boolean> {
  const { ts = "", cluster } = await requests.read<StreamLeadership>(`STREAM.INFO.${stream}`);
  if (cluster?.leader === undefined) return false;
  const led = Date.parse(ts) - Date.parse(cluster.leader_since ?? "");
  return servers.every((server) => {
    const member = cluster.replicas?.find(({ name }) => name === server);
    if (server === cluster.leader || member === undefined) return false;
    if (member.offline === true) return true;
    // A leader that has just been elected may not have heard of anybody yet.
    const silence = member.active > 0 ? member.active / 1_000_000 : Number.isNaN(led) ? waited : led;
    return silence > MAX_SILENCE_MS;
  });
}

/**
 * Resolves when the consumer's leader has received the messages that were in the stream at this call, or after the time
 * of an election. True: it leads the stream too, and knows that they are confirmed. False: it learns that a moment
 * later.
 */
export async function untilCaughtUp(requests: Requests, stream: string, consumer: string): Promise<boolean> {
  let first: number | undefined;
  for (
    let pause = 1, end = performance.now() + ELECTION_TIMEOUT_MS;
    performance.now() < end;
    pause = Math.min(pause * 2, MAX_POLL_INTERVAL_MS)
  ) {
    const [log, led] = await Promise.all([
      requests.read<StreamInfo>(`STREAM.INFO.${stream}`),
      unless(requests.read<StreamLeadership>(`CONSUMER.INFO.${stream}.${consumer}`), Code.consumerNotFound),
    ]);
    if (led === undefined) return false;
    const { cluster } = led;
    if (cluster?.leader !== undefined && cluster.leader === log.cluster?.leader) return true;
    first ??= log.state.last_seq;
    // Messages published since then need not be there: under load some are always on their way.
    if (behind(log, cluster?.leader) <= log.state.last_seq - first) return false;
    await sleep(pause);
  }
  return false;
}

function behind({ cluster }: StreamInfo, leader: string | undefined): number {
  // A single server, or a stream without replicas.
  if (cluster === undefined || leader === undefined) return cluster === undefined ? 0 : Number.POSITIVE_INFINITY;
  if (leader === cluster.leader) return 0;
  const member = cluster.replicas?.find(({ name }) => name === leader);
  return member === undefined || member.offline === true ? Number.POSITIVE_INFINITY : (member.lag ?? 0);
}
