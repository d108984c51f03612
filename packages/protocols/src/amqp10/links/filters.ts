// The filters of a source (AMQP 3.5.1), as Apache's clients write them: which are taken, and what they ask for.
//
//   legacy-amqp-direct-binding, legacy-amqp-topic-binding    the binding key, on an exchange of that kind
//   selector-filter                                          a message selector of JMS
//   no-local-filter                                          nothing that the client itself has published
//
// A filter is known by its descriptor, in either form; its key in the map is the client's own.
import {
  type Described,
  type Entries,
  ErrorCondition,
  fields,
  Message,
  type MessageId,
  textOf,
  typed,
  type Value,
} from "@amqp/codec10";
import type { Published } from "@amqp/core/ports";
import { type ErrorInput, errorOf } from "@amqp/engine10";
import { compileSelector, SelectorError } from "@amqp/selector";
import type { ExchangeKind } from "@amqp/translator";
import { toAmqp10 } from "../../message/convert.ts";
import { openStored, publisherOf } from "../../message/stored-message.ts";
import type { Terms } from "../subscriptions/subscriptions.ts";

const DIRECT_BINDING = { code: 0x0000_468c_0000_0000n, name: "apache.org:legacy-amqp-direct-binding:string" };
const TOPIC_BINDING = { code: 0x0000_468c_0000_0001n, name: "apache.org:legacy-amqp-topic-binding:string" };
const NO_LOCAL = { code: 0x0000_468c_0000_0003n, name: "apache.org:no-local-filter:list" };
const SELECTOR = { code: 0x0000_468c_0000_0004n, name: "apache.org:selector-filter:string" };
/** AMQP Filter Expressions, which RabbitMQ's clients send for streams. */
export const SQL_FILTER: FilterType = { code: 0x120n, name: "amqp:sql-filter" };
export const PROPERTIES_FILTER: FilterType = { code: 0x173n, name: "amqp:properties-filter" };
export const APPLICATION_PROPERTIES_FILTER: FilterType = { code: 0x174n, name: "amqp:application-properties-filter" };
const FILTER_EXPRESSIONS = [SQL_FILTER, PROPERTIES_FILTER, APPLICATION_PROPERTIES_FILTER];

interface FilterType {
  readonly code: bigint;
  readonly name: string;
}

const NO_BYTES = new Uint8Array(0);

export interface Filters {
  /** The binding key that the client asks for. */
  readonly key: string | undefined;
  readonly selector: string | undefined;
  readonly noLocal: boolean;
  /** The filters that apply, as the client wrote them. */
  readonly taken: Entries;
}

/**
 * Unknown filters and a second binding key are left out (AMQP 3.5.3), and so is `no-local` on a queue or a shared
 * subscription. A selector is applied or refused, because JMS clients do not check whether the answer lists it.
 */
export function readFilters(
  filter: Entries | undefined,
  kind: ExchangeKind | "queue",
  isShared: boolean = false,
): Filters | ErrorInput {
  let key: string | undefined;
  let selector: string | undefined;
  let noLocal = false;
  const taken: (readonly [Value, Value])[] = [];
  for (const entry of filter ?? []) {
    const described = entry[1];
    if (!isDescribed(described)) continue;
    const error = checkFilter(described, selector !== undefined);
    if (error !== undefined) return error;
    const { value: text } = described;
    if (is(described, NO_LOCAL) && !noLocal && !isShared && kind !== "queue") noLocal = true;
    else if (typeof text !== "string") continue;
    else if (key === undefined && isBinding(described, kind)) key = text;
    else if (is(described, SELECTOR)) selector = text;
    else continue;
    taken.push(entry);
  }
  return { key, selector, noLocal, taken };
}

/** Whether a source has a selector that is not blank. */
export function hasSelector(filter: Entries = []): boolean {
  return filter.some(
    ([, each]) => isDescribed(each) && is(each, SELECTOR) && each.value !== null && textOf(each.value)?.trim() !== "",
  );
}

function isBinding(filter: Described, kind: ExchangeKind | "queue"): boolean {
  return kind === "topic" ? is(filter, TOPIC_BINDING) : kind === "direct" && is(filter, DIRECT_BINDING);
}

function checkFilter(filter: Described, followsSelector: boolean): ErrorInput | undefined {
  const expression = FILTER_EXPRESSIONS.find((each) => is(filter, each));
  if (expression !== undefined) {
    return errorOf(
      ErrorCondition.NOT_IMPLEMENTED,
      `${expression.name} is not implemented here; use a stream queue, or subscribe to an exchange with ${SELECTOR.name}`,
    );
  }
  if (!is(filter, SELECTOR) || filter.value === null) return undefined;
  if (followsSelector)
    return errorOf(ErrorCondition.INVALID_FIELD, "a source takes one message selector; join them with AND");
  if (typeof filter.value !== "string")
    return errorOf(ErrorCondition.INVALID_FIELD, "a message selector must be a string");
  return checkSelector(filter.value);
}

/** Builds the source's filters from a subscription, for a client that sent none. */
export function toFilters({ selector, noLocal }: Terms): Entries {
  const filter = (code: bigint, value: Value): Value => ({
    type: "described",
    descriptor: typed("ulong", code),
    value,
  });
  return fields({
    "jms-selector": selector === undefined ? undefined : filter(SELECTOR.code, selector),
    "no-local": noLocal ? filter(NO_LOCAL.code, []) : undefined,
  });
}

