/**
 * Requests to JetStream's API, with their timeouts and retries.
 *
 * A read is repeated until its timeout. A write is repeated only if it was certainly not done.
 */

import { atMost, atMostUntil, backoffMs, retry, within } from "@amqp/util";
import type { Msg } from "@nats-io/nats-core";
import type { RequestConnection } from "../connection/connection.ts";
import type { RequestOptions } from "../connection/reply-inbox.ts";
import type { AccountLimits } from "../provision/rules.ts";
import { heardNatsTime } from "../util/nats-time.ts";
import type { RawMessage } from "./answers.ts";
import { Code, hasCode, isUnanswered, isUnavailable, JetStreamError, pullLimitOf, toJetStreamError } from "./errors.ts";
import { isBehindLeaf, requestWithinPayload } from "./leaf.ts";
import { isFromStreamLeader, type StreamLeadership } from "./quorum.ts";
import { ReplyWindow } from "./reply-window.ts";

/**
 * Called in the tick in which a write leaves for JetStream, before every attempt. If it throws, the write ends with
 * that error and the attempt is not sent.
 */
export type LeaseCheck = () => void;

/** Sends a request to JetStream's API. A refusal rejects with its `err_code` as `code`, and with `timeout: false`. */
export type StreamApi = <T>(verb: string, body?: object) => Promise<T>;

interface ApiReply extends StreamLeadership {
  readonly error?: { readonly code: number; readonly err_code?: number; readonly description?: string };
}

/** The timeouts of {@link Requests}. */
export interface RequestsOptions {
  readonly domain: string | undefined;
  /** Replaces the domain's prefix, to reach another JetStream than the program's own. Its clock is not followed. */
  readonly prefix?: string | undefined;
  /** The timeout of writes in milliseconds, which is shorter than the lease. */
  readonly writeTimeout: number;
  /** The time in milliseconds for which a read is repeated. */
  readonly readTimeout: number;
  /** The timeout of a read's first attempt, which doubles. A server that has just died is soon given up. */
  readonly firstAttemptMs?: number | undefined;
  /** Runs each read and write, and may repeat it after it has failed. */
  readonly repeat?: <T>(send: () => Promise<T>) => Promise<T>;
  /** Called whenever JetStream answers that the stream does not exist. */
  readonly missing?: (() => void) | undefined;
  /** Times each answered request, which began at that time of `performance.now()`. */
  readonly latency?: { answered(began: number): void } | undefined;
}

const RETRY_MS = 100;
const FIRST_ATTEMPT_MS = 1_500;
const LONGEST_ATTEMPT_MS = 5_000;
/** How long a refusal by a server without a leader waits for the leader's answer. */
const LEADER_ANSWER_MS = 1_000;
/** The leader answers these at once, so a repeat is quicker than that wait. */
const STREAM_READ = /\.API\.STREAM\.(INFO|MSG\.GET)\./;
/** A long list is pulled in parts, so that other deliveries on the connection do not wait for it. */
const MAX_PULL_MESSAGES = 2_000;

/** The options of one write. */
export interface WriteOptions extends Pick<RequestOptions, "inbox"> {
  readonly leaseCheck?: LeaseCheck | undefined;
  /** Milliseconds; {@link RequestsOptions.writeTimeout} by default. */
  readonly timeout?: number | undefined;
  readonly headers?: Readonly<Record<string, string>> | undefined;
}

/** Requests on one connection. All reject with a {@link JetStreamError}. */
export class Requests {
  readonly connection: RequestConnection;
  readonly #prefix: string;
  readonly #options: RequestsOptions;
  readonly #messageReads: ReplyWindow = new ReplyWindow(() => this.connection.client.info?.max_payload ?? 0);
  #maxPullMessages: number = Number.POSITIVE_INFINITY;
  /** JetStream's answers come from a cluster, which the connected server need not belong to. */
  #isClustered: boolean = false;

  constructor(connection: RequestConnection, options: RequestsOptions) {
    this.connection = connection;
    this.#options = options;
    this.#prefix = options.prefix ?? apiPrefix(options.domain);
  }

  /** The subject of an API request, for callers that publish to it (pulls). */
  subject(verb: string): string {
    return `${this.#prefix}.${verb}`;
  }

