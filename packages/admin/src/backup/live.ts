/**
 * Backs up a deployment whose gateways run. It only reads, so nothing waits for it and nothing is left behind if it is
 * killed.
 *
 * A JetStream snapshot would lose a message that is moved during the transfer: it ends at the sequence at which it
 * began, and skips what has been deleted since. So every stream is followed to its end, in rounds, until one round has
 * missed nothing. See docs/contributors/design/durability.md.
 */

import type { StreamInfo } from "@amqp/jetstream";
import { Code, unless } from "@amqp/jetstream";
import { forEachConcurrently } from "@amqp/util";
import type { ArchivedStream } from "./archive.ts";
import { readConsumers } from "./consumer-states.ts";
import type { Job } from "./job.ts";
import { patiently, StreamCopy } from "./stream-copy.ts";

const MAX_ROUNDS = 100;
/** Each stream may have a batch in transit. */
const STREAM_CONCURRENCY = 4;

export async function archiveRunning(job: Job): Promise<readonly ArchivedStream[]> {
  const copies = new Map<string, StreamCopy>();
  for (let rounds = 1; !(await runRound(job, copies)); rounds++)
    if (rounds === MAX_ROUNDS) throw new Error("the streams change faster than they can be copied; try again");
  const order = [...new Set([job.stream, `KV_${job.bucket}`, ...copies.keys()])];
  const ordered = order.map((name) => copies.get(name) ?? deleted(name));
  for (const copy of ordered) {
    // The consumer of a queue that has been deleted would retain messages for ever.
    const present = new Set(
      await patiently(job, () => unless(job.api.stream(copy.name).consumers.names(), Code.streamNotFound)),
    );
    copy.consumers = copy.consumers?.filter(({ name }) => present.has(name));
  }
  const archived: ArchivedStream[] = [];
  for (const copy of ordered) archived.push(await copy.archive());
  return archived;
}

/** Resolves to whether the copies are now consistent. The order of the reads makes them so. */
async function runRound(job: Job, copies: Map<string, StreamCopy>): Promise<boolean> {
  const { api } = job;
  const list = (): Promise<ReadonlyMap<string, StreamInfo>> => patiently(job, () => api.describeStreams(job));
  const listed = await list();
  for (const [name, copy] of copies) {
    if (listed.get(name)?.created === copy.listed.created) continue;
    copies.delete(name);
    await copy.discard();
  }
  // A stream's consumers are read in its second round, so that few messages are settled afterwards.
  for (const copy of copies.values()) {
    if (copy.consumers !== undefined) continue;
    copy.consumers = await patiently(job, () => readConsumers(job, copy.listed.config));
    copy.checkpointsUpTo = copy.position;
  }
  for (const [name, info] of listed) copies.getOrInsertComputed(name, () => new StreamCopy(job, info)).listed = info;
  const bucket = copies.get(`KV_${job.bucket}`) ?? deleted(`KV_${job.bucket}`);
  const streams = [...copies.values()].filter((copy) => copy !== bucket);
  // Service Bus and delayed messages are deleted as soon as they are settled or moved, so these streams always have
  // gaps.
  const hasGaps = ({ listed: { config } }: StreamCopy): boolean => config.allow_msg_schedules === true;
  await forEachConcurrently(streams.filter(hasGaps), STREAM_CONCURRENCY, (copy) => copy.catchUp());
  await bucket.catchUp();
  const latest = await list();
  let isConsistent =
    latest.size === copies.size &&
    [...copies].every(([name, copy]) => copy.consumers && latest.get(name)?.created === copy.listed.created);
  const grown = streams.filter((copy) => !hasGaps(copy) && latest.get(copy.name)?.state.last_seq !== copy.position);
  await forEachConcurrently(grown, STREAM_CONCURRENCY, async (copy) => {
    if (!(await copy.catchUp())) isConsistent = false;
  });
  return isConsistent;
}

function deleted(stream: string): never {
  throw new Error(`the stream ${stream} was deleted`);
}
