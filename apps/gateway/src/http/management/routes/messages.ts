/** The routes that browse, search, group, move, repair and discard messages, for AMQP queues and Service Bus entities alike. */
import {
  type BrowsedMessage,
  groupDeadLetters,
  type MessageSelection,
  type MoveTarget,
  type QueueExplorer,
  readPage,
  repairMessage,
} from "@amqp/broker/internal";
import { badRequest, ok } from "../answer.ts";
import { type Body, count, object, onlyFields, optionalText } from "../body.ts";
import type { Api, ApiRequest, Handler } from "../request.ts";
import { decodePayload, exchangeNamed, payloadOf } from "./operations.ts";

const MAX_PEEKED_MESSAGES = 500;
const DEFAULT_GROUPED_MESSAGES = 10_000;
const ANY_COUNT = { least: 1, most: Number.MAX_SAFE_INTEGER } as const;
const SELECTION_FIELDS = ["sequences", "reason", "origin", "state", "session", "message_id", "header", "text", "count"];
const TARGET_FIELDS = ["to_queue", "to_exchange", "routing_key"];

/** `path` is the route of one queue, for which `open` returns the explorer. */
export function messageRoutes(
  path: string,
  open: (request: ApiRequest, api: Api) => Promise<QueueExplorer>,
): Readonly<Record<string, Handler>> {
  const move = async (request: ApiRequest, api: Api, target: MoveTarget): Promise<ReturnType<typeof ok>> => {
    const { body, signal, progress: onProgress } = request;
    return ok(await (await open(request, api)).move(toSelection(body), target, { onProgress, signal }));
  };
  return {
    [`GET ${path}/peek`]: async (request, api) => {
      const query = { count: 20, offset: 0, ...Object.fromEntries(request.query) };
      onlyFields(query, [...SELECTION_FIELDS, "offset", "truncate", "encoding"]);
      const sequences = request.query.get("sequences")?.split(",").map(Number);
      const most = count(query, "count", { least: 1, most: MAX_PEEKED_MESSAGES });
      const selection = { ...toSelection({ ...query, sequences }), count: Math.min(most, sequences?.length ?? most) };
      const offset = count(query, "offset", { ...ANY_COUNT, least: 0 });
      const toItems = (messages: readonly BrowsedMessage[]): object[] => messages.map((each) => toItem(each, query));
      const page = await readPage(await open(request, api), selection, offset, {
        signal: request.signal,
        onProgress: (scanned, found) => request.progress({ scanned, found: toItems(found) }),
      });
      return ok(toItems(page));
    },
    [`GET ${path}/dead-letters`]: async (request, api) => {
      const query = { limit: DEFAULT_GROUPED_MESSAGES, ...Object.fromEntries(request.query) };
      onlyFields(query, ["limit"]);
      const limit = count(query, "limit", ANY_COUNT);
      const { isComplete, ...found } = await groupDeadLetters(await open(request, api), limit, request.signal);
      return ok({ ...found, complete: isComplete });
    },
    [`POST ${path}/move`]: (request, api) => {
      onlyFields(request.body, [...SELECTION_FIELDS, ...TARGET_FIELDS]);
      return move(request, api, toTarget(request.body));
    },
    [`POST ${path}/repair`]: async (request, api) => {
      const { body, signal, progress: onProgress } = request;
      onlyFields(body, ["sequence", "payload", "payload_encoding", "properties", ...TARGET_FIELDS]);
      const [sequence, target] = [count(body, "sequence", ANY_COUNT), toTarget(body)];
      const edit = { body: toPayload(body), properties: object(body, "properties") };
      return ok(await repairMessage(await open(request, api), sequence, target, { edit, onProgress, signal }));
    },
    [`POST ${path}/discard`]: (request, api) => {
      onlyFields(request.body, SELECTION_FIELDS);
      return move(request, api, { kind: "discard" });
    },
  };
}

function toSelection(body: Body): MessageSelection {
  const { sequences } = body;
  if (sequences !== undefined && !(Array.isArray(sequences) && sequences.every(Number.isSafeInteger)))
    throw badRequest("sequences must be a list of whole numbers");
  const state = optionalText(body, "state");
  if (state !== undefined && !["active", "scheduled", "deferred"].includes(state))
    throw badRequest(`state is ${JSON.stringify(state)}: use active, scheduled or deferred`);
  return {
    sequences: sequences && new Set<number>(sequences),
    reason: optionalText(body, "reason"),
    origin: optionalText(body, "origin"),
    session: optionalText(body, "session"),
    messageId: optionalText(body, "message_id"),
    header: searchTerm(body, "header"),
    text: searchTerm(body, "text"),
    state,
    count: body.count === undefined ? undefined : count(body, "count", ANY_COUNT),
  };
}

/** An empty term, as from an unset variable, must not select every message. */
function searchTerm(body: Body, name: string): string | undefined {
  if (body[name] === "") throw badRequest(`${name} is empty: give the text to search for`);
  return optionalText(body, name);
}

/** Node.js skips what is no base64, which would replace a body with garbage. */
function toPayload(body: Body): Buffer | undefined {
  if (body.payload === undefined && body.payload_encoding === undefined) return undefined;
  const payload = decodePayload(body);
  const bare = (text: string): string => text.replace(/[\s=]/g, "");
  if (body.payload_encoding === "base64" && bare(payload.toString("base64")) !== bare(String(body.payload)))
    throw badRequest("payload is invalid base64");
  return payload;
}

function toTarget(body: Body): MoveTarget {
  const [queue, exchange, routingKey] = TARGET_FIELDS.map((name) => optionalText(body, name));
  if (queue !== undefined && exchange !== undefined) throw badRequest("give to_queue or to_exchange, not both");
  if (exchange !== undefined) return { kind: "exchange", name: exchangeNamed(exchange), routingKey };
  if (routingKey !== undefined) throw badRequest("routing_key needs to_exchange");
  return queue === undefined ? { kind: "back" } : { kind: "queue", name: queue };
}

function toItem(message: BrowsedMessage, query: Body): object {
  const { sequence, exchange, routingKey, redelivered, state, death, properties, time, body } = message;
  const place = { sequence, exchange, routing_key: routingKey, redelivered, state, death };
  return { ...place, properties, ...payloadOf(body, query), published_at: time };
}
