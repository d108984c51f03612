/**
 * Holds back the copies for quorum queues until a message's delivery time, as RabbitMQ 4.4 does. Each copy waits among
 * the delayed messages, addressed to its queue as a retry is, so a later change of the bindings does not affect it.
 */
import { natsNow } from "@amqp/jetstream/util";
import type { Topology } from "@amqp/topology";
import { toName } from "@amqp/translator";
import type { DelayedAddress } from "./delayed.ts";
import type { Routes } from "./graph.ts";
import type { Message } from "./message.ts";

/** Divides a message's queues into those that get it now, and the addresses of the copies that wait. */
export function holdForQuorumQueues(
  topology: Topology,
  [{ deliveryTime: dueAt = 0, subject }]: Routes,
  { due, hiddenKeys }: Message,
  reached: readonly string[],
): { readonly queues: readonly string[]; readonly held: readonly DelayedAddress[] } {
  if (dueAt <= natsNow()) return { queues: reached, held: [] };
  const origin = due?.origin ?? subject;
  const queues: string[] = [];
  const held: DelayedAddress[] = [];
  for (const name of reached) {
    const queue = topology.queue(name);
    if (queue?.type !== "quorum") queues.push(name);
    else held.push({ dueAt, exchange: "", keys: [toName(name)], origin, hiddenKeys, retry: { queueId: queue.id } });
  }
  return { queues, held };
}
