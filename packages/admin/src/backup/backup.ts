/**
 * Writes a backup of a deployment. While no gateway runs it takes JetStream's snapshots, which are compressed and have
 * every acknowledgement. Those are consistent only if nothing changes, so a running deployment is copied by `live.ts`.
 */
import { mkdir, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Profile } from "@amqp/broker";
import { PROFILE_NAMES } from "@amqp/core";
import { LONGEST_LEASE_TTL_MS } from "@amqp/core/ports";
import { BootError } from "@amqp/util";
import { type ArchivedStream, type Manifest, writeManifest, writeSnapshot } from "./archive.ts";
import { type Job, mustExist, POLL_INTERVAL_MS, tracked } from "./job.ts";
import { archiveRunning } from "./live.ts";
import { patiently } from "./stream-copy.ts";

/** Every gateway has a lease in the default virtual host. */
const LEASE_KEYS: readonly string[] = ["r.*"];
const USER_KEYS: readonly string[] = ["u.*"];

/**
 * Creates the job's folder, and removes it again after a failure. `profile` is the one that the settings or the data
 * folder name.
 */
export async function backUp(job: Job, profile?: Profile): Promise<Manifest> {
  const { api, folder, stream, bucket } = job;
  const [names, topology] = [await api.streamsOf(job), await api.stream(`KV_${bucket}`).find()];
  if (topology === undefined || !names.includes(stream) || !names.includes(`KV_${bucket}`)) {
    const remedy = "use the gateway's NATS login, AMQP_STREAM and AMQP_BUCKET";
    throw new BootError(`there is no deployment with the stream ${stream} and the bucket ${bucket}`, remedy);
  }
  const isStopped = await untilLeasesExpire(job, topology.state.last_seq);
  await mkdir(folder, { mode: 0o700 });
  try {
    const streams = (isStopped ? await archiveStopped(job) : undefined) ?? (await archiveRunning(job));
    const manifest: Manifest = {
      created: new Date().toISOString(),
      natsVersion: api.server.version,
      stream,
      bucket,
      hasUsers: await patiently(job, () => hasValues(job, USER_KEYS, 0)),
      profile: (await patiently(job, () => runningProfile(job))) ?? profile,
      streams,
    };
    await writeFile(join(folder, ".gitignore"), "# A backup contains messages and password hashes.\n*\n");
    await writeManifest(folder, manifest);
    return manifest;
  } catch (error) {
    await rm(folder, { recursive: true, force: true });
    throw error;
  }
}

/** Resolves to undefined, with the folder empty again, if a gateway started meanwhile. */
async function archiveStopped(job: Job): Promise<readonly ArchivedStream[] | undefined> {
  const { api, folder, bucket } = job;
  const revision = (await api.stream(`KV_${bucket}`).find())?.state.last_seq ?? 0;
  const streams: ArchivedStream[] = [];
  // The streams are listed again, because a gateway may have created one before it stopped.
  for (const name of await api.streamsOf(job)) streams.push(await archiveStream(job, name));
  // A gateway that has stopped again has left the marker of its deleted lease.
  for (const filter of LEASE_KEYS) {
    for await (const _ of api.entries(bucket, filter, revision)) {
      for (const file of await readdir(folder)) await rm(join(folder, file));
      return undefined;
    }
  }
  return streams;
}

async function archiveStream(job: Job, name: string): Promise<ArchivedStream> {
  // The bucket's consumers are watches. One that expires during the snapshot would make it fail on a cluster.
  const withConsumers = name !== `KV_${job.bucket}`;
  const consumers = mustExist(withConsumers ? await job.api.consumers(name) : []);
  const { config, state, chunks } = await job.api.snapshot(name, withConsumers);
  return { config, state, consumers, sha256: await writeSnapshot(job.folder, name, tracked(job, name, chunks)) };
}

/** The lease of a killed gateway expires. Resolves to false if a gateway runs, and renews its lease. */
async function untilLeasesExpire(job: Job, revision: number): Promise<boolean> {
  const deadline = performance.now() + LONGEST_LEASE_TTL_MS;
  while (await hasValues(job, LEASE_KEYS, 0)) {
    if (performance.now() > deadline || (await hasValues(job, LEASE_KEYS, revision))) return false;
    await sleep(POLL_INTERVAL_MS, undefined, { signal: job.signal });
  }
  return true;
}

/** A gateway's lease says whether it has the RabbitMQ profile. */
async function runningProfile({ api, bucket }: Job): Promise<Profile | undefined> {
  for (const filter of LEASE_KEYS)
    for await (const { value } of api.entries(bucket, filter, 0))
      if (Buffer.from(value).includes(PROFILE_NAMES)) return "rabbitmq";
  return undefined;
}

async function hasValues({ api, bucket }: Job, filters: readonly string[], afterRevision: number): Promise<boolean> {
  for (const filter of filters) {
    for await (const { value } of api.entries(bucket, filter, afterRevision)) if (value.length > 0) return true;
  }
  return false;
}