export function isDescribed(value: Value): value is Described {
  return typeof value === "object" && value !== null && "type" in value && value.type === "described";
}

export function is({ descriptor }: Described, { code, name }: FilterType): boolean {
  if (typeof descriptor !== "object" || descriptor === null || !("type" in descriptor)) return false;
  return descriptor.value === (descriptor.type === "symbol" ? name : code);
}

function checkSelector(text: string): ErrorInput | undefined {
  try {
    compileSelector(text);
    return undefined;
  } catch (error) {
    if (!(error instanceof SelectorError)) throw error;
    return errorOf(ErrorCondition.INVALID_FIELD, `the message selector is invalid: ${error.message}`);
  }
}

/**
 * The predicate for a subscription's messages, published in either protocol; undefined if it takes all. `client` is the
 * mark on the publishes of the link's own client.
 */
export function toAccepts(
  { selector, noLocal }: Pick<Terms, "selector" | "noLocal">,
  client: string,
): ((published: Published) => boolean) | undefined {
  if (selector === undefined && !noLocal) return undefined;
  const selects = toSelects(selector ?? "");
  return (published) => {
    const front = frontOf(published);
    return !(noLocal && publisherOf(front) === client) && selects(front);
  };
}

/** The predicate of a message selector. @throws SelectorError */
export function toSelects(selector: string): (message: Message) => boolean {
  const selects = compileSelector(selector);
  // Clients other than JMS compare an id that is a number or a UUID by its plain value.
  const fields = selector.includes("ID:AMQP_") ? { ...HEADER_FIELDS, ...JMS_IDS } : HEADER_FIELDS;
  return (message) => selects(propertiesOf(message, fields));
}

/** The group-id of a message, which JMS calls JMSXGroupID. */
export function groupOf(published: Published): string | undefined {
  const group = propertiesOf(frontOf(published))("JMSXGroupID");
  return typeof group === "string" && group !== "" ? group : undefined;
}

const EMPTY_MESSAGE = new Message(NO_BYTES);

/** The sections before a message's body; empty if they are malformed, since any NATS client may have written them. */
export function frontOf({ format, properties, body, exchange, routingKey }: Published): Message {
  try {
    if (format === "amqp-0-9-1") return toAmqp10({ properties, body: NO_BYTES }, exchange, routingKey);
    return openStored({ head: properties, payload: body })?.front ?? EMPTY_MESSAGE;
  } catch {
    return EMPTY_MESSAGE;
  }
}

/** The properties that a selector may name. */
function propertiesOf(front: Message, fields: typeof HEADER_FIELDS = HEADER_FIELDS): (name: string) => unknown {
  // Decoded once, and only for a selector that asks for them.
  let properties: ReadonlyMap<string | undefined, Value> | undefined;
  return (name) => {
    try {
      const field = Object.hasOwn(fields, name) ? fields[name] : undefined;
      if (field !== undefined) return toOperand(field(front));
      properties ??= new Map((front.applicationProperties ?? []).map(([key, value]) => [textOf(key), value]));
      return toOperand(properties.get(name));
    } catch {
      return undefined; // as above
    }
  };
}

/**
 * The header fields that a selector may name (Jakarta Messaging 3.8.1.1), and JMSX properties, as qpid-jms maps them.
 */
const HEADER_FIELDS: Readonly<Record<string, (message: Message) => Value | undefined>> = {
  JMSCorrelationID: ({ properties }) => properties?.correlationId,
  JMSDeliveryMode: ({ header }) => (header?.durable === true ? "PERSISTENT" : "NON_PERSISTENT"),
  JMSMessageID: ({ properties }) => properties?.messageId,
  JMSPriority: ({ header }) => BigInt(header?.priority ?? 4),
  JMSTimestamp: ({ properties }) => properties?.creationTime,
  JMSType: ({ properties }) => properties?.subject,
  JMSXGroupID: ({ properties }) => properties?.groupId,
  JMSXGroupSeq: ({ properties }) => properties?.groupSequence,
  JMSXUserID: ({ properties }) => properties?.userId && Buffer.from(properties.userId).toString("utf8"),
};

const JMS_IDS: typeof HEADER_FIELDS = {
  JMSCorrelationID: ({ properties }) => toJmsId(properties?.correlationId),
  JMSMessageID: ({ properties }) => toJmsId(properties?.messageId),
};

/** An id that is not a string, as the AMQP JMS Mapping writes it. */
function toJmsId(id: MessageId | undefined): string | undefined {
  if (typeof id !== "object") return id;
  if (id instanceof Uint8Array) return `ID:AMQP_BINARY:${Buffer.from(id).toString("hex").toUpperCase()}`;
  return `ID:AMQP_${id.type.toUpperCase()}:${id.value}`;
}

/** A value as selectors have it: see the README of `@amqp/selector`. */
export function toOperand(value: Value | undefined): unknown {
  if (typeof value === "number") return Number.isInteger(value) ? BigInt(value) : value;
  if (typeof value !== "object" || value === null || !("type" in value)) return value;
  switch (value.type) {
    case "ubyte":
    case "ushort":
    case "uint":
    case "byte":
    case "short":
    case "int":
      return BigInt(value.value);
    case "char":
      return String.fromCodePoint(value.value);
    default:
      return value.value;
  }
}
