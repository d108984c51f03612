import type { Queue, ServerRun, Topology } from "@amqp/topology";
import { atMost } from "@amqp/util";
import { type ConsumerState, type JetStream, JetStreamUnavailable } from "../ports/jetstream.ts";
import { isUnreplicated, storageOf } from "../ports/records/queue-storage.ts";
import { shownName } from "../ports/records/shown-name.ts";

const USUAL_ANSWER_MS = 100;

interface ConsumerContext {
  readonly jetstream: JetStream;
  readonly topology: Topology;
}

/** The topology leader's knowledge of a cluster's servers. */
export interface ServerWatch {
  hasEnded(server: ServerRun): boolean;
  explainsSilence(waitedMs: number): boolean;
}

/** The only filter of a consumer while a purge moves it to the stream's end. No exchange has this name. */
export function parkedFilter(root: string): string {
  return `${root}.$parked`;
}

/** The queue exists, and the topology leader has not restored its consumer yet. */
export class ConsumerMissing extends JetStreamUnavailable {}

/**
 * Whether a consumer in memory on a cluster is offline, or not on the server in its queue's record. One that NATS has
 * moved counts as lost: nobody watches its new server, and before 2.15 nats-server moves it without its unacknowledged
 * messages.
 */
export function isLostFromMemory(queue: Queue, { server, isLeaderless }: ConsumerState): boolean {
  const recorded = storageOf(queue).server;
  if (recorded === undefined) return false;
  return isLeaderless === true || (server !== undefined && server !== recorded.name);
}

/**
 * Reads the state of a queue's consumer.
 * Undefined if there is none, or if it is a consumer in memory that is lost. NATS does not answer for one whose server
 * is gone, so a caller that holds the queue's mutex, and thereby delays the rebuild, has to pass `servers`.
 */
export async function findConsumer(
  context: ConsumerContext,
  name: string,
  servers?: ServerWatch,
): Promise<ConsumerState | undefined> {
  const { jetstream, topology } = context;
  const queue = topology.queue(name);
  const server = storageOf(queue)?.server;
  if (queue === undefined || server === undefined) return await jetstream.consumerState(name);
  if (servers?.hasEnded(server) === true) return undefined;
  let isAnswered = false;
  let isUnserved = false;
  const reading = jetstream.consumerState(name).finally(() => {
    isAnswered = true;
  });
  await atMost(USUAL_ANSWER_MS, reading);
  if (!isAnswered) {
    const probing = jetstream.isUnserved(name).then((answer) => {
      isUnserved = answer;
    });
    await atMost(USUAL_ANSWER_MS, probing);
  }
  const since = performance.now();
  for (;;) {
    // If the record names another server now, the leader has rebuilt the consumer during the wait.
    if (storageOf(topology.queue(name))?.server?.id !== server.id) return await findConsumer(context, name, servers);
    if (isAnswered) break;
    if (isUnserved || servers?.hasEnded(server) === true) return undefined;
    if (servers?.explainsSilence(performance.now() - since) === true) return undefined;
    await atMost(USUAL_ANSWER_MS, reading);
  }
  const state = await reading;
  return state !== undefined && isLostFromMemory(queue, state) ? undefined : state;
}

/**
 * Reads the state of a consumer that must exist.
 * Undefined if the queue is deleted. `repair` has the leader rebuild a consumer that NATS had in memory.
 * @throws ConsumerMissing
 */
export async function readConsumerState(
  context: ConsumerContext,
  name: string,
  repair?: (queue: string) => Promise<unknown>,
): Promise<ConsumerState | undefined> {
  const { topology } = context;
  const before = topology.queue(name);
  const state = await findConsumer(context, name);
  // A pull would skip messages. The leader restores the filters, or rebuilds the consumer.
  const isParked = state?.filters[0] === parkedFilter(topology.root);
  if ((state !== undefined && !isParked) || before?.state !== "ready") return state;
  if (repair !== undefined && isUnreplicated(before)) {
    await repair(name);
    return await readConsumerState(context, name);
  }
  await topology.sync();
  const after = topology.queue(name);
  if (after?.state !== "ready" || after.id !== before.id) return undefined;
  throw new ConsumerMissing(`queue '${shownName(name)}' cannot be read: its consumer is missing in JetStream`);
}