  /** Replies cross a leaf node's link, and must not exceed `max_payload`. */
  get isBehindLeaf(): boolean {
    return isBehindLeaf(this.connection.client, this.#options.domain);
  }

  /** The JetStream domain that the requests name. */
  get domain(): string | undefined {
    return this.#options.domain;
  }

  /** Whether NATS is clustered. Also true behind a leaf node, once a cluster has answered. */
  get isClustered(): boolean {
    return this.#isClustered || this.connection.client.info?.cluster !== undefined;
  }

  /** The account's limits and usage. */
  account(timeout?: number): Promise<AccountLimits> {
    return this.read("INFO", undefined, timeout);
  }

  /** These requests as one function, for a `Provisioner`. */
  toStreamApi(writes?: WriteOptions): StreamApi {
    return (verb, body) =>
      /^(STREAM\.)?(INFO|NAMES)\b/.test(verb) ? this.read(verb, body) : this.write(verb, body, writes);
  }

  /** Repeats the request until the read timeout. */
  read<T>(verb: string, body?: object, timeout: number = this.#options.readTimeout): Promise<T> {
    return this.#read(verb, body, timeout, readReply<T>);
  }

  /**
   * Reads a stored message like {@link read}; undefined if there is none. Polling clients cause that too often for an
   * exception.
   */
  readMessage(stream: string, query: object): Promise<RawMessage | undefined> {
    return this.#read(`STREAM.MSG.GET.${stream}`, query, this.#options.readTimeout, readMessageReply);
  }

  /** Reads a consumer's state like {@link read}, as the consumer's leader has it. */
  readConsumer<T>(stream: string, consumer: string, timeout: number = this.#options.readTimeout): Promise<T> {
    return this.#read(`CONSUMER.INFO.${stream}.${consumer}`, undefined, timeout, (verb, reply) => {
      if (reply.error !== undefined || isFromConsumerLeader(reply, this.#isClustered)) return readReply<T>(verb, reply);
      throw new JetStreamError(`${verb}: the consumer has no leader`, { code: Code.clusterNoLeader, timeout: false });
    });
  }

  #read<T>(verb: string, body: object | undefined, timeout: number, parse: ReplyParser<T>): Promise<T> {
    const attempt = this.#attempts(verb, body, parse);
    let failure: unknown;
    return this.#retry(timeout, isUnavailable, (deadline, failures) => {
      // The deadline may leave the last attempt only a millisecond, so its silence must not replace an earlier answer.
      const isCutShort = failures > 0 && deadline - performance.now() < FIRST_ATTEMPT_MS;
      return attempt(deadline, failures).catch((error: unknown) => {
        if (!isCutShort || !isUnanswered(error)) failure = error;
        throw failure;
      });
    });
  }

  /** The attempts of a request that is safe to repeat. Each waits longer for its answer than the one before. */
  #attempts<T>(verb: string, body: object | undefined, parse: ReplyParser<T>): Attempt<T> {
    const { firstAttemptMs: delayMs = FIRST_ATTEMPT_MS } = this.#options;
    const attempts = { delayMs, maxDelayMs: Math.max(delayMs, LONGEST_ATTEMPT_MS) };
    return (deadline, failures) => {
      const end = Math.min(deadline, performance.now() + backoffMs(attempts, failures + 1));
      const send = (): Promise<string> => this.#send(this.subject(verb), toPayload(body), end);
      const sendInTime = (): Promise<string> =>
        performance.now() <= end ? send() : Promise.reject(toJetStreamError(verb, undefined));
      return this.#parse(
        verb,
        verb.startsWith("STREAM.MSG.GET.") ? () => this.#messageReads.run(sendInTime) : send,
        parse,
      );
    };
  }

  /**
   * Repeated only if it was certainly not done. The error has `timeout` if the outcome is unknown. Throws what
   * `leaseCheck` throws.
   */
  write<T>(verb: string, body?: object, options?: WriteOptions): Promise<T> {
    return this.#write(verb, this.subject(verb), toPayload(body), options);
  }

  /** A write that is safe to repeat. Under a lease it is a {@link write}, whose timeout is shorter than the lease. */
  change<T>(verb: string, body: object | undefined, leaseCheck: LeaseCheck | undefined): Promise<T> {
    return leaseCheck === undefined ? this.read(verb, body) : this.write(verb, body, { leaseCheck });
  }

  /**
   * A write that is safe to repeat, and whose outcome can be read. A server without a leader may refuse every attempt
   * before the real leader has carried it out. This resolves to undefined if `isDone` shows that.
   */
  changeUntil<T>(verb: string, body: object, isDone: () => Promise<boolean>): Promise<T | undefined> {
    const attempt = this.#attempts(verb, body, readReply<T>);
    return this.#retry(this.#options.readTimeout, isUnavailable, (deadline, failures) =>
      attempt(deadline, failures).catch(async (error: unknown) => {
        if (hasCode(error, Code.clusterNotAvailable) && (await within(deadline - performance.now(), isDone())))
          return undefined;
        throw error;
      }),
    );
  }

  /** Writes one message to a stream, like {@link write}. Resolves to its sequence. */
  async publish(subject: string, payload: Uint8Array, options?: WriteOptions): Promise<number> {
    return (await this.#write<{ seq: number }>(subject, subject, payload, options)).seq;
  }

  #write<T>(what: string, subject: string, payload: string | Uint8Array, options: WriteOptions = {}): Promise<T> {
    // A cluster also refuses a compare-and-set while an earlier write of that subject awaits its quorum.
    const isUndone = (error: unknown): boolean =>
      (isUnavailable(error) && !isUnanswered(error)) || hasCode(error, Code.wrongSequenceNow);
    return this.#retry(options.timeout ?? this.#options.writeTimeout, isUndone, (deadline) =>
      this.#parse(what, () => this.#send(subject, payload, deadline, options), readReply<T>),
    );
  }

  #retry<T>(timeoutMs: number, mayRetry: (error: unknown) => boolean, attempt: Attempt<T>): Promise<T> {
    const shouldRetry = (error: unknown): boolean => mayRetry(error) && !this.connection.client.isClosed();
    const send = (): Promise<T> => {
      const deadline = performance.now() + timeoutMs;
      return retry((failures) => attempt(deadline, failures), { delayMs: RETRY_MS, timeoutMs, shouldRetry });
    };
    return this.#options.repeat?.(send) ?? send();
  }

  /** The messages that answer a pull request for up to `count`, in an inbox of their own; it does not wait for more. */
  async pull(verb: string, count: number): Promise<readonly Msg[]> {
    const messages: Msg[] = [];
    while (messages.length < count) {
      const batch = Math.min(count - messages.length, this.#maxPullMessages, MAX_PULL_MESSAGES);
      // A cluster confirms a new consumer before every server knows its subjects.
      const isUnheard = (error: unknown): boolean => hasCode(error, Code.noResponders);
      const pulled = await this.#retry(FIRST_ATTEMPT_MS, isUnheard, () => this.#pullBatch(verb, batch));
      for (const message of pulled) messages.push(message);
      if (pulled.length < batch && batch <= this.#maxPullMessages) break;
    }
    return messages;
  }

  async #pullBatch(verb: string, count: number): Promise<readonly Msg[]> {
    const request = JSON.stringify({ batch: count, no_wait: true });
    const options = { strategy: "count", maxMessages: count, maxWait: FIRST_ATTEMPT_MS, noMux: true } as const;
    const messages: Msg[] = [];
    try {
      for await (const answer of await this.connection.client.requestMany(this.subject(verb), request, options)) {
        if (answer.reply === undefined || answer.reply === "") {
          // A status: there are no more, or the batch is too large.
          this.#maxPullMessages = pullLimitOf(answer.headers?.description ?? "")?.messages ?? this.#maxPullMessages;
          break;
        }
        messages.push(answer);
      }
    } catch (error) {
      throw toJetStreamError(verb, error);
    }
    return messages;
  }

  /**
   * Any request on this connection. False if there was no answer within `timeout` milliseconds; throws {@link
   * JetStreamError} for other failures.
   */
  async answered(subject: string, payload: string, timeout: number): Promise<boolean> {
    try {
      await this.#send(subject, payload, performance.now() + timeout);
      return true;
    } catch (error) {
      if (error instanceof JetStreamError && (error.timeout || error.code === Code.noResponders)) return false;
      throw error;
    }
  }

  async #parse<T>(verb: string, send: () => Promise<string>, parse: ReplyParser<T>): Promise<T> {
    const sentAt = performance.now();
    const reply = await send();
    try {
      const parsed = JSON.parse(reply) as ApiReply;
      // A stream's leader also stamps its messages.
      if (verb.startsWith("STREAM.") && this.#options.prefix === undefined) heardNatsTime(parsed, sentAt);
      // A single server names itself as the leader of its streams, but not of its consumers.
      if (parsed.cluster !== undefined)
        this.#isClustered ||= verb.startsWith("CONSUMER.") || "replicas" in parsed.cluster;
      return parse(verb, parsed);
    } catch (error) {
      if (hasCode(error, Code.streamNotFound)) this.#options.missing?.();
      throw error;
    }
  }

  async #send(
    subject: string,
    payload: string | Uint8Array,
    deadline: number,
    { leaseCheck, inbox, headers }: WriteOptions = {},
  ): Promise<string> {
    await this.#untilUp(subject, deadline);
    leaseCheck?.();
    const { promise: lost, reject } = Promise.withResolvers<never>();
    const unfollow = this.connection.follow?.({
      down: () => {
        this.#messageReads.disconnected();
        reject(new JetStreamError(`${subject}: the connection to NATS was lost`, { code: 0, timeout: true }));
      },
    });
    try {
      const began = performance.now();
      // Sent in the tick of the lease check.
      const answer = requestWithinPayload(this.connection, subject, payload, {
        timeout: Math.max(1, Math.ceil(deadline - began)),
        inbox,
        headers,
        atOnce: leaseCheck !== undefined,
        choose: (first, later) =>
          isRefusedByFollower(first) && !STREAM_READ.test(subject) ? preferLeader(first, later, deadline) : undefined,
      });
      const answered = await Promise.race([answer, lost]);
      this.#options.latency?.answered(began);
      return answered;
    } catch (error) {
      throw toJetStreamError(subject, error);
    } finally {
      unfollow?.();
    }
  }

  async #untilUp(subject: string, deadline: number): Promise<void> {
    while (!this.connection.isUp) {
      const left = deadline - performance.now();
      if (left <= 0 || this.connection.client.isClosed())
        throw new JetStreamError(`${subject}: NATS is disconnected`, { code: Code.noResponders, timeout: false });
      const { promise: changed, resolve } = Promise.withResolvers<void>();
      const unfollow = this.connection.follow?.({ up: () => resolve() });
      await atMost(left, changed);
      unfollow?.();
    }
  }
}

