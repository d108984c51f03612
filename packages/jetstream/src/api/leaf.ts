/**
 * Keeps requests to JetStream's API, and their replies, within `max_payload`.
 *
 * A server sends replies of any size to its own clients, but a leaf node closes its link to the hub at an oversized
 * one, for all of its users. Two replies can be that large: a stored message, which the API encodes as base64, and a
 * list of subjects.
 */
import { Buffer } from "node:buffer";
import type { NatsConnection } from "@nats-io/nats-core";
import type { RequestConnection } from "../connection/connection.ts";
import type { RequestOptions } from "../connection/reply-inbox.ts";
import type { StreamInfo } from "./answers.ts";
import { ATTEMPTS_BESIDE_MIRROR, type DirectAnswer, type DirectMessage, getDirect } from "./direct.ts";
import { Code } from "./errors.ts";
import { TOO_LARGE_FOR_NATS } from "./limits.ts";

const STREAM_READ = /^(\$JS\.(?:([^.]+)\.)?API)\.STREAM\.(MSG\.GET|INFO)\.([^.]+)$/;
/** An upper bound for one entry in a list of subjects: the longest escaped exchange and routing key, and a count. */
const SUBJECT_ENTRY_BYTES = 1_200;
/** Kept free in a reply, for subjects that are added between two requests. */
const HEADROOM_RATIO: number = 1 / 8;
/** So many subjects suffice to extrapolate the size of their list. */
const MIN_SAMPLE_SUBJECTS = 500;
const BEYOND_LAST_SUBJECT: number = 2 ** 31 - 1;
/** For this long after the last sign of a mirror, a direct get that finds nothing is repeated. */
const MIRROR_MEMORY_MS = 600_000;

/** When each client last saw a sign of a mirror, by the monotonic clock. */
const mirrorSeenAt: WeakMap<NatsConnection, number> = new WeakMap();

/** Whether another server than the connected one runs the JetStream of that domain. */
export function isBehindLeaf({ info }: NatsConnection, domain: string | undefined): boolean {
  const server: { readonly jetstream?: boolean; readonly domain?: string } = info ?? {};
  return server.jetstream !== true || (domain !== undefined && domain !== server.domain);
}

/**
 * Sends a request like `connection.request`. Resolves to a reply in the API's format, whichever requests were needed.
 */
export function requestWithinPayload(
  connection: RequestConnection,
  subject: string,
  payload: string | Uint8Array,
  options: RequestOptions,
): Promise<string> {
  const { client } = connection;
  const maxPayload = client.info?.max_payload ?? Number.POSITIVE_INFINITY;
  if (Buffer.byteLength(payload) > maxPayload) return Promise.resolve(refusal("request"));
  const [, prefix, domain, verb, stream = ""] = STREAM_READ.exec(subject) ?? [];
  if (verb === undefined || typeof payload !== "string" || payload === "" || !isBehindLeaf(client, domain)) {
    return connection.request(subject, payload, options);
  }
  const read: StreamRead = {
    client,
    maxReplyBytes: maxPayload * (1 - HEADROOM_RATIO),
    send: (body = payload) => connection.request(subject, body, options),
    info: () => connection.request(`${prefix}.STREAM.INFO.${stream}`, "", options),
    direct: () =>
      getDirect({ client, subject: (api) => `${prefix}.${api}`, stream, timeoutMs: options.timeout }, payload),
  };
  return verb === "INFO" ? listSubjects(read, JSON.parse(payload) as object) : getMessage(read);
}

interface StreamRead {
  readonly client: NatsConnection;
  readonly maxReplyBytes: number;
  /** Sends the original request, or another body to its subject. */
  send(body?: string): Promise<string>;
  info(): Promise<string>;
  direct(): Promise<DirectAnswer>;
}

/**
 * A direct get returns the message unencoded. Any replica may answer it, also one that lags, so on a replicated stream
 * the leader is still asked unless the message is too large for that. Only the leader can say that there is no message.
 */
async function getMessage(read: StreamRead): Promise<string> {
  const info = await read.info();
  const { config } = JSON.parse(info) as Partial<StreamInfo>;
  if (config === undefined) return info;
  if (config.allow_direct !== true) return await read.send();
  const found = await findDirectly(read);
  if (found === undefined) return await confirmAbsence(read);
  const message = {
    subject: found.subject,
    seq: found.sequence,
    time: found.time,
    hdrs: found.headers.toString("base64"),
    data: Buffer.from(found.body).toString("base64"),
  };
  const reply = JSON.stringify({ message });
  const isReplicated = (config.num_replicas ?? 1) > 1;
  return isReplicated && reply.length < read.maxReplyBytes ? await read.send() : reply;
}

/**
 * Repeats the direct get beside a mirror, because the message that the mirror lacks may be too large for the leader's
 * reply.
 */
async function findDirectly({ client, direct }: StreamRead): Promise<DirectMessage | undefined> {
  for (let attempt = 0; attempt < ATTEMPTS_BESIDE_MIRROR; attempt++) {
    const answer = await direct();
    if (answer === "mirror" || (typeof answer === "object" && attempt > 0)) mirrorSeenAt.set(client, performance.now());
    if (typeof answer === "object") return answer;
    const sinceMirrorMs = performance.now() - (mirrorSeenAt.get(client) ?? Number.NEGATIVE_INFINITY);
    if (answer === "status" || sinceMirrorMs > MIRROR_MEMORY_MS) break;
  }
  return undefined;
}

/**
 * Asks the leader for a message that no direct get has found. Any other outcome than "no message" is a sign of a
 * mirror.
 */
async function confirmAbsence({ client, send }: StreamRead): Promise<string> {
  let reply: string | undefined;
  try {
    reply = await send();
    return reply;
  } finally {
    if (reply?.includes(`"err_code":${Code.noMessage}`) !== true) mirrorSeenAt.set(client, performance.now());
  }
}

/** The API has an offset but no page size. So the list is read from its end, in steps that are certain to fit. */
async function listSubjects(read: StreamRead, request: { readonly offset?: number }): Promise<string> {
  const { offset: wanted = 0 } = request;
  let offset = BEYOND_LAST_SUBJECT;
  for (;;) {
    const reply = await read.send(JSON.stringify({ ...request, offset }));
    const { total = 0 } = JSON.parse(reply) as { readonly total?: number };
    if (Math.min(offset, total) <= wanted) return reply;
    const size = Buffer.byteLength(reply);
    const listed = total - offset;
    const fitting = Math.floor((read.maxReplyBytes - size) / SUBJECT_ENTRY_BYTES);
    const isHopeless = listed >= MIN_SAMPLE_SUBJECTS && (size / listed) * (total - wanted) > read.maxReplyBytes;
    if (fitting < 1 || isHopeless) return refusal("reply");
    offset = Math.max(wanted, Math.min(offset, total) - fitting);
  }
}

function refusal(kind: "request" | "reply"): string {
  return JSON.stringify({ error: { code: Code.tooLarge, description: `the ${kind} ${TOO_LARGE_FOR_NATS}` } });
}
