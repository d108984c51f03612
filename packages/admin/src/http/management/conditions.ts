/**
 * Conditional requests, as in RFC 9110, 13.1: a PUT or a DELETE can require that its object is missing, or is still as it was read.
 */
import { hash } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { type Answer, Failure } from "./answer.ts";

/** The entity tag of an answer's JSON text. */
export function tagOf(text: string): string {
  return `"${hash("sha256", text, "base64url")}"`;
}

/**
 * Checks `If-Match` and `If-None-Match` against the answer of `get`, which reads the request's path. @throws Failure
 */
export async function checkConditions({ method, headers }: IncomingMessage, get: () => Promise<Answer>): Promise<void> {
  const { "if-match": wanted, "if-none-match": unwanted } = headers;
  if ((method !== "PUT" && method !== "DELETE") || (wanted ?? unwanted) === undefined) return;
  const { status, body } = await get();
  if (status !== 200 && status !== 404) throw new Failure(status, Object(body).error, Object(body).reason);
  const tag = status === 200 ? tagOf(JSON.stringify(body)) : undefined;
  // A proxy that compresses an answer marks its tag as weak.
  const matches = (tags: string): boolean => tag !== undefined && (tags === "*" || tags.includes(tag));
  if ((wanted !== undefined && !matches(wanted)) || (unwanted !== undefined && matches(unwanted))) {
    const change = tag === undefined ? "deleted" : wanted === undefined ? "created" : "changed";
    const verb = method === "PUT" ? "saved" : "deleted";
    throw new Failure(412, "precondition_failed", `Somebody has ${change} this object meanwhile. Nothing was ${verb}.`);
  }
}
