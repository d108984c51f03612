import { limitIn } from "@amqp/jetstream/internal";
import { isJetStreamFailure } from "./ports/jetstream.ts";
import { OUTCOME_UNKNOWN, type Refusal, refuse } from "./refusals.ts";
import { PauseWatch } from "./util/pause-watch.ts";

export { limitIn } from "@amqp/jetstream/internal";

/** A thrown error as a refusal: NATS is at a limit, JetStream did not answer, or else a bug. */
export function toRefusal(error: unknown): Refusal {
  const limit = error instanceof Error ? limitIn(error.message) : undefined;
  if (limit !== undefined) return refuse("jetstream-limit", { text: limit });
  if (!isJetStreamFailure(error)) return refuse("bug");
  const refusal = refuse("jetstream-silent");
  const pause = PauseWatch.recent();
  return pause === undefined ? refusal : { ...refusal, text: `${pause}; ${OUTCOME_UNKNOWN}` };
}
