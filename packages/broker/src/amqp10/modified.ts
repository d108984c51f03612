// Merges the annotations of a `modified` outcome into a stored message's properties (AMQP 3.4.5).
import { decodeProperties, encodeProperties } from "@amqp/codec";
import { type DeliveryState, type Entries, textOf } from "@amqp/codec10";
import { checkSize, type Delivery, type Properties } from "../core/message.ts";
import { toTable } from "../message/convert.ts";
import { openStored } from "../message/stored-message.ts";
import type { LinkConnection } from "./link-connection.ts";

/** The delivery's properties after this outcome; undefined if they stay as they are. */
export function modifiedProperties(
  delivery: Delivery,
  state: DeliveryState,
  connection: Pick<LinkConnection, "virtualHost" | "refused">,
): Properties | undefined {
  if (state.type !== "modified" || !state.messageAnnotations?.length) return undefined;
  let properties: Properties | undefined;
  try {
    properties = (delivery.format === "amqp-1.0" ? withAnnotations : withHeaders)(delivery, state.messageAnnotations);
  } catch {
    return undefined; // Another NATS client wrote malformed properties.
  }
  const refusal = properties && checkSize(connection.virtualHost, properties.length, delivery.body.length);
  if (refusal === undefined) return properties;
  connection.refused({ ...refusal, text: `the annotations of a modified outcome were dropped: ${refusal.text}` });
  return undefined;
}

function withAnnotations({ properties, body }: Delivery, added: Entries): Properties | undefined {
  const opened = openStored({ head: properties, payload: body });
  if (opened === undefined) return undefined;
  const names = new Set(added.map(([key]) => textOf(key)));
  const kept = (opened.front.messageAnnotations ?? []).filter(([key]) => !names.has(textOf(key)));
  // The last piece is the payload, which is not part of the head.
  return Buffer.concat([
    ...opened.front.patched({ messageAnnotations: [...kept, ...added] }),
    ...opened.rest.slice(0, -1),
  ]);
}

/** The annotations of an AMQP 0-9-1 message are its `x-` headers. */
function withHeaders({ properties }: Delivery, annotations: Entries): Properties {
  const { headers = [], ...others } = decodeProperties(properties);
  const added = toTable(annotations).filter(([name]) => name.startsWith("x-"));
  const names = new Set(added.map(([name]) => name));
  return encodeProperties({ ...others, headers: [...headers.filter(([name]) => !names.has(name)), ...added] });
}
