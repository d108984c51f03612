// The input types that connections, sessions, links and deliveries share: errors and delivery states.
import type { AmqpError, DeliveryState, Input } from "@amqp/codec10";

/** The error of a detach, end or close. */
export type ErrorInput = NonNullable<Input<"close">["error"]>;

/** A delivery state as it is given to be written. */
export type StateInput = Input<DeliveryState["type"]>;

/** An error with one of the specification's conditions. */
export function errorOf(condition: AmqpError["condition"], description: string): ErrorInput {
  return { condition, description };
}
