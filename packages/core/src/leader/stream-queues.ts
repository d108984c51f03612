/**
 * The streams of stream queues. A stream is created before its queue's record and deleted before it, so a crash leaves
 * either an empty stream without a record, or a record that is `deleting`.
 */

import { natsNow } from "@amqp/jetstream/util";
import type { Queue } from "@amqp/topology";
import { ELECTION_TIMEOUT_MS, isRejection, StreamRefused } from "../ports/jetstream.ts";
import { shownName } from "../ports/records/shown-name.ts";
import type { LeaderContext } from "./context.ts";

export async function createStream(
  { jetstream, topology, election }: LeaderContext,
  queue: Pick<Queue, "name" | "id" | "policy">,
): Promise<void> {
  // The consumer of an earlier queue of that name would hold back the trim.
  const former = await jetstream.consumerState(queue.name, /* isInMemory */ true);
  if (former !== undefined && former.queueId > 0 && (await topology.wasDeleted(queue.name)))
    await jetstream.deleteConsumer(queue.name, election.leaseCheck);
  await jetstream.sideStreams.ofQueue(topology.root, queue).provision(election.leaseCheck);
}

/** Applies the queue's retention to its stream. The caller holds the queue's mutex. */
export async function provisionStream({ streamQueues, election, log }: LeaderContext, queue: Queue): Promise<void> {
  try {
    if (await streamQueues.streamOf(queue).provision(election.leaseCheck))
      log.error({ queue: shownName(queue) }, "the stream of a stream queue was missing, and was created empty");
  } catch (err) {
    // The failure must not keep a policy from reaching the other queues.
    if (!(err instanceof StreamRefused || isRejection(err))) throw err;
    log.error({ err, queue: shownName(queue) }, "the retention of a stream queue was not applied");
  }
}

/** Deletes the streams of interrupted declarations. One that was ever used is kept: its record may have been lost. */
export async function deleteOrphanStreams(
  { jetstream, topology, election, log }: LeaderContext,
  declaring: ReadonlySet<number>,
): Promise<void> {
  const { sideStreams } = jetstream;
  const ids = await sideStreams.queueIds(topology.root);
  if (ids.length === 0) return;
  await topology.sync();
  const recorded = new Set([...topology.queues()].map(({ id }) => id));
  const isRecordedNow = (id: number): boolean => [...topology.queues()].some((queue) => queue.id === id);
  for (const id of ids) {
    // An id is the time of the declaration in microseconds.
    if (recorded.has(id) || natsNow() - id / 1_000 < ELECTION_TIMEOUT_MS) continue;
    if (await sideStreams.wasUsed(topology.root, id))
      log.warn({ queueId: id }, "a stream queue has no record; its stream is kept until the bucket is restored");
    else if (!declaring.has(id) && !isRecordedNow(id)) await sideStreams.delete(topology.root, id, election.leaseCheck);
  }
}
