/** The ends of a pump between two AMQP 0-9-1 brokers, either of which may be this one. */
import { changeProperties, fromRequeuedCopy } from "@amqp/protocols";
import type { Logger } from "pino";
import { parseShovel, type ShovelEnd } from "./definition.ts";
import { type LocalEndpoint, prepareDestination } from "./endpoint.ts";
import { inletRoute } from "./inlet-route.ts";
import { toInlet } from "./inlets.ts";
import { type EndOptions, opener, openLocal } from "./open-end.ts";
import { suffixOf } from "./own-queues.ts";
import type { PumpEnds, PumpOwner } from "./pump.ts";
import type { PumpRoute } from "./pump-route.ts";
import type { Parameter } from "./store.ts";
import { ruleFor } from "./unroutable.ts";
import type { AmqpUri } from "./uri.ts";

/** The source queues of the running shovels whose destination is on this broker. */
export type LocalSources = Map<string, { readonly queue: string; readonly vhosts: readonly string[] }>;

/** `key` is the shovel's entry in `sources`. @throws InvalidShovel */
export function amqpRoute(
  parameter: Parameter,
  options: EndOptions & { readonly log: Logger },
  { key, sources }: { readonly key: string; readonly sources: LocalSources },
): Omit<PumpEnds, keyof PumpOwner> {
  const { vhost, name, value } = parameter;
  const shovel = parseShovel(value);
  const { source, destination, prefetch, deleteAfter, reconnectDelayMs } = shovel;
  const [sourceVhosts, destinationVhosts] = [localVhosts(source), localVhosts(destination)];
  const isForwarded = (name: string): boolean =>
    sources
      .values()
      .some(({ queue, vhosts }) => queue === name && vhosts.some((each) => destinationVhosts.includes(each)));
  const mayCircle = deleteAfter === "never" && sourceVhosts.some((each) => destinationVhosts.includes(each));
  const inlet = toInlet(parameter);
  if (inlet !== undefined) {
    sources.set(key, { queue: name, vhosts: sourceVhosts });
    const openAmqp = (): Promise<LocalEndpoint> => openLocal(source.uris[0] as AmqpUri, options);
    return { ...inletRoute(inlet, { log: options.log, openAmqp, isForwarded }), reconnectDelayMs };
  }
  const hop = {
    ...{ "shovelled-by": "amqp", "shovel-type": "dynamic", "shovel-name": name, "shovel-vhost": vhost },
    ...describeHop("src", source),
    ...describeHop("dest", destination),
  };
  const routing = { hasFixedKey: destination.key !== undefined, keepsBacklog: source.queue !== undefined };
  // The own queue is declared with its binding.
  const queueArguments = source.queue === undefined ? undefined : source.queueArguments;
  let queue = "";
  let total: number | undefined;
  // Any publisher can write a copy's header, so it may choose a key, but no exchange.
  const restoresKey = destination.exchange !== undefined && source.uris.some(({ host }) => host !== "");
  const route: PumpRoute = {
    openSource: opener(source, name, options),
    prepareSource: async (endpoint) => {
      queue =
        source.queue ?? (await endpoint.bindOwnQueue(source.exchange ?? "", source.key ?? "", suffixOf(parameter)));
      if (destinationVhosts.length > 0) sources.set(key, { queue, vhosts: sourceVhosts });
      await endpoint.ensureQueue(queue, queueArguments);
    },
    consume: async (endpoint, receiver) => {
      if (deleteAfter === "queue-length") total ??= (await endpoint.count(queue)).messages;
      else total = deleteAfter === "never" ? Number.POSITIVE_INFINITY : deleteAfter;
      const reading = {
        prefetch: Math.min(prefetch, total),
        arguments: shovel.consumerArguments,
        tag: shovel.consumerTag,
        signsCopies: (destination.queue ?? destination.exchange) === undefined,
      };
      if (total > 0) await endpoint.consume(queue, reading, receiver);
      return total;
    },
    openDestination: opener(destination, name, options),
    prepareDestination: (endpoint) => prepareDestination(endpoint, destination, reconnectDelayMs),
    address: (message, progress) => {
      const { exchange: own, properties, body } = message;
      const exchange = destination.queue === undefined ? (destination.exchange ?? own) : "";
      return {
        exchange,
        routingKey:
          destination.queue ?? destination.key ?? (restoresKey ? fromRequeuedCopy(message) : message).routingKey,
        ...ruleFor(exchange, routing),
        isForwarded,
        sourceQueue: mayCircle ? queue : undefined,
        progress,
        properties: changeProperties(properties, {
          set: shovel.properties,
          hop: shovel.addsForwardHeaders ? hop : undefined,
          timestamp: shovel.addsTimestamp ? Math.floor(Date.now() / 1000) : undefined,
        }),
        body,
      };
    },
  };
  return { ...route, reconnectDelayMs, lifetimeMs: shovel.lifetimeMs };
}

function describeHop(end: string, { uris, queue, exchange, key }: ShovelEnd): object {
  return {
    [`${end}-uri`]: uris[0]?.shown,
    [`${end}-queue`]: queue,
    [`${end}-exchange`]: exchange,
    [`${end}-exchange-key`]: key,
  };
}

function localVhosts({ uris }: ShovelEnd): string[] {
  return uris.filter(({ host }) => host === "").map(({ vhost }) => vhost);
}
