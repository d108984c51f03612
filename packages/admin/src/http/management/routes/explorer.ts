/**
 * The routes that browse, search, group, move, repair and discard messages, for AMQP queues and Service Bus entities
 * alike.
 */
import {
  type BrowsedMessage,
  countSelected,
  groupDeadLetters,
  type MessageSelection,
  type MoveTarget,
  type QueueExplorer,
  readPage,
  repairMessage,
  toReadable,
} from "@amqp/protocols";
import * as v from "valibot";
import { flag, integer, oneOf, only, parse, text } from "../../../input/fields.ts";
import { Content, decodePayload } from "../../../input/objects.ts";
import { type Access, userWith } from "../access.ts";
import { type Answer, badRequest, ok } from "../answer.ts";
import { exchangeNamed } from "../reports/reports.ts";
import type { Api, ApiRequest } from "../request.ts";
import * as shown from "../responses.ts";
import { type Handler, type RequestTo, type Route, route } from "../route.ts";
import { PayloadFormat, payloadOf, ScanLimit } from "./messages.ts";

const MAX_DECODED_PAGE_BYTES: number = 16 * 1024 * 1024;
const SEQUENCES = "a list of whole numbers";
const sequences = v.array(v.pipe(v.number(SEQUENCES), v.safeInteger(SEQUENCES)), SEQUENCES);
const commaSeparated = v.transform((list: string) => list.split(",").map(Number));

/** Neither a misspelled filter nor an empty term, as from an unset variable, may select every message. */
const Selection = only({
  sequences: v.optional(sequences),
  ...v.entriesFromList(["reason", "origin", "session", "message_id", "correlation_id"], v.optional(text)),
  ...v.entriesFromList(
    ["header", "text"],
    v.optional(v.pipe(text, v.nonEmpty("the text to search for, but is empty"))),
  ),
  looping: v.optional(flag),
  state: v.optional(oneOf("active", "scheduled", "deferred")),
  count: v.optional(integer(1)),
});
const SelectionQuery = only({ ...Selection.entries, sequences: v.optional(v.pipe(text, commaSeparated, sequences)) });
const Target = v.object(v.entriesFromList(["to_queue", "to_exchange", "routing_key"], v.optional(text)));
const Move = only({ ...Selection.entries, ...Target.entries });
const AUDITED = { audit: ["sequence", ...Object.keys(Move.entries)], auditsResult: true };

type QueuePath = "queues/:vhost/:queue" | "servicebus/:entity";

