/** Filters, sorts and pages lists and selects their columns, by the query parameters of RabbitMQ's HTTP API. */
import { isObject } from "../../input/named-file.ts";
import { matchNames } from "../../util/patterns.ts";
import { type Answer, badRequest, Failure, found, ok } from "./answer.ts";

type Item = Readonly<Record<string, unknown>>;

const PAGE_SIZE = 100;
const MAX_PAGE_SIZE = 500;
/** Together they tell an item of a list from any other; the last three are those of bindings. */
const IDENTITY_FIELDS = ["vhost", "name", "source", "destination", "routing_key"];

/** Fields that are slow to compute, and so are added only to the items that are shown or sorted by them. */
export interface Costly {
  readonly fields: readonly string[];
  /** The columns that are shown if the query names no columns. */
  readonly defaults: readonly string[];
  /** Returns the same items in the same order, with these fields. */
  readonly add: (items: readonly Item[], fields: readonly string[]) => Promise<readonly Item[]>;
}

/** An array, or an object with one page of it where the query asks for a page. */
export async function toList(all: readonly Item[], query: URLSearchParams, costly?: Costly): Promise<unknown> {
  const page = integerOf(query, "page");
  const matching = page === undefined ? all : await filter(all, query);
  const by = query.get("sort");
  const columns = query.get("columns")?.split(",").filter(Boolean) ?? [];
  const shown = columns.length === 0 ? costly?.defaults : columns;
  const slow = costly?.fields.filter((field) => field === by || shown?.includes(field)) ?? [];
  const isSortedBySlow = slow.includes(by ?? "");
  const found = costly !== undefined && isSortedBySlow ? await costly.add(matching, slow) : matching;
  const sorted = sort(found, by, query.get("sort_reverse") === "true");
  const complete = async (items: readonly Item[]): Promise<readonly Item[]> =>
    costly !== undefined && slow.length > 0 && !isSortedBySlow ? await costly.add(items, slow) : items;
  const pick = (items: readonly Item[]): readonly Item[] =>
    columns.length === 0 ? items : items.map((item) => pickColumns(item, columns));
  if (page === undefined) return pick(await complete(sorted));
  const size = integerOf(query, "page_size") ?? PAGE_SIZE;
  if (size > MAX_PAGE_SIZE) throw badRequest(`page_size is ${size}: the maximum is ${MAX_PAGE_SIZE}`);
  const pages = Math.max(1, Math.ceil(sorted.length / size));
  if (page > pages) {
    const reason = `page out of range, page: ${page} page size: ${size} len: ${sorted.length}`;
    throw new Failure(400, "page_out_of_range", reason);
  }
  const items = pick(await complete(sorted.slice((page - 1) * size, page * size)));
  return {
    filtered_count: found.length,
    item_count: items.length,
    items,
    page,
    page_count: pages,
    page_size: size,
    total_count: all.length,
  };
}

/** Some columns of one item. */
export function toItem(item: Item, query: URLSearchParams): Item {
  const columns = query.get("columns")?.split(",").filter(Boolean) ?? [];
  return columns.length === 0 ? item : pickColumns(item, columns);
}

/** Answers with the item of that name. @throws Failure */
export function named(items: readonly Item[], { name, query }: { name: string; query: URLSearchParams }): Answer {
  return ok(toItem(found(items.find((item) => item.name === name)), query));
}

function integerOf(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name);
  if (text === null) return undefined;
  if (!/^[1-9]\d{0,8}$/.test(text))
    throw badRequest(`${name} is ${JSON.stringify(text)}: use a whole number of 1 or more`);
  return Number(text);
}

/**
 * Filters the items by a part of the name or of the name that a client gave its connection, or by a regular expression;
 * the case does not matter.
 */
async function filter(items: readonly Item[], query: URLSearchParams): Promise<readonly Item[]> {
  const wanted = query.get("name") ?? "";
  if (wanted === "") return items;
  const names = items.map(({ name, user_provided_name: given }) =>
    [name, ...(given === undefined ? [] : [given])].map(String),
  );
  if (query.get("use_regex") !== "true") {
    const part = wanted.toLowerCase();
    return items.filter((_, place) => names[place]?.some((name) => name.toLowerCase().includes(part)));
  }
  const matched = await matchNames([{ source: wanted, flags: "i" }], names.flat());
  if (matched === undefined)
    throw badRequest(`name is ${JSON.stringify(wanted)}: the pattern takes too long to match; simplify it`);
  const [found] = matched;
  if (found === undefined) throw badRequest(`name is ${JSON.stringify(wanted)}: it is not a regular expression`);
  return items.filter((_, place) => names[place]?.some((name) => found.has(name)));
}

/** Names are the default order and break ties, so pages neither repeat nor omit items, whichever gateway answers. */
function sort(items: readonly Item[], by: string | null, isReversed: boolean): readonly Item[] {
  const path = by?.split(".") ?? [];
  const keys = new Map(path.length === 0 ? [] : items.map((item) => [item, valueAt(item, path)]));
  const sorted = items.toSorted((a, b) => compare(keys.get(a), keys.get(b)) || compareNames(a, b));
  return isReversed ? sorted.reverse() : sorted;
}

function compareNames(a: Item, b: Item): number {
  for (const field of IDENTITY_FIELDS) {
    const order = compare(a[field], b[field]);
    if (order !== 0) return order;
  }
  return 0;
}

/** Absent values sort first. */
function compare(a: unknown, b: unknown): number {
  if (a === b) return 0;
  if (a === undefined || a === null) return -1;
  if (b === undefined || b === null) return 1;
  if (typeof a === "number" && typeof b === "number") return a - b;
  return String(a) < String(b) ? -1 : 1;
}

function valueAt(value: unknown, path: readonly string[]): unknown {
  let found = value;
  for (const name of path) found = isObject(found) && Object.hasOwn(found, name) ? found[name] : undefined;
  return found;
}

/** Columns may name what lies within: `message_stats.publish`. */
function pickColumns(item: Item, columns: readonly string[]): Item {
  const picked: Record<string, unknown> = {};
  for (const column of columns) {
    const path = column.split(".");
    const value = valueAt(item, path);
    if (value === undefined) continue;
    let into = picked;
    for (const name of path.slice(0, -1)) {
      if (!isObject(into[name])) Object.defineProperty(into, name, { value: {}, enumerable: true, writable: true });
      into = into[name] as Record<string, unknown>;
    }
    Object.defineProperty(into, path.at(-1) ?? "", { value, enumerable: true, configurable: true, writable: true });
  }
  return picked;
}
