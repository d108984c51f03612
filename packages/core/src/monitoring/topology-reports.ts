/** Reports on exchanges and bindings, from the cache of the topology. */

import { hasOpen, type Queue, type Topology } from "@amqp/topology";
import { toName, toWord } from "@amqp/translator";
import { declaredKind } from "../ports/profile.ts";
import type { ExchangeReport } from "../ports/reporting/reports.ts";
import type { ExchangeBindingSpec } from "../ports/specs.ts";
import type { BindingSpec } from "../ports/virtual-host.ts";

export function listExchanges(topology: Topology, only?: string): readonly ExchangeReport[] {
  const reports: ExchangeReport[] = [];
  const named = only === undefined ? undefined : [topology.exchange(toWord("exchange", only)) ?? []].flat();
  for (const exchange of named ?? new Set([...topology.predeclared(), ...topology.exchanges()])) {
    const { state, name, durable, autoDelete, internal, arguments: args, alternate } = exchange;
    if (state !== "ready") continue;
    reports.push({
      name: toName(name),
      kind: declaredKind(exchange),
      durable,
      autoDelete,
      internal,
      arguments: args,
      alternate: alternate === undefined ? undefined : toName(alternate),
      applied: exchange.applied,
    });
  }
  return reports;
}

export function listBindings(topology: Topology, queue?: string, exchange?: string): readonly BindingSpec[] {
  const specs: BindingSpec[] = [];
  for (const each of boundQueues(topology, queue, exchange)) {
    if (each.state !== "ready") continue;
    for (const binding of topology.bindingsOf(each.name)) {
      if (!hasOpen(binding, each)) continue;
      const { exchange, key, arguments: args } = binding;
      specs.push({ queue: toName(each.name), exchange: toName(exchange), key, arguments: args });
    }
    for (const binding of topology.routed.to("queue", each.name)) {
      const { source, key, arguments: args } = binding;
      if (topology.isActive(binding))
        specs.push({ queue: toName(each.name), exchange: toName(source), key, arguments: args });
    }
  }
  return exchange === undefined ? specs : specs.filter((spec) => spec.exchange === exchange);
}

/** The queues that may have the bindings for which {@link listBindings} is asked. */
function boundQueues(topology: Topology, queue: string | undefined, exchange: string | undefined): Iterable<Queue> {
  const named = (words: readonly string[]): Queue[] =>
    [...new Set(words)].flatMap((word) => topology.queue(word) ?? []);
  if (queue !== undefined) return named([toWord("queue", queue)]);
  if (exchange === undefined) return topology.queues();
  const source = toWord("exchange", exchange);
  const routed = topology.routed.from(source).map(({ destination }) => destination);
  return named([...topology.bindingsFrom(source).map((binding) => binding.queue), ...routed]);
}

export function findDeadLetterQueues(topology: Topology): ReadonlySet<string> {
  const queues = [...topology.queues()];
  const targets = queues.flatMap(({ policy }) => policy?.deadLetter ?? []);
  if (targets.length === 0) return new Set();
  const names = new Set(targets.flatMap(({ exchange, key }) => (exchange === "" ? (key ?? []) : [])));
  const exchanges = new Set(targets.map(({ exchange }) => toName(exchange)));
  const onward = Map.groupBy(listExchangeBindings(topology), ({ source }) => source);
  // The loop also visits the exchanges that it adds.
  for (const exchange of exchanges)
    for (const { destination } of onward.get(exchange) ?? []) exchanges.add(destination);
  for (const { exchange, queue } of listBindings(topology)) if (exchanges.has(exchange)) names.add(queue);
  // A queue that dead-letters onwards is part of a retry loop, unless a policy for all queues points it at itself.
  for (const { name, policy: { deadLetter, ttl } = {} } of queues) {
    const queue = toName(name);
    if (deadLetter === undefined || !names.has(queue)) continue;
    const target = toName(deadLetter.exchange);
    const isOwnTarget =
      target === ""
        ? deadLetter.key === queue
        : listBindings(topology, queue).some(({ exchange }) => exchange === target);
    if (ttl !== undefined || !isOwnTarget) names.delete(queue);
  }
  return names;
}

export function listExchangeBindings(topology: Topology): readonly ExchangeBindingSpec[] {
  return [...topology.routed.all()]
    .filter((binding) => binding.destinationType === "exchange" && topology.isActive(binding))
    .map(({ source, destination, key, arguments: args }) => ({
      source: toName(source),
      destination: toName(destination),
      key,
      arguments: args,
    }));
}
