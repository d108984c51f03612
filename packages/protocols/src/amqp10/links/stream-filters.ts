// The filters of a source on a stream queue: RabbitMQ's offset and filter values, and AMQP Filter Expressions 1.0. A
// message must pass all of them. An invalid filter refuses the link, since not every client checks which filters the
// answer lists.
import { type Described, type Entries, ErrorCondition, type Message, textOf, type Value } from "@amqp/codec10";
import type { Published, StreamOffset } from "@amqp/core/ports";
import { type ErrorInput, errorOf } from "@amqp/engine10";
import { compileSqlFilter, SelectorError } from "@amqp/selector";
import { OFFSET_FORMS, offsetAt, offsetAtTime, parseOffset } from "../../arguments/stream-offset.ts";
import { byFilterValue } from "../../message/stream-filter.ts";
import {
  APPLICATION_PROPERTIES_FILTER,
  frontOf,
  is,
  isDescribed,
  PROPERTIES_FILTER,
  readFilters,
  SQL_FILTER,
  toAccepts,
  toOperand,
} from "./filters.ts";

/** The capabilities that a link on a stream queue offers. */
export const FILTER_CAPABILITIES: string[] = ["AMQP_FILTEX_PROP_V1_0", "AMQP_FILTEX_SQL_V1_0"];
const MAX_FILTER_FIELDS = 16;

/** The fields of the properties section, by their names in SQL. A property filter writes them with hyphens. */
const PROPERTIES: ReadonlyMap<string, keyof NonNullable<Message["properties"]>> = new Map([
  ["message_id", "messageId"],
  ["user_id", "userId"],
  ["to", "to"],
  ["subject", "subject"],
  ["reply_to", "replyTo"],
  ["correlation_id", "correlationId"],
  ["content_type", "contentType"],
  ["content_encoding", "contentEncoding"],
  ["absolute_expiry_time", "absoluteExpiryTime"],
  ["creation_time", "creationTime"],
  ["group_id", "groupId"],
  ["group_sequence", "groupSequence"],
  ["reply_to_group_id", "replyToGroupId"],
]);

type Test = (front: Message) => boolean;

export interface StreamFilters {
  readonly offset: StreamOffset | undefined;
  readonly accepts: ((message: Published) => boolean) | undefined;
  /** The filters that apply, as the client wrote them. */
  readonly taken: Entries;
}

export function readStreamFilters(filter: Entries = []): StreamFilters | ErrorInput {
  let offset: StreamOffset | undefined;
  let values: readonly string[] | undefined;
  let matchesUnfiltered = false;
  const tests: Test[] = [];
  const others: Entries[number][] = [];
  for (const entry of filter) {
    const [name, value] = nameAndValue(entry);
    if (name === "rabbitmq:stream-offset-spec") {
      offset = toOffset(value);
      if (offset === undefined) return invalid(name, OFFSET_FORMS);
    } else if (name === "rabbitmq:stream-filter") {
      const texts = [value].flat().map(textOf);
      if (!texts.every((text) => text !== undefined)) return invalid(name, "use a string, or a list of strings");
      values = texts;
    } else if (name === "rabbitmq:stream-match-unfiltered") {
      if (typeof value !== "boolean") return invalid(name, "use a boolean");
      matchesUnfiltered = value;
    } else if (!isDescribed(entry[1])) others.push(entry);
    else {
      const test = toTest(entry[1]);
      if (typeof test === "object") return test;
      if (test === undefined) others.push(entry);
      else tests.push(test);
    }
  }
  const selected = readFilters(others, "queue");
  if ("condition" in selected) return selected;
  return {
    offset,
    accepts: allOf(tests, values && byFilterValue(values, matchesUnfiltered), toAccepts(selected, "")),
    taken: filter.filter((entry) => !others.includes(entry) || selected.taken.includes(entry)),
  };
}

/** Older clients of RabbitMQ name a filter by its key alone. */
function nameAndValue([key, given]: Entries[number]): readonly [string | undefined, Value] {
  return isDescribed(given) ? [textOf(given.descriptor), given.value] : [textOf(key), given];
}

function allOf(tests: readonly Test[], ...others: readonly StreamFilters["accepts"][]): StreamFilters["accepts"] {
  const conditions = others.filter((condition) => condition !== undefined);
  if (tests.length > 0) conditions.push((message) => passes(frontOf(message), tests));
  return conditions.length === 0 ? undefined : (message) => conditions.every((holds) => holds(message));
}

