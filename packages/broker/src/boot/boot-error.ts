/** The errors with which a broker refuses to open. */

import { isUnanswered, type JetStreamFailure, SettingsMismatch } from "@amqp/core/ports";
import { BootError } from "@amqp/util";

/** Turns a timeout or a settings mismatch at the start into a one-line `BootError`. */
export async function withBootError<T>(opening: Promise<T>): Promise<T> {
  try {
    return await opening;
  } catch (error) {
    if (error instanceof SettingsMismatch) throw new BootError(error.message, { cause: error });
    throw isUnanswered(error) ? toBootError(error) : error;
  }
}

/**
 * JetStream answered a moment ago, when the stream was opened: it has become unavailable, or is too slow for the
 * leases.
 */
function toBootError(error: JetStreamFailure): BootError {
  const what = error instanceof Error ? error.message : "JetStream does not answer";
  const remedy = "check the topology leader's log, and that NATS answers within a second; then start again";
  return new BootError(`${what}: ${remedy}`, { cause: error });
}
