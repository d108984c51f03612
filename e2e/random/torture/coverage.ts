// The work that a run must contain for its verdict to mean anything.
import type { History } from "../../harness/laws/history.ts";
import type { Setup } from "./setup.ts";

const MIN_CONFIRMS_PER_SECOND = 20;

/** Names the kinds of work that have not happened yet. */
export function missingWork(history: History, setup: Setup, seconds: number): string[] {
  const confirmed = history.publishes.filter(({ outcome }) => outcome === "acked");
  const happened = {
    confirms: confirmed.length > seconds * MIN_CONFIRMS_PER_SECOND,
    "a confirm after the storage fault": (confirmed.at(-1)?.sent ?? 0) > (history.storageFailure?.until ?? 0),
    "a purge": history.operations.some(({ messages = 0 }) => messages > 0),
    "an exclusive queue": history.ownerships.length > 0,
    "a reply queue": setup.replyClients === 0 || history.replyQueues > 0,
    "a compared message": history.compared > 0,
    "a no-ack delivery": setup.settle !== "mixed" || history.deliveries.some(({ settlement }) => settlement === "sent"),
    "a commit": setup.protocol === "0-9-1" || history.transactions.some(({ outcome }) => outcome === "committed"),
  };
  return Object.entries(happened).flatMap(([work, hasHappened]) => (hasHappened ? [] : work));
}
