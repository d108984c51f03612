/** Finds the streams of a deployment that answer reads but store nothing. */

import { type Requests, readWriteError } from "@amqp/jetstream/internal";
import { forEachConcurrently } from "@amqp/util";
import type { StoredStream } from "./storage-report.ts";

const MAX_CONCURRENT_REQUESTS = 32;
/** This timeout covers all streams together, because a health report waits for them. */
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
    const leftMs = Math.floor(end - performance.now());
    const error = leftMs > 0 ? await readWriteError(requests, name, leftMs) : undefined;
    if (error !== undefined) errors.set(name, error);
  });
  return errors;
}
