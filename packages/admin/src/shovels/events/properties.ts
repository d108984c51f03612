/** Completes the properties of an event whose NATS publisher knows nothing of its AMQP consumers. */

import { decodeProperties, NO_PROPERTIES, type Properties } from "@amqp/codec";
import { changeProperties, expirationOf, type JsonObject } from "@amqp/protocols";
import { InvalidShovel } from "../uri.ts";

/** Reads the properties that each event gets. `key` names them in an error. @throws InvalidShovel */
export function readEventProperties(given: JsonObject | undefined, key: string): Properties {
  try {
    const encoded = changeProperties(NO_PROPERTIES, { set: given });
    const properties = decodeProperties(encoded);
    if (properties.expiration !== undefined && expirationOf(encoded) === undefined)
      throw new RangeError("expiration must be a number of milliseconds");
    return properties;
  } catch (error) {
    throw new InvalidShovel(`${key} is invalid: ${(error as Error).message}`);
  }
}

/** The configured properties win. Unlike in an ordinary shovel, their headers join the event's own. */
export function joinProperties(own: Properties, configured: Properties): Properties {
  if (own.headers === undefined || configured.headers === undefined) return { ...own, ...configured };
  return { ...own, ...configured, headers: [...new Map([...own.headers, ...configured.headers])] };
}
