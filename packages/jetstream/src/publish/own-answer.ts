/**
 * Recognises a stream's answer to a write. Every subscriber of a subject sees the reply subject, and may answer before
 * the stream does.
 *
 * nats-server 2.12 to 2.15 answer in three forms:
 * - `{"stream":"S","domain":"D","seq":7,…}`, with the domain only if the server has one;
 * - `{"error":{…},"stream":"S","seq":0}`, never with a domain, and with the status 429 from an overloaded stream;
 * - the status 503 without a description or a body, if the subject has no subscriber.
 */
import { Buffer } from "node:buffer";
import { Code } from "../api/errors.ts";
import { type Frame, readStatus } from "../connection/frame.ts";

/** The names by which a stream signs its answers. */
export interface StreamIdentity {
  readonly name: string;
  /** Empty if it has none. While it is undefined, any domain is accepted. */
  readonly domain?: string | undefined;
}

const STORED_START = '{"stream":"';
const REFUSED_START = '{"error":{';

/**
 * Whether the answer has one of NATS's forms, and names no other stream. Only NATS permissions stop an exact imitation.
 */
export function isAnswerOf(stream: StreamIdentity, frame: Pick<Frame, "head" | "body">): boolean {
  const { body } = frame;
  if (body.length > 0) return isUsualPubAck(stream, body) || namesStream(stream, body);
  const { code, description } = readStatus(frame.head);
  return code === Code.noResponders && description === "";
}

/** The test for the hot path, which allocates nothing. It misses names that JSON escapes. */
function isUsualPubAck({ name, domain = "" }: StreamIdentity, body: Uint8Array): boolean {
  let at = skip(body, skip(body, 0, STORED_START), name);
  if (domain !== "") at = skip(body, skip(body, at, '","domain":"'), domain);
  const digit = body[skip(body, at, '","seq":')] ?? 0;
  return digit >= 0x30 && digit <= 0x39;
}

function namesStream({ name, domain }: StreamIdentity, body: Uint8Array): boolean {
  const isRefusal = skip(body, 0, REFUSED_START) > 0;
  if (!isRefusal && skip(body, 0, STORED_START) < 0) return false;
  try {
    const answer: { stream?: unknown; domain?: unknown; seq?: unknown } = JSON.parse(Buffer.from(body).toString());
    if (answer.stream !== name || !Number.isInteger(answer.seq)) return false;
    return isRefusal || domain === undefined || domain === (answer.domain ?? "");
  } catch {
    return false;
  }
}

/** The position after the ASCII text, if the bytes have it at `from`. Otherwise, and if `from` is -1, returns -1. */
function skip(bytes: Uint8Array, from: number, text: string): number {
  if (from < 0) return -1;
  for (let at = 0; at < text.length; at++) if (bytes[from + at] !== text.charCodeAt(at)) return -1;
  return from + text.length;
}
