/** Requests while a program starts. Nobody holds a lease yet, so everything is repeated; a failure names its remedy. */

import { BootError, retry } from "@amqp/util";
import { isNoResponders, isTimeout } from "../connection/client-errors.ts";
import type { RequestConnection } from "../connection/connection.ts";
import type { Log } from "../log.ts";
import { Code, hasCode, isJetStreamFailure, isLeaderless, isUnplaced, JetStreamError } from "./errors.ts";
import { limitIn, UNMATCHED_TAGS } from "./limits.ts";
import { Requests } from "./requests.ts";

const ATTEMPT_MS = 2_500;

/** Requests that are repeated for `timeoutMs`, with a warning that says what they wait for. */
export function bootRequests(
  connection: RequestConnection,
  domain: string | undefined,
  timeoutMs: number,
  log: Log,
): Requests {
  const timeouts = { writeTimeout: ATTEMPT_MS, readTimeout: ATTEMPT_MS, firstAttemptMs: ATTEMPT_MS };
  return new Requests(connection, { domain, ...timeouts, repeat: (send) => retryUnanswered(send, timeoutMs, log) });
}

const BOOT_RETRY_MS = 500;

/**
 * Repeats `open` while NATS is not ready. Rejects with the error of the last attempt: at once if waiting does not help.
 */
export async function retryUnanswered<T>(open: () => Promise<T>, milliseconds: number, log: Log): Promise<T> {
  const shouldRetry = (error: unknown, failures: number): boolean => {
    const missing = missingFor(error);
    if (missing !== undefined && failures === 1) log.warn({ err: error }, `waiting for ${missing} (AMQP_NATS_TIMEOUT)`);
    return missing !== undefined;
  };
  return await retry(open, { delayMs: BOOT_RETRY_MS, timeoutMs: milliseconds, shouldRetry });
}

/** Names what the request waits for, for the log; undefined if waiting does not help. */
function missingFor(error: unknown): string | undefined {
  const chain = [error, error instanceof Error ? error.cause : undefined];
  for (const each of chain) {
    const { code, message = "" } = (each ?? {}) as { readonly code?: unknown; readonly message?: string };
    if (isUnplaced(code, message)) return "a NATS server that is offline, or has not joined the cluster yet";
    if (isLeaderless(code)) return "the NATS servers to elect a leader";
  }
  if (isJetStreamFailure(error)) return error.timeout ? AWAITED_ANSWER : undefined;
  return isTimeout(error) || isNoResponders(error) ? AWAITED_ANSWER : undefined;
}

const AWAITED_ANSWER = "JetStream to answer";

/** Converts an error at boot to one line that names the remedy. */
export function toBootError(what: string, error: unknown): Error {
  if (!(error instanceof JetStreamError)) return error instanceof Error ? error : new Error(String(error));
  if (error.code === Code.forbidden) {
    return new BootError(
      `no permission for ${what} in NATS (${error.message}): allow $JS.API.>, $JS.ACK.>, _AMQP.> and _INBOX.>`,
    );
  }
  if (error.timeout || error.isElecting)
    return new BootError(`${what}: JetStream does not answer; check NATS_URL and that JetStream has a leader`);
  if (hasCode(error, Code.storageResources, Code.insufficientResources, Code.accountResources)) {
    return new BootError(`${what}: ${error.message}; give JetStream more storage or lower AMQP_STREAM_MAX_BYTES`);
  }
  if (UNMATCHED_TAGS.test(error.message))
    return new BootError(`${what}: ${error.message}; correct its tags, or the server_tags of NATS`);
  const limit = limitIn(error.message);
  if (limit !== undefined) return new BootError(`${what}: raise ${limit}`);
  return new BootError(`${what}: ${error.message} (${error.code}); correct AMQP_STREAM_REPLICAS or JetStream's limits`);
}
