// Merges the annotations of a `modified` outcome into a stored message's properties (AMQP 3.4.5).
import type { DeliveryState } from "@amqp/codec10";
import { checkSize, type Delivery, type Properties } from "@amqp/core/ports";
import { annotate } from "../../message/annotate.ts";
import type { LinkConnection } from "../link-connection.ts";

/** The delivery's properties after this outcome; undefined if they stay as they are. */
export function modifiedProperties(
  delivery: Delivery,
  state: DeliveryState,
  connection: Pick<LinkConnection, "virtualHost" | "refused">,
): Properties | undefined {
  if (state.type !== "modified" || !state.messageAnnotations?.length) return undefined;
  const properties = annotate(delivery, state.messageAnnotations);
  const refusal = properties && checkSize(connection.virtualHost, properties.length, delivery.body.length);
  if (refusal === undefined) return properties;
  connection.refused({ ...refusal, text: `the annotations of a modified outcome were dropped: ${refusal.text}` });
  return undefined;
}
