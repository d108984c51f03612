/**
 * The copy that replaces a message in another broker's queue before a delivery limit drops it. The copy goes through
 * the default exchange under another login, so one header keeps the original address, `user-id` and `CC`.
 */
import { decodeProperties, encodeProperties, type FieldTable, getField, peekProperty } from "@amqp/codec";
import type { OutgoingMessage, RelayedMessage } from "./relay.ts";

/** The header that keeps the original address. */
export const REQUEUED_FROM = "x-requeued-from";
const OMITTED_HEADERS: readonly string[] = ["CC", "x-delivery-count", "x-acquired-count"];

/** Addresses the copy to that queue alone. */
export function toRequeuedCopy(
  { exchange, routingKey, properties, body }: RelayedMessage,
  queue: string,
): OutgoingMessage {
  const { userId, headers = [], ...others } = decodeProperties(properties);
  const texts = { exchange, "routing-key": routingKey, ...(userId !== undefined && { "user-id": userId }) };
  const origin: FieldTable = [
    ...Object.entries(texts).map(([name, value]) => [name, { type: "longstr", value }] as const),
    ...headers.filter(([name]) => name === "CC"),
  ];
  const kept = headers.filter(([name]) => !OMITTED_HEADERS.includes(name));
  if (getField(kept, REQUEUED_FROM) === undefined) kept.push([REQUEUED_FROM, { type: "table", value: origin }]);
  const copied = encodeProperties({ ...others, headers: kept });
  return { exchange: "", routingKey: queue, mandatory: true, properties: copied, body };
}

/**
 * Gives a copy its original address again, and returns other messages as they are. `user-id` stays in the header: no
 * broker has verified it there.
 */
export function fromRequeuedCopy(message: RelayedMessage): RelayedMessage {
  const origin =
    message.exchange === "" ? getField(peekProperty(message.properties, "headers") ?? [], REQUEUED_FROM) : undefined;
  if (origin?.type !== "table") return message;
  const [exchange, routingKey] = ["exchange", "routing-key"].map((name) => getField(origin.value, name)?.value);
  return typeof exchange === "string" && typeof routingKey === "string"
    ? { ...message, exchange, routingKey }
    : message;
}
