// The annotations by which a client asks for a later delivery: of a message that it sends, or in the outcome
// `modified`.

import { CodecError, type DeliveryState, type Entries, ErrorCondition, lookup, type Message } from "@amqp/codec10";
import { serves, type VirtualHost } from "@amqp/core/ports";
import { type ErrorInput, errorOf } from "@amqp/engine10";
import { natsNow } from "@amqp/jetstream/util";
import { DELIVERY_TIME_HEADER } from "../../publishing/routing-headers.ts";
import { toOperand } from "./filters.ts";

/** The capability without which JMS clients refuse a delivery delay. */
export const DELAYED_DELIVERY = "DELAYED_DELIVERY";
const DELAY = "x-opt-delivery-delay";
const COMMON_PREFIX: Buffer = Buffer.from("x-opt-delivery-");

/** When the message is due, in milliseconds since the epoch; undefined if it is due now. */
export function dueTimeOf(message: Message, virtualHost: VirtualHost): number | ErrorInput | undefined {
  const section = message.slice("message-annotations");
  // Searching the bytes avoids decoding the annotations of nearly every message.
  if (section.length === 0 || !Buffer.from(section.buffer, section.byteOffset, section.length).includes(COMMON_PREFIX))
    return undefined;
  try {
    return readDueTime(message.messageAnnotations, virtualHost);
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    return errorOf(error.condition, `the message annotations are malformed: ${error.message}`);
  }
}

/** Like {@link dueTimeOf}, but for an outcome that returns the message to its queue. */
export function retryTimeOf(state: DeliveryState, virtualHost: VirtualHost): number | ErrorInput | undefined {
  return state.type === "modified" && !state.undeliverableHere
    ? readDueTime(state.messageAnnotations, virtualHost)
    : undefined;
}

function readDueTime(annotations: Entries | undefined, { profile }: VirtualHost): number | ErrorInput | undefined {
  const name = [DELIVERY_TIME_HEADER, DELAY].find((each) => (lookup(annotations, each) ?? undefined) !== undefined);
  if (name === undefined) return undefined;
  const value = toOperand(lookup(annotations, name));
  const isNumber = typeof value === "bigint" || typeof value === "number" || value instanceof Date;
  if (!isNumber || Number.isNaN(Number(value)))
    return errorOf(ErrorCondition.INVALID_FIELD, `${name} must be a timestamp or a number of milliseconds`);
  const dueAt = Math.ceil(Number(value)) + (name === DELAY ? natsNow() : 0);
  if (dueAt <= natsNow()) return undefined;
  if (serves(profile, "delayed-messages")) return dueAt;
  return errorOf(
    ErrorCondition.NOT_IMPLEMENTED,
    `${name} asks for a delay; leave it out, or set AMQP_PROFILE=rabbitmq`,
  );
}
