/** JetStream's error codes, and whether each means refused, not executed, or unknown. */
import { isNoResponders, permissionViolationIn } from "../connection/client-errors.ts";
import { limitIn } from "./limits.ts";

/** The values of JetStream's `err_code`, and statuses, that are handled. */
export const Code = {
  /** A permission violation. */
  forbidden: 403,
  /** A message, request or reply exceeds `max_payload`. */
  tooLarge: 413,
  /** No server answers for that subject: JetStream is off, or has no leader. */
  noResponders: 503,
  accountResources: 10002,
  /** No server to place a replica on, for whatever reason: see {@link isUnplaced}. */
  clusterNoPeers: 10005,
  clusterNotAvailable: 10008,
  clusterNoLeader: 10009,
  consumerNotFound: 10014,
  noMessage: 10037,
  insufficientResources: 10023,
  memoryResources: 10028,
  notEnabledForAccount: 10039,
  /** A deletion's message is gone already. `messageDeleteFailed` can mean the same. */
  sequenceNotFound: 10043,
  storageResources: 10047,
  messageDeleteFailed: 10057,
  streamNameInUse: 10058,
  streamNotFound: 10059,
  subjectsOverlap: 10065,
  /** JetStream is not clustered. */
  replicasNotSupported: 10074,
  notEnabled: 10076,
  storeFailed: 10077,
  /** The servers of the stream are down. */
  streamOffline: 10118,
  /** The only server of the consumer was stopped. */
  consumerOffline: 10119,
  /** The server cannot run the consumer, for example after a downgrade. */
  consumerUnsupported: 10195,
  /** A subject has a message where none was expected. With the second code, one may still be being stored. */
  wrongSequence: 10071,
  wrongSequenceNow: 10164,
  consumerExists: 10148,
  consumerDoesNotExist: 10149,
  /** A message of that id is being stored. */
  duplicateInProcess: 10158,
  /** Some of a batch's messages did not arrive: none is stored. */
  batchIncomplete: 10176,
  /** A batch has a message that is stored already: none is stored again. */
  batchDuplicate: 10201,
} as const;

/**
 * JetStream returned an error or did not answer. `timeout`: the outcome is unknown; read before going on. Other
 * gateways know it by its `name`.
 */
export class JetStreamError extends Error implements JetStreamFailure {
  override readonly name: string;
  /** JetStream's `err_code`; 503 if no server answers for the subject; 0 without an answer. */
  readonly code: number;
  readonly timeout: boolean;
  /** The servers are electing a leader. */
  readonly isElecting: boolean;
  /** The server's own words, if JetStream's API has answered with an error. */
  readonly description: string | undefined;

  constructor(
    message: string,
    details: JetStreamFailure & { readonly cause?: unknown; readonly description?: string },
  ) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    // A replica repeats a call that failed with a BusError on the leader.
    this.name = limitIn(message) === undefined ? "BusError" : "LimitReached";
    this.code = details.code;
    this.timeout = details.timeout;
    this.description = details.description;
    this.isElecting = details.code === Code.clusterNotAvailable || details.code === Code.clusterNoLeader;
  }
}

/** A failed request. `timeout`: there was no answer, and the outcome is unknown. */
export interface JetStreamFailure {
  readonly code: number;
  readonly timeout: boolean;
}

/** Whether an error is a {@link JetStreamFailure}, whichever class of whichever package it has. */
export function isJetStreamFailure(error: unknown): error is JetStreamFailure {
  const shape = error as { readonly code?: unknown; readonly timeout?: unknown } | null;
  return typeof shape === "object" && typeof shape?.code === "number" && typeof shape.timeout === "boolean";
}

/** Whether the error is a timeout of JetStream: the request may or may not have been executed. */
export function isUnanswered(error: unknown): error is JetStreamFailure {
  return isJetStreamFailure(error) && error.timeout;
}

/** Whether JetStream answered a request with an error, for example at a limit. */
export function isRejection(error: unknown): error is JetStreamFailure {
  return isJetStreamFailure(error) && !error.timeout;
}

/** Whether that code means that there is no leader now: nothing was done. */
export function isLeaderless(code: unknown): boolean {
  return (
    code === Code.clusterNotAvailable ||
    code === Code.clusterNoLeader ||
    code === Code.streamOffline ||
    code === Code.consumerOffline
  );
}

