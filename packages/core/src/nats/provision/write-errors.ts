/**
 * Finds the streams that answer reads but store nothing. nats-server keeps a stream's first write error until it is restarted, and
 * leaves publishes unanswered meanwhile. But it answers each deletion with that error before it looks for the message (`removeMsg` in
 * its filestore.go). So deleting a sequence that cannot exist reveals the error and changes nothing. Limits and slowness have no effect on it.
 */

import { Code, isGone, JetStreamError, type Requests } from "@amqp/jetstream/internal";
import { forEachConcurrently } from "@amqp/util";
import type { StoredStream } from "./storage-report.ts";

const NO_MESSAGE = { seq: Number.MAX_SAFE_INTEGER, no_erase: true } as const;
/** The stream has `deny_delete`, or is being stopped or deleted. */
const OTHER_REFUSALS = /^(message delete not permitted|store is closed|stream closed)$/;
const MAX_CONCURRENT_REQUESTS = 32;
/** For all streams together, because a health report waits for them. */
const TIMEOUT_MS = 2_000;

/** Resolves to NATS's error for each of these streams that has one, by name. Never rejects. */
export async function readWriteErrors(
  requests: Requests,
  streams: readonly StoredStream[],
): Promise<ReadonlyMap<string, string>> {
  const errors = new Map<string, string>();
  const end = performance.now() + TIMEOUT_MS;
  // In a replicated stream, the server with the error leaves the group, which is reported as a missing copy or leader.
  const single = streams.filter(
    ({ configuredReplicas, replicas }) => configuredReplicas === 1 && replicas.length === 1,
  );
  await forEachConcurrently(single, MAX_CONCURRENT_REQUESTS, async ({ name }) => {
    const verb = `STREAM.MSG.DELETE.${name}`;
    const timeout = Math.floor(end - performance.now());
    if (timeout <= 0) return;
    await requests.write(verb, NO_MESSAGE, { timeout }).catch((error: unknown) => {
      if (!(error instanceof JetStreamError) || error.code !== Code.messageDeleteFailed) return;
      const reason = error.message.replace(`${verb}: `, "");
      if (!isGone(error.code, reason) && !OTHER_REFUSALS.test(reason)) errors.set(name, reason);
    });
  });
  return errors;
}
