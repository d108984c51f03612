/**
 * Decides which bucket may adopt a message stream without a recorded owner: one of a format that records none, or
 * one made by hand.
 *
 * The stream belongs to the bucket that records its queues, by name and id. If no bucket does, it belongs to the one
 * that a gateway wrote last. All gateways reach the same answer; where there is no evidence at all, a lock decides.
 */
import {
  Code,
  type Deployment,
  foreignOwner,
  type Requests,
  StreamRefused,
  StreamRequests,
  streamNames,
  unless,
} from "@amqp/jetstream";
import { isLiteralSubject } from "@amqp/jetstream/util";
import { FLEET_KEY } from "@amqp/topology";
import { isJetStreamFailure } from "../../ports/jetstream.ts";

/** No queue has `$` in its consumer's name. */
const LOCK_CONSUMER = "$adoption";
/** How long the lock outlives a gateway that crashed while it held it. */
const LOCK_EXPIRY_NS: number = 120 * 1_000_000_000;

/** The refusal if the stream belongs to another bucket. Changes nothing. */
export async function adoptionRefusal(api: Requests, { stream, bucket }: Deployment): Promise<string | undefined> {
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
  api: Requests,
  { stream, bucket, root }: Deployment & { readonly root: string },
  adopt: () => Promise<unknown>,
): Promise<void> {
  const { consumers } = new StreamRequests(api, stream);
  const config = {
    name: LOCK_CONSUMER,
    description: bucket,
    filter_subject: `${root}.${LOCK_CONSUMER}`,
    deliver_policy: "new",
    ack_policy: "explicit",
    inactive_threshold: LOCK_EXPIRY_NS,
  };
  try {
    await consumers.put(config, "create");
  } catch (error) {
    if (!isJetStreamFailure(error) || error.timeout) throw error;
    if (error.code === Code.consumerExists) {
      throw new StreamRefused(
        `stream ${stream} is being adopted by a gateway with another AMQP_BUCKET: use the same bucket, or another NATS account`,
      );
    }
    // A stream without room for a consumer must still open, so that its queues can be consumed. They are the evidence
    // then.
  }
  await adopt();
  // If this fails, the lock expires.
  await consumers.delete(LOCK_CONSUMER).catch(() => undefined);
}

async function bucketNames(api: Requests): Promise<readonly string[]> {
  const names = await streamNames(api, `$KV.*.${FLEET_KEY}`);
  return names.filter((name) => name.startsWith("KV_")).map((name) => name.slice("KV_".length));
}

/** When a gateway last wrote to the bucket, in milliseconds since the epoch; 0 if none ever did. */
async function lastUse(api: Requests, bucket: string): Promise<number> {
  if (typeof (await readRecord(api, bucket, FLEET_KEY))?.clean !== "boolean") return 0;
  return Date.parse((await new StreamRequests(api, `KV_${bucket}`).info()).state.last_ts);
}

/** The queues of all tenants of a bucket whose consumers are on the stream. */
async function* queuesOnStream(
  api: Requests,
  stream: string,
  bucket: string,
): AsyncGenerator<{ readonly key: string; readonly consumer: string; readonly id: number }> {
  for (const filter of ["q.*", "o.*.q.*"]) {
    for (const key of await keysOf(api, bucket, filter)) {
      const id = await recordId(api, bucket, key);
      const consumer = key.replace(/^o\.([^.]+)\.q\./, "$1@").replace(/^q\./, "");
      if (id === undefined || !/^[\w=@-]{1,255}$/.test(consumer)) continue;
      const info = await unless(new StreamRequests(api, stream).consumers.info(consumer), Code.streamNotFound);
      if (info?.config.metadata?.["amqp-queue-id"] === String(id)) yield { key, consumer, id };
    }
  }
}

async function keysOf(api: Requests, bucket: string, filter: string): Promise<readonly string[]> {
  const prefix = `$KV.${bucket}.`;
  const subjects = await unless(new StreamRequests(api, `KV_${bucket}`).subjects(prefix + filter), Code.streamNotFound);
  return [...(subjects?.keys() ?? [])].filter(isLiteralSubject).map((subject) => subject.slice(prefix.length));
}

async function recordId(api: Requests, bucket: string, key: string): Promise<number | undefined> {
  return (await readRecord(api, bucket, key))?.id;
}

/** A record without an id has its revision as one. */
async function readRecord(
  api: Requests,
  bucket: string,
  key: string,
): Promise<{ readonly id: number; readonly clean?: unknown } | undefined> {
  const reading = new StreamRequests(api, `KV_${bucket}`).get({ last_by_subj: `$KV.${bucket}.${key}` });
  const found = await unless(reading, Code.streamNotFound);
  if (found === undefined || found.payload.length === 0) return undefined;
  try {
    return { id: found.sequence, ...(JSON.parse(Buffer.from(found.payload).toString()) as object) };
  } catch {
    return undefined; // another application's value
  }
}
