/** Ends the requests that would wait for a NATS that is unavailable. A restart or an election is waited for. */
import { within } from "@amqp/util";
import { type Answer, Failure } from "./answer.ts";
import type { Api } from "./request.ts";

const POLL_INTERVAL_MS = 100;
/** Most requests are answered by then, and cause no check of NATS. */
const CHECK_AFTER_MS = 500;

interface Pending {
  /** The request answers by itself during an outage. */
  isExempt(): boolean;
  /** The request has begun a change, which continues when NATS is back. */
  mayChange(): boolean;
}

/** Local state is answered at once. @throws Failure 503 */
export async function unlessUnavailable(
  answering: Promise<Answer>,
  { broker, health }: Api,
  pending: Pending,
): Promise<Answer> {
  const start = performance.now();
  let checkAt = start + CHECK_AFTER_MS;
  let cause: string | undefined;
  for (;;) {
    const answer = await within(POLL_INTERVAL_MS, answering);
    if (answer !== undefined) return answer;
    if (pending.isExempt()) continue;
    if (broker.isAway) cause = "NATS is disconnected";
    if (cause !== undefined) {
      const effect = pending.mayChange() ? "; the change may still take effect" : "";
      throw new Failure(503, "internal_server_error", `${cause}: try again when it is back${effect}`);
    }
    if (performance.now() < checkAt) continue;
    checkAt = Number.POSITIVE_INFINITY;
    void health.outage.find().then((outage) => {
      if (outage?.isLasting === true) cause = "NATS is unavailable";
      checkAt = performance.now() + (outage === undefined ? CHECK_AFTER_MS : 0);
    });
  }
}
