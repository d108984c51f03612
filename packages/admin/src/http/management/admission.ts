/** Reads a request's body, but only after the user's rights allow the route, and only as much as the route can use. */

import type { IncomingMessage } from "node:http";
import type { Management } from "@amqp/protocols";
import { checkRight } from "@amqp/protocols";
import { Slices } from "@amqp/util";
import { readBytes } from "../body.ts";
import { Failure, unlessRefused } from "./answer.ts";
import { type Body, parseBody, uploadedFile } from "./body.ts";
import type { Route } from "./route.ts";
import type { Session } from "./sessions.ts";

/** A declaration, a policy, a user or a selection of messages: the size of an AMQP frame. */
const MAX_ITEM_BYTES = 128 * 1024;
/** A message of the largest size as base64, or many definitions. */
const MAX_BODY_BYTES = 32 * 1024 * 1024;
/** Parsed JSON needs memory for each value, however short it is. Real definitions of the largest size have fewer. */
const MAX_DEFINITIONS_VALUES = 2_000_000;
const BYTES_PER_SLICE_ITEM = 512;
const [QUOTE, BACKSLASH, COMMA, BRACKET, BRACE] = Buffer.from('"\\,[{');

/** Opens the path's virtual host, and checks the rights that need no body. @throws Failure */
export async function admit(
  { access }: Route,
  session: Session,
  params: Record<string, string>,
): Promise<Management | undefined> {
  if (params.vhost === undefined) return undefined;
  const management = await session.manage(params.vhost);
  for (const [param, right] of Object.entries(access.needs ?? {})) {
    const kind = param === "queue" ? "queue" : "exchange";
    unlessRefused(session.record && checkRight(session.record, params.vhost, right, kind, params[param] ?? ""));
  }
  return management;
}

/** @throws Failure */
export async function readJson({ carries }: Route, request: IncomingMessage, timeoutMs: number): Promise<Body> {
  const limit = carries === undefined ? MAX_ITEM_BYTES : MAX_BODY_BYTES;
  const isAnnounced = Number(request.headers["content-length"]) > limit;
  const bytes = isAnnounced ? undefined : await readBytes(request, limit, timeoutMs);
  if (bytes === undefined) throw tooLarge(`the request body exceeds the limit of ${limit} bytes`);
  if (carries !== "definitions") {
    if (hasLargeStructure(bytes)) throw tooLarge(`a message's properties may have at most ${MAX_ITEM_BYTES} bytes`);
    return parseBody(bytes, { isFile: false });
  }
  const file = await uploadedFile(bytes, request.headers["content-type"]);
  if ((await new Slices().run(countValues(file))) > MAX_DEFINITIONS_VALUES)
    throw tooLarge(`definitions may have at most ${MAX_DEFINITIONS_VALUES} values: import them in parts`);
  const body = parseBody(file, { isFile: true });
  const slices = new Slices();
  for (const [section, items] of Object.entries(body))
    await slices.forEach(Array.isArray(items) ? items : [], (item) => {
      if (JSON.stringify(item).length > MAX_ITEM_BYTES)
        throw tooLarge(`an item of ${section} may have at most ${MAX_ITEM_BYTES} bytes`);
    });
  return body;
}

/** Whether the JSON is too large without the content of its strings. */
function hasLargeStructure(json: Buffer): boolean {
  let size = 0;
  let isInString = false;
  for (let at = 0; at < json.length && size <= MAX_ITEM_BYTES; at++) {
    if (json[at] === QUOTE) isInString = !isInString;
    else if (isInString && json[at] === BACKSLASH) at++;
    if (!isInString) size++;
  }
  return size > MAX_ITEM_BYTES;
}

/** An upper bound that also holds for files with comments or in UTF-16. */
function* countValues(json: Buffer): Generator<void, number> {
  let count = 0;
  for (let at = 0; at < json.length; at++) {
    if (json[at] === COMMA || json[at] === BRACKET || json[at] === BRACE) count++;
    if (at % BYTES_PER_SLICE_ITEM === 0) yield;
  }
  return count;
}

function tooLarge(reason: string): Failure {
  return new Failure(413, "payload_too_large", reason);
}
