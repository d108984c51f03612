/**
 * Requests to JetStream's API as this package needs them: errors, deletion markers, and the position of a message in the
 * stream.
 */
import { headers, type Msg, type MsgHdrs, type NatsConnection } from "@nats-io/nats-core";
import { BucketSilent, type LeaseCheck } from "../bucket.ts";
import { hasQuorum, type StreamLeadership } from "./quorum.ts";

/** Server errors that are told apart (nats-server's errors.json). */
export const ERROR = {
  clusterNotAvailable: 10008,
  clusterNoLeader: 10009,
  consumerNotFound: 10014,
  noMessage: 10037,
  streamNameInUse: 10058,
  streamNotFound: 10059,
  subjectsOverlap: 10065,
  wrongLastSequence: 10071,
  wrongLastSequenceUnknown: 10164,
} as const;

/** A refusal by JetStream, with the server's own number for it. */
export class ApiError extends Error {
  readonly code: number;
  /** JetStream answered, so nothing was changed. */
  readonly timeout: boolean = false;

  constructor(code: number, description: string) {
    super(description);
    this.name = "ApiError";
    this.code = code;
  }
}

interface Answer extends StreamLeadership {
  readonly error?: { readonly err_code?: number; readonly description?: string };
}

/** The delay before a request that found no leader is sent again. */
const NO_LEADER_RETRY_MS = 100;

/** The timeout of one attempt of a read: the client never sends a request that is made while it is disconnected. */
const READ_ATTEMPT_TIMEOUT_MS = 400;

/** Sends a request and resolves to its answer's text; rejects with the errors of the NATS client's own `request`. */
export type SendRequest = (
  subject: string,
  payload: Uint8Array | string,
  options: {
    /** Milliseconds. */
    readonly timeout: number;
    readonly headers?: Readonly<Record<string, string>> | undefined;
    /** It has to be written in this tick. */
    readonly atOnce: boolean;
  },
) => Promise<string>;

/** With the NATS client's own calls. */
export function sendBy(connection: NatsConnection): SendRequest {
  return async (subject, payload, { timeout, headers: fields, atOnce }) => {
    const block = headers();
    for (const [name, value] of Object.entries(fields ?? {})) block.set(name, value);
    const options = fields === undefined ? { timeout } : { timeout, headers: block };
    const answering = connection.request(subject, payload, options);
    // The client would wait for the tick's microtasks.
    if (atOnce) void connection.flush().catch(() => undefined);
    return (await answering).string();
  };
}

/** The prefix of the subjects of JetStream's API in a domain. */
export function apiPrefix(domain: string | undefined): string {
  return domain === undefined ? "$JS.API" : `$JS.${domain}.API`;
}

/** Sends a request to JetStream's API. A refusal rejects with its `err_code` as `code`, and with `timeout: false`. */
export type StreamApi = <T>(verb: string, body?: object) => Promise<T>;

/** JetStream's API through the NATS client's own calls; `timeout` is in milliseconds. */
export function streamApi(connection: NatsConnection, domain: string | undefined, timeout: number): StreamApi {
  const prefix = apiPrefix(domain);
  const send = sendBy(connection);
  return (verb, body) =>
    request(send, `${prefix}.${verb}`, body === undefined ? "" : JSON.stringify(body), { timeout });
}

export interface RequestLimits {
  /** How long all attempts together wait, milliseconds. */
  readonly timeout: number;
  readonly headers?: Readonly<Record<string, string>>;
  /** A read may be asked again while it is not answered; a write whose answer is missing has an unknown outcome. */
  readonly isRead?: boolean;
  /** Called before each attempt of a write. */
  readonly leaseCheck?: LeaseCheck | undefined;
}

/**
 * One request to JetStream and its JSON answer; throws {@link ApiError} where that is a refusal, and what `leaseCheck` throws.
 * "No responders" means that the stream has no leader right now and that nothing was stored: it is sent again until the time
 * is up.
 */
export async function request<T>(
  send: SendRequest,
  subject: string,
  payload: Uint8Array | string,
  { timeout, headers, isRead = false, leaseCheck }: RequestLimits,
): Promise<T> {
  const end = performance.now() + timeout;
  for (;;) {
    const left = Math.max(1, end - performance.now());
    leaseCheck?.();
    try {
      // Sent in the tick of the lease check.
      const options = {
        timeout: isRead ? Math.min(left, READ_ATTEMPT_TIMEOUT_MS) : left,
        headers,
        atOnce: leaseCheck !== undefined,
      };
      const answer = JSON.parse(await send(subject, payload, options)) as T & Answer;
      // Without a leader every member of the stream's group answers STREAM.INFO, each with its own outdated state.
      // So does a deposed leader.
      if (answer.cluster !== undefined && (!answer.cluster.leader || (isRead && !hasQuorum(answer))))
        throw new ApiError(ERROR.clusterNoLeader, "no leader");
      if (answer.error === undefined) return answer;
      throw new ApiError(answer.error.err_code ?? 0, answer.error.description ?? "refused by JetStream");
    } catch (error) {
      const again = isNoResponders(error) || isLeaderless(error) || (isRead && hasName(error, "TimeoutError"));
      if (error instanceof ApiError && !isLeaderless(error)) throw error;
      if (!again || performance.now() + NO_LEADER_RETRY_MS >= end) {
        const why = error instanceof Error ? error.message : String(error);
        throw new BucketSilent(`JetStream did not answer ${subject}: ${why}`, { cause: error });
      }
    }
    await new Promise((resolve) => setTimeout(resolve, NO_LEADER_RETRY_MS));
  }
}

/** Whether the servers have no leader now, so that the request was not executed. */
function isLeaderless(error: unknown): boolean {
  return (
    error instanceof ApiError && (error.code === ERROR.clusterNotAvailable || error.code === ERROR.clusterNoLeader)
  );
}

function isNoResponders(error: unknown): boolean {
  return hasName(error, "NoResponders") || (error instanceof Error && hasName(error.cause, "NoResponders"));
}

/** Not `instanceof`: an application's connection may come from another copy of the NATS client's package. */
function hasName(error: unknown, name: string): boolean {
  return error instanceof Error && error.name === name;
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

/** As {@link isGone}, of the header's octets as the API gives them. */
export function isGoneBlock(block: string): boolean {
  return /^(?:KV-Operation: *(?:DEL|PURGE)|Nats-Marker-Reason:)/im.test(block);
}

/** The position of a pushed message. */
export interface Position {
  /** Its sequence in the stream: the revision. */
  readonly revision: number;
  /** Its number in the consumer, from 1, without gaps. */
  readonly delivery: number;
}

/**
 * The position in a pushed message's reply, `$JS.ACK.<stream>.<consumer>.<attempts>.<sequence>.<delivery>.<time>.<pending>`;
 * in its longer form `<domain>.<account>` stand before the stream.
 */
export function positionOf(message: Msg): Position {
  const words = (message.reply ?? "").split(".");
  const start = words.length > 9 ? 7 : 5;
  return { revision: Number(words[start]), delivery: Number(words[start + 1]) };
}
