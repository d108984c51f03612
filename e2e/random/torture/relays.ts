// Under the RabbitMQ profile some bindings lead through an exchange of the queue's own, as in MassTransit. The history
// records them as bindings of the queue, so every law applies: a lost, stray or second copy breaks one.

import type { Operation } from "../../harness/laws/history.ts";
import type { Answer, Peer } from "./actors/peer.ts";
import { CHURNED_QUEUES, QUEUES, type World } from "./world.ts";

type Binding = Pick<Operation, "queue" | "exchange" | "key">;

const RELAYED_KEYS: readonly string[] = ["b", "k", "a.#", "#.b", "order.*.ok"];
/** The bindings of a relay would outlive a deleted queue. */
export const RELAYED_QUEUES: readonly string[] = QUEUES.filter((queue) => !CHURNED_QUEUES.includes(queue));

export const relayOf = (queue: string): string => `relay-${queue}`;

export function isRelayed({ setup }: World, { queue, key }: Binding): boolean {
  return setup.profile === "rabbitmq" && RELAYED_QUEUES.includes(queue) && RELAYED_KEYS.includes(key);
}

export async function changeRelayed(
  peer: Peer,
  kind: "bind" | "unbind",
  { queue, exchange, key }: Binding,
): Promise<Answer> {
  const relay = relayOf(queue);
  if (kind === "bind") {
    // A headers binding without arguments matches every message.
    const type = queue.endsWith("0") ? "fanout" : "headers";
    const declared = await peer.ask(1, "exchange.declare", { exchange: relay, type, durable: true });
    const bound = declared.kind === "ok" ? await peer.ask(1, "queue.bind", { queue, exchange: relay }) : declared;
    if (bound.kind !== "ok") return bound;
  }
  return await peer.ask(1, `exchange.${kind}`, { source: exchange, destination: relay, routingKey: key });
}
