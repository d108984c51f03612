/** Decides which streams of a NATS account belong to a deployment, for backups, checks and storage reports. */
import { type Deployment, ownerOf, type StreamApi, type StreamSettings } from "@amqp/topology";
import { listStreams, type StreamList } from "../api/streams.ts";
import { serviceBusStream } from "../provision/specs.ts";

/** The streams of a deployment by name. The value is undefined for a stream that does not answer. */
export async function deploymentStreams<Info extends { readonly config: { readonly name: string } }>(
  api: StreamApi,
  { stream, bucket }: { readonly stream: string; readonly bucket: string },
): Promise<ReadonlyMap<string, Info | undefined>> {
  const all = await listStreams<Info>(api);
  return new Map([...all].filter(([name, info]) => belongsTo({ stream, bucket }, name, info?.config)));
}

/** As {@link deploymentStreams}, with a function that requests a page of `STREAM.LIST`. */
export function listDeploymentStreams<Info extends { readonly config: { readonly name: string } }>(
  deployment: { readonly stream: string; readonly bucket: string },
  readPage: (offset: number) => Promise<StreamList<Info>>,
): Promise<ReadonlyMap<string, Info | undefined>> {
  const api = (_verb: string, { offset }: { readonly offset: number }): Promise<StreamList<Info>> => readPage(offset);
  return deploymentStreams(api as StreamApi, deployment);
}

function belongsTo({ stream, bucket }: Deployment, name: string, config: StreamSettings | undefined): boolean {
  const owner = config && ownerOf(config);
  if (owner !== undefined) return owner.stream === stream && owner.bucket === bucket;
  // Earlier releases recorded no owner, and that of a stream that does not answer cannot be read.
  const hasFixedName = [stream, `KV_${bucket}`, serviceBusStream(stream)].includes(name);
  return hasFixedName || (config === undefined && name.startsWith(`${stream}_`));
}
