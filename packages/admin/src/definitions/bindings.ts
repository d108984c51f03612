/** Bindings to queues and to exchanges, by the field names of RabbitMQ's HTTP API. */
import type { Management } from "@amqp/protocols";
import type { BindingDefinition } from "./format.ts";

/**
 * All bindings except those of the default exchange, or only those of one queue. With `exchange`, the bindings of other
 * exchanges may be missing.
 */
export function listedBindings(
  management: Management,
  queue?: string,
  exchange?: string,
): readonly Omit<BindingDefinition, "vhost">[] {
  const toQueues = management
    .bindings(queue, exchange)
    .map((each) => ({ ...each, source: each.exchange, destination: each.queue }));
  return [...toQueues, ...(queue === undefined ? management.exchangeBindings() : [])].map((binding) => ({
    source: binding.source,
    destination: binding.destination,
    destination_type: "queue" in binding ? "queue" : "exchange",
    routing_key: binding.key,
    arguments: binding.arguments,
  }));
}
