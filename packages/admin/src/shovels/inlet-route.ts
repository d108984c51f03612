/** The ends of an inlet's pump. NATS has confirmed its messages without any of the gateway's checks. */

import { decodeProperties, encodeProperties, type Properties } from "@amqp/codec";
import type { Delivery } from "@amqp/core/ports";
import { contentOf, type RelayedMessage } from "@amqp/protocols";
import type { Logger } from "pino";
import { toPrefetch } from "./definition.ts";
import { type LocalEndpoint, requireExchange } from "./endpoint.ts";
import { joinProperties, readEventProperties } from "./events/properties.ts";
import { adoptInlet, guardOf, type Inlet, queueArgumentsIn } from "./inlets.ts";
import { type PumpRoute, receiveDeliveries, unlessInvalid } from "./pump-route.ts";
import { stableId } from "./stable-id.ts";
import { ruleFor } from "./unroutable.ts";

interface InletOptions {
  readonly log: Logger;
  openAmqp(): Promise<LocalEndpoint>;
  /** As in `OutgoingMessage`. */
  isForwarded(queue: string): boolean;
}

/** @throws InvalidShovel */
export function inletRoute(
  inlet: Inlet,
  { log, openAmqp, isForwarded }: InletOptions,
): PumpRoute<LocalEndpoint, LocalEndpoint> {
  const { vhost, name } = inlet;
  const configured = readEventProperties(inlet.properties, "dest-publish-properties");
  const convert = (source: LocalEndpoint, delivery: Delivery): RelayedMessage => {
    const message = { exchange: inlet.exchange, routingKey: delivery.routingKey, ...contentOf(delivery) };
    const completed = withProperties(
      message,
      () => stableId(vhost, name, delivery.sequence, delivery.time),
      configured,
    );
    // The added properties must not cost a message that fits only without them.
    return source.checkMessage(completed)?.name === "message-too-large" ? message : completed;
  };
  // An inlet's publishers publish to the exchange, as AMQP clients do. An ordinary shovel can look like an inlet.
  let keepsBacklog = true;
  return {
    openSource: openAmqp,
    prepareSource: async (source) => {
      await source.ensureQueue(name, queueArgumentsIn(source.management));
      // An inlet without a guard must still forward.
      await adoptInlet(source.management, inlet).catch((err: unknown) =>
        log.warn({ err, vhost, shovel: name }, "an inlet could not be guarded"),
      );
      keepsBacklog = guardOf(source.management, name) === undefined;
    },
    consume: async (source, receiver) => {
      await source.subscribe(
        name,
        toPrefetch(undefined),
        receiveDeliveries(receiver, (delivery) => convert(source, delivery)),
      );
      return Number.POSITIVE_INFINITY;
    },
    openDestination: openAmqp,
    prepareDestination: (destination) => requireExchange(destination, inlet.exchange),
    address: (message, progress, destination) => {
      const rule = ruleFor(inlet.exchange, { hasFixedKey: false, keepsBacklog });
      return unlessInvalid({ ...message, ...rule, isForwarded, progress }, destination);
    },
  };
}

function withProperties(message: RelayedMessage, newId: () => string, configured: Properties): RelayedMessage {
  try {
    const own = decodeProperties(message.properties);
    if (own.messageId !== undefined && Object.keys(configured).length === 0) return message;
    // NServiceBus refuses a message without an id.
    const messageId = own.messageId ?? newId();
    return { ...message, properties: encodeProperties(joinProperties({ ...own, messageId }, configured)) };
  } catch {
    // A text that is not UTF-8 can be too long to encode again.
    return message;
  }
}