/**
 * Whether a cluster has fewer servers now than replicas were requested: one is offline, or has not joined yet, which is
 * reported as a "miscellaneous issue" while nothing is known of it, and without a reason while it is no member
 * (measured on 2.15.1). Nothing was done. If all servers are there and lack storage, or the requested tags, waiting
 * does not help.
 */
export function isUnplaced(code: unknown, text: string): boolean {
  return code === Code.clusterNoPeers && /for placement$|, peer offline|, miscellaneous issue/.test(text);
}

/** True for a failed request with one of these codes. */
export function hasCode(error: unknown, ...codes: readonly number[]): boolean {
  return isJetStreamFailure(error) && codes.includes(error.code);
}

/** The most that a consumer allows in one pull request. */
export interface PullLimits {
  readonly messages?: number;
  readonly bytes?: number;
  readonly expiresMs?: number;
}

/** The limit that the status of a refused pull request names. */
export function pullLimitOf(description: string): PullLimits | undefined {
  const [, name, value, unit] = /^Exceeded MaxRequest(\w+) of ([\d.]+)(m?s)?$/.exec(description) ?? [];
  if (name === "Batch") return { messages: Number(value) };
  if (name === "MaxBytes") return { bytes: Number(value) };
  return name === "Expires" ? { expiresMs: Math.floor(Number(value) * (unit === "s" ? 1_000 : 1)) } : undefined;
}

/** The number of messages that the refusal of an atomic batch names as the limit; infinite for any other text. */
export function batchLimitOf(description: string): number {
  return Number(/batch is too large: (\d+)/.exec(description)?.[1] ?? Number.POSITIVE_INFINITY);
}

/**
 * Whether a server was stopped while it wrote a batch. It completes the batch at its next start, or its peers have it.
 */
export function wasInterrupted(code: number, description: string): boolean {
  return code === Code.storeFailed && description === "store is closed";
}

/** Whether JetStream has not carried out the request, and may do so in a moment. */
export function isTemporary(code: number): boolean {
  return code === Code.noResponders || isLeaderless(code);
}

/**
 * Whether a refused batch may succeed in a moment. It is incomplete if its leader changed in the middle of it, or if
 * the server had too many open batches at its first message. That limit has no code in some versions, only a text.
 */
export function isBatchTemporary(code: number, description: string): boolean {
  return isTemporary(code) || code === Code.batchIncomplete || description.includes("too many inflight");
}

/** Converts the error of an unanswered request to a {@link JetStreamError}. */
export function toJetStreamError(subject: string, error: unknown): JetStreamError {
  if (error instanceof JetStreamError) return error;
  if (isNoResponders(error)) {
    return new JetStreamError(`${subject}: nobody answers`, { code: Code.noResponders, timeout: false, cause: error });
  }
  if (permissionViolationIn(error) !== undefined) {
    return new JetStreamError(`${subject}: no permission`, { code: Code.forbidden, timeout: false, cause: error });
  }
  return new JetStreamError(`${subject}: no answer in time`, { code: 0, timeout: true, cause: error });
}

/** Whether a message expected another last sequence of its subject or stream. */
export function isConflict(code: number): boolean {
  return code === Code.wrongSequence || code === Code.wrongSequenceNow;
}

/**
 * Whether a deletion failed because the message is not there. `messageDeleteFailed` stands for any error of the store.
 */
export function isGone(code: number, description: string): boolean {
  if (code === Code.messageDeleteFailed) return /no message found|stream store EOF|deleted message/.test(description);
  return code === Code.noMessage || code === Code.sequenceNotFound;
}

/** Whether the request was not answered, or found no leader. */
export function isUnavailable(error: unknown): boolean {
  return isJetStreamFailure(error) && (error.timeout || isTemporary(error.code));
}

/** Resolves to undefined instead of rejecting with one of these codes. */
export async function unless<T>(request: Promise<T>, ...codes: readonly number[]): Promise<T | undefined> {
  try {
    return await request;
  } catch (error) {
    if (hasCode(error, ...codes)) return undefined;
    throw error;
  }
}

/** A message can never be stored. The error's text is meant for its sender. */
export function tooLarge(size: number, limit: number): JetStreamError {
  return new JetStreamError(`${size} bytes exceed the limit (${limit} bytes)`, { code: Code.tooLarge, timeout: false });
}
