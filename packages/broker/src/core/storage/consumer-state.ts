/** The state of a queue's consumer, for answers to clients: a missing consumer does not mean that the queue is empty. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Topology } from "@amqp/topology";
import { type ConsumerState, ELECTION_TIMEOUT_MS, type JetStream, JetStreamUnavailable } from "../ports/jetstream.ts";
import { shownName } from "../ports/shown-name.ts";

const RETRY_DELAY_MS = 20;

/** The queue exists, and the topology leader has not restored its consumer yet. */
export class ConsumerMissing extends JetStreamUnavailable {}

/** Undefined if the queue is deleted, or ends with its only copy. @throws ConsumerMissing */
export async function readConsumerState(
  { jetstream, topology }: { readonly jetstream: JetStream; readonly topology: Topology },
  name: string,
): Promise<ConsumerState | undefined> {
  const before = topology.queue(name);
  const state = await jetstream.consumerState(name);
  if (state !== undefined || before?.state !== "ready" || before.server !== undefined) return state;
  await topology.sync();
  const after = topology.queue(name);
  if (after?.state !== "ready" || after.id !== before.id) return undefined;
  // A purge is replacing the consumer.
  if (Math.abs(Date.now() - (after.purged?.at ?? 0)) < ELECTION_TIMEOUT_MS)
    return await sleep(RETRY_DELAY_MS).then(() => readConsumerState({ jetstream, topology }, name));
  throw new ConsumerMissing(`queue '${shownName(name)}' cannot be read: its consumer is missing in JetStream`);
}