/** `path` is the route of one queue, for which `openQueue` returns the explorer. */
export function explorerRoutes<Path extends QueuePath>(
  path: Path,
  access: Access,
  openQueue: Handler<RequestTo<Path>, QueueExplorer>,
): readonly Route[] {
  const open = async (request: ApiRequest, api: Api): Promise<QueueExplorer> =>
    openQueue(request as RequestTo<Path>, api);
  const move = async (request: ApiRequest, api: Api, selected: Selected, target: MoveTarget): Promise<Answer> => {
    const { signal, progress: onProgress } = request;
    return ok(await (await open(request, api)).move(toSelection(selected), target, { onProgress, signal }));
  };
  return [
    route(`GET ${path}/peek`, access, {
      summary: "Reads the selected messages, starting at `offset`, without removing them",
      returns: shown.listOf(shown.Message),
      options: only({
        ...SelectionQuery.entries,
        ...PayloadFormat.entries,
        count: v.optional(integer(1, 500), 20),
        decode: v.optional(flag, false),
        offset: v.optional(integer(0), 0),
      }),
      run: async (request, api) => {
        const { options, signal } = request;
        const { decode, offset, truncate, encoding: _, ...selected } = options;
        const count = Math.min(selected.count, selected.sequences?.length ?? selected.count);
        const toItem = (message: BrowsedMessage): shown.Message => {
          const { sequence, exchange, routingKey, redelivered, returns, state, death, properties, time, body } =
            message;
          const place = { sequence, exchange, routing_key: routingKey, redelivered, returns, state, death };
          const readable = decode ? toReadable(body, Math.floor(MAX_DECODED_PAGE_BYTES / count)) : undefined;
          const text = readable?.text.slice(0, truncate) ?? "";
          const decoded = readable && { ...readable, text, truncated: text.length < readable.text.length };
          return { ...place, properties, decoded, ...payloadOf(body, options), published_at: time };
        };
        const page = await readPage(await open(request, api), { ...toSelection(selected), count }, offset, {
          signal,
          onProgress: (scanned, found) => request.progress({ scanned, found: found.map(toItem) }),
        });
        return ok(page.map(toItem));
      },
    }),
    route(`GET ${path}/count`, access, {
      summary: "Counts the selected messages among the first 10,000 (`limit`)",
      returns: shown.SelectionCount,
      options: only({ ...SelectionQuery.entries, ...ScanLimit.entries }),
      run: async (request, api) => {
        const { limit, ...selected } = request.options;
        const explorer = await open(request, api);
        const { isComplete, ...found } = await countSelected(explorer, toSelection(selected), limit, request.signal);
        return ok({ ...found, complete: isComplete } satisfies shown.SelectionCount);
      },
    }),
    route(`GET ${path}/dead-letters`, access, {
      summary: "Groups the first 10,000 messages (`limit`) by reason and origin",
      returns: shown.DeadLetterGroups,
      options: only(ScanLimit.entries),
      run: async (request, api) => {
        const { options, signal } = request;
        const { isComplete, ...found } = await groupDeadLetters(await open(request, api), options.limit, signal);
        return ok({ ...found, complete: isComplete } satisfies shown.DeadLetterGroups);
      },
    }),
    route(`POST ${path}/move`, access, {
      summary:
        "Moves the selected messages back to their origin, to `to_queue`, or to `to_exchange` with an optional `routing_key`",
      returns: shown.MoveProgress,
      body: Move,
      options: only({}),
      ...AUDITED,
      run: (request, api) => {
        const { to_queue, to_exchange, routing_key, ...selected } = request.body;
        return move(request, api, selected, toTarget({ to_queue, to_exchange, routing_key }));
      },
    }),
    route(`POST ${path}/repair`, access, {
      summary: "Moves the message `sequence` with a new `payload` or changed `properties`",
      returns: shown.MoveProgress,
      body: only({ sequence: integer(1), ...Content.entries, payload: v.optional(text), ...Target.entries }),
      carries: "message",
      options: only({}),
      ...AUDITED,
      run: async (request, api) => {
        const { body, signal, progress: onProgress } = request;
        const isKept = body.payload === undefined && body.payload_encoding === undefined;
        const edit = { body: isKept ? undefined : decodePayload(parse(Content, body)), properties: body.properties };
        const target = toTarget(body);
        return ok(await repairMessage(await open(request, api), body.sequence, target, { edit, onProgress, signal }));
      },
    }),
    route(`POST ${path}/discard`, access, {
      summary: "Deletes the selected messages",
      returns: shown.MoveProgress,
      body: Selection,
      options: only({}),
      ...AUDITED,
      run: (request, api) => move(request, api, request.body, { kind: "discard" }),
    }),
  ];
}

export const QUEUE_EXPLORER_ROUTES: readonly Route[] = explorerRoutes(
  "queues/:vhost/:queue",
  userWith({ queue: "read" }),
  ({ management, queue }, { limits }) => management.explore(queue, limits),
);

type Selected = v.InferOutput<typeof Selection>;

function toSelection({ sequences, message_id, correlation_id, ...filters }: Selected): MessageSelection {
  return {
    ...filters,
    sequences: sequences && new Set(sequences),
    messageId: message_id,
    correlationId: correlation_id,
  };
}

function toTarget(target: v.InferOutput<typeof Target>): MoveTarget {
  const { to_queue: queue, to_exchange: exchange, routing_key: routingKey } = target;
  if (queue !== undefined && exchange !== undefined) throw badRequest("give to_queue or to_exchange, not both");
  if (exchange !== undefined) return { kind: "exchange", name: exchangeNamed(exchange), routingKey };
  if (routingKey !== undefined) throw badRequest("routing_key needs to_exchange");
  return queue === undefined ? { kind: "back" } : { kind: "queue", name: queue };
}
