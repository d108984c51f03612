/**
 * Counts the queues that have no consumer. Their owners know, and a queue that may have messages gets an owner for
 * that.
 */
import type { Queue } from "@amqp/topology";
import { FilterIndex } from "@amqp/translator";
import { emptyUpTo, toReaderState } from "../gateways/reader-states.ts";
import type { ConsumerState } from "../ports/jetstream.ts";
import { usesReader } from "../ports/records/queue-storage.ts";
import { readConsumerState } from "../storage/consumer-state.ts";
import { HeaderScan } from "../storage/header-scan.ts";
import type { MonitoringContext } from "./context.ts";

/** Returns the states of the queues that can be read without a request for each. */
export async function knownReaderStates(
  context: MonitoringContext,
  queues: readonly Queue[],
): Promise<ConsumerState[]> {
  const { jetstream, topology: namespace, readerStates } = context;
  const all = queues.filter(usesReader).map((queue) => ({ queue, namespace }));
  if (all.length === 0) return [];
  const stream = await jetstream.streamState();
  const positions = await readerStates.ask(all, stream.lastSequence);
  const unowned = all.flatMap(({ queue }, index) => (positions[index] === undefined ? queue : []));
  const isListed = unowned.length > 0 && stream.messages > 0 && !HeaderScan.reads(stream);
  const used = isListed ? await withStoredSubjects(context, unowned) : new Set(stream.messages > 0 ? unowned : []);
  return all.flatMap((recorded, index) => {
    const position = positions[index];
    if (position === undefined ? used.has(recorded.queue) : !position.isCounted) return [];
    return toReaderState(recorded, position ?? emptyUpTo(stream.lastSequence));
  });
}

/**
 * The state of any queue or priority level; undefined if it is deleted. Waits for an election, a rebuild or a count, or
 * rejects.
 */
export async function readLevelState(context: MonitoringContext, name: string): Promise<ConsumerState | undefined> {
  const { topology, localQueues, repair } = context;
  const queue = topology.queue(name);
  const isSame = (): boolean => {
    const present = topology.queue(name);
    return present?.id === queue?.id && present?.state === queue?.state && usesReader(present) === usesReader(queue);
  };
  try {
    if (queue === undefined || !usesReader(queue)) return await readConsumerState(context, name, repair);
    const position = await localQueues.counted(name);
    return position && toReaderState({ queue, namespace: topology }, position);
  } catch (error) {
    if (isSame()) throw error;
    return await readLevelState(context, name);
  }
}

async function withStoredSubjects(
  { jetstream, topology }: MonitoringContext,
  queues: readonly Queue[],
): Promise<ReadonlySet<Queue>> {
  const subjects = new Set(await jetstream.subjectsOn(`${topology.root}.>`));
  const found = new Set<Queue>();
  const index = new FilterIndex<Queue>();
  for (const queue of queues)
    for (const filter of topology.filters(queue.name))
      if (/[*>]/.test(filter)) index.add(filter, queue);
      else if (subjects.has(filter)) found.add(queue);
  for (const subject of subjects) index.collect(subject, found);
  return found;
}