/** The prefix of the subjects of JetStream's API in a domain. */
export function apiPrefix(domain: string | undefined): string {
  return domain === undefined ? "$JS.API" : `$JS.${domain}.API`;
}

function toPayload(body: object | undefined): string {
  return body === undefined ? "" : JSON.stringify(body);
}

/**
 * A server that is starting also answers for the consumers that it has not loaded yet, often before their leaders do.
 * It reports no cluster, no deliveries and no messages.
 */
function isFromConsumerLeader({ cluster }: StreamLeadership, isClustered: boolean): boolean {
  return !isClustered || cluster?.leader !== undefined;
}

function isRefusedByFollower(reply: string): boolean {
  return reply.length < 500 && reply.includes(`"err_code":${Code.clusterNotAvailable}`);
}

/**
 * A server that is cut off from the cluster's leader refuses every request that reaches it, sooner than the leader
 * answers.
 */
async function preferLeader(refusal: string, later: readonly string[], deadline: number): Promise<string> {
  const answer = (): string | undefined => later.find((reply) => !isRefusedByFollower(reply));
  await atMostUntil(Math.min(LEADER_ANSWER_MS, deadline - performance.now() - RETRY_MS), () => answer() !== undefined);
  return answer() ?? refusal;
}

type Attempt<T> = (deadline: number, failures: number) => Promise<T>;

/** Throws {@link JetStreamError} if the reply is an error. */
type ReplyParser<T> = (what: string, reply: ApiReply) => T;

function readMessageReply(what: string, reply: ApiReply): RawMessage | undefined {
  return reply.error?.err_code === Code.noMessage ? undefined : readReply<{ message: RawMessage }>(what, reply).message;
}

function readReply<T>(what: string, reply: ApiReply): T {
  if (what.startsWith("STREAM.INFO.") && !isFromStreamLeader(reply))
    throw new JetStreamError(`${what}: the stream has no leader`, { code: Code.clusterNoLeader, timeout: false });
  if (reply.error === undefined) return reply as T;
  const { description = "refused", err_code: code = reply.error.code } = reply.error;
  throw new JetStreamError(`${what}: ${description}`, { code, timeout: false, description });
}
