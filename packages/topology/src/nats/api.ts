/** The errors of the bucket's requests, and its deletion markers. */

import type { NatsClient, StreamApi } from "@amqp/jetstream";
import { Code, clientRequests, isUnavailable, JetStreamError } from "@amqp/jetstream";
import type { MsgHdrs } from "@nats-io/nats-core";
import { BucketSilent } from "../bucket.ts";

/** A refusal by JetStream, with the server's own number for it. */
class ApiError extends Error {
  readonly code: number;
  /** JetStream answered, so nothing was changed. */
  readonly timeout: boolean = false;

  constructor(code: number, description: string) {
    super(description);
    this.name = "ApiError";
    this.code = code;
  }
}

/** JetStream's API through the NATS client's own calls; `timeout` is in milliseconds. */
export function streamApi(connection: NatsClient, domain: string | undefined, timeout: number): StreamApi {
  return clientRequests(connection, { domain, timeout, repeat: withBucketErrors }).toStreamApi();
}

/**
 * Sends a request and translates its errors.
 * Rejects with {@link ApiError} for a refusal by JetStream, and with {@link BucketSilent} if JetStream did not answer.
 */
export function withBucketErrors<T>(send: () => Promise<T>): Promise<T> {
  return send().catch((error: unknown) => {
    if (!(error instanceof JetStreamError)) throw error;
    const isSilent = isUnavailable(error) || error.code === Code.forbidden || error.code === Code.wrongSequenceNow;
    if (!isSilent) throw new ApiError(error.code, error.message);
    throw new BucketSilent(`JetStream did not answer ${error.message}`, { cause: error.cause ?? error });
  });
}

/** Whether a stored message says that its key is gone: deleted, purged, or expired (the server's own marker). */
export function isGone(headers: MsgHdrs | undefined): boolean {
  if (headers === undefined) return false;
  const operation = headers.get("KV-Operation");
  return operation === "DEL" || operation === "PURGE" || headers.has("Nats-Marker-Reason");
}

/** Whether a key that is gone was deleted, rather than having expired. */
export function isDeleted(headers: MsgHdrs | undefined): boolean {
  return headers?.get("KV-Operation") === "DEL";
}

/** The time to live in milliseconds, as `Bucket.refresh` writes it. */
export function ttlOf(headers: MsgHdrs | undefined): number | undefined {
  const [, seconds] = /^(\d+)s$/.exec(headers?.get("Nats-TTL") ?? "") ?? [];
  return seconds === undefined ? undefined : Number(seconds) * 1_000;
}

/** Like {@link isGone}, but takes the header's bytes as the API gives them. */
export function isGoneBlock(block: string): boolean {
  return /^(?:KV-Operation: *(?:DEL|PURGE)|Nats-Marker-Reason:)/im.test(block);
}
