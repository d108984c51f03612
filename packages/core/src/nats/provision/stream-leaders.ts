/**
 * Moves the leaders of a deployment's streams off the ends of a broken link. The server at the other end does not hear such a leader,
 * and deposes it every few seconds, until a third server happens to win the election.
 */

import { type Deployment, moveLeaderOff, type Requests, type StreamInfo } from "@amqp/jetstream/internal";
import { deploymentStreams } from "./deployment-streams.ts";
import { serviceBusStream } from "./specs.ts";

/** Tries once for each stream that one of these servers leads. Never rejects. */
export async function moveStreamLeaders(
  requests: Requests,
  deployment: Deployment,
  ends: readonly string[],
): Promise<void> {
  const move = (stream: string, listed?: StreamInfo): Promise<void> => moveLeaderOff(requests, stream, ends, listed);
  // The shared streams do not wait for the list, which NATS may be unable to give.
  const shared = [deployment.stream, `KV_${deployment.bucket}`, serviceBusStream(deployment.stream)];
  const others = deploymentStreams(requests, deployment).then((listed) =>
    Promise.allSettled([...listed].map(([stream, info]) => shared.includes(stream) || move(stream, info))),
  );
  await Promise.allSettled([...shared.map((stream) => move(stream)), others]);
}
