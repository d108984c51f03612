// Reads JetStream's refusal of a batch, and decides whether it is final.
//
// A leader that has lost its quorum answers for a while, from outdated state. A batch that reaches both it and its
// successor can be refused by one and stored by the other, and the refusal arrives first because it needs no quorum. So a write
// that only the real leader can confirm, the barrier, follows the batch: that leader answers the two in order.
import { Code, JetStreamError } from "../../nats/api/api.ts";
import type { RequestOptions } from "../../nats/connection/reply-inbox.ts";
import { NO_PUB_ACK, parsePubAck } from "../../nats/publish/pub-ack.ts";

/** A message expected another last sequence; `found` is the actual one, or 0 if NATS does not name it. */
export interface Conflict {
  readonly found: number;
}

interface Refusal {
  readonly code: number;
  readonly description: string;
  readonly conflict: Conflict | undefined;
}

/** Writes a barrier on the batch's connection; true if it was stored. */
export type Barrier = () => Promise<boolean>;

export function readPubAck(answer: string): {
  readonly seq: number;
  readonly isDuplicate?: boolean;
  readonly refusal?: Refusal;
} {
  const { seq, isDuplicate = false, error } = parsePubAck(answer) ?? { seq: 0, error: NO_PUB_ACK };
  if (error === undefined) return { seq, isDuplicate };
  const { code, description } = error;
  const isConflict = code === Code.wrongSequence || code === Code.wrongSequenceNow;
  const conflict = isConflict ? { found: Number(/\d+$/.exec(description)?.[0] ?? 0) } : undefined;
  return { seq, refusal: { code, description, conflict } };
}

/**
 * Chooses the answer to a batch in a cluster. The outcome is unknown if the barrier fails.
 *
 * @param trustedAbove a conflict that names a higher sequence needs no barrier
 */
export function confirmRefusal(
  barrier: Barrier,
  trustedAbove: number = Number.POSITIVE_INFINITY,
): RequestOptions["choose"] {
  return (first, later) => {
    const { code, conflict } = readPubAck(first).refusal ?? {};
    const isDoubtful =
      conflict === undefined
        ? code === Code.batchIncomplete || code === Code.duplicateInProcess
        : conflict.found <= trustedAbove;
    return isDoubtful ? chooseAfter(barrier, first, later) : undefined;
  };
}

async function chooseAfter(barrier: Barrier, first: string, later: readonly string[]): Promise<string> {
  const isPassed = await barrier().catch(() => false);
  const stored = later.find((answer) =>
    [undefined, Code.batchDuplicate].some((code) => code === readPubAck(answer).refusal?.code),
  );
  if (stored !== undefined || isPassed) return stored ?? first;
  throw new JetStreamError("no leader confirmed the refusal of a batch", { code: 0, timeout: true });
}
