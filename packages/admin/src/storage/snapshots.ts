/** The requests of backup and restore that know a deployment's streams. */
import { deploymentStreams } from "@amqp/core/nats";
import type { Deployment, StreamInfo } from "@amqp/jetstream/internal";
import { isFromStreamLeader, Snapshots } from "@amqp/jetstream/internal";

/** Snapshots have a new format since this version of nats-server. Earlier versions cannot restore it. */
export const ARCHIVE_VERSION = "2.15.0";

export class SnapshotApi extends Snapshots {
  /** A deployment's streams by name. Rejects if one has no leader. */
  async describeStreams(deployment: Deployment): Promise<ReadonlyMap<string, StreamInfo>> {
    const described = new Map<string, StreamInfo>();
    for (const [name, info] of await deploymentStreams(this.requests, deployment)) {
      if (info === undefined || !isFromStreamLeader(info)) throw new Error(`the stream ${name} has no leader`);
      described.set(name, info);
    }
    return described;
  }

  /** The names of a deployment's streams: the message stream, the bucket, and then the others. */
  async streamsOf(deployment: Deployment): Promise<readonly string[]> {
    const streams = await deploymentStreams(this.requests, deployment);
    const first = [deployment.stream, `KV_${deployment.bucket}`].filter((name) => streams.has(name));
    return [...new Set([...first, ...streams.keys()])];
  }

  /** The entries of a bucket after a revision whose keys match a filter. Deleted and expired keys have no value. */
  async *entries(bucket: string, filter: string, after: number): AsyncIterable<{ readonly value: Uint8Array }> {
    let seq = after + 1;
    for (;;) {
      const found = await this.stream(`KV_${bucket}`).get({ seq, next_by_subj: `$KV.${bucket}.${filter}` });
      if (found === undefined) return;
      yield { value: found.payload };
      seq = found.sequence + 1;
    }
  }
}
