import type { Topology } from "@amqp/topology";
import { type ConsumerState, type JetStream, JetStreamUnavailable } from "../ports/jetstream.ts";
import { shownName } from "../ports/shown-name.ts";

/** The only filter of a consumer while a purge moves it to the stream's end. No exchange has this name. */
export function parkedFilter(root: string): string {
  return `${root}.$parked`;
}

/** The queue exists, and the topology leader has not restored its consumer yet. */
export class ConsumerMissing extends JetStreamUnavailable {}

/** Undefined if the queue is deleted. @throws ConsumerMissing */
export async function readConsumerState(
  { jetstream, topology }: { readonly jetstream: JetStream; readonly topology: Topology },
  name: string,
): Promise<ConsumerState | undefined> {
  const before = topology.queue(name);
  const state = await jetstream.consumerState(name);
  // A pull would skip messages. The leader restores the filters, or rebuilds the consumer.
  const isParked = state?.filters[0] === parkedFilter(topology.root);
  if ((state !== undefined && !isParked) || before?.state !== "ready") return state;
  await topology.sync();
  const after = topology.queue(name);
  if (after?.state !== "ready" || after.id !== before.id) return undefined;
  throw new ConsumerMissing(`queue '${shownName(name)}' cannot be read: its consumer is missing in JetStream`);
}
