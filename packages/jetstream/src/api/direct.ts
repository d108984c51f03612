/**
 * Sends direct gets, and checks their answers.
 *
 * A stream shares its direct gets with every mirror of it. A mirror keeps messages that the stream has deleted, and
 * lacks others. A message names the stream that sent it, but "not found" does not. So this module returns only the
 * stream's own messages, and never reports an absence: that needs the answer of the stream's leader.
 */
import { Buffer } from "node:buffer";
import type { Msg, NatsConnection } from "@nats-io/nats-core";

/** Beside one mirror, so many requests all miss the stream once in 65,536 times. */
export const ATTEMPTS_BESIDE_MIRROR = 16;

/**
 * The server appends these to the stored headers, which may have the same names. The last two appear only in a batch.
 */
const APPENDED_HEADERS =
  /^Nats-Stream: (.*)\r\nNats-Subject: ([^\r]*)\r\nNats-Sequence: (\d+)\r\nNats-Time-Stamp: (.*)\r\n(?:.*\r\nNats-Last-Sequence: (\d+)\r\n)?\r\n$/;
const EMPTY_HEADERS = "NATS/1.0\r\n";
const CRLF = Buffer.from("\r\n");
const END_OF_BATCH = 204;
const NOT_FOUND = 404;

export interface DirectRequest {
  readonly client: Pick<NatsConnection, "request" | "requestMany">;
  /** Returns the subject of a request to JetStream's API. */
  subject(verb: string): string;
  readonly stream: string;
  readonly timeoutMs: number;
}

/** A message as one of the stream's replicas has it. That replica may lag. */
export interface DirectMessage {
  readonly subject: string;
  readonly sequence: number;
  /** The time in RFC 3339 format, with nanoseconds. */
  readonly time: string;
  /** The stored header block; empty if there is none. */
  readonly headers: Buffer;
  readonly body: Uint8Array;
  /** The sequence of the message before it in its batch, or 0. */
  readonly previous: number;
}

/**
 * `mirror`: a message from another stream. `unproven`: "not found", from whichever stream. `status`: any other status.
 */
export type DirectAnswer = DirectMessage | "mirror" | "unproven" | "status";

export interface DirectBatch {
  readonly messages: readonly DirectMessage[];
  /** The number of later messages on the filter; undefined if the batch broke off. */
  readonly pending: number | undefined;
}

/** The part of `StreamRequests` that a batch needs. */
interface BatchSource {
  readonly name: string;
  readonly requests: Pick<DirectRequest, "subject"> & { readonly connection: Pick<DirectRequest, "client"> };
}

export interface BatchQuery {
  readonly seq: number;
  readonly next_by_subj?: string;
  readonly batch: number;
  readonly max_bytes: number;
}

/** Requests one message. `query` is JSON. */
export async function getDirect(request: DirectRequest, query: string): Promise<DirectAnswer> {
  const { client, stream, timeoutMs: timeout } = request;
  return check(await client.request(subjectOf(request), query, { timeout }), stream);
}

/**
 * Requests consecutive messages. Resolves to undefined if every attempt is answered by a mirror, or with "not found".
 */
export async function getDirectBatch(
  { requests, name }: BatchSource,
  query: BatchQuery,
  { timeoutMs, attempts = 1 }: { readonly timeoutMs: number; readonly attempts?: number },
): Promise<DirectBatch | undefined> {
  const subject = (verb: string): string => requests.subject(verb);
  const request = { client: requests.connection.client, subject, stream: name, timeoutMs };
  for (let attempt = 0; attempt < attempts; attempt++) {
    const batch = await requestBatch(request, query);
    if (batch !== undefined) return batch;
  }
  return undefined;
}

async function requestBatch(request: DirectRequest, query: BatchQuery): Promise<DirectBatch | undefined> {
  const { client, stream, timeoutMs } = request;
  const options = { strategy: "count", maxMessages: query.batch + 1, maxWait: timeoutMs, noMux: true } as const;
  const messages: DirectMessage[] = [];
  try {
    for await (const reply of await client.requestMany(subjectOf(request), JSON.stringify(query), options)) {
      const answer = check(reply, stream);
      const last = messages.at(-1)?.sequence ?? 0;
      if (answer === "mirror" || answer === "unproven") return undefined;
      if (answer === "status") return { messages, pending: pendingBehind(reply, last) };
      // Nothing is sent again after a reconnect.
      if (answer.previous !== last) break;
      messages.push(answer);
    }
  } catch {
    // The caller sees that the batch broke off.
  }
  return { messages, pending: undefined };
}

/** The number of later messages, if this status ends a batch whose last message has that sequence. */
function pendingBehind({ headers }: Msg, last: number): number | undefined {
  const isEnd = headers?.code === END_OF_BATCH && Number(headers.get("Nats-Last-Sequence")) === last;
  return isEnd ? Number(headers.get("Nats-Num-Pending")) : undefined;
}

function subjectOf({ subject, stream }: DirectRequest): string {
  return subject(`DIRECT.GET.${stream}`);
}

function check(reply: Msg, stream: string): DirectAnswer {
  // The client's parsed headers would not give the stored bytes back.
  const { _rdata: raw, data: body } = reply as Msg & { readonly _rdata: Uint8Array };
  const all = Buffer.from(raw.buffer, raw.byteOffset, raw.length - body.length);
  const start = all.lastIndexOf("\r\nNats-Stream: ") + CRLF.length;
  const [, sender, subject, sequence, time = "", previous = 0] =
    APPENDED_HEADERS.exec(all.toString("utf8", start)) ?? [];
  if (subject === undefined) return reply.headers?.code === NOT_FOUND ? "unproven" : "status";
  if (sender !== stream) return "mirror";
  const headers = Buffer.concat(start === EMPTY_HEADERS.length ? [] : [all.subarray(0, start), CRLF]);
  return { subject, sequence: Number(sequence), time, headers, body, previous: Number(previous) };
}
