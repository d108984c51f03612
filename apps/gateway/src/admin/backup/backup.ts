/**
 * Writes a backup of a deployment. No gateway may run: JetStream takes one snapshot at a time, while the bucket's records
 * refer to sequences and consumers of the streams.
 */
import { mkdir, rm } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { BootError } from "../../boot-error.ts";
import { type ArchivedStream, type Manifest, writeManifest, writeSnapshot } from "./archive.ts";
import { type Job, POLL_INTERVAL_MS, tracked } from "./job.ts";

/** The keys of leases, in the default virtual host and in the others. */
const LEASE_KEYS: readonly string[] = ["r.*", "o.*.r.*"];
const USER_KEYS: readonly string[] = ["u.*"];
/** Twice the longest lifetime of a lease. */
const LEASE_EXPIRY_TIMEOUT_MS = 30_000;

/** Creates the job's folder, and removes it again after a failure. */
export async function backUp(job: Job): Promise<Manifest> {
  const { api, folder, stream, bucket } = job;
  const [names, topology] = [await api.streamsOf(job), await api.info(`KV_${bucket}`)];
  if (topology === undefined || !names.includes(stream) || !names.includes(`KV_${bucket}`)) {
    const remedy = "use the gateway's NATS login, AMQP_STREAM and AMQP_BUCKET";
    throw new BootError(`there is no deployment with the stream ${stream} and the bucket ${bucket}`, remedy);
  }
  await untilLeasesExpire(job, topology.state.last_seq);
  const revision = (await api.info(`KV_${bucket}`))?.state.last_seq ?? 0;
  await mkdir(folder, { mode: 0o700 });
  try {
    const streams: ArchivedStream[] = [];
    // Listed again: a gateway may have created a stream before it stopped.
    for (const name of await api.streamsOf(job)) streams.push(await archiveStream(job, name));
    // A gateway that has stopped again has left the marker of its deleted lease.
    for (const filter of LEASE_KEYS) {
      for await (const _ of api.entries(bucket, filter, revision))
        throw new BootError("a gateway or command started during the backup", "stop it and back up again");
    }
    const manifest: Manifest = {
      created: new Date().toISOString(),
      natsVersion: api.server.version,
      stream,
      bucket,
      hasUsers: await hasValues(job, USER_KEYS, 0),
      streams,
    };
    await writeManifest(folder, manifest);
    return manifest;
  } catch (error) {
    await rm(folder, { recursive: true, force: true });
    throw error;
  }
}

async function archiveStream(job: Job, name: string): Promise<ArchivedStream> {
  // The bucket's consumers are watches. One that expires meanwhile would fail the snapshot of a cluster.
  const withConsumers = name !== `KV_${job.bucket}`;
  const consumers = (withConsumers ? await job.api.consumers(name) : [])
    .filter(({ config }) => !config.inactive_threshold && !config.mem_storage)
    .map((consumer) => consumer.name);
  const { config, state, chunks } = await job.api.snapshot(name, withConsumers);
  return { config, state, consumers, sha256: await writeSnapshot(job.folder, name, tracked(job, name, chunks)) };
}

/** The lease of a killed gateway expires; that of a running one is renewed. */
async function untilLeasesExpire(job: Job, revision: number): Promise<void> {
  const deadline = performance.now() + LEASE_EXPIRY_TIMEOUT_MS;
  while (await hasValues(job, LEASE_KEYS, 0)) {
    if (performance.now() > deadline || (await hasValues(job, LEASE_KEYS, revision)))
      throw new BootError("a gateway or command is running", "stop all of them, so that the backup is consistent");
    await sleep(POLL_INTERVAL_MS, undefined, { signal: job.signal });
  }
}

async function hasValues({ api, bucket }: Job, filters: readonly string[], afterRevision: number): Promise<boolean> {
  for (const filter of filters) {
    for await (const { hasValue } of api.entries(bucket, filter, afterRevision)) if (hasValue) return true;
  }
  return false;
}
