/**
 * Decides which bucket may adopt a message stream without a recorded owner: one of an earlier release, or one made by hand.
 *
 * The stream belongs to the bucket that records its queues, by name and id. If no bucket does, it belongs to the one that a
 * gateway wrote last. All gateways reach the same answer; where there is no evidence at all, a lock decides.
 */
import { type Deployment, FLEET_KEY, foreignOwner, type StreamApi, StreamRefused } from "@amqp/topology";
import { isJetStreamFailure } from "../../core/ports/jetstream.ts";
import { Code } from "../api/api.ts";
import { findMessage, streamNames } from "../api/streams.ts";

/** No queue has `$` in its consumer's name. */
const LOCK_CONSUMER = "$adoption";
/** How long the lock outlives a gateway that crashed while it held it. */
const LOCK_EXPIRY_NS: number = 120 * 1_000_000_000;

interface BucketInfo {
  readonly total?: number;
  readonly state: { readonly last_ts: string; readonly subjects?: Readonly<Record<string, number>> };
}

interface ConsumerInfo {
  readonly config: { readonly metadata?: Readonly<Record<string, string>> };
}

/** The refusal if the stream belongs to another bucket. Changes nothing. */
export async function adoptionRefusal(api: StreamApi, { stream, bucket }: Deployment): Promise<string | undefined> {
  const refusal = (other: string, evidence: string): string =>
    foreignOwner(`stream ${stream}, judging by ${evidence},`, { stream, bucket: other }) +
    " (docs/operators/deployment.md tells how to record another owner)";
  let latest = { bucket, time: await lastUse(api, bucket) };
  for (const other of await bucketNames(api)) {
    if (other === bucket) continue;
    for await (const { key, consumer, id } of queuesOnStream(api, stream, other)) {
      // A copy of this bucket has the same ids.
      if ((await recordId(api, bucket, key)) !== id) return refusal(other, `its queue ${consumer}`);
    }
    const time = await lastUse(api, other);
    if (time > latest.time) latest = { bucket: other, time };
  }
  if (latest.bucket === bucket) return undefined;
  const hasQueue = (await queuesOnStream(api, stream, bucket).next()).done !== true;
  return hasQueue ? undefined : refusal(latest.bucket, "the bucket that a gateway used last");
}

/**
 * Runs `adopt`, which must read the owner again, while no gateway with another bucket does. Stream updates have no
 * compare-and-set, but creating a consumer fails if one of that name has another configuration.
 */
export async function withAdoptionLock(
  api: StreamApi,
  { stream, bucket, root }: Deployment & { readonly root: string },
  adopt: () => Promise<unknown>,
): Promise<void> {
  const config = {
    name: LOCK_CONSUMER,
    description: bucket,
    filter_subject: `${root}.${LOCK_CONSUMER}`,
    deliver_policy: "new",
    ack_policy: "explicit",
    inactive_threshold: LOCK_EXPIRY_NS,
  };
  try {
    await api(`CONSUMER.CREATE.${stream}.${LOCK_CONSUMER}`, { stream_name: stream, config, action: "create" });
  } catch (error) {
    if (!isJetStreamFailure(error) || error.timeout) throw error;
    if (error.code === Code.consumerExists) {
      throw new StreamRefused(
        `stream ${stream} is being adopted by a gateway with another AMQP_BUCKET: use the same bucket, or another NATS account`,
      );
    }
    // A stream without room for a consumer must still open, so that its queues can be consumed. They are the evidence then.
  }
  await adopt();
  // If this fails, the lock expires.
  await api(`CONSUMER.DELETE.${stream}.${LOCK_CONSUMER}`).catch(() => undefined);
}

async function bucketNames(api: StreamApi): Promise<readonly string[]> {
  const names = await streamNames(api, `$KV.*.${FLEET_KEY}`);
  return names.filter((name) => name.startsWith("KV_")).map((name) => name.slice("KV_".length));
}

/** When a gateway last wrote to the bucket, in milliseconds since the epoch; 0 if none ever did. */
async function lastUse(api: StreamApi, bucket: string): Promise<number> {
  if (typeof (await readRecord(api, bucket, FLEET_KEY))?.clean !== "boolean") return 0;
  return Date.parse((await api<BucketInfo>(`STREAM.INFO.KV_${bucket}`)).state.last_ts);
}

/** The queues of all namespaces of a bucket whose consumers are on the stream. */
async function* queuesOnStream(
  api: StreamApi,
  stream: string,
  bucket: string,
): AsyncGenerator<{ readonly key: string; readonly consumer: string; readonly id: number }> {
  for (const filter of ["q.*", "o.*.q.*"]) {
    for (const key of await keysOf(api, bucket, filter)) {
      const id = await recordId(api, bucket, key);
      const consumer = key.replace(/^o\.([^.]+)\.q\./, "$1@").replace(/^q\./, "");
      if (id === undefined || !/^[\w=@-]{1,255}$/.test(consumer)) continue;
      const info = await ifPresent(api<ConsumerInfo>(`CONSUMER.INFO.${stream}.${consumer}`));
      if (info?.config.metadata?.["amqp-queue-id"] === String(id)) yield { key, consumer, id };
    }
  }
}

async function keysOf(api: StreamApi, bucket: string, filter: string): Promise<readonly string[]> {
  const prefix = `$KV.${bucket}.`;
  const keys: string[] = [];
  for (;;) {
    const request = { subjects_filter: prefix + filter, offset: keys.length };
    const page = await ifPresent(api<BucketInfo>(`STREAM.INFO.KV_${bucket}`, request));
    for (const subject of Object.keys(page?.state.subjects ?? {})) keys.push(subject.slice(prefix.length));
    if (keys.length === request.offset || keys.length >= (page?.total ?? 0)) return keys;
  }
}

async function recordId(api: StreamApi, bucket: string, key: string): Promise<number | undefined> {
  return (await readRecord(api, bucket, key))?.id;
}

/** A record without an id has its revision as one. */
async function readRecord(
  api: StreamApi,
  bucket: string,
  key: string,
): Promise<{ readonly id: number; readonly clean?: unknown } | undefined> {
  const found = await ifPresent(findMessage(api, `KV_${bucket}`, { last_by_subj: `$KV.${bucket}.${key}` }));
  if (found === undefined || found.payload.length === 0) return undefined;
  try {
    return { id: found.sequence, ...(JSON.parse(found.payload.toString()) as object) };
  } catch {
    return undefined; // another application's value
  }
}

async function ifPresent<T>(reading: Promise<T>): Promise<T | undefined> {
  const absent: readonly number[] = [Code.streamNotFound, Code.consumerNotFound];
  try {
    return await reading;
  } catch (error) {
    if (isJetStreamFailure(error) && absent.includes(error.code)) return undefined;
    throw error;
  }
}
