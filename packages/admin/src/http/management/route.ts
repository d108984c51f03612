/**
 * A row of the management API's table. In its path, `:name` is one percent-encoded part, and `:name?` an optional one
 * at the end. The handler gets each by its name. A `:vhost` must exist, and is opened as `management`.
 */
import type { Management } from "@amqp/protocols";
import * as v from "valibot";
import type { Access } from "./access.ts";
import { type Answer, ok } from "./answer.ts";
import { toList } from "./lists.ts";
import type { Item } from "./reports/reports.ts";
import type { Api, ApiRequest } from "./request.ts";
import { listOf, pageOf } from "./responses.ts";

type Params<Path> = Path extends `${infer Head}/${infer Rest}`
  ? Params<Head> & Params<Rest>
  : Path extends `:${infer Name}?`
    ? Partial<Record<Name, string>>
    : Path extends `:${infer Name}`
      ? Record<Name, string> & (Name extends "vhost" ? { management: Management } : unknown)
      : unknown;

export type RequestTo<Path> = ApiRequest & Params<Path>;
export type Handler<Request = ApiRequest, Result = Answer> = (request: Request, api: Api) => Promise<Result> | Result;

interface Operation<Request, Body = unknown, Options = unknown> {
  /** Describes a route that RabbitMQ lacks. */
  readonly summary?: string;
  readonly body?: v.GenericSchema<unknown, Body>;
  /** The schema of the query parameters. */
  readonly options?: v.GenericSchema<unknown, Options>;
  /** The body of a successful answer. Without it, only GET answers with a body. */
  readonly returns?: v.GenericSchema;
  /** Permits a large body. */
  readonly carries?: "message" | "definitions";
  /** The body's fields for the audit line, which every method but GET writes unless this is false. No secrets. */
  readonly audit?: readonly string[] | false;
  readonly auditsResult?: boolean;
  readonly run: Handler<Request & { readonly body: Body; readonly options: Options }>;
}

export interface Route extends Operation<ApiRequest> {
  readonly method: string;
  readonly parts: readonly string[];
  readonly access: Access;
}

export function route<Name extends `${"GET" | "PUT" | "POST" | "DELETE"} ${string}`, Body, Options>(
  name: Name,
  access: Access,
  operation: Handler<RequestTo<Name>> | Operation<RequestTo<Name>, Body, Options>,
): Route {
  const [method = "", ...parts] = name.split(/[ /]/);
  const rest: unknown = typeof operation === "function" ? { run: operation } : operation;
  return { method, parts, access, ...(rest as Operation<ApiRequest>) };
}

const LIST_KEYS = ["page", "page_size", "name", "use_regex", "sort", "sort_reverse", "columns"];
export const ListOptions = v.object(v.entriesFromList(LIST_KEYS, v.optional(v.string())));

/** The answer of a list: all items, or one page of them if the query has `page`. */
export function listed(item: v.GenericSchema): v.GenericSchema {
  const description = "With `page`, one page. With `columns`, an item has only those fields.";
  return v.pipe(v.union([listOf(item), pageOf(item)]), v.description(description));
}

/** A route that answers with a list, which the query can filter, sort and page. */
export function list<Name extends `GET ${string}`>(
  name: Name,
  access: Access,
  items: Handler<RequestTo<Name>, readonly Item[]>,
  item: v.GenericSchema = v.object({}),
  summary?: string,
): Route {
  const run: Handler<RequestTo<Name>> = async (request, api) =>
    ok(await toList(await items(request, api), request.query));
  return route(name, access, { options: ListOptions, returns: listed(item), run, ...(summary && { summary }) });
}
