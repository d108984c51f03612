/**
 * Restores the message that a copy in another broker's queue stands for.
 *
 * Any publisher can write a copy's header, so the header alone may choose routing keys, but no exchange. A shovel that
 * keeps the exchanges of its messages therefore signs its copies with its `user-id`, which the broker verifies.
 */
import { decodeProperties, encodeProperties, type FieldTable, getField } from "@amqp/codec";
import {
  fromRequeuedCopy,
  type OutgoingMessage,
  REQUEUED_FROM,
  type RelayedMessage,
  toRequeuedCopy,
} from "@amqp/protocols";

/** Drops the header that the message has, because the signature would vouch for it. */
export function toSignedCopy(message: RelayedMessage, queue: string, user: string): OutgoingMessage {
  const { headers = [], ...others } = decodeProperties(message.properties);
  const properties = encodeProperties({ ...others, headers: withoutOrigin(headers) });
  const copy = toRequeuedCopy({ ...message, properties }, queue);
  return { ...copy, properties: encodeProperties({ ...decodeProperties(copy.properties), userId: user }) };
}

/** A copy gets its `CC` header again, and one that `user` has signed also its address and its `user-id`. */
export function fromCopy(message: RelayedMessage, user: string): RelayedMessage {
  const original = fromRequeuedCopy(message);
  if (original === message) return message;
  const { headers = [], userId: signer, ...others } = decodeProperties(message.properties);
  const origin = getField(headers, REQUEUED_FROM)?.value as FieldTable;
  const keys = getField(headers, "CC") === undefined ? origin.filter(([name]) => name === "CC") : [];
  const isSigned = signer === user;
  const userId = isSigned ? getField(origin, "user-id")?.value : signer;
  const properties = encodeProperties({
    ...others,
    ...(typeof userId === "string" && { userId }),
    headers: [...(isSigned ? withoutOrigin(headers) : headers), ...keys],
  });
  return { ...(isSigned ? original : message), properties };
}

function withoutOrigin(headers: FieldTable): FieldTable {
  return headers.filter(([name]) => name !== REQUEUED_FROM);
}
