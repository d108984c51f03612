/**
 * Detects a stream that answers reads but stores nothing. nats-server keeps a stream's first write error until it is
 * restarted, and leaves publishes unanswered meanwhile. But it answers each deletion with that error before it looks
 * for the message (`removeMsg` in its filestore.go). So deleting a sequence that cannot exist reveals the error and
 * changes nothing. Limits and slowness have no effect on it.
 */

import { Code, isGone, JetStreamError } from "../api/errors.ts";
import type { Requests } from "../api/requests.ts";

const NO_MESSAGE = { seq: Number.MAX_SAFE_INTEGER, no_erase: true } as const;
/** The stream has `deny_delete`, or is being stopped or deleted. */
const OTHER_REFUSALS = /^(message delete not permitted|store is closed|stream closed)$/;

/**
 * Resolves to the write error of a stream with one replica; undefined if it has none, or does not answer in time. Never
 * rejects.
 */
export async function readWriteError(
  requests: Requests,
  stream: string,
  timeoutMs: number,
): Promise<string | undefined> {
  const verb = `STREAM.MSG.DELETE.${stream}`;
  const answer = await requests.write(verb, NO_MESSAGE, { timeout: timeoutMs }).catch((error: unknown) => error);
  if (!(answer instanceof JetStreamError) || answer.code !== Code.messageDeleteFailed) return undefined;
  const reason = answer.description ?? answer.message;
  return isGone(answer.code, reason) || OTHER_REFUSALS.test(reason) ? undefined : reason;
}
