// One rule of a subscription: a filter that selects messages, and an action that may change them. @amqp/selector compiles SQL
// filters and actions; a correlation filter compares properties one by one. This file maps their property names to the parts of
// an AMQP message, and back.
import {
  type Entries,
  type FieldsOf,
  lookup,
  type Message,
  type MessageId,
  type MessageInput,
  symbol,
  textOf,
  type Value,
} from "@amqp/codec10";
import { type Change, compileAction, compileFilter, type Lookup } from "@amqp/selector";
import {
  MAX_EXPIRY_MS,
  MAX_HEADER_TTL_MS,
  PARTITION_KEY,
  timeToLive,
  withProperties,
  withSections,
} from "../message.ts";
import { DescriptionError } from "./description-error.ts";
import { parseDuration, parseTimeSpan } from "./duration.ts";
import { checkValue, comparableOf, type Parameters, type PropertyValue, toComparable, toValue } from "./rule-values.ts";

/** Each part that is given has to be equal. */
export interface CorrelationFilter {
  readonly correlationId?: string;
  readonly messageId?: string;
  readonly to?: string;
  readonly replyTo?: string;
  readonly label?: string;
  readonly sessionId?: string;
  readonly replyToSessionId?: string;
  readonly contentType?: string;
  readonly properties?: Readonly<Record<string, PropertyValue>>;
}

/** A rule of a subscription of Azure Service Bus: its filter and its action. */
export interface RuleDescription {
  readonly name: string;
  /** A text of SQL, or what has to be equal. */
  readonly filter: string | CorrelationFilter;
  readonly filterParameters?: Parameters;
  readonly action?: string;
  readonly actionParameters?: Parameters;
  /** Milliseconds since the epoch. */
  readonly createdAt: number;
}

/** A property that a correlation filter compares, by its name in SQL. */
export interface Condition {
  readonly scope: Change["scope"];
  readonly name: string;
  readonly value: unknown;
}

export interface Rule {
  readonly description: RuleDescription;
  /** None for an SQL filter. */
  readonly conditions: readonly Condition[];
  matches(message: Message): boolean;
  /** Undefined where it changes nothing. */
  readonly act: ((message: Message) => Message) | undefined;
}

/** The rule of a subscription that was given none. */
export const DEFAULT_RULE: Omit<RuleDescription, "createdAt"> = { name: "$Default", filter: "1=1" };

/** @throws SelectorError where a text cannot be compiled */
export function compileRule(description: RuleDescription): Rule {
  const { filter, action, filterParameters, actionParameters } = description;
  const conditions = typeof filter === "string" ? [] : conditionsOf(filter);
  const matches =
    typeof filter === "string" ? toMatch(compileFilter(filter, toValues(filterParameters))) : correlate(conditions);
  if (action === undefined || action.trim() === "") return { description, conditions, matches, act: undefined };
  const act = compileAction(action, toValues(actionParameters));
  return { description, conditions, matches, act: (message) => change(message, act(propertiesOf(message))) };
}

function toValues(parameters: Parameters = {}): Readonly<Record<string, unknown>> {
  return Object.fromEntries(Object.entries(parameters).map(([name, value]) => [name, toComparable(value)]));
}

/** Further checks for new rules only: stored ones may predate them. @throws SelectorError | DescriptionError */
export function checkRule(rule: RuleDescription): void {
  compileRule(rule);
  const { filter, filterParameters, actionParameters } = rule;
  const properties = typeof filter === "string" ? {} : filter.properties;
  for (const [name, value] of [properties, filterParameters, actionParameters].flatMap((all) =>
    Object.entries(all ?? {}),
  )) {
    checkValue(name, value);
  }
  if (rule.action === undefined || rule.action.trim() === "") return;
  // Without properties, only the values that the action itself contains are set.
  for (const { scope, name, value } of compileAction(rule.action, toValues(actionParameters))(() => undefined)) {
    if (scope === "sys" && name === "TimeToLive") toMilliseconds(value);
  }
}

