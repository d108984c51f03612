import { atMost } from "@amqp/jetstream/util";
import type { Queue, Topology } from "@amqp/topology";
import { type ConsumerState, type JetStream, JetStreamUnavailable } from "../ports/jetstream.ts";
import { shownName } from "../ports/shown-name.ts";
import { isVolatile } from "../ports/specs.ts";

const USUAL_ANSWER_MS = 100;

/** The only filter of a consumer while a purge moves it to the stream's end. No exchange has this name. */
export function parkedFilter(root: string): string {
  return `${root}.$parked`;
}

/** The queue exists, and the topology leader has not restored its consumer yet. */
export class ConsumerMissing extends JetStreamUnavailable {}

/** Undefined if there is none, or if nobody serves a single copy: NATS does not answer for one whose server is gone. */
export async function findConsumer(
  jetstream: JetStream,
  { name, server }: Pick<Queue, "name" | "server">,
): Promise<ConsumerState | undefined> {
  const reading = jetstream.consumerState(name);
  if (server === undefined) return await reading;
  let isAnswered = false;
  const answered = reading.finally(() => {
    isAnswered = true;
  });
  await atMost(USUAL_ANSWER_MS, answered);
  const isLost = !isAnswered && (await jetstream.isUnserved(name));
  return isLost && !isAnswered ? undefined : await reading;
}

/**
 * Undefined if the queue is deleted. `repair` has the leader rebuild a consumer that NATS had in memory.
 * @throws ConsumerMissing
 */
export async function readConsumerState(
  context: { readonly jetstream: JetStream; readonly topology: Topology },
  name: string,
  repair?: (queue: string) => Promise<unknown>,
): Promise<ConsumerState | undefined> {
  const { jetstream, topology } = context;
  const before = topology.queue(name);
  const state = await findConsumer(jetstream, before ?? { name });
  // A pull would skip messages. The leader restores the filters, or rebuilds the consumer.
  const isParked = state?.filters[0] === parkedFilter(topology.root);
  if ((state !== undefined && !isParked) || before?.state !== "ready") return state;
  if (repair !== undefined && isVolatile(before)) {
    await repair(name);
    return await readConsumerState(context, name);
  }
  await topology.sync();
  const after = topology.queue(name);
  if (after?.state !== "ready" || after.id !== before.id) return undefined;
  throw new ConsumerMissing(`queue '${shownName(name)}' cannot be read: its consumer is missing in JetStream`);
}
