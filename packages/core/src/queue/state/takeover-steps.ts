/** Decides the steps of a takeover (`owner/consumer/takeover.ts`) from what each round has observed. */

const MAX_FAILED_ROUNDS = 12;
/**
 * After so many rounds without a missing message, JetStream counts messages that it cannot deliver, as after damage to
 * its files.
 */
const MAX_EMPTY_ROUNDS = 8;
/**
 * These of the empty rounds nak even a sparse span. An expiry can date a delivery into the future, and then only a nak
 * brings it.
 */
const NAK_ROUNDS: readonly number[] = [3, 6];
const ROUND_PAUSE_MS = 10;
/**
 * A span of at most so many sequences, and so many more for each unacknowledged message, is cheaper to nak than to
 * expire.
 */
const DENSE_SPAN = 256;
const DENSE_SEQUENCES_PER_MESSAGE = 4;

export interface Observed {
  /** The consumer's position, its unacknowledged messages, and the sequence below them. */
  readonly delivered: number;
  readonly ackPending: number;
  readonly ackFloor: number;
  /** The consumer has forgotten deliveries that the owner knows of. */
  readonly isBehind: boolean;
  /**
   * The unacknowledged messages that have not arrived. Negative if JetStream has acknowledgements that the owner has
   * not seen.
   */
  readonly missing: number;
  /** A gateway has reported a delivery within the span, and its message has not arrived. */
  readonly hasAbsent: boolean;
  /**
   * Every delivery of the previous round arrived. A round says nothing if the pull of a former owner took a message.
   */
  readonly wasUndisturbed: boolean;
}

export type Step =
  | { readonly kind: "done" | "give-up" }
  | { readonly kind: "catch-up"; readonly pauseMs: number }
  | { readonly kind: "requeue"; readonly pauseMs: number; readonly by: "nak" | "expiry"; readonly count: number };

export interface Progress {
  /** The rounds that neither found a missing message nor moved the consumer. */
  readonly failures: number;
  /** The undisturbed requeues since the last missing message was found. */
  readonly emptyRounds: number;
  readonly fewestMissing: number;
  /** A requeue has run although no message seemed to be missing. */
  readonly isVerified: boolean;
  readonly previous?: Pick<Observed, "isBehind" | "delivered">;
}

export const NO_PROGRESS: Progress = {
  failures: 0,
  emptyRounds: 0,
  fewestMissing: Number.POSITIVE_INFINITY,
  isVerified: false,
};

export function nextStep(before: Progress, observed: Observed): { readonly step: Step; readonly progress: Progress } {
  const { previous } = before;
  const { isBehind, missing, delivered, ackPending, ackFloor } = observed;
  const hasFound = !isBehind && missing < before.fewestMissing;
  const hasMoved = previous === undefined || (previous.isBehind && delivered > previous.delivered);
  const isComplete = !isBehind && missing <= 0;
  const hasFailed = !hasFound && !hasMoved && !isComplete;
  const wasEmpty = !hasFound && previous?.isBehind === false && observed.wasUndisturbed;
  const progress: Progress = {
    failures: before.failures + (hasFailed ? 1 : 0),
    emptyRounds: wasEmpty ? before.emptyRounds + 1 : 0,
    fewestMissing: hasFound ? missing : before.fewestMissing,
    isVerified: before.isVerified || isComplete,
    previous: { isBehind, delivered },
  };
  // A late acknowledgement of the previous owner lowers JetStream's count, and can so hide a message that has not
  // arrived.
  const isDoubtful = !before.isVerified && ackPending > 0 && (missing < 0 || observed.hasAbsent);
  if (progress.emptyRounds >= MAX_EMPTY_ROUNDS || (isComplete && !isDoubtful))
    return { step: { kind: "done" }, progress };
  if (before.failures >= MAX_FAILED_ROUNDS) return { step: { kind: "give-up" }, progress };
  const pauseMs = hasFailed && progress.failures > 1 ? ROUND_PAUSE_MS * progress.failures ** 2 : 0;
  if (isBehind) return { step: { kind: "catch-up", pauseMs }, progress };
  const isDense = delivered - ackFloor <= DENSE_SPAN + ackPending * DENSE_SEQUENCES_PER_MESSAGE;
  const by = isDense || NAK_ROUNDS.includes(progress.emptyRounds) ? "nak" : "expiry";
  return { step: { kind: "requeue", pauseMs, by, count: isComplete ? ackPending : missing }, progress };
}