function passes(front: Message, tests: readonly Test[]): boolean {
  try {
    return tests.every((test) => test(front));
  } catch {
    return false; // Another NATS client wrote a malformed section.
  }
}

function invalid(filter: string, remedy: string): ErrorInput {
  return errorOf(ErrorCondition.INVALID_FIELD, `the filter ${filter} is invalid: ${remedy}`);
}

function toOffset(value: Value): StreamOffset | undefined {
  const text = textOf(value);
  if (text !== undefined) return parseOffset(text);
  const operand = toOperand(value);
  if (operand instanceof Date) return offsetAtTime(operand.getTime());
  if (typeof operand !== "bigint" && typeof operand !== "number") return undefined;
  if ((value as { readonly type?: string }).type === "timestamp") return offsetAtTime(Number(operand));
  return typeof operand === "bigint" ? offsetAt(Number(operand)) : undefined;
}

/** Compiles a link's filter. Undefined if it is no filter expression. */
function toTest(filter: Described): Test | ErrorInput | undefined {
  if (is(filter, SQL_FILTER)) return toSqlTest(filter.value);
  const kind = [PROPERTIES_FILTER, APPLICATION_PROPERTIES_FILTER].find((each) => is(filter, each));
  if (kind === undefined) return undefined;
  const { type, value: entries } = (filter.value ?? {}) as { readonly type?: string; readonly value: Entries };
  if (type !== "map" || entries.length === 0 || entries.length > MAX_FILTER_FIELDS)
    return invalid(kind.name, `use a map of 1 to ${MAX_FILTER_FIELDS} fields`);
  const tests: Test[] = [];
  for (const [key, reference] of entries) {
    const name = textOf(key);
    const field = PROPERTIES.get(name?.replaceAll("-", "_") ?? "");
    const matches = toMatcher(comparable(reference));
    if (matches === undefined) return invalid(kind.name, "a string that starts with & needs &p:, &s: or &&");
    if (name === undefined || (kind === PROPERTIES_FILTER && field === undefined))
      return invalid(kind.name, "a key is not a known field");
    tests.push((front) => {
      if (kind === PROPERTIES_FILTER) return matches(comparable(field && front.properties?.[field]));
      const found = applicationProperty(front, name);
      return found !== undefined && matches(comparable(found));
    });
  }
  return (front) => tests.every((test) => test(front));
}

/** AMQP Filter Expressions 4.1.1. */
function toMatcher(reference: unknown): ((value: unknown) => boolean) | undefined {
  if (reference === null) return () => true;
  if (typeof reference !== "string" || !reference.startsWith("&")) return (value) => value === reference;
  if (reference.startsWith("&&")) return (value) => value === reference.slice(1);
  const affix = reference.slice(3);
  if (reference.startsWith("&p:")) return (value) => typeof value === "string" && value.startsWith(affix);
  return reference.startsWith("&s:") ? (value) => typeof value === "string" && value.endsWith(affix) : undefined;
}

function toSqlTest(text: Value): Test | ErrorInput {
  if (typeof text !== "string") return invalid(SQL_FILTER.name, "use a string");
  try {
    const holds = compileSqlFilter(text);
    return (front) => holds((name) => comparable(fieldOf(front, name)));
  } catch (error) {
    if (!(error instanceof SelectorError)) throw error;
    return invalid(SQL_FILTER.name, error.message);
  }
}

function fieldOf(front: Message, name: string): Value | undefined {
  const [, section, member = name] = /^(h|header|p|properties|a|application_properties)\.(.+)$/.exec(name) ?? [];
  if (section?.startsWith("h")) return front.header?.priority ?? 4;
  const field = section?.startsWith("p") ? PROPERTIES.get(member) : undefined;
  return field === undefined ? applicationProperty(front, member) : front.properties?.[field];
}

function applicationProperty(front: Message, name: string): Value | undefined {
  return front.applicationProperties?.find(([key]) => textOf(key) === name)?.[1];
}

/** Numbers of all types and times compare by value, and bytes as the literal `0x…` of SQL. */
function comparable(value: Value | undefined): unknown {
  const operand = toOperand(value);
  if (operand instanceof Date) return operand.getTime();
  if (operand instanceof Uint8Array) return `0x${Buffer.from(operand).toString("hex").toUpperCase()}`;
  return typeof operand === "bigint" && Number.isSafeInteger(Number(operand)) ? Number(operand) : operand;
}
