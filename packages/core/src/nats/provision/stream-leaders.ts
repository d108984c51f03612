/**
 * Moves the leaders of a deployment's streams off the ends of a broken link. The server at the other end does not hear such a leader,
 * and deposes it every few seconds, until a third server happens to win the election.
 */

import type { Deployment, Requests, StreamInfo } from "@amqp/jetstream/internal";
import { deploymentStreams } from "./deployment-streams.ts";
import { serviceBusStream } from "./specs.ts";

/** Tries once for each stream that one of these servers leads. Never rejects. */
export async function moveStreamLeaders(
  requests: Requests,
  deployment: Deployment,
  ends: readonly string[],
): Promise<void> {
  const move = async (stream: string, listed?: StreamInfo): Promise<void> => {
    const { cluster } = listed ?? (await requests.read<StreamInfo>(`STREAM.INFO.${stream}`));
    if (!ends.includes(cluster?.leader ?? "")) return;
    const heard = (cluster?.replicas ?? []).filter(({ active }) => active > 0).sort((a, b) => a.active - b.active);
    const preferred = heard.find(({ name = "" }) => !ends.includes(name))?.name;
    if (preferred !== undefined) await requests.write(`STREAM.LEADER.STEPDOWN.${stream}`, { placement: { preferred } });
  };
  // The shared streams do not wait for the list, which NATS may be unable to give.
  const shared = [deployment.stream, `KV_${deployment.bucket}`, serviceBusStream(deployment.stream)];
  const others = deploymentStreams(requests, deployment).then((listed) =>
    Promise.allSettled([...listed].map(([stream, info]) => shared.includes(stream) || move(stream, info))),
  );
  await Promise.allSettled([...shared.map((stream) => move(stream)), others]);
}
