/** Explains a redelivery loop, and chooses its remedy by how the deliveries came back and by the type of the queue. */

import type { ReturnCause } from "@amqp/broker";
import { toShellWord } from "../../../util/shell.ts";
import type { Trouble } from "../../troubles.ts";
import type { Reading } from "./reading.ts";

type Counts = Readonly<Record<string, number>>;

const CAUSES: Readonly<Record<ReturnCause, string>> = {
  released: "The consumer returns them with nack, recover or release, which no delivery limit counts.",
  failed: "The consumer rejects them and asks for a requeue.",
  closed: "The consumer's channel or connection closes before it settles them.",
  detached: "The consumer closes its link before it settles them, which no delivery limit counts.",
  timeout: "The consumer timeout ends before the consumer acknowledges them.",
  abandoned: "The receiver abandons them.",
  lock_expired: "Their locks expire before the receiver settles them.",
  session_lock_expired: "The session's lock expires before the receiver settles them.",
};

/** With these causes no message is faulty, so a delivery limit would give up every one of them. */
const SLOW_CONSUMER_REMEDIES: Readonly<Partial<Record<ReturnCause, string>>> = {
  timeout: "Raise the consumer timeout above the time that the consumer needs, or lower its prefetch.",
  lock_expired:
    "Raise the entity's LockDuration above the time that the receiver needs, or let the receiver renew its locks or prefetch less.",
  session_lock_expired:
    "Raise the entity's LockDuration above the time that the receiver needs, or let the receiver renew the session's lock.",
};

/** The cause whose count has risen most; undefined if none has. */
export function mainCause(before: Counts = {}, now: Counts = {}): ReturnCause | undefined {
  const rise = (cause: ReturnCause): number => (now[cause] ?? 0) - (before[cause] ?? 0);
  return (Object.keys(CAUSES) as ReturnCause[]).filter((cause) => rise(cause) > 0).sort((a, b) => rise(b) - rise(a))[0];
}

export function explainCause(cause: ReturnCause | undefined): string {
  return cause === undefined ? "" : ` ${CAUSES[cause]}`;
}

export function loopRemedy(
  { vhost = "/", queue = "", entity }: Trouble["labels"],
  cause: ReturnCause | undefined,
  { isQuorum, keepsDeadLetters }: Pick<Reading, "isQuorum" | "keepsDeadLetters">,
): string {
  const slow = cause && SLOW_CONSUMER_REMEDIES[cause];
  if (slow !== undefined) return slow;
  const name = entity ?? queue;
  const place = entity !== undefined ? " --servicebus" : vhost === "/" ? "" : ` --vhost ${toShellWord(vhost)}`;
  // The command would take such a name for an option.
  const peek = name.startsWith("-")
    ? `--looping${place} -- ${toShellWord(name)}`
    : `${toShellWord(name)}${place} --looping`;
  const type = entity !== undefined ? "entity" : isQuorum ? "quorum" : "classic";
  const advice = type === "entity" || keepsDeadLetters === true ? prevention(cause, type) : safePrevention(type);
  const first =
    cause === "closed" ? "Find out why the consumer disconnects: a job may crash it, or block its heartbeats. " : "";
  return `${first}If all messages fail, repair the consumer. Otherwise find the message with \`amqp-gateway queue peek ${peek}\`, and move it, or discard it for good: \`queue move\` and \`queue discard\` take the same arguments and its --sequence. ${advice}`;
}

/** Without a dead-letter exchange, a rejection or a delivery limit would drop the message. */
function safePrevention(type: "quorum" | "classic"): string {
  return type === "quorum"
    ? "To prevent loops without losing messages, give the queue a dead-letter exchange and a retry delay."
    : "To prevent loops, first give the queue a dead-letter exchange, and then let the consumer reject such messages without a requeue.";
}

function prevention(cause: ReturnCause | undefined, type: "entity" | "quorum" | "classic"): string {
  const isCounted = cause === "failed" || cause === "closed" || cause === "abandoned";
  if (type === "entity")
    return `To prevent loops, let the receiver dead-letter such messages${isCounted ? ", or lower MaxDeliveryCount" : ""}.`;
  const reject = "To prevent loops, let the consumer reject such messages without a requeue";
  if (type === "classic") return `${reject}. A classic queue has no delivery limit.`;
  return isCounted ? `${reject}, or give the queue a lower delivery limit.` : `${reject}.`;
}
