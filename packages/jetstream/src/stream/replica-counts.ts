/**
 * Compares the numbers of messages in the replicas of a stream. NATS neither reports nor repairs a gap inside one of
 * them (nats-server #7549). Without the system account, only a consumer on a server shows what that server has.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { StreamInfo } from "../api/answers.ts";
import { isHeard } from "../api/quorum.ts";
import type { ServerSample } from "../consume/consumers.ts";
import type { StreamRequests } from "./stream-requests.ts";

/** NATS chooses the server of each consumer at random. It has chosen each after this many, or it avoids one. */
const MAX_SAMPLES = 100;
/** Ends the samples sooner if a server has just failed, because each consumer that is placed there takes a second. */
const MAX_SLOW_SAMPLES = 3;
const SLOW_SAMPLE_MS = 1_000;
/** A difference counts only if it remains after the replicas have had so long to catch up. */
const CATCH_UP_MS: readonly number[] = [0, 200, 3_000];

/** Replicas whose numbers of messages differ by more than the traffic explains. */
export interface ReplicaDifference {
  /** The server that lacks messages which all others have, if they are at least two. */
  readonly damaged: string | undefined;
  /** Each server's number of messages, the lowest first. */
  readonly text: string;
}

/** The leader, and the followers that NATS takes for complete. */
export function currentServers({ cluster }: StreamInfo): readonly string[] {
  const { leader, replicas = [] } = cluster ?? {};
  const followers = replicas.filter((replica) => replica.current === true && isHeard(replica));
  return leader === undefined ? [] : [leader, ...followers.map(({ name = "" }) => name)];
}

/** Compares the current replicas. Rejects if that is not possible now, as during an election. */
export async function findDifferingReplicas(
  stream: StreamRequests,
  catchUpMs: readonly number[] = CATCH_UP_MS,
): Promise<ReplicaDifference | undefined> {
  const rounds: ReplicaDifference[] = [];
  for (const pauseMs of catchUpMs) {
    const difference = await compareOnce(stream, pauseMs, rounds.length === catchUpMs.length - 1);
    if (difference === undefined) return undefined;
    rounds.push(difference);
  }
  const last = rounds.at(-1);
  if (rounds.some(({ damaged }) => damaged !== last?.damaged)) throw new Error("the replicas are still changing");
  return last;
}

async function compareOnce(
  stream: StreamRequests,
  pauseMs: number,
  isFinal: boolean,
): Promise<ReplicaDifference | undefined> {
  const before = await stream.info();
  const servers = currentServers(before);
  await sleep(pauseMs);
  // NATS also calls a follower current that is still fetching messages, as on a new volume.
  for (const [server, end] of isFinal ? await sampleEach(servers, () => stream.consumers.endOnOneServer()) : [])
    if (end < before.state.last_seq) throw new Error(`${server} is still catching up`);
  const counts = [...(await sampleEach(servers, () => stream.consumers.countOnOneServer()))];
  const after = await stream.info();
  if (after.cluster?.leader !== servers[0]) throw new Error("the stream has elected another leader");
  // The leader's copy had between these numbers of messages meanwhile.
  const added = after.state.last_seq - before.state.last_seq;
  const [least, most] = [after.state.messages - added, before.state.messages + added];
  const fewer = counts.filter(([, count]) => count < least).map(([server]) => server);
  const more = counts.filter(([, count]) => count > most);
  if (fewer.length + more.length === 0) return undefined;
  const suspects = more.length === 0 ? fewer : more.length === servers.length - 1 ? servers.slice(0, 1) : [];
  const sorted = counts.toSorted(([, one], [, other]) => one - other);
  return {
    damaged: suspects.length === 1 && servers.length > 2 ? suspects[0] : undefined,
    text: sorted.map(([server, count]) => `${server} has ${count} messages`).join(", "),
  };
}

async function sampleEach(
  servers: readonly string[],
  sample: () => Promise<ServerSample>,
): Promise<ReadonlyMap<string, number>> {
  const values = new Map<string, number>();
  for (let taken = 0, slow = 0; values.size < servers.length; taken++) {
    if (taken === MAX_SAMPLES || slow === MAX_SLOW_SAMPLES)
      throw new Error("NATS places no consumers on one of the servers");
    const start = performance.now();
    const { server = "", value } = await sample();
    if (servers.includes(server)) values.set(server, value);
    if (performance.now() - start >= SLOW_SAMPLE_MS) slow++;
  }
  return values;
}

/** What an operator does about a damaged replica. */
export function replicaRemedy({ damaged }: ReplicaDifference): string {
  const server = damaged === undefined ? "the one server that differs" : `the NATS server ${damaged}`;
  return `stop ${server}, empty its store, and start it again (docs/operators/cluster.md)`;
}
