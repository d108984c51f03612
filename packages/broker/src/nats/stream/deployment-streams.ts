/** Decides which streams of a NATS account belong to a deployment, for backups, checks and storage reports. */
import { type Deployment, ownerOf, type StreamSettings } from "@amqp/topology";
import { readAllPages } from "../api/paging.ts";
import { serviceBusStream } from "../provision/specs.ts";

/** A page of JetStream's `STREAM.LIST`. */
export interface StreamList<Info> {
  readonly total: number;
  readonly streams: readonly Info[] | null;
  /** Streams whose servers did not answer. */
  readonly missing?: readonly string[];
}

/**
 * The streams of a deployment by name. The value is undefined for a stream that does not answer.
 * `readPage` requests `STREAM.LIST`.
 */
export async function listDeploymentStreams<Info extends { readonly config: { readonly name: string } }>(
  { stream, bucket }: { readonly stream: string; readonly bucket: string },
  readPage: (offset: number) => Promise<StreamList<Info>>,
): Promise<ReadonlyMap<string, Info | undefined>> {
  const all = await readAllPages<Info | undefined>(async (offset) => {
    const { streams, missing = [], total } = await readPage(offset);
    const known = (streams ?? []).map((info) => [info.config.name, info] as const);
    return { entries: [...known, ...missing.map((name) => [name, undefined] as const)], total };
  });
  return new Map([...all].filter(([name, info]) => belongsTo({ stream, bucket }, name, info?.config)));
}

function belongsTo({ stream, bucket }: Deployment, name: string, config: StreamSettings | undefined): boolean {
  const owner = config && ownerOf(config);
  if (owner !== undefined) return owner.stream === stream && owner.bucket === bucket;
  // Earlier releases recorded no owner, and that of a stream that does not answer cannot be read.
  const hasFixedName = [stream, `KV_${bucket}`, serviceBusStream(stream)].includes(name);
  return hasFixedName || (config === undefined && name.startsWith(`${stream}_`));
}
