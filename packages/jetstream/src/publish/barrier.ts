// Decides whether JetStream's refusal of a batch is final.
//
// A leader that has lost its quorum answers for a while, from outdated state. A batch that reaches both it and its
// successor can be refused by one and stored by the other, and the refusal arrives first because it needs no quorum. So
// a write that only the real leader can confirm, the barrier, follows the batch: that leader answers the two in order.
import { Code, isConflict, JetStreamError } from "../api/errors.ts";
import type { RequestOptions } from "../connection/reply-inbox.ts";
import type { PubAckError } from "./pub-ack.ts";
import { NO_PUB_ACK, parsePubAck } from "./pub-ack.ts";

/** The actual last sequence, if a message expected another one; 0 if NATS does not name it. */
export function conflictOf(error: PubAckError | undefined): number | undefined {
  return error !== undefined && isConflict(error.code) ? Number(/\d+$/.exec(error.description)?.[0] ?? 0) : undefined;
}

/**
 * Chooses the answer to a batch in a cluster. The outcome is unknown if the barrier fails.
 *
 * @param barrier writes a barrier on the batch's connection; true if it was stored
 * @param trustedAbove a conflict that names a higher sequence needs no barrier
 */
export function confirmRefusal(
  barrier: () => Promise<boolean>,
  trustedAbove: number = Number.POSITIVE_INFINITY,
): RequestOptions["choose"] {
  return (first, later) => {
    const { error } = parsePubAck(first) ?? {};
    const conflict = conflictOf(error);
    const isDoubtful =
      conflict === undefined
        ? error?.code === Code.batchIncomplete || error?.code === Code.duplicateInProcess
        : conflict <= trustedAbove;
    return isDoubtful ? chooseAfter(barrier, first, later) : undefined;
  };
}

async function chooseAfter(barrier: () => Promise<boolean>, first: string, later: readonly string[]): Promise<string> {
  const isPassed = await barrier().catch(() => false);
  const stored = later.find((answer) =>
    [undefined, Code.batchDuplicate].some(
      (code) => code === (parsePubAck(answer) ?? { error: NO_PUB_ACK }).error?.code,
    ),
  );
  if (stored !== undefined || isPassed) return stored ?? first;
  throw new JetStreamError("no leader confirmed the refusal of a batch", { code: 0, timeout: true });
}
