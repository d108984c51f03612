import { limitIn } from "@amqp/jetstream/internal";
import { isJetStreamFailure } from "./ports/jetstream.ts";
import { type Refusal, refuse } from "./refusals.ts";

export { limitIn } from "@amqp/jetstream/internal";

/** A thrown error as a refusal: NATS is at a limit, JetStream did not answer, or else a bug. */
export function toRefusal(error: unknown): Refusal {
  const limit = error instanceof Error ? limitIn(error.message) : undefined;
  if (limit !== undefined) return refuse("jetstream-limit", { text: limit });
  return refuse(isJetStreamFailure(error) ? "jetstream-silent" : "bug");
}