function toMatch(filter: (property: Lookup) => boolean): (message: Message) => boolean {
  return (message) => filter(propertiesOf(message));
}

/** The broker's properties, by the names that SQL has for them, as fields of the AMQP section. */
const FIELDS = {
  MessageId: "messageId",
  CorrelationId: "correlationId",
  To: "to",
  ReplyTo: "replyTo",
  Label: "subject",
  SessionId: "groupId",
  ReplyToSessionId: "replyToGroupId",
  ContentType: "contentType",
} as const satisfies Record<string, keyof FieldsOf<"properties">>;
const VIA_PARTITION_KEY = "x-opt-via-partition-key";

const annotation =
  (name: string) =>
  ({ messageAnnotations }: Message): unknown =>
    comparableOf(lookup(messageAnnotations, name) ?? null) ?? undefined;

/**
 * The system properties that come from other sections or are computed. Rules run just before a message is enqueued, so values
 * that are assigned then, such as its sequence number, are unknown.
 */
const DERIVED_PROPERTIES: Readonly<Record<string, ((message: Message) => unknown) | undefined>> = {
  PartitionKey: annotation(PARTITION_KEY),
  ViaPartitionKey: annotation(VIA_PARTITION_KEY),
  DeadLetterSource: annotation("x-opt-deadletter-source"),
  ScheduledEnqueueTimeUtc: annotation("x-opt-scheduled-enqueue-time"),
  DeliveryCount: ({ header }) => BigInt(header?.deliveryCount ?? 0),
  EnqueuedTimeUtc: () => new Date(),
  TimeToLive: (message) => {
    const milliseconds = timeToLive(message);
    return Number.isFinite(milliseconds) ? BigInt(milliseconds) : undefined;
  },
  ExpiresAtUtc: (message) => {
    const milliseconds = timeToLive(message);
    return Number.isFinite(milliseconds) ? new Date(Date.now() + milliseconds) : undefined;
  },
};

export function propertiesOf(message: Message): Lookup {
  const { properties, applicationProperties } = message;
  let byName: Map<string, Value> | undefined;
  return (name, scope) => {
    if (scope === "user") {
      byName ??= new Map(
        (applicationProperties ?? []).map(([key, value]) => [(textOf(key) ?? "").toLowerCase(), value]),
      );
      const value = byName.get(name);
      return value === undefined ? undefined : comparableOf(value);
    }
    if (name in FIELDS) {
      const value = comparableOf(properties?.[FIELDS[name as keyof typeof FIELDS]] ?? null) ?? undefined;
      // An id may be a number in AMQP; in Service Bus it is a text.
      return typeof value === "bigint" ? `${value}` : value;
    }
    return DERIVED_PROPERTIES[name]?.(message);
  };
}

function change(message: Message, changes: readonly Change[]): Message {
  const user = changes.filter(({ scope }) => scope === "user");
  const changed = withoutProperties(message, new Set(user.map(({ name }) => name.toLowerCase())));
  const set = user.filter(({ value }) => value !== undefined);
  const result = withProperties(
    changed,
    set.map(({ name, value }): Entries[number] => [name, toValue(value)]),
  );
  const system = changes.filter(({ scope }) => scope === "sys");
  return system.length === 0 ? result : withSystemProperties(result, system);
}

function withoutProperties(message: Message, names: ReadonlySet<string>): Message {
  const before = message.applicationProperties;
  const isGone = ([key]: Entries[number]): boolean => names.has((textOf(key) ?? "").toLowerCase());
  if (before === undefined || !before.some(isGone)) return message;
  return withSections(message, { applicationProperties: before.filter((entry) => !isGone(entry)) });
}

