/** Decides which streams of a NATS account belong to a deployment, for backups, checks and storage reports. */

import type { StreamInfo } from "@amqp/jetstream/internal";
import {
  type Deployment,
  listStreams,
  ownerOf,
  type Requests,
  readStreamList,
  type StreamList,
  type StreamSettings,
} from "@amqp/jetstream/internal";
import { serviceBusStream } from "./specs.ts";

/** The streams of a deployment by name. The value is undefined for a stream that does not answer. */
export function deploymentStreams(
  requests: Requests,
  deployment: Deployment,
): Promise<ReadonlyMap<string, StreamInfo | undefined>> {
  return listStreams(requests).then((all) => ownOf(deployment, all));
}

/** Like {@link deploymentStreams}, but takes a function that requests a page of the list of streams. */
export function listDeploymentStreams<Info extends { readonly config: { readonly name: string } }>(
  deployment: { readonly stream: string; readonly bucket: string },
  readPage: (offset: number) => Promise<StreamList<Info>>,
): Promise<ReadonlyMap<string, Info | undefined>> {
  return readStreamList(readPage).then((all) => ownOf(deployment, all));
}

function ownOf<Info extends { readonly config: StreamSettings }>(
  deployment: Deployment,
  all: ReadonlyMap<string, Info | undefined>,
): ReadonlyMap<string, Info | undefined> {
  return new Map([...all].filter(([name, info]) => belongsTo(deployment, name, info?.config)));
}

function belongsTo({ stream, bucket }: Deployment, name: string, config: StreamSettings | undefined): boolean {
  const owner = config && ownerOf(config);
  if (owner !== undefined) return owner.stream === stream && owner.bucket === bucket;
  // A stored stream may name no owner, and that of a stream that does not answer cannot be read.
  const hasFixedName = [stream, `KV_${bucket}`, serviceBusStream(stream)].includes(name);
  return hasFixedName || (config === undefined && name.startsWith(`${stream}_`));
}
