/**
 * Recognises a bind that repeats one which the leader has completed, so that it needs no request. Frameworks send such
 * binds before their publishes. An unbind or a deletion ends only when every gateway with a lease knows of it, so that
 * gateway's cache is current.
 */
import { openInterval, type Topology } from "@amqp/topology";
import { isForeign } from "../leader/context.ts";
import { type ExchangeBindingSpec, toRoutedPlace } from "../ports/specs.ts";
import type { BindingSpec } from "../ports/virtual-host.ts";

/** The records of some bindings, with `undefined` for each one that is not in force. Any change replaces a record. */
type Records = readonly (object | undefined)[];

export class RepeatedBinds {
  /** Every gateway knows these records. */
  readonly #completed: WeakSet<object> = new WeakSet();

  areCompleted(records: Records): boolean {
    return records.every((record) => record !== undefined && this.#completed.has(record));
  }

  /** The records must have been read before the request: a later one may be of another bind, which is still running. */
  completed(records: Records): void {
    for (const record of records) if (record !== undefined) this.#completed.add(record);
  }
}

export function routedBindingInForce(topology: Topology, spec: BindingSpec | ExchangeBindingSpec): object | undefined {
  const routed = topology.routed.find(toRoutedPlace(spec));
  return routed !== undefined && topology.isActive(routed) ? routed : undefined;
}

/** Undefined also if the connection may not use the queue. */
export function queueBindingInForce(topology: Topology, connection: string, spec: BindingSpec): object | undefined {
  const [queue, exchange] = [topology.queue(spec.queue), topology.exchange(spec.exchange)];
  if (queue?.state !== "ready" || exchange?.state !== "ready" || isForeign(connection, queue)) return undefined;
  const binding = topology.binding(spec.queue, spec.exchange, spec.key, spec.arguments);
  return openInterval(binding, queue, exchange) === undefined ? routedBindingInForce(topology, spec) : binding;
}