function withSystemProperties(message: Message, changes: readonly Change[]): Message {
  const properties: Record<string, unknown> = { ...message.properties };
  const annotations = new Map((message.messageAnnotations ?? []).map(([key, value]) => [textOf(key) ?? "", value]));
  let header: MessageInput["header"] = message.header;
  for (const { name, value } of changes) {
    const field = name === "Subject" ? FIELDS.Label : FIELDS[name as keyof typeof FIELDS];
    if (field !== undefined) properties[field] = toText(name, value) satisfies MessageId | undefined;
    else if (name === "PartitionKey" || name === "ViaPartitionKey") {
      const [key, text] = [name === "PartitionKey" ? PARTITION_KEY : VIA_PARTITION_KEY, toText(name, value)];
      if (text === undefined) annotations.delete(key);
      else annotations.set(key, text);
    } else if (name === "TimeToLive") {
      const ttl = toMilliseconds(value);
      header = { ...header, ttl: ttl === undefined ? undefined : Math.min(ttl, MAX_HEADER_TTL_MS) };
      if (ttl !== undefined && ttl >= MAX_HEADER_TTL_MS) {
        // The header cannot hold it: see `timeToLive`.
        const now = Date.now();
        properties.creationTime = BigInt(now);
        properties.absoluteExpiryTime = BigInt(Math.min(now + ttl, MAX_EXPIRY_MS));
      }
    }
  }
  return withSections(message, {
    header,
    messageAnnotations: [...annotations].map(([name, value]) => [symbol(name), value]),
    properties: properties as FieldsOf<"properties">,
  });
}

/** @throws DescriptionError */
function toText(name: string, value: unknown): string | undefined {
  if (value === undefined || value === null) return undefined;
  if (typeof value !== "object" || value instanceof Date) return String(value);
  throw new DescriptionError(`sys.${name} takes a text, and the value cannot be converted to one`);
}

/** A time to live: milliseconds, a time span of .NET, or an ISO 8601 duration. @throws DescriptionError */
function toMilliseconds(value: unknown): number | undefined {
  if (value === undefined || value === null) return undefined;
  const text = typeof value === "object" ? "" : String(value).trim();
  const milliseconds = /^-?\d+$/.test(text) ? Number(text) : (parseTimeSpan(text) ?? parseDuration(text));
  if (milliseconds !== undefined) return milliseconds;
  const shown = text === "" ? "this value" : JSON.stringify(text.slice(0, 64));
  throw new DescriptionError(`sys.TimeToLive cannot be ${shown}: write a time span such as '0:2:0'`);
}

/** The system property that each field of a correlation filter compares. */
const CORRELATION_FIELDS = {
  correlationId: "CorrelationId",
  messageId: "MessageId",
  to: "To",
  replyTo: "ReplyTo",
  label: "Label",
  sessionId: "SessionId",
  replyToSessionId: "ReplyToSessionId",
  contentType: "ContentType",
} as const;

function conditionsOf(filter: CorrelationFilter): readonly Condition[] {
  const system = Object.entries(CORRELATION_FIELDS).flatMap(([part, name]): Condition[] => {
    const value = filter[part as keyof typeof CORRELATION_FIELDS];
    return value === undefined ? [] : [{ scope: "sys", name, value }];
  });
  const user = Object.entries(filter.properties ?? {}).map(
    ([name, value]): Condition => ({ scope: "user", name: name.toLowerCase(), value: toComparable(value) }),
  );
  return [...system, ...user];
}

function correlate(conditions: readonly Condition[]): (message: Message) => boolean {
  const isEqual = (value: unknown, wanted: unknown): boolean => {
    if (value instanceof Date && wanted instanceof Date) return value.getTime() === wanted.getTime();
    // JavaScript's client calls every number of a filter a double, and sends whole ones as integers.
    const isMixed = typeof value === "bigint" && typeof wanted === "number";
    return isMixed ? !(value < wanted || value > wanted) && !Number.isNaN(wanted) : value === wanted;
  };
  return (message) => {
    const property = propertiesOf(message);
    return conditions.every(({ scope, name, value }) => isEqual(property(name, scope), value));
  };
}
