/** A stored message as AMQP 0-9-1 content. */
import { checkProperties, NO_PROPERTIES } from "@amqp/codec";
import type { Delivery } from "@amqp/core/ports";
import { type Content, toAmqp091 } from "./convert.ts";

/** The properties that were checked last: consecutive deliveries often have the same. */
let checked: Uint8Array = NO_PROPERTIES;

/**
 * A delivery's properties and body, converted if it was published over AMQP 1.0. Malformed properties from another NATS
 * client are dropped, so that they cannot break a client's connection (HIP §2.2).
 */
export function contentOf(delivery: Pick<Delivery, "format" | "properties" | "body">): Content {
  const { format, properties, body } = delivery;
  try {
    if (format === "amqp-1.0") return toAmqp091({ head: properties, payload: body });
    if (properties !== checked) checkProperties(properties);
    checked = properties;
    return { properties, body };
  } catch {
    return { properties: NO_PROPERTIES, body };
  }
}
