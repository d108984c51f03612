// The capability `sole-connection-for-container`, by which JMS clients keep their client id unique.
import { type Entries, ErrorCondition, fields, lookup, type Open, symbol, type Typed, typed } from "@amqp/codec10";
import type { ErrorInput } from "@amqp/engine10";

export const SOLE_CONNECTION = "sole-connection-for-container";

const WEAK_DETECTION = 1;
const CLOSE_EXISTING = 1;

/** Only connections that desire the capability are compared, so the others need no call to every gateway. */
export const DETECTION_POLICY: Entries = fields({ "sole-connection-detection-policy": typed("uint", WEAK_DETECTION) });

/** Qpid JMS maps this condition and info to InvalidClientIDException. */
export const CONTAINER_IN_USE: ErrorInput = {
  condition: ErrorCondition.INVALID_FIELD,
  description: "another connection has this container-id (JMS client id); close it, or use another id",
  info: fields({ "invalid-field": symbol("container-id") }),
};

export const CONTAINER_TAKEN: ErrorInput = {
  condition: ErrorCondition.RESOURCE_LOCKED,
  description: "a newer connection has taken over this container-id",
  info: fields({ "sole-connection-enforcement": true }),
};

/** Whether a new connection asks to close the one that has its container-id. As in RabbitMQ, the new one decides. */
export function closesExisting({ properties }: Open): boolean {
  const policy = lookup(properties, "sole-connection-enforcement-policy");
  return Number((policy as Typed | undefined)?.value ?? policy) === CLOSE_EXISTING;
}
