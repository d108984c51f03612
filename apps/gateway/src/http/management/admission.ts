/** Reads a request's body, but only after the user's rights allow the route, and only as much as the route can use. */
import type { IncomingMessage } from "node:http";
import { checkRight } from "@amqp/broker/internal";
import { readBytes } from "../body.ts";
import { Failure, unlessRefused } from "./answer.ts";
import { type Body, parseBody } from "./body.ts";
import type { Api, ApiRequest } from "./request.ts";
import { serviceBusDenial } from "./routes/servicebus.ts";

/** A declaration, a policy, a user or a selection of messages: the size of an AMQP frame. */
const MAX_ITEM_BYTES = 128 * 1024;
/** A message of the largest size as base64, or many definitions. */
const MAX_BODY_BYTES = 32 * 1024 * 1024;
/** Parsed JSON needs memory for each value, however short it is. Real definitions of the largest size have fewer. */
const MAX_DEFINITIONS_VALUES = 2_000_000;

const MESSAGE_ROUTES = [
  "POST exchanges/*/*/publish",
  "POST servicebus/*/send",
  "POST queues/*/*/repair",
  "POST servicebus/*/repair",
];
type Need = readonly [right: "configure" | "write" | "read", kind: "queue" | "exchange"];

/** For the routes whose bodies are costly to convert: the right on each object that the path names after its virtual host. */
const NEEDS: Readonly<Record<string, readonly Need[]>> = {
  "PUT queues/*/*": [["configure", "queue"]],
  "POST queues/*/*/repair": [["read", "queue"]],
  "PUT exchanges/*/*": [["configure", "exchange"]],
  "POST exchanges/*/*/publish": [["write", "exchange"]],
  "POST bindings/*/e/*/q/*": [
    ["read", "exchange"],
    ["write", "queue"],
  ],
  "POST bindings/*/e/*/e/*": [
    ["read", "exchange"],
    ["write", "exchange"],
  ],
};
const [QUOTE, BACKSLASH, COMMA, BRACKET, BRACE] = Buffer.from('"\\,[{');

/** The checks that need no body. The handler makes them again, with those that do. @throws Failure */
export async function admit(route: string, request: Omit<ApiRequest, "body">, api: Api): Promise<void> {
  const { session, names } = request;
  const denial = /^\w+ servicebus\//.test(route) && api.broker.serviceBus && serviceBusDenial(request, api, false);
  if (denial) throw new Failure(403, "not_authorised", denial);
  if (!/^\w+ (queues|exchanges|bindings|policies|operator-policies)\//.test(route)) return;
  const [vhost = "", ...objects] = names;
  await session.manage(vhost);
  const { record } = session;
  if (record === undefined) return;
  // RabbitMQ names a binding's missing right on the destination first.
  for (const [at, need] of [...(NEEDS[route] ?? []).entries()].reverse())
    unlessRefused(checkRight(record, vhost, ...need, objects[at] ?? ""));
}

/** @throws Failure */
export async function readJson(route: string, request: IncomingMessage, timeoutMs: number): Promise<Body> {
  const isDefinitions = route.startsWith("POST definitions");
  const limit = isDefinitions || MESSAGE_ROUTES.includes(route) ? MAX_BODY_BYTES : MAX_ITEM_BYTES;
  const isAnnounced = Number(request.headers["content-length"]) > limit;
  const bytes = isAnnounced ? undefined : await readBytes(request, limit, timeoutMs);
  if (bytes === undefined) throw tooLarge(`the body of this request has at most ${limit} bytes`);
  if (!isDefinitions) {
    if (hasLargeStructure(bytes)) throw tooLarge(`a message's properties have at most ${MAX_ITEM_BYTES} bytes`);
    return parseBody(bytes, false);
  }
  if (countValues(bytes) > MAX_DEFINITIONS_VALUES)
    throw tooLarge(`definitions have at most ${MAX_DEFINITIONS_VALUES} values: import them in parts`);
  const body = parseBody(bytes, true);
  for (const [section, items] of Object.entries(body))
    if (Array.isArray(items) && items.some((item) => JSON.stringify(item).length > MAX_ITEM_BYTES))
      throw tooLarge(`an item of ${section} has at most ${MAX_ITEM_BYTES} bytes`);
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
function countValues(json: Buffer): number {
  let count = 0;
  for (let at = 0; at < json.length; at++)
    if (json[at] === COMMA || json[at] === BRACKET || json[at] === BRACE) count++;
  return count;
}

function tooLarge(reason: string): Failure {
  return new Failure(413, "payload_too_large", reason);
}
