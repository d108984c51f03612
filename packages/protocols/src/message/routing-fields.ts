/**
 * The headers and properties by which exchanges route. An AMQP 1.0 message is read as an AMQP 0-9-1 consumer would
 * receive it.
 */
import { decodeProperties, getField, type Properties } from "@amqp/codec";
import type { MessageContent, RoutingFields } from "@amqp/core/ports";
import { canonicalValue } from "../arguments/canonical.ts";
import { contentOf } from "./content.ts";

export function routingFields(message: MessageContent): RoutingFields {
  const { headers = [], messageId, correlationId, timestamp } = decode(message);
  const properties: Readonly<Record<string, string | undefined>> = {
    message_id: messageId,
    correlation_id: correlationId,
    timestamp: timestamp?.toString(),
  };
  return {
    header: (name) => {
      const field = getField(headers, name);
      return field && JSON.stringify(canonicalValue(field));
    },
    property: (name) => properties[name],
  };
}

/** Malformed properties count as absent, as they do for consumers. */
function decode({ properties, format, body }: MessageContent): Properties {
  try {
    if (format !== "amqp-1.0") return decodeProperties(properties);
    const payload = body.length === 1 ? (body[0] as Uint8Array) : Buffer.concat(body);
    return decodeProperties(contentOf({ properties, format, body: payload }).properties);
  } catch {
    return {};
  }
}
